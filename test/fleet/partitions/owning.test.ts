/** Entities that belong to the owners of their partitions. */
import { describe, expect, test } from 'vitest'
import { deferred } from '../../../src/base/deferred.js'
import { internalsOf } from '../../../src/client/internals.js'
import { clock, cluster, durationOf, failure, pause, until, useCluster, withOrders } from '../../support/memory.js'
import { joined, overwrite, type Pod, pod, stateTopic, stored } from '../durable/wallets.js'
import { add, member, nameIn, namesIn, owners, partitionPod, partitions } from './pods.js'

useCluster({ ...withOrders, brokers: 3 })

const all = Array.from({ length: partitions }, (_, partition) => partition)
const keysOf = ({ client }: Pod): number | undefined => internalsOf(client).fleets()[0]?.indexedKeys
const never = (): Promise<never> => new Promise(() => undefined)

/** Counts the requests that read the state topic, apart from long polls. */
function watchReads(): () => number {
  let reads = 0
  cluster.rule(
    {
      times: Number.POSITIVE_INFINITY,
      when: ({ request }) => {
        const isRead = request.api === 'ListOffsets' || (request.api === 'Fetch' && request.maxWaitMs === 0)
        if (isRead && request.topics[0]?.topic === stateTopic) reads += 1
        return false
      },
    },
    { do: 'drop' },
  )
  return () => reads
}

test('an entity has the term of its partition, and no row', async () => {
  const a = await member('a')
  const name = nameIn(2)
  const entity = await clock.settle(a.fleet.open(name))
  const { entities } = await clock.settle(a.fleet.entities())
  expect(entities.map((one) => one.entity)).toEqual(all.map((partition) => `/@state/${partition}`))
  expect(entity.term).toBe(entities[2]?.term)
})

test('a second member takes half of the partitions, with their state, ids and index', async () => {
  const a = await member('a')
  const names = all.flatMap((partition) => namesIn(partition, 5))
  await clock.settle(Promise.all(names.map((name) => add(a, name, 1, 'first'))))
  const b = await member('b')
  await clock.advance(3_000)
  expect(await owners(a)).toEqual(['a', 'a', 'b', 'b'])
  // The layout has two keys.
  expect([keysOf(a), keysOf(b)]).toEqual([12, 10])
  const name = nameIn(3)
  expect(await failure(a.fleet.open(name))).toMatchObject({ code: 'NOT_OWNER', reason: 'served', owner: 'b' })
  expect(await clock.settle(add(b, name, 50, 'first'))).toBe(101)
  expect(await clock.settle(add(b, name, 50, 'second'))).toBe(151)
  expect([a.warnings, b.warnings]).toEqual([[], []])
})

describe('a load', () => {
  const idleAtOnce = { fleet: { idleMs: 0 } }

  test.each([
    { cacheBytes: undefined, reads: 0 },
    { cacheBytes: 0, reads: 1 },
  ])('takes $reads requests with cacheBytes $cacheBytes', async ({ cacheBytes, reads }) => {
    const a = await member('a', { ...idleAtOnce, cacheBytes })
    await clock.settle(add(a, 'acme', 1))
    await clock.advance(500)
    const count = watchReads()
    expect(await clock.settle(add(a, 'acme', 1))).toBe(102)
    expect(count()).toBe(reads)
  })

  test('has the own commit that the index lacks', async () => {
    const a = await member('a', idleAtOnce)
    await clock.settle(add(a, 'acme', 1))
    await clock.advance(500)
    cluster.rule(
      { times: 1_000, when: ({ request }) => request.api === 'Fetch' && request.topics[0]?.topic === stateTopic },
      { do: 'delay', ms: 300 },
    )
    for (let balance = 102; balance < 110; balance++) {
      expect(await clock.settle(add(a, 'acme', 1))).toBe(balance)
      await clock.advance(5)
    }
  })
})

describe('the end of a partition', () => {
  test('waits until its target has read ahead, and serves meanwhile', async () => {
    const a = await member('a')
    const name = nameIn(3)
    await clock.settle(add(a, name, 1))
    const slow = cluster.rule(
      {
        times: 1_000,
        when: ({ request }) =>
          request.api === 'Fetch' &&
          request.topics[0]?.topic === stateTopic &&
          request.topics[0].partitions.some(({ partition, offset }) => partition === 3 && offset === 0n),
      },
      { do: 'delay', ms: 4_000 },
    )
    const b = await member('b')
    await clock.advance(3_000)
    expect(await clock.settle(add(a, name, 1))).toBe(102)
    slow.remove()
    await clock.advance(3_000)
    expect(await durationOf(add(b, name, 1))).toBeLessThan(100)
  })

  test.each([
    ['hangs', never],
    ['throws', () => Promise.reject(new Error('no'))],
  ])('is not held by a finish that %s, and finishes the other entities', async (_, bad) => {
    const [stuck = '', ...others] = namesIn(3, 40)
    const finished: string[] = []
    const finish = ({ name }: { name: string }) => (name === stuck ? bad() : void finished.push(name))
    const a = await member('a', { fleet: { finish } })
    await clock.settle(Promise.all([stuck, ...others].map((name) => add(a, name, 1))))
    const b = await member('b')
    await clock.advance(7_000)
    expect(await clock.settle(add(b, stuck, 1))).toBe(102)
    expect(finished.toSorted()).toEqual(others.toSorted())
    expect(a.warnings.join()).toContain(`before their work had ended: 1, such as '${stuck}'`)
  })

  test('gives an open handle a second, and then lets it write nothing', async () => {
    const a = await member('a')
    const name = nameIn(3)
    const entity = await clock.settle(a.fleet.open(name))
    const late = deferred<void>()
    const update = failure(
      entity.update(async (state) => {
        await late.promise
        state.balance = 0
      }),
    )
    const b = await member('b')
    await until(() => entity.signal.aborted)
    expect(await update).toMatchObject({ code: 'CLOSED' })
    late.resolve()
    await clock.advance(500)
    expect(await clock.settle(add(b, name, 1))).toBe(101)
  })

  test('lets a long leave finish all idle entities', async () => {
    let finished = 0
    const finish = (): Promise<void> => pause(2_000).then(() => void finished++)
    const a = await member('a', { fleet: { finish, idleMs: 600_000 } })
    await clock.settle(Promise.all(Array.from({ length: 320 }, (_, index) => add(a, `e${index}`, 1))))
    void a.fleet.leave({ timeoutMs: 120_000 })
    await until(() => finished === 320, 45_000)
    expect(a.warnings).toEqual([])
  })

  test('comes with leave, and the successor goes on', async () => {
    const [a, b] = [await member('a'), await member('b')]
    await clock.advance(2_000)
    await clock.settle(add(a, nameIn(0), 1))
    expect(await durationOf(a.fleet.leave())).toBeLessThan(1_000)
    expect(await owners(b)).toEqual(['b', 'b', 'b', 'b'])
    expect(await failure(a.fleet.open(nameIn(0)))).toMatchObject({ code: 'NOT_OWNER', owner: 'b' })
    expect(await clock.settle(add(b, nameIn(0), 1))).toBe(102)
  })
})

test('start gets no last, and a note is dropped with one warning', async () => {
  const lasts: unknown[] = []
  const a = await member('a', {
    fleet: { idleMs: 10, start: (_, last) => void lasts.push(last), finish: () => 'note' },
  })
  for (const _ of [1, 2, 3]) {
    await clock.settle(add(a, 'acme', 1))
    await clock.advance(100)
  }
  expect(lasts).toEqual([undefined, undefined, undefined])
  expect(a.warnings).toEqual([expect.stringContaining('is dropped')])
})

test('a function that was given up is not overlapped, however many entities go idle meanwhile', async () => {
  const a = await member('a')
  const [began, late, cancel] = [deferred<void>(), deferred<void>(), new AbortController()]
  const entity = await clock.settle(a.fleet.open('acme'))
  const slow = (): Promise<void> => {
    began.resolve()
    return late.promise
  }
  const first = entity.update(slow, { signal: cancel.signal })
  await clock.settle(began.promise)
  cancel.abort()
  await failure(first)
  await entity.close()
  await clock.advance(1_000)
  for (let index = 0; index <= 10_000; index++) await (await a.fleet.open(`other-${index}`)).close()
  const answers: number[] = []
  const repeat = add(a, 'acme', 1).then((balance) => answers.push(balance))
  await clock.advance(1_000)
  expect(answers).toEqual([])
  late.resolve()
  await clock.settle(repeat)
  expect(answers).toEqual([101])
})

test.each([0, 300, 10_000])(
  'a start that hangs is not overlapped after a leave of %i ms and a join',
  async (timeoutMs) => {
    const late = deferred<undefined>()
    let starts = 0
    const start = (): Promise<undefined> => {
      starts += 1
      return late.promise
    }
    const a = await member('a', { fleet: { start } })
    a.fleet.open('acme').catch(() => undefined)
    await until(() => starts === 1)
    const outage = cluster.rule({ api: 'EndTxn', times: 1_000 }, { do: 'dropAnswer' })
    await clock.settle(a.fleet.leave({ timeoutMs }))
    outage.remove()
    await clock.advance(5_000)
    await clock.settle(a.fleet.join())
    const added = add(a, 'acme', 1)
    await clock.advance(1_000)
    expect(starts).toBe(1)
    late.resolve(undefined)
    expect([await clock.settle(added), starts]).toEqual([101, 2])
  },
)

test('forget deletes the state of an idle entity and of an open one', async () => {
  const a = await member('a', { fleet: { idleMs: 10 } })
  await clock.settle(Promise.all([add(a, 'idle', 1), add(a, 'open', 1)]))
  await clock.advance(100)
  const open = await clock.settle(a.fleet.open('open'))
  await clock.settle(Promise.all([a.fleet.forget('idle'), a.fleet.forget('open')]))
  expect(open.signal.aborted).toBe(true)
  expect([...(await stored()).keys()]).toEqual(['/placement'])
  expect(await clock.settle(add(a, 'idle', 1))).toBe(101)
})

test('the owner deletes the expired ids of an idle entity', async () => {
  const a = await member('a', { idMs: 2_000, fleet: { idleMs: 10 } })
  for (let index = 0; index < 20; index++) await clock.settle(add(a, 'acme', 1, `${index}`.padEnd(100, 'x')))
  expect((await stored()).size).toBeGreaterThan(3)
  await clock.advance(10_000)
  expect([...(await stored())]).toEqual([expect.anything(), ['acme', '{"balance":120}']])
})

describe('the two ways of owning', () => {
  test('refuse each other', async () => {
    await member('a')
    const refusal = await failure(pod('b', { partitions }).fleet.join())
    expect(refusal).toMatchObject({ code: 'TOPIC', setting: 'placement', found: 'partition' })
    const plain = pod('c', { fleet: { durable: undefined } })
    expect(await failure(plain.fleet.join())).toMatchObject({ code: 'CONFIG', option: 'placement' })
  })

  test('refuse each other, the other way round', async () => {
    await joined('a', { partitions })
    const refusal = await failure(partitionPod('b').fleet.join())
    expect(refusal).toMatchObject({ code: 'TOPIC', setting: 'placement', found: 'entity' })
  })

  test('are both refused by a topic whose count was overwritten, and its running owner stops', async () => {
    const a = await member('a')
    await clock.settle(add(a, 'acme', 1))
    await overwrite('/partitions', `{"version":0,"partitions":${partitions}}`, 0)
    expect(await failure(add(a, 'acme', 1))).toMatchObject({ code: 'TOPIC', setting: '/placement' })
    expect(await failure(partitionPod('b').fleet.join())).toMatchObject({ code: 'TOPIC', setting: '/placement' })
    expect(await failure(pod('c', { partitions }).fleet.join())).toMatchObject({ code: 'TOPIC' })
  })

  test('leave one way when two members make the topic at once', async () => {
    const joins = [pod('a', { partitions }).fleet.join(), partitionPod('b').fleet.join()]
    const outcomes = await clock.settle(Promise.allSettled(joins))
    expect(outcomes.map(({ status }) => status).toSorted()).toEqual(['fulfilled', 'rejected'])
    expect((await stored()).has('/placement')).toBe(outcomes[1]?.status === 'fulfilled')
  })
})

test('only join takes partitions', async () => {
  const a = partitionPod('a')
  expect(await failure(a.fleet.lead('@state', partitions, never))).toMatchObject({ code: 'CONFIG', option: 'set' })
  void a.fleet.lead(
    'own',
    1,
    ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', () => resolve())),
  )
  await clock.advance(3_000)
  expect(await owners(a)).toEqual([undefined, undefined, undefined, undefined])
  expect(keysOf(a)).toBe(0)
  await clock.settle(a.fleet.join())
  expect(await clock.settle(add(a, 'acme', 1))).toBe(101)
})

test('join needs durable', async () => {
  const { fleet } = partitionPod('a', { fleet: { durable: undefined } })
  expect(await failure(fleet.join())).toMatchObject({ code: 'CONFIG', option: 'durable' })
})

test('health names an owner without an address if others have one', async () => {
  const a = await member('a', { fleet: { address: 'http://10.0.0.7:3000' } })
  await member('b')
  await clock.advance(2_000)
  expect(a.fleet.health()).toMatchObject({ isHealthy: false, problem: expect.stringContaining("'b' owns partitions") })
})
