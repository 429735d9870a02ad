/** `fleet.stored`. */
import { describe, expect, expectTypeOf, test } from 'vitest'
import { Fleet, type StoredEntity } from '../../../src/fleet/index.js'
import { rounds } from '../../support/form.js'
import {
  clock,
  cluster,
  failure,
  freshCluster,
  newClient,
  pause,
  useCluster,
  withOrders,
} from '../../support/memory.js'
import { joined, overwrite, partitionOf, partitions, pod, stateTopic, type Wallet } from '../durable/wallets.js'

useCluster(withOrders)

const always = Number.POSITIVE_INFINITY
const range = (length: number): number[] => [...Array(length).keys()]
const outsider = (): Fleet => new Fleet({ client: newClient(), name: 'wallets' })

async function all<T>(entities: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = []
  for await (const entity of entities) found.push(entity)
  return found
}

async function listed<T>(entities: AsyncIterable<StoredEntity<T>>): Promise<(readonly [string, T])[]> {
  const found = await clock.settle(all(entities))
  return found.map(({ name, state }) => [name, state] as const).sort(([a], [b]) => (a < b ? -1 : 1))
}

async function topicWith(states: Readonly<Record<string, string>>): Promise<void> {
  await clock.settle(newClient().prepareTopic({ durable: ['wallets'], statePartitions: partitions }))
  for (const [name, state] of Object.entries(states)) await overwrite(name, state)
}

function cleanAll(): void {
  for (const partition of range(partitions)) cluster.clean(stateTopic, partition)
}

/** Each Fetch of committed records brings a few batches and takes time, so that the cleaner can overtake a reader. */
function slowDownReaders(): void {
  cluster.rule(
    {
      times: always,
      when: ({ request }) => {
        if (request.api !== 'Fetch' || request.isolation !== 1) return false
        Object.assign(request, { maxBytes: 1_000 })
        return true
      },
    },
    { do: 'delay', ms: 15 },
  )
}

describe.each(['here', 'partition'] as const)('with placement %s', (placement) => {
  test('each stored entity comes once while members write and forget, others abort, and the cleaner runs', async () => {
    let writtenMeanwhile = 0
    let aborts = 0
    for (const seed of range(rounds(5, 200))) {
      freshCluster({ ...withOrders, seed })
      const pick = (count: number): number => Math.floor(clock.random() * count)
      const member = await joined('a', { fleet: { placement } })
      const stranger = await clock.settle(newClient().acquire('stranger'))
      // Each change gets the next number, which an update stores as the balance.
      let changes = 0
      const entities = range(24).map((index) => ({
        name: `e${index}`,
        committed: new Set<number>(),
        lastChange: 0,
        isStored: false,
        forgets: 0,
      }))
      const change = async (entity: (typeof entities)[number]): Promise<void> => {
        const number = ++changes
        if (pick(8) === 0) {
          entity.isStored = false
          entity.forgets += 1
          await member.fleet.forget(entity.name)
        } else {
          await using handle = await member.fleet.open(entity.name)
          // A long answer goes into an id record.
          const options = pick(4) === 0 ? { id: String(number) } : {}
          await handle.update((state) => String(Object.assign(state, { balance: number }).balance).repeat(600), options)
          entity.committed.add(number)
          entity.isStored = true
        }
        entity.lastChange = number
      }
      const abort = async (): Promise<void> => {
        const key = `e${pick(30)}`
        const aborting = stranger.transact(async (transaction) => {
          await transaction.send({ topic: stateTopic, messages: [{ key, value: '{"balance":-1}' }] })
          await pause(pick(20))
          throw new Error('aborted')
        })
        await expect(aborting).rejects.toThrow('aborted')
        aborts += 1
      }
      await clock.settle(Promise.all(entities.map(change)))
      let isDone = false
      const repeat = async (everyMs: number, step: () => unknown): Promise<void> => {
        for (await pause(pick(everyMs)); !isDone; await pause(1 + pick(everyMs))) await step()
      }
      const background = Promise.all([
        ...entities.map((entity) => repeat(800, () => change(entity))),
        repeat(200, abort),
        repeat(100, cleanAll),
      ])
      slowDownReaders()
      await clock.advance(300)

      const atCall = entities.map((entity) => ({ ...entity, now: entity }))
      const changesAtCall = changes
      const found = await listed(pod('reader').fleet.stored())
      isDone = true
      await clock.settle(background)

      const balances = new Map(found.map(([name, { balance }]) => [name, balance]))
      const faults = atCall.flatMap(({ name, committed, lastChange, isStored, forgets, now }) => {
        const balance = balances.get(name)
        balances.delete(name)
        if (balance === undefined) return isStored && now.forgets === forgets ? `${name} is missing` : []
        if (balance > changesAtCall) writtenMeanwhile += 1
        if (!committed.has(balance)) return `${name} was not committed`
        return balance < lastChange ? `${name} is older than the call` : []
      })
      const twice = found.filter(([name], index) => name === found[index + 1]?.[0])
      expect({ seed, faults, twice, unknown: [...balances] }).toEqual({ seed, faults: [], twice: [], unknown: [] })
    }
    expect(writtenMeanwhile).toBeGreaterThan(10)
    expect(aborts).toBeGreaterThan(10)
  })
})

test('a key comes whose record the cleaner replaces again and again ahead of the first pass', async () => {
  await topicWith({})
  const [name = '', ...others] = range(200)
    .map((index) => `e${index}`)
    .filter((one) => partitionOf(one) === 0)
  const append = (key: string): void => {
    const record = { key: Buffer.from(key), value: Buffer.from(`["${'x'.repeat(1_000)}"]`), headers: [], timestamp: 0n }
    cluster.append(stateTopic, 0, { records: [record] })
  }
  const rewrite = (): void => {
    for (const key of [...others.splice(0, 3), name]) append(key)
    cleanAll()
  }
  rewrite()
  slowDownReaders()
  const listing = all(outsider().stored())
  for (const _ of range(25)) {
    await clock.advance(15)
    rewrite()
  }
  expect((await clock.settle(listing)).map((entity) => entity.name)).toContain(name)
})

test('a loop that is slower than tombstones last gets the rewritten entities, and ends', async () => {
  const names = range(100)
    .map((index) => `e${index}`)
    .filter((name) => partitionOf(name) === 0)
    .slice(0, 20)
  const large = JSON.stringify({ more: 'x'.repeat(400_000) })
  await topicWith(Object.fromEntries(names.map((name) => [name, large])))
  const entities = outsider().stored()
  expect((await clock.settle(entities.next())).value.name).toBe(names[0])
  const [forgotten = '', rewritten = ''] = names.slice(-2)
  await overwrite(forgotten, null)
  for (const name of [names[0] ?? '', rewritten]) await overwrite(name, '{"balance":1}')
  cleanAll()
  await clock.advance(3_700_000)
  cleanAll()
  expect(cluster.committed(stateTopic).map(({ key }) => String(key))).not.toContain(forgotten)
  const rest = await clock.settle(all(entities))
  expect(rest.map(({ name }) => name)).toEqual([...names.slice(1, -2), rewritten])
  expect(rest.at(-1)?.state).toEqual({ balance: 1 })
})

test('the prefix selects names, and records that no member would load never come', async () => {
  await topicWith({ 'eu-1': '{"n":1}', 'eu-ü': '[2]', 'us-eu-': '{}', eu: '{}', [`eu-${'x'.repeat(300)}`]: '{}' })
  await overwrite('eu-1', '{"n":"misplaced"}', 1 - partitionOf('eu-1'))
  expect(await listed(outsider().stored({ prefix: 'eu-' }))).toEqual([
    ['eu-1', { n: 1 }],
    ['eu-ü', [2]],
  ])
  expect(await listed(outsider().stored({ prefix: '/' }))).toEqual([])
})

test('state has the type and the codec of the fleet, and an undecodable entity is named', async () => {
  await topicWith({ acme: 'balance 7' })
  const codec = {
    encode: ({ balance }: Wallet) => `balance ${balance}`,
    decode: async (bytes: Buffer): Promise<Wallet> => ({ balance: Number(bytes.toString().slice(8)) }),
  }
  const durable = { initial: (): Wallet => ({ balance: 0 }), codec }
  const entities = new Fleet({ client: newClient(), name: 'wallets', durable }).stored()
  expectTypeOf(entities).toEqualTypeOf<AsyncIterableIterator<StoredEntity<Wallet>>>()
  expectTypeOf(outsider().stored()).toEqualTypeOf<AsyncIterableIterator<StoredEntity<unknown>>>()
  expect(await listed(entities)).toEqual([['acme', { balance: 7 }]])
  expect(await failure(all(outsider().stored()))).toMatchObject({
    code: 'SCHEMA',
    entity: 'acme',
    message: expect.stringMatching(/'acme' of 'wallets'.*mandate fleet state.*codec/),
  })
})

test('a missing topic is an error and is not created, and an empty one has no entities', async () => {
  const missing = { code: 'TOPIC', setting: 'existence', message: expect.stringContaining('check the name') }
  expect(await failure(all(pod('a').fleet.stored()))).toMatchObject(missing)
  cluster.createTopic(stateTopic, { partitions: 3 })
  expect(await listed(outsider().stored())).toEqual([])
})

test('a topic that is made again during the listing ends it with an error', async () => {
  await topicWith(Object.fromEntries(range(8).map((index) => [`e${index}`, '{}'])))
  const entities = outsider().stored()
  await clock.settle(entities.next())
  cluster.deleteTopic(stateTopic)
  await topicWith({})
  expect(await failure(all(entities))).toMatchObject({
    code: 'TRANSPORT',
    message: expect.stringContaining('was recreated'),
  })
})

describe('a listing', () => {
  const reason = new Error('enough')

  /** It waits for a transaction that commits when `commit` is called. */
  async function waitingListing() {
    await topicWith({})
    const stranger = await clock.settle(newClient().acquire('stranger'))
    let commit = (): void => undefined
    const transaction = stranger.transact(async (open) => {
      await open.send({ topic: stateTopic, messages: [{ key: 'acme', value: '{}' }] })
      await new Promise<void>((resolve) => {
        commit = resolve
      })
    })
    transaction.catch(() => undefined)
    await clock.advance(100)
    const { client, fleet, warnings } = pod('reader')
    const stop = new AbortController()
    const entities = fleet.stored({ signal: stop.signal })
    const next = entities.next()
    await clock.advance(6_000)
    return { client, warnings, stop, entities, next, commit }
  }

  test('waits for an open transaction, and says so', async () => {
    const { next, commit, warnings } = await waitingListing()
    expect(warnings).toEqual([expect.stringContaining('a transaction is open')])
    commit()
    expect((await clock.settle(next)).value).toEqual({ name: 'acme', state: {} })
  })

  test('that waits ends with its signal', async () => {
    const { next, stop } = await waitingListing()
    stop.abort(reason)
    expect(await failure(next)).toBe(reason)
  })

  test('that waits ends with its client', async () => {
    const { next, client } = await waitingListing()
    const [error] = await Promise.all([failure(next), clock.settle(client.close())])
    expect(error).toMatchObject({ code: 'CLOSED' })
  })

  test('that waits can be left, and then fetches nothing', async () => {
    const { next, entities } = await waitingListing()
    await clock.settle(Promise.resolve(entities.return?.()))
    expect(await next).toMatchObject({ done: true })
    await clock.advance(1_000)
    const fetches = cluster.rule(
      { when: ({ request }) => request.api === 'Fetch' && request.isolation === 1 },
      { do: 'delay', ms: 0 },
    )
    await clock.advance(5_000)
    expect(fetches.treated).toEqual([])
  })

  test('yields nothing that it has in memory after its signal has aborted', async () => {
    await topicWith(Object.fromEntries(range(20).map((index) => [`e${index}`, '{}'])))
    const stop = new AbortController()
    const entities = outsider().stored({ signal: stop.signal })
    await clock.settle(entities.next())
    stop.abort(reason)
    expect(await failure(entities.next())).toBe(reason)
  })
})
