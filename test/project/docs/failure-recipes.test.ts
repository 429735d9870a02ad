/** The guides' recipes for pauses and dead letters, run as they are printed, in virtual time. */
import { beforeEach, describe, expect, test, vi } from 'vitest'
import { defineEntity } from '../../../src/entities/index.js'
import { MemoryNetwork } from '../../../src/testing/memory-network.js'
import { recordOf } from '../../support/input-topic.js'
import { clock, cluster, newClient, pause, useCluster, withDelays } from '../../support/memory.js'
import { firstCodeOf, recipeOf } from './recipe-trial.js'
import { run } from './run-in-memory.js'

useCluster(withDelays)
vi.setConfig({ testTimeout: 60_000 })
beforeEach(() => {
  const warnings = vi.spyOn(process, 'emitWarning').mockReturnValue()
  return () => warnings.mockRestore()
})

/** `steps` get `world`, the entity `acme`, `send` for a message to it, `now` for the world's time, and `letters` for a topic's values. */
function inWorld(recipe: string, definition: string, steps: string, given: object = {}): Promise<unknown> {
  const code = `${recipe}
    const methods = { send: (_state, record, turn) => turn.send(${definition}.message('acme')[record.method](record.input)) }
    const Sender = defineEntity({ name: 'senders', initial: () => ({}), methods: { ...methods, now: (_state, _input, turn) => turn.now } })
    const world = await testEntities([${definition}, Sender])
    const [acme, sender] = [world.of(${definition}).get('acme'), world.of(Sender).get('a')]
    const [send, now] = [(method, input) => sender.send({ method, input }), () => sender.now()]
    const letters = (topic) => world.sent(topic).map(({ value }) => JSON.parse(String(value)))
    const [minute, hour, day] = [60_000, 3_600_000, 86_400_000]
    try { ${steps} } finally { await world.close() }`
  return run(code, undefined, { expect, ...given })
}

describe('the replay script', () => {
  /** Returns the messages that have run. */
  async function replay(letters: readonly unknown[]): Promise<unknown[]> {
    const ran: unknown[] = []
    const noting = (method: string) => (_: object, input: unknown) => void ran.push([method, input])
    const methods = { withdraw: noting('withdraw'), deliver: noting('deliver') }
    const Account = defineEntity({ name: 'accounts', initial: () => ({}), methods, partitions: 1 })
    const client = newClient()
    new MemoryNetwork().attach(client)
    await clock.settle(Account.serve({ client }))
    cluster.createTopic('dead-letters')
    cluster.append('dead-letters', 0, { records: letters.map((one) => recordOf(JSON.stringify(one), 'acme')) })
    const script = recipeOf('failing-messages.md', '### Replay the dead letters')
    for (const _ of ['first', 'again']) await clock.settle(run(script, newClient(), { Account }))
    await clock.advance(2_000)
    return ran
  }

  test('sends each letter once, to its own method', async () => {
    const [definition = ''] = recipeOf('failing-messages.md').split('\nconst client')
    const recipe = definition.replace('methods: {', "$& withdraw: () => assert.fail('Down'),")
    const steps = `await acme.publish({ id: 'e1' })
      for (const input of [40, undefined]) await send('withdraw', input)
      await world.advance(hour)
      return letters('dead-letters')`
    const fetch = async () => new Response(null, { status: 500 })
    expect(await replay((await inWorld(recipe, 'Customer', steps, { fetch })) as unknown[])).toEqual([
      ['deliver', { id: 'e1' }],
      ['withdraw', 40],
      ['withdraw', undefined],
    ])
  })

  test('delivers the letters of the guide to feeds, also those of a suspended customer', async () => {
    const letters = await inWorld(
      recipeOf('feeds.md', '## When the entities fall behind'),
      'Customer',
      `for (const id of [1, 2]) await send('deliver', { id }); await world.advance(2 * hour); return letters('undelivered')`,
      { post: () => Promise.reject(new Error('Down')) },
    )
    expect(await replay(letters as unknown[])).toEqual([1, 2].map((id) => ['deliver', { id }]))
  })

  test('stops at a letter without a method', async () => {
    await expect(replay([{ id: 1 }])).rejects.toMatchObject({ code: 'CONFIG' })
  })
})

describe('the recipe for Retry-After', () => {
  async function trial(status: number, header: string, steps: string): Promise<void> {
    await inWorld(
      `let [requests, start] = [0, 0]
      const fetch = async () => {
        requests++
        const text = ${header}
        return new Response(null, { status: ${status}, headers: text === undefined ? {} : { 'Retry-After': text } })
      }\n${recipeOf('failing-messages.md', '### Obey `Retry-After`')}`,
      'Customer',
      `start = await now(); ${steps}`,
    )
  }
  const dateIn = (ms: string): string => `new Date(start + ${ms}).toUTCString()`

  test.each([
    [429, "'7200'"],
    [503, "'7200'"],
    [429, dateIn('requests * 7_200_000')],
    [503, dateIn('requests * 7_200_000')],
  ])('waits after %i with %s, and gives up after a day', (status, header) =>
    trial(
      status,
      header,
      `await send('deliver', { createdAt: start })
      await world.advance(119 * minute)
      expect(requests).toBe(1)
      await world.advance(19 * hour)
      expect([requests, letters('undelivered')]).toEqual([11, []])
      await world.advance(5 * hour)
      expect(letters('undelivered')).toMatchObject([{ method: 'deliver', input: { createdAt: start }, attempts: 4 }])`,
    ),
  )

  test.each([dateIn('-1e10'), "'0'", "'soon'", 'undefined', "'99999999999999'"])(
    'neither spins nor waits for ever with %s',
    (header) =>
      trial(
        429,
        header,
        `await send('deliver', { createdAt: start - day + 10_000 })
        await world.advance(2 * hour)
        expect(requests).toBeLessThan(15)
        expect(letters('undelivered')).toMatchObject([{ error: 'Status 429' }])`,
      ),
  )
})

test('a paused customer gets its events in order once it is resumed', () =>
  inWorld(
    `const posted = []
    const post = async (event) => void posted.push(event)\n${recipeOf('failing-messages.md', '## Pause an entity')}`,
    'Customer',
    `await acme.pause()
    for (const event of [1, 2]) await send('deliver', event)
    await world.advance(hour)
    expect(posted).toEqual([])
    await acme.resume()
    expect(posted).toEqual([1, 2])`,
  ))

test('customers that share a rate limit begin one delivery a second, also after a failure', () => {
  const recipe = `const posted = []
    let failures = 1
    const post = async (event) => { if (event === 2 && failures-- > 0) throw new Error('503'); posted.push(event) }
${recipeOf('failing-messages.md', '### Share a rate limit')}`
  const steps = `const methods = { send: (_state, events, turn) => turn.send(events.map((n) => Customer.message('c' + n).deliver(n))) }
    const Sender = defineEntity({ name: 'senders', initial: () => ({}), methods })
    const world = await testEntities([Limiter, Customer, Sender])
    try {
      await world.of(Sender).get('a').send([1, 2, 3, 4, 5])
      await world.advance(500)
      const counts = []
      for (let second = 0; second < 6; second++) {
        counts.push(posted.length)
        await world.advance(1_000)
      }
      expect([counts, posted.toSorted(), failures]).toEqual([[1, 2, 3, 4, 5, 5], [1, 2, 3, 4, 5], -1])
    } finally { await world.close() }`
  return run(`${recipe}\n${steps}`, undefined, { expect })
})

test('a removed customer leaves no event for the next one of its name', async () => {
  const posted: number[] = []
  const post = async (event: number) => void posted.push(event)
  const code = `${recipeOf('failing-messages.md', '## Pause an entity')}
    \n${firstCodeOf('docs/reference/messages.md', '### Delete a paused entity')}
    const [customers, sender] = [await Customer.serve({ client }), await client.acquire('sender')]
    await customers.get('acme').pause()
    await sender.send([1, 2, 3].map((event) => Customer.message('acme').deliver(event)))
    await removeCustomer(customers, 'acme')
    await sender.send(Customer.message('acme').deliver(4))`
  await clock.settle(run(code, newClient(), { post, sleep: pause }))
  await clock.advance(2_000)
  expect(posted).toEqual([4])
})

test('a repeating timer outlasts giveUp, and the replay of its letter bills no other day', () =>
  inWorld(
    `const charged = []
    let failures = 3
    const charge = async (_name, dueAt) => (failures-- > 0 ? assert.fail('Down') : charged.push(dueAt))
    \n${recipeOf('messages.md', '### Keep repeating after a failure')}`,
    'Plan',
    `await acme.start()
    await world.advance(2.5 * day)
    const [{ method, input }] = letters('unbilled')
    await send(method, input)
    await world.advance(day)
    expect(charged.map((at) => (at - input) / day)).toEqual([1, 2, 0, 3])`,
  ))
