/** Expired id records leave the state topic although nobody calls their entity again. */
import fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import type { LastTerm } from '../../../src/fleet/index.js'
import { fleetTopic } from '../../../src/format/fleet/topic.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { withoutCanaries } from '../../support/canaries.js'
import { rounds } from '../../support/form.js'
import { clock, cluster, useCluster, withOrders } from '../../support/memory.js'
import { SimulatedProcess } from '../../support/simulated-process.js'
import { timeoutFactor } from '../../support/timeouts.js'
import {
  balanceOf,
  debit,
  joined,
  outcomes,
  overwrite,
  type Pod,
  type PodOptions,
  partitionOf,
  stateTopic,
  stored,
  wallet,
} from './wallets.js'

useCluster(withOrders)
// Two of these tests take seconds of CPU time, and a busy machine must not fail them. The long form of the property takes
// minutes: its runs share one log, which nothing compacts and each new member reads from the start.
vi.setConfig({ testTimeout: timeoutFactor * 120_000 })

const idMs = 20_000
const soonIdle: PodOptions = { idMs, fleet: { idleMs: 1_000 } }
/** `idMs`, the margin, and the longest time between two rounds. */
const sweptMs = idMs + 6_000
const always = Number.POSITIVE_INFINITY
const neighbour = ['a', 'b', 'c', 'd', 'e', 'f'].find((name) => partitionOf(name) === partitionOf('acme')) ?? ''
/** Two such ids fill an id record. */
const longId = (number: number): string => String(number).padEnd(255, '.')
const idKeys = async (): Promise<string[]> => [...(await stored()).keys()].filter((key) => key.startsWith('/ids/'))
const fleetRows = (): number => cluster.committed(fleetTopic('__coordination')).length
const isProduceOfState = ({ request }: ArrivedRequest): boolean =>
  request.api === 'Produce' && request.topics.some(({ topic }) => topic === stateTopic)

async function burst(pod: Pod, name = 'acme', from = 0, count = 6): Promise<void> {
  const entity = await wallet(pod, name)
  for (let n = from; n < from + count; n++) await clock.settle(entity.update(debit(1), { id: longId(n) }))
  await entity.close()
}

/** Gives the member the index of the partition of `acme`. */
async function look(pod: Pod, name = neighbour): Promise<void> {
  const entity = await wallet(pod, name)
  await balanceOf(entity)
  await entity.close()
}

async function mortal(name: string, options: PodOptions, wallOffsetMs = 0): Promise<Pod & { kill(): void }> {
  const runtime = new SimulatedProcess(name, clock, { seed: name.length + clock.monotonicNow(), wallOffsetMs })
  const kafka = cluster.link()
  const pod = await joined(name, { ...options, client: { runtime, kafka, leaseMs: 5_000 } })
  return { ...pod, kill: () => void [runtime.kill(), kafka.cut()] }
}

test('a released entity loses its id records, and keeps its bytes, note and history', async () => {
  const lasts: (LastTerm | undefined)[] = []
  const [decode, finish] = [vi.fn((bytes: Buffer) => JSON.parse(String(bytes))), vi.fn(() => 'note')]
  const encode = (state: unknown): string => JSON.stringify(state, undefined, 1)
  const start = (_: unknown, last: LastTerm | undefined): undefined => void lasts.push(last)
  const a = await joined('a', { idMs, codec: { encode, decode }, fleet: { idleMs: 1_000, start, finish } })
  await burst(a)
  decode.mockClear()
  await clock.advance(idMs - 1_000)
  expect(await idKeys()).toHaveLength(3)
  await clock.advance(7_000)
  expect([...(await stored())]).toEqual([['acme', encode({ balance: 94 })]])
  expect([lasts.length, finish.mock.calls.length, decode.mock.calls.length]).toEqual([1, 1, 0])
  expect(await clock.settle(a.fleet.history('acme'))).toHaveLength(1)
  const written = [fleetRows(), withoutCanaries(cluster.committed(stateTopic)).length]
  await clock.advance(sweptMs)
  expect([fleetRows(), withoutCanaries(cluster.committed(stateTopic)).length]).toEqual(written)
  expect(await balanceOf(await wallet(a))).toBe(94)
  expect([lasts[1], a.warnings]).toEqual([{ memberId: 'a', isClean: true, note: 'note' }, []])
})

test.each(['is idle', 'is read all the time', 'was never updated in this term'])(
  'the owner deletes them while the entity %s',
  async (how) => {
    const a = await joined('a', soonIdle)
    await burst(a)
    if (how.includes('never')) await clock.advance(2_000)
    const acme = await wallet(a)
    let isReading = how.includes('read')
    const reads = [1, 2].map(async () => {
      while (isReading) await acme.update(() => new Promise((resolve) => clock.setTimer(200, () => resolve(0))))
    })
    await clock.advance(sweptMs)
    expect([...(await stored())]).toEqual([['acme', '{"balance":94}']])
    isReading = false
    await clock.settle(Promise.all(reads))
    await burst(a)
    expect([await balanceOf(acme), acme.signal.aborted]).toEqual([88, false])
  },
)

test('after a crash another member deletes them, and `start` still hears of the crash', async () => {
  const a = await mortal('a', { idMs })
  await burst(a)
  a.kill()
  await clock.advance(idMs + 5_000)
  const lasts: unknown[] = []
  const b = await joined('b', { idMs, fleet: { start: (_, last) => void lasts.push(last) } })
  await look(b)
  await clock.advance(idMs - 1_000)
  expect(await idKeys()).toEqual([])
  expect(await balanceOf(await wallet(b))).toBe(94)
  expect(lasts).toEqual([undefined, { memberId: 'a', isClean: false }])
})

test.each([0, 3_600_000])('live ids stay, also if the clock of the sweeping member is %i ms ahead', async (aheadMs) => {
  const a = await joined('a', soonIdle)
  await burst(a)
  await clock.advance(15_000)
  await burst(a, 'acme', 6, 3)
  await clock.settle(a.client.close())
  const b = await mortal('b', soonIdle, aheadMs)
  await look(b)
  await clock.advance(11_000)
  expect(await idKeys()).toEqual((aheadMs === 0 ? [3] : [0, 1, 2, 3]).map((number) => `/ids/${number}/acme`))
  await burst(b, 'acme', 6, 3)
  expect((await stored()).get('acme')).toBe('{"balance":91}')
  await clock.advance(sweptMs)
  expect(await idKeys()).toEqual([])
})

test('a caller that comes at any moment of the sweep loses no update', async () => {
  const [a, b] = [await joined('a', soonIdle), await joined('b', { idMs: 100 * idMs, fleet: { idleMs: 0 } })]
  let balance = 100
  for (const api of ['Fetch', 'AddPartitionsToTxn', 'Produce', 'EndTxn'] as const) {
    for (const skip of api === 'Produce' ? [0, 1] : [0]) {
      await burst(a, 'acme', balance * 10, 2)
      await clock.advance(idMs)
      let call: Promise<void> | undefined
      let seen = 0
      const when = ({ request }: ArrivedRequest): boolean => {
        const isOfSweep =
          request.api === 'Fetch'
            ? request.maxWaitMs === 0 && request.topics.some(({ topic }) => topic === stateTopic)
            : 'transactionalId' in request && request.transactionalId === 'wallets/a' && isSweeping(request)
        if (!isOfSweep || seen++ !== skip) return false
        call = b.fleet.open('acme').then((acme) => acme.update(debit(1)).then(() => acme.close()))
        return true
      }
      const rule = cluster.rule({ api, when }, { do: 'delay', ms: 300 })
      await clock.advance(8_000)
      rule.remove()
      expect(call, `${api} ${skip}`).toBeDefined()
      await clock.settle(call ?? Promise.resolve())
      balance -= 3
      await clock.advance(sweptMs)
      expect([...(await stored())], `${api} ${skip}`).toEqual([['acme', `{"balance":${balance}}`]])
    }
  }

  /** Leaves out the renewals of the lease. */
  function isSweeping(request: ArrivedRequest['request']): boolean {
    if (request.api === 'EndTxn') return cluster.batches(stateTopic, partitionOf('acme')).at(-1)?.control === undefined
    return JSON.stringify(request, (_, value) => (typeof value === 'bigint' ? 0 : value)).includes('_fleet')
  }
})

test('records that no header names go too, and foreign keys and unreadable records stay', async () => {
  const a = await joined('a', soonIdle)
  await burst(a)
  await overwrite('acme', '{"balance":7}')
  await burst(a, neighbour, 0, 2)
  const kept = [`/ids/0/${neighbour}`, '/ids/0//acme', '/ids/x/acme', `/ids/0/${'x'.repeat(300)}`]
  for (const key of kept) await overwrite(key, 'no JSON', partitionOf('acme'))
  await clock.advance(sweptMs)
  expect(await idKeys()).toEqual(kept)
  expect([(await stored()).get('acme'), a.warnings]).toEqual(['{"balance":7}', []])
})

test('a refused sweep is reported, is repeated ever more rarely, and does not delay `close`', async () => {
  const a = await joined('a', soonIdle)
  await burst(a)
  const rule = cluster.rule({ when: isProduceOfState, times: always }, { do: 'answer', errorCode: 87 })
  await clock.advance(sweptMs + 60_000)
  expect(new Set(a.warnings)).toEqual(new Set([expect.stringContaining('Expired ids could not be deleted')]))
  expect(a.warnings.length).toBeLessThanOrEqual(6)
  rule.remove()
  await clock.advance(70_000)
  expect(await idKeys()).toEqual([])
  const before = clock.monotonicNow()
  await clock.settle(a.client.close())
  expect(clock.monotonicNow() - before).toBeLessThan(500)
})

test('many entities, and one with many records, go in few transactions that members do not repeat', async () => {
  const [a, b] = [await joined('a', soonIdle), await joined('b', soonIdle)]
  await look(b)
  const fill = async (name: string, count: number, characters: number): Promise<void> => {
    const entity = await a.fleet.open(name)
    const updates = Array.from({ length: count }, (_, n) => entity.update(() => 'x'.repeat(characters), { id: `${n}` }))
    await Promise.all(updates)
    await entity.close()
  }
  const names = Array.from({ length: 500 }, (_, number) => `e${number}`)
  await clock.settle(Promise.all([fill('acme', 1_100, 33_000), ...names.map((name) => fill(name, 1, 600))]))
  expect(await idKeys()).toHaveLength(1_600)
  await clock.advance(5_000)
  const [rows, records] = [fleetRows(), withoutCanaries(cluster.committed(stateTopic)).length]
  const markers = (): number =>
    [0, 1].flatMap((one) => cluster.batches(stateTopic, one)).filter(({ control }) => control).length
  const before = markers()
  // A load cannot tell when so large a write was committed, and dates its ids two leases later.
  await clock.advance(sweptMs + 60_000)
  expect(await idKeys()).toEqual([])
  expect(withoutCanaries(cluster.committed(stateTopic)).length - records).toBeLessThan(1_600 + 510)
  expect(fleetRows() - rows).toBeLessThan(530)
  expect(markers() - before).toBeLessThan(15)
})

test('whatever happens to entities and members, no repeat runs and no expired id record stays', async () => {
  const step = fc.record({
    kind: fc.constantFrom('burst', 'burst', 'burst', 'repeat', 'repeat', 'hold', 'forget', 'leave', 'crash'),
    pod: fc.nat(1),
    entity: fc.nat(2),
    count: fc.integer({ min: 1, max: 7 }),
    afterMs: fc.constantFrom(0, 300, 1_500, 4_000, 6_500, 7_500),
  })
  const shortMs = 5_000
  const options: PodOptions = { idMs: shortMs, fleet: { idleMs: 1_000 } }
  let [members, runs, ids] = [0, 0, 0]
  const born = () => mortal(`m${members++}`, options)
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 8, maxLength: 20 }), async (steps) => {
      const pods = [await born(), await born()]
      const run = runs++
      const entities = [0, 1, 2].map((n) => ({ name: `r${run}e${n}`, balance: 100, ids: new Map<string, number>() }))
      /** Finds the owner, and waits for the eviction of a dead one. */
      const atOwner = async <T>(first: number, call: (pod: Pod) => Promise<T>): Promise<T> => {
        for (let attempt = first; ; attempt++) {
          const [outcome] = await clock.settle(Promise.allSettled([call(pods[attempt % 2] as Pod)]))
          if (outcome.status === 'fulfilled') return outcome.value
          if (outcome.reason.code !== 'NOT_OWNER' || attempt > 100) throw outcome.reason
          if (attempt > first) await clock.advance(500)
        }
      }
      for (const { kind, pod, entity: index, count, afterMs } of steps) {
        const entity = entities[index] as (typeof entities)[number]
        if (kind === 'leave' || kind === 'crash') {
          if (kind === 'crash') pods[pod]?.kill()
          else await clock.settle(pods[pod]?.client.close({ timeoutMs: 500 }) ?? Promise.resolve())
          pods[pod] = await born()
        } else if (kind === 'forget') {
          await atOwner(pod, ({ fleet }) => fleet.forget(entity.name))
          Object.assign(entity, { balance: 100, ids: new Map() })
        } else {
          const handle = await atOwner(pod, ({ fleet }) => fleet.open(entity.name))
          const live = [...entity.ids].filter(([, at]) => clock.monotonicNow() - at < shortMs)
          await outcomes(live.map(([id]) => handle.update(debit(1), { id })))
          for (let n = 0; kind === 'burst' && n < count; n++) {
            entity.ids.set(longId(ids), clock.monotonicNow())
            await clock.settle(handle.update((state) => void state.balance--, { id: longId(ids++) }))
            entity.balance -= 1
          }
          expect(await balanceOf(handle)).toBe(entity.balance)
          if (kind === 'hold') handle.signal.addEventListener('abort', () => void handle.close())
          else await handle.close()
        }
        await clock.advance(afterMs)
      }
      const names = ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => `look${name}`)
      for (const [n, pod] of pods.entries()) for (const name of names) await look(pod, `${name}${n}`)
      await clock.advance(45_000)
      expect(await idKeys()).toEqual([])
      const states = await stored()
      const balances = entities.map(({ name }) => JSON.parse(states.get(name) ?? '{"balance":100}').balance)
      expect(balances).toEqual(entities.map(({ balance }) => balance))
      for (const { client } of pods) await clock.settle(client.close())
    }),
    { numRuns: rounds(5, 150), endOnFailure: true },
  )
})
