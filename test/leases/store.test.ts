/** The lease store beyond the contract: signals, transactions, faults, the age of old rows, sweeping and closing. */
import { describe, expect, test } from 'vitest'
import { termOf } from '../../src/client/internals.js'
import { decodeStoreKey, encodeStoreKey } from '../../src/format/fleet/store-key.js'
import { rolePartition } from '../../src/format/partition.js'
import { LeaseStore } from '../../src/leases/index.js'
import { aborted } from '../support/aborted.js'
import { clock, cluster, pause } from '../support/memory.js'
import { brokersWall, onRunningClock, startStore } from './stores.js'

const topic = '__coordination_fleet'
const place = rolePartition('g', 16)
const ttl = 30_000
const day = 86_400_000
const upTo = (count: number): number[] => [...Array(count).keys()]
const markers = (): number => cluster.batches(topic, place).filter(({ control }) => control).length

async function signalOf(store: LeaseStore, partition = 0, owner = 'a'): Promise<AbortSignal> {
  const lease = await store.acquire('g', partition, owner, ttl)
  if (lease === undefined) throw new Error(`${owner} did not get partition ${partition}`)
  return lease.signal
}

test(
  'a holder from a deleted topic does not overwrite the owner in the new one',
  onRunningClock(async () => {
    const [a, b] = [startStore('a'), startStore('b')]
    const signal = await signalOf(a.store)
    for (const _ of upTo(5)) await a.store.renew('g', [0], 'a', ttl)
    const held = a.holdNext('Produce')
    const renewal = a.store.renew('g', [0], 'a', ttl).catch((error: unknown) => error)
    const go = await held
    cluster.deleteTopic(topic)
    await signalOf(b.store, 0, 'b')
    go()
    expect(await renewal).toMatchObject({ code: 'TOPIC' })
    expect(signal.aborted).toBe(true)
    expect(await b.store.renew('g', [0], 'b', ttl)).toHaveLength(1)
  }),
)

describe('the signal of a lease', () => {
  test(
    'lasts across renewals, and aborts before another owner begins',
    onRunningClock(async () => {
      const [a, b] = [startStore('a'), startStore('b')]
      const signal = await signalOf(a.store)
      await pause(20_000)
      await b.store.owners('g')
      cluster.rule({ api: 'EndTxn' }, { do: 'delay', ms: 2_000 })
      expect((await a.store.renew('g', [0], 'a', ttl))[0]?.signal).toBe(signal)
      a.link.cut()
      await pause(27_000)
      expect(signal.aborted).toBe(false)
      while (!(await b.store.acquire('g', 0, 'b', ttl))) await pause(50)
      expect(signal.reason).toMatchObject({ code: 'LEASE_EXPIRED', role: 'g/0', member: 'a' })
    }),
  )

  test(
    'distinguishes a release from a loss and from a deleted topic',
    onRunningClock(async () => {
      const { store } = startStore('a')
      const signals = await Promise.all(upTo(3).map((partition) => signalOf(store, partition)))
      await store.release('g', 0, 'a')
      await store.release('g', 2, 'another')
      await startStore('b').store.release('g', 1, 'a')
      await store.owners('g')
      cluster.deleteTopic(topic)
      await Promise.all(signals.map(aborted))
      expect(signals.map(({ reason }) => reason.code)).toEqual(['RESIGNED', 'TERM_ENDED', 'TOPIC'])
    }),
  )

  test(
    'follows a shorter ttl whose commit is not confirmed',
    onRunningClock(async () => {
      const a = startStore('a')
      const signal = await signalOf(a.store)
      const held = a.holdNext('EndTxn')
      const renewal = a.store.renew('g', [0], 'a', 1_000)
      const go = await held
      await pause(1_000)
      expect(signal.aborted).toBe(true)
      go()
      expect(await renewal).toEqual([])
    }),
  )

  test(
    'is not replaced by renewals once it has aborted, but by acquire',
    onRunningClock(async () => {
      const { store } = startStore('a')
      const first = await store.acquire('g', 0, 'a', 1_000)
      cluster.rule({ api: 'EndTxn' }, { do: 'delay', ms: 2_000 })
      expect(await store.renew('g', [0], 'a', ttl)).toEqual([])
      expect(first?.signal.aborted).toBe(true)
      const before = markers()
      expect(await store.renew('g', [0], 'a', ttl)).toEqual([])
      expect(markers()).toBe(before)
      const second = await store.acquire('g', 0, 'a', ttl)
      expect([second?.epoch, second?.signal.aborted]).toEqual([first?.epoch, false])
      expect((await store.renew('g', [0], 'a', ttl))[0]).toBe(second)
    }),
  )

  test(
    'is not replaced by a renewal that a release has overtaken',
    onRunningClock(async () => {
      const { store } = startStore('a')
      await signalOf(store)
      expect(await Promise.all([store.renew('g', [0], 'a', ttl), store.release('g', 0, 'a')])).toEqual([[], true])
    }),
  )

  test(
    'is not part of its JSON',
    onRunningClock(async () => {
      const lease = await startStore('a').store.acquire('g', 3, 'a', ttl)
      expect(JSON.stringify(lease)).toBe('{"group":"g","partition":3,"owner":"a","epoch":"0"}')
    }),
  )
})

describe('transactions', () => {
  test(
    'one holds 1,000 acquisitions or renewals, also after contention',
    onRunningClock(async () => {
      const [a, b] = [startStore('a').store, startStore('b').store]
      await Promise.all(upTo(1_000).map((partition) => signalOf(a, partition)))
      expect(markers()).toBe(1)
      await signalOf(b, 1_001, 'b')
      await Promise.all([b.acquire('g', 1_000, 'b', ttl), a.acquire('g', 1_000, 'a', ttl)])
      const before = markers()
      expect(await a.renew('g', upTo(1_000), 'a', ttl)).toHaveLength(1_000)
      expect(markers()).toBe(before + 1)
    }),
  )

  test(
    'calls for one lease take effect in their order',
    onRunningClock(async () => {
      const { store } = startStore('a')
      const [first, isReleased, second] = await Promise.all([
        signalOf(store),
        store.release('g', 0, 'a'),
        signalOf(store, 0, 'b'),
      ])
      expect([first.reason?.code, isReleased, second.aborted]).toEqual(['RESIGNED', true, false])
    }),
  )

  test(
    'a release is reported although a new owner came before its response',
    onRunningClock(async () => {
      const [a, b] = [startStore('a').store, startStore('b').store]
      await signalOf(a)
      cluster.rule({ api: 'EndTxn' }, { do: 'delayAnswer', ms: 2_000 })
      const release = a.release('g', 0, 'a')
      await pause(500)
      await signalOf(b, 0, 'b')
      expect(await release).toBe(true)
    }),
  )

  for (const api of ['InitProducerId', 'AddPartitionsToTxn', 'Produce', 'EndTxn'] as const) {
    test(
      `a lost response to ${api} fails no call`,
      onRunningClock(async () => {
        const { store } = startStore('a')
        const rule = cluster.rule({ api }, { do: 'dropAnswer' })
        await signalOf(store)
        expect(rule.treated).toHaveLength(1)
        expect(await store.release('g', 0, 'a')).toBe(true)
      }),
    )
  }

  test(
    'that of a dead process holds up its own leases only, for less than 3 s',
    onRunningClock(async () => {
      const [a, b] = [startStore('a'), startStore('b')]
      const held = a.holdNext('EndTxn')
      a.store.acquire('g', 0, 'a', ttl).catch(() => undefined)
      await held
      const start = clock.monotonicNow()
      const [blocked, other] = await Promise.all(
        [0, 1].map((partition) => signalOf(b.store, partition, 'b').then(() => clock.monotonicNow() - start)),
      )
      expect(other).toBeLessThan(100)
      expect(blocked).toBeLessThan(3_000)
    }),
  )

  test(
    'two processes with one member id still get each lease once',
    onRunningClock(async () => {
      const stores = [startStore('twin').store, startStore('twin').store]
      for (const partition of upTo(5)) {
        const leases = await Promise.all(stores.map((store, index) => store.acquire('g', partition, `o${index}`, ttl)))
        expect(leases.filter(Boolean)).toHaveLength(1)
      }
    }),
  )

  // Coordinators that load, are missing or have moved; a topic that is not known yet; a transaction that is not known any more.
  const passing = [
    ['DescribeTransactions', 14],
    ['InitProducerId', 14],
    ['InitProducerId', 15],
    ['InitProducerId', 16],
    ['AddPartitionsToTxn', 3],
    ['Produce', 3],
    ['EndTxn', 16],
    ['EndTxn', 48],
  ] as const
  for (const [api, errorCode] of passing) {
    test(
      `error ${errorCode} of ${api} fails no call`,
      onRunningClock(async () => {
        const rule = cluster.rule({ api }, { do: 'answer', errorCode })
        await signalOf(startStore('a').store)
        expect(rule.treated).toHaveLength(1)
      }),
    )
  }

  for (const fault of ['cut', 'silence'] as const) {
    test(
      `all calls reject in time during a ${fault} of the network, and work after it`,
      onRunningClock(async () => {
        const { store, link } = startStore('a')
        for (const partition of [0, 1]) {
          link[fault]()
          const start = clock.monotonicNow()
          const outcomes = await Promise.allSettled([
            store.acquire('g', 9, 'a', ttl),
            store.renew('g', [0], 'a', ttl),
            store.release('g', 0, 'a'),
            store.owners('g'),
            store.heartbeat('s', 'a', '', ttl),
            store.leave('s', 'a'),
            store.members('s'),
          ])
          expect(outcomes).toMatchObject(Array(7).fill({ reason: { code: 'TRANSPORT' } }))
          expect(clock.monotonicNow() - start).toBeLessThanOrEqual(15_001)
          link.heal()
          await signalOf(store, partition)
        }
      }),
    )
  }
})

describe('a new process', () => {
  test(
    'knows how old the leases of a quiet log are',
    onRunningClock(async () => {
      await signalOf(startStore('a').store)
      await pause(20_000)
      const { store } = startStore('b')
      expect(await store.owners('g')).toHaveLength(1)
      expect(markers()).toBe(1)
      await pause(10_100)
      expect(await store.owners('g')).toEqual([])
      await signalOf(startStore('c').store, 0, 'c')
    }),
  )

  for (const wrong of ['writer', 'reader', 'brokers']) {
    for (const ms of [day, -day]) {
      test(
        `respects a lease for its ttl if the clock of the ${wrong} is off by ${ms} ms`,
        onRunningClock(async () => {
          const a = startStore('a', wrong === 'writer' ? ms : 0).store
          const signal = await signalOf(a)
          brokersWall.aheadMs = wrong === 'brokers' ? ms : 0
          await signalOf(a, 1)
          const b = startStore('b', wrong === 'reader' ? ms : 0).store
          await b.owners('g')
          await pause(29_000)
          expect([await b.acquire('g', 0, 'b', ttl), signal.aborted]).toEqual([undefined, false])
          await pause(1_100)
          await signalOf(b, 0, 'b')
        }),
      )
    }
  }
})

describe('the log', () => {
  test(
    'loses the rows of dead nodes and abandoned groups, and epochs still rise',
    onRunningClock(async () => {
      const abandoned =
        upTo(200)
          .map(String)
          .find((name) => rolePartition(name, 16) === place) ?? ''
      const { store, link } = startStore('a')
      const [first] = await Promise.all(upTo(600).map((partition) => store.acquire(abandoned, partition, 'a', ttl)))
      await store.heartbeat(abandoned, 'a', '', ttl)
      await store.acquire('g', 7, 'a', day)
      link.cut()
      await pause(100_000)
      const brief = startStore('b')
      await signalOf(brief.store, 0, 'b')
      await brief.client.close()
      cluster.clean(topic, place)
      const rows = cluster.committed(topic).flatMap(({ key, value }) => (key && value ? [decodeStoreKey(key)] : []))
      expect(rows).toEqual([{ kind: 'lease', group: 'g', partition: 7 }])
      expect((await startStore('c').store.acquire(abandoned, 0, 'c', ttl))?.epoch).toBeGreaterThan(
        first?.epoch ?? Number.NaN,
      )
    }),
  )

  test(
    'may hold records of tools, which change nothing, and of later versions, which are left alone',
    onRunningClock(async () => {
      const { store, client } = startStore('a')
      const signal = await signalOf(store)
      const key = (partition: number) => Buffer.from(encodeStoreKey({ kind: 'lease', group: 'g', partition }))
      cluster.append(topic, place, {
        records: [key(0), null].map((one) => ({ key: one, value: null, headers: [], timestamp: 0n })),
      })
      const later = await client.acquire('later-version')
      const records = [{ key: key(1), value: Buffer.of(0, 1), headers: [], timestamp: 0n }]
      await termOf(later).producer.runTransaction((transaction, deadline) =>
        transaction.send([{ topic, partition: place, records }], deadline),
      )
      await pause(100)
      expect(await store.acquire('g', 1, 'a', ttl)).toBeUndefined()
      expect(await store.owners('g')).toMatchObject([{ partition: 0 }])
      expect(signal.aborted).toBe(false)
    }),
  )
})

describe('close', () => {
  test(
    'removes what this store wrote last, and nothing of a successor or a sibling',
    onRunningClock(async () => {
      const { store, client } = startStore('a')
      const sibling = new LeaseStore({ client })
      const [signal] = await Promise.all([signalOf(store, 0), signalOf(store, 1), signalOf(sibling, 2)])
      await store.heartbeat('s', 'a', '', ttl, new Set(['g', 'h']).values())
      expect(await store.members('s')).toMatchObject([{ groups: ['g', 'h'] }])
      await signalOf(startStore('successor').store, 1)
      await store.close()
      expect(signal.reason).toMatchObject({ code: 'CLOSED' })
      expect(await sibling.owners('g')).toMatchObject([{ partition: 1 }, { partition: 2 }])
      expect(await sibling.members('s')).toEqual([])
      await expect(store.owners('g')).rejects.toMatchObject({ code: 'CLOSED' })
      await sibling.close()
      await signalOf(new LeaseStore({ client }), 2, 'next')
    }),
  )

  for (const api of ['ListOffsets', 'InitProducerId', 'Produce', 'EndTxn']) {
    test(
      `of the client during ${api} leaves no lease and no open transaction`,
      onRunningClock(async () => {
        const a = startStore('a')
        const held = a.holdNext(api)
        const call = a.store.acquire('g', 0, 'a', ttl).catch((error: unknown) => error)
        const go = await held
        const closed = a.client.close()
        go()
        await closed
        expect(await call).toMatchObject({ code: 'CLOSED' })
        await pause(100)
        expect(cluster.transactionalId('/leases/a')?.state).not.toBe('Ongoing')
        await signalOf(startStore('b').store, 0, 'b')
      }),
    )
  }

  test(
    'releases the leases of a renewal that is committed in part',
    onRunningClock(async () => {
      const [a, b] = [startStore('a'), startStore('b')]
      await Promise.all([signalOf(a.store, 0), signalOf(a.store, 1)])
      const inTheWay = b.holdNext('EndTxn')
      const released = b.store.release('g', 1, 'a')
      const commitRelease = await inTheWay
      const held = a.holdNext('EndTxn')
      const renewal = a.store.renew('g', [0, 1], 'a', ttl).catch(() => undefined)
      const commitRenewal = await held
      const closed = a.store.close()
      commitRelease()
      commitRenewal()
      await Promise.all([released, renewal, closed])
      expect(await b.store.owners('g')).toEqual([])
    }),
  )

  test(
    'of the client without a time limit releases the leases',
    onRunningClock(async () => {
      const { store, client } = startStore('a')
      await signalOf(store)
      await client.close({ timeoutMs: Number.POSITIVE_INFINITY })
      expect(await startStore('b').store.owners('g')).toEqual([])
    }),
  )

  test(
    'ends in time without Kafka',
    onRunningClock(async () => {
      const { store, link } = startStore('a')
      await signalOf(store)
      link.silence()
      const start = clock.monotonicNow()
      await store.close()
      expect(clock.monotonicNow() - start).toBeLessThanOrEqual(5_001)
    }),
  )
})

test(
  'bad arguments are refused by name',
  onRunningClock(async () => {
    const { store, client } = startStore('a')
    const calls: [string, () => Promise<unknown>][] = [
      ['group', () => store.owners('')],
      ['service', () => store.members(undefined as never)],
      ['node', () => store.leave('s', '\ud800')],
      ['owner', () => store.release('g', 0, 'x'.repeat(250))],
      ['partition', () => store.acquire('g', '1' as never, 'a', ttl)],
      ['ttlMs', () => store.acquire('g', 0, 'a', Number.NaN)],
      ['partition', () => store.renew('g', [0, -1], 'a', ttl)],
      ['partitions', () => store.renew('g', 64 as never, 'a', ttl)],
      ['partitions', () => store.renew('g', Array(2 ** 31).keys(), 'a', ttl)],
      ['address', () => store.heartbeat('s', 'a', 'x'.repeat(513), ttl)],
      ['groups', () => store.heartbeat('s', 'a', '', ttl, 'g' as never)],
      ['groups', () => store.heartbeat('s', 'a', '', ttl, Array(200).fill('g'.repeat(200)))],
      ['client', async () => new LeaseStore(client as never)],
      ['ttlMs', async () => new LeaseStore({ client, ttlMs: 1 } as never)],
    ]
    for (const [option, call] of calls) await expect(call()).rejects.toMatchObject({ code: 'CONFIG', option })
    await expect(store.acquire('g', 0, 'a', 1)).rejects.toThrow('use a ttlMs above 1')
  }),
)
