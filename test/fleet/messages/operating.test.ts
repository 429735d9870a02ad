/** Listing and discarding messages, from a process that is no member. */
import { describe, expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { Fleet } from '../../../src/fleet/index.js'
import { earliestMessages } from '../../../src/fleet/observe/stored-messages.js'
import { parseFleetName } from '../../../src/format/fleet/names.js'
import { clock, cluster, failure, newClient, until, useCluster, withOrders } from '../../support/memory.js'
import { overwrite, type Pod, stateTopic, stored } from '../durable/wallets.js'
import { add, member, nameIn, namesIn, owners } from '../partitions/pods.js'
import { note, notesAfter, pendingKeys, type Receive, receiving, sender, statsOf } from './inboxes.js'

useCluster(withOrders)

const [name = '', neighbour = ''] = namesIn(1, 2)
const numbers = (length: number): number[] => Array.from({ length }, (_, index) => index)
const outsider = (): Fleet => new Fleet({ client: newClient(), name: 'wallets' })
const listOf = (entity = name) => clock.settle(outsider().messages(entity))
const discard = (id: string, entity = name) => clock.settle(outsider().discard(entity, id))
const firstId = async (): Promise<string> => (await listOf()).messages[0]?.id ?? ''

const failsOnBad: Receive = (state, body, turn) => {
  if (body === 'bad') throw new Error('Broken')
  note(state, body, turn)
}

async function send({ fleet }: Pod, bodies: readonly unknown[], afterMs = 0): Promise<void> {
  const leader = await sender()
  await clock.settle(leader.send(bodies.map((body) => fleet.message(name, body, { afterMs }))))
  await clock.settle(leader.resign())
}

describe('messages', () => {
  test("lists the entity's committed messages, the earliest due first", async () => {
    const [a, leader] = [await member('a'), await sender('feeder')]
    const { fleet } = a
    await clock.settle(leader.send(fleet.message(name, { kind: 'late' }, { afterMs: 60_000 })))
    await clock.advance(1_000)
    const before = Math.floor(clock.wallNow())
    await clock.settle(leader.send([fleet.message(name, null), fleet.message(neighbour, 1), fleet.message(name, 2)]))
    const after = clock.wallNow()
    await failure(
      leader.transact(async (transaction) => {
        await transaction.send(fleet.message(name, 'aborted'))
        throw new Error('No')
      }),
    )
    await clock.settle(add(a, name, 1))
    const { total, messages } = await listOf()
    expect(total).toBe(3)
    expect(messages.map(({ body, sentAt, dueAt }) => [body, dueAt - sentAt])).toEqual([
      [null, 0],
      [2, 0],
      [{ kind: 'late' }, 60_000],
    ])
    expect(messages[0]).toEqual({
      id: expect.stringMatching(/^\w{16}$/),
      entity: name,
      body: null,
      sentAt: expect.toSatisfy((at: number) => at >= before && at <= after),
      dueAt: expect.any(Number),
      sender: 'feeder',
      isDiscardRequested: false,
    })
  })

  test('leaves out what was received, and what no owner would receive', async () => {
    await send(await receiving('a'), [1, 2])
    await overwrite(`/m/0/misplaced/${name}`, '{"version":0,"body":1}', 2)
    await overwrite(`/m/soon/odd/${name}`, '{"version":0,"body":1}', 1)
    expect(await notesAfter(1_000)).toHaveLength(2)
    expect(await listOf()).toEqual({ total: 0, messages: [] })
  })

  test('gives the first 100, and counts all', async () => {
    const [{ fleet }, leader] = [await member('a'), await sender()]
    const shuffled = numbers(251).map((n) => (n * 97) % 251)
    await clock.settle(leader.send(shuffled.map((n) => fleet.message(name, n, { afterMs: 1_000 * n }))))
    const { total, messages } = await listOf()
    expect([total, messages.map(({ body }) => body)]).toEqual([251, numbers(100)])
  })

  test('of a whole fleet are the first of each entity, so that a backlog hides no entity', async () => {
    const [{ fleet }, leader] = [await member('a'), await sender()]
    const timers = (from: number) => numbers(150).map((n) => fleet.message(`t${n}`, n, { afterMs: from + 1_000 * n }))
    await clock.settle(leader.send([...timers(50_000), ...numbers(200).map((n) => fleet.message(name, n))]))
    await clock.settle(leader.send([...timers(10_000), ...timers(90_000)]))
    const listing = earliestMessages(internalsOf(newClient()), parseFleetName('wallets'), undefined, {})
    const { total, messages } = await clock.settle(listing)
    expect(total).toBe(650)
    expect(messages.map(({ entity, afterMs }) => [entity, afterMs])).toEqual([
      [name, 0],
      ...numbers(99).map((n) => [`t${n}`, 10_000 + 1_000 * n]),
    ])
  })

  test('waits for an open transaction, until its time is over or its signal aborts', async () => {
    const [{ fleet }, leader] = [await member('a'), await sender()]
    let commit = (): void => {}
    const committed = leader.transact(async (transaction) => {
      await transaction.send(fleet.message(name, 1))
      await new Promise<void>((resolve) => (commit = resolve))
    })
    await clock.advance(100)
    expect(await failure(outsider().messages(name, { timeoutMs: 500 }))).toMatchObject({ code: 'TRANSPORT' })
    const stop = new AbortController()
    clock.setTimer(200, () => stop.abort('stopped'))
    expect(await failure(outsider().messages(name, { signal: stop.signal }))).toBe('stopped')
    const listing = outsider().messages(name)
    await clock.advance(500)
    commit()
    await clock.settle(committed)
    expect(await clock.settle(listing)).toMatchObject({ total: 1 })
  })

  test('refuses a fleet without a state topic, and a name that no entity can have', async () => {
    expect(await failure(outsider().messages(name))).toMatchObject({ code: 'TOPIC', setting: 'existence' })
    expect(await failure(outsider().messages('/@state/1'))).toMatchObject({ code: 'CONFIG' })
  })
})

describe('discard', () => {
  test('of a failing message lets the later ones go on at once', async () => {
    const a = await receiving('a', { receive: failsOnBad })
    await send(a, [1, 'bad', 2, 3])
    expect(await notesAfter(120_000)).toEqual([`${name}:1`])
    const id = await firstId()
    expect(a.fleet.health().problem).toContain(id)
    await discard(id)
    expect(await notesAfter(500)).toEqual([1, 2, 3].map((n) => `${name}:${n}`))
    expect(await pendingKeys()).toEqual([])
    expect(statsOf(a)).toEqual({
      pending: 0,
      overdueMs: 0,
      stuck: 0,
      stuckEntities: [],
      crowding: [],
      stopped: 0,
      suspects: 0,
      paused: 0,
    })
    expect(a.fleet.health().isHealthy).toBe(true)
  })

  test('of a timer keeps it from firing, and spares the others', async () => {
    await send(await receiving('a'), ['first', 'second'], 20_000)
    await discard(await firstId())
    await clock.advance(500)
    expect(await listOf()).toMatchObject({ total: 1, messages: [{ body: 'second' }] })
    expect(await notesAfter(30_000)).toEqual([`${name}:second`])
    expect(await pendingKeys()).toEqual([])
  })

  test('is carried out by an owner without receive', async () => {
    const a = await member('a')
    await send(a, [1])
    await discard(await firstId())
    await clock.advance(2_000)
    expect(await pendingKeys()).toEqual([])
    expect(a.fleet.health().isHealthy).toBe(true)
  })

  test('waits for the next owner, which does not receive the message', async () => {
    const a = await member('a')
    await send(a, [1, 2])
    await clock.settle(a.client.close())
    const id = await firstId()
    await discard(id)
    await discard(id)
    const { total, messages } = await listOf()
    expect([total, ...messages.map(({ isDiscardRequested }) => isDiscardRequested)]).toEqual([2, true, false])
    await receiving('b')
    expect(await notesAfter(1_000)).toEqual([`${name}:2`])
    expect(await pendingKeys()).toEqual([])
  })

  test.each([0, 2, 4, 6, 8, 12, 16, 24, 40])(
    'that comes %i ms into a move of the partition is carried out',
    async (ms) => {
      const [a] = [await receiving('a', { receive: failsOnBad }), await receiving('b', { receive: failsOnBad })]
      await clock.advance(5_000)
      await send(a, ['bad', 1])
      await clock.advance(1_000)
      const [operator, id, before] = [outsider(), await firstId(), (await owners(a))[1]]
      await clock.settle(operator.messages(name))
      await clock.settle(a.fleet.move('/@state/1'))
      await clock.advance(ms)
      await clock.settle(operator.discard(name, id))
      expect(await notesAfter(3_000)).toEqual([`${name}:1`])
      expect((await owners(a))[1]).toBe(before === 'a' ? 'b' : 'a')
      expect(await pendingKeys()).toEqual([])
    },
  )

  test('of a message whose receive is running comes too late, and leaves no record', async () => {
    let finish: (() => void) | undefined
    const receive: Receive = async (state, body, turn) => {
      await new Promise<void>((resolve) => (finish = resolve))
      note(state, body, turn)
    }
    await send(await receiving('a', { receive }), [1])
    await until(() => finish !== undefined)
    await discard(await firstId())
    await clock.advance(100)
    finish?.()
    expect(await notesAfter(1_000)).toEqual([`${name}:1`])
    expect(await pendingKeys()).toEqual([])
  })

  test('is refused for a message that was just received or is of another entity, and writes nothing', async () => {
    const a = await receiving('a')
    await send(a, [1], 5_000)
    const id = await firstId()
    const refusal = { code: 'CONFIG', option: 'id', message: expect.stringContaining(`No message '${id}' is pending`) }
    expect(await failure(outsider().discard(neighbour, id))).toMatchObject(refusal)
    await until(() => cluster.committed('orders').length === 1, 10_000)
    expect(await failure(outsider().discard(name, id))).toMatchObject(refusal)
    expect(await failure(outsider().discard(name, 5 as never))).toMatchObject({ code: 'CONFIG', option: 'id' })
    expect(cluster.committed(stateTopic).filter(({ key }) => String(key).startsWith('/d/'))).toEqual([])
  })

  test('removes a message that cannot be decoded', async () => {
    const a = await receiving('a')
    await overwrite(`/m/0/broken/${name}`, Buffer.of(0xff), 1)
    await send(a, [1])
    expect(await notesAfter(1_000)).toEqual([])
    expect((await listOf()).messages).toMatchObject([{ id: 'broken', body: undefined, sender: undefined }, { body: 1 }])
    await discard('broken')
    expect(await notesAfter(500)).toEqual([`${name}:1`])
  })

  test('needs no state that can be decoded, and leaves the state alone', async () => {
    const a = await receiving('a')
    await overwrite(name, 'no JSON', 1)
    await send(a, [1])
    await clock.advance(5_000)
    expect(statsOf(a)).toMatchObject({ stuckEntities: [name] })
    await discard(await firstId())
    await clock.advance(500)
    expect(statsOf(a)).toMatchObject({ pending: 0, stuck: 0 })
    expect([await pendingKeys(), (await stored()).get(name)]).toEqual([[], 'no JSON'])
  })
})

test('stored and verify take neither a message nor a request for state', async () => {
  const [a, leader, first] = [await member('a'), await sender(), nameIn(0)]
  await clock.settle(add(a, first, 1))
  const codes = async () =>
    (await clock.settle(leader.renew().then(() => newClient().verify()))).map(({ code }) => code)
  await clock.settle(a.client.close())
  const before = await codes()
  await clock.settle(leader.send([first, name].map((entity) => a.fleet.message(entity, 1))))
  await discard((await listOf(first)).messages[0]?.id ?? '', first)
  expect(await pendingKeys()).toHaveLength(3)
  const namesWith = async (prefix: string) => {
    const names: string[] = []
    for await (const entity of outsider().stored({ prefix })) names.push(entity.name)
    return names
  }
  expect(await clock.settle(Promise.all(['', '/'].map(namesWith)))).toEqual([[first], []])
  expect(await codes()).toEqual(before)
})
