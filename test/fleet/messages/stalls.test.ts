/** Due messages take a bounded amount of memory while Kafka stalls, and none is lost. */
import { describe, expect, test, vi } from 'vitest'
import { deferred } from '../../../src/base/deferred.js'
import { StateStore } from '../../../src/fleet/durable/store/state-store.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { clock, cluster, pause, until, useCluster, values, withOrders } from '../../support/memory.js'
import { type Pod, stateTopic } from '../durable/wallets.js'
import { add, namesIn, partitions } from '../partitions/pods.js'
import { note, type Receive, receiving, sender } from './inboxes.js'

useCluster(withOrders)

const patient = { timeout: 180_000 }
const MiB = 1024 * 1024
const large = 'x'.repeat(500_000)
const names = (count: number): string[] => Array.from({ length: count }, (_, n) => `e${n}`)
const isLookup = ({ request }: ArrivedRequest): boolean =>
  request.api === 'Fetch' && request.maxWaitMs === 0 && request.topics.some(({ topic }) => topic === stateTopic)

async function setTimers({ fleet }: Pod, entities: readonly string[], body: unknown, afterMs: number): Promise<void> {
  const leader = await sender(`sender-${body}`)
  await clock.settle(leader.send(entities.map((name) => fleet.message(name, body, { afterMs }))))
}

/** A member that has none of the stored states in memory. */
async function successorWith(entities: readonly string[], more = '', receive: Receive = note): Promise<Pod> {
  const first = await receiving('first', { initial: () => ({ balance: 0, more }) })
  await clock.settle(Promise.all(entities.map((name) => add(first, name, 1))))
  await clock.settle(first.client.close())
  return await receiving('a', { cacheBytes: 0, receive })
}

/** Each load first awaits what `delayOf` returns for its partition. */
function delayLoads(delayOf: (partition: number) => Promise<void> | undefined): Disposable {
  const { newest } = StateStore.prototype
  return vi.spyOn(StateStore.prototype, 'newest').mockImplementation(async function (this: StateStore, ...given) {
    await delayOf(given[0])
    return await newest.apply(this, given)
  })
}

/** The member then expects small states. */
async function receiveSmall(pod: Pod): Promise<void> {
  await setTimers(
    pod,
    names(200).map((name) => `small-${name}`),
    'small',
    0,
  )
  await until(() => values().length === 200)
}

describe('while commits stall, timers take a bounded number of bytes', () => {
  async function expectBoundAfterSmallStates(a: Parameters<typeof receiveSmall>[0], largeCalls: () => number) {
    await receiveSmall(a)
    await setTimers(a, names(250), 'large', 1_000)
    const stall = cluster.rule({ api: 'Produce', times: 1_000 }, { do: 'delay', ms: 9_000 })
    await clock.advance(8_000)
    expect(largeCalls() * large.length).toBeLessThan(100 * MiB)
    stall.remove()
    await until(() => values().length >= 450, 120_000)
    expect(new Set(values()).size).toBe(values().length)
  }

  test.each<[string, Receive]>([
    ['in the states that they make', (state) => void Object.assign(state, { more: large })],
    [
      'in the records that they send',
      (_state, _body, turn) => turn.send({ topic: 'big', messages: [{ value: large }] }),
    ],
  ])('%s', patient, async (_, write) => {
    cluster.createTopic('big')
    let calls = 0
    const receive: Receive = (state, body, turn) => {
      note(state, body, turn)
      if (body === 'small') return
      calls += 1
      write(state, body, turn)
    }
    const a = await receiving('a', { receive })
    await expectBoundAfterSmallStates(a, () => calls)
  })

  test('in the states that they load, although the member expects small ones', patient, async () => {
    let calls = 0
    const a = await successorWith(names(250), large, (state, body, turn) => {
      if (body !== 'small') calls += 1
      note(state, body, turn)
    })
    await expectBoundAfterSmallStates(a, () => calls)
  })

  test('in the states that arrive after their entities have given up their slots', patient, async () => {
    let calls = 0
    const a = await successorWith(names(250), large, (state, body, turn) => {
      if (body !== 'small') calls += 1
      note(state, body, turn)
    })
    await receiveSmall(a)
    await setTimers(a, names(250), 'large', 1_000)
    const gate = deferred<void>()
    using _ = delayLoads(() => gate.promise)
    const stall = cluster.rule({ api: 'Produce', times: 1_000 }, { do: 'delay', ms: 9_000 })
    await clock.advance(3_000)
    gate.resolve()
    await clock.advance(5_000)
    expect(calls).toBeGreaterThan(0)
    // Each has its old and its new state on the heap.
    expect(2 * calls * large.length).toBeLessThan(112 * MiB)
    stall.remove()
    await until(() => values().length >= 450, 120_000)
    expect(new Set(values()).size).toBe(values().length)
  })

  test('in the states of methods that take over a second', patient, async () => {
    let calls = 0
    const receive: Receive = async (state, body, turn) => {
      calls += 1
      await pause(1_100)
      note(state, body, turn)
    }
    const a = await receiving('a', { receive, initial: () => ({ balance: 0, more: large }) })
    await setTimers(a, names(250), 'due', 1_000)
    const stall = cluster.rule({ api: 'Produce', times: 1_000 }, { do: 'delay', ms: 9_000 })
    await clock.advance(8_000)
    // The slots of 32 MiB fill a second time before the first methods return, but not a third time.
    expect(calls * large.length).toBeLessThan(2.5 * 32 * MiB)
    stall.remove()
    await until(() => values().length >= 250, 120_000)
    expect(new Set(values()).size).toBe(values().length)
  })

  test('in the states that they find, and health names Kafka', patient, async () => {
    let calls = 0
    const receive: Receive = (state, body, turn) => {
      calls += 1
      note(state, body, turn)
    }
    const a = await receiving('a', { receive, initial: () => ({ balance: 0, more: large }) })
    await setTimers(a, names(250), 'due', 1_000)
    const stall = cluster.rule({ api: 'Produce', times: 1_000 }, { do: 'delay', ms: 9_000 })
    await clock.advance(8_000)
    // Each has its old and its new state on the heap.
    expect(2 * calls * large.length).toBeLessThan(112 * MiB)
    expect(a.fleet.health().problem).toMatch(/have waited for Kafka for over a second, so other messages wait/)
    stall.remove()
    await until(() => values().length >= 250, 120_000)
    expect(new Set(values()).size).toBe(values().length)
  })
})

describe('while loads stall', () => {
  test('a member begins few of them, although it expects small states', patient, async () => {
    const a = await successorWith(names(1_600))
    await receiveSmall(a)
    await setTimers(a, names(1_600), 'due', 1_000)
    const stall = cluster.rule({ when: isLookup, times: 100_000 }, { do: 'drop' })
    using loads = vi.spyOn(StateStore.prototype, 'newest')
    await clock.advance(9_000)
    expect(loads.mock.calls.length).toBeGreaterThan(400)
    expect(loads.mock.calls.length).toBeLessThanOrEqual(1_024 + partitions)
    stall.remove()
    await until(() => values().length >= 1_800, 120_000)
    expect(new Set(values()).size).toBe(values().length)
  })

  test('in one partition, the timers of the others run on time', patient, async () => {
    const [stalled, sound] = [namesIn(1, 2_700), namesIn(2, 600)]
    const a = await successorWith([])
    await setTimers(a, stalled, 'stalled', 1_000)
    await setTimers(a, sound, 'sound', 4_000)
    const gate = deferred<void>()
    using _ = delayLoads((partition) => (partition === 1 ? gate.promise : undefined))
    await clock.advance(4_900)
    expect(values().toSorted()).toEqual(sound.map((name) => `${name}:sound`).toSorted())
    gate.resolve()
    await until(() => values().length === 3_300, 10_000)
  })
})

test('a state that arrives late counts only once while its method runs, so health stays good', patient, async () => {
  const methods = deferred<void>()
  let calls = 0
  const a = await successorWith(names(100), large, () => {
    calls += 1
    return methods.promise
  })
  await setTimers(a, names(100), 'due', 1_000)
  using _ = delayLoads(() => pause(1_200))
  await until(() => calls === 100, 20_000)
  expect(a.fleet.health().problem).toBeUndefined()
  methods.resolve()
})

test('messages that wait behind slow updates do not hold up their partition', async () => {
  const a = await receiving('a')
  const [good = '', ...busy] = namesIn(1, 300)
  for (const name of busy) {
    const entity = await clock.settle(a.fleet.open(name))
    void entity.update(() => new Promise(() => undefined)).catch(() => undefined)
  }
  await setTimers(a, busy, 'behind', 0)
  await setTimers(a, [good], 'good', 5_000)
  await until(() => values().length === 1, 6_000)
  expect(values()).toEqual([`${good}:good`])
})

test('a feed whose function makes large messages stops early while its commit stalls', async () => {
  cluster.createTopic('input', { partitions: 1 })
  const record = { key: null, value: Buffer.from('small'), headers: [], timestamp: 0n }
  const a = await receiving('a', { receive: (state, _body, turn) => note(state, 'fed', turn) })
  let calls = 0
  const stopped = new AbortController()
  const toMessage = () => a.fleet.message(`e${calls++}`, large)
  const feeding = a.fleet.feed('input', toMessage, { from: 'earliest', signal: stopped.signal })
  await clock.advance(5_000)
  const stall = cluster.rule({ api: 'Produce', times: 1_000 }, { do: 'delay', ms: 4_000 })
  cluster.append('input', 0, { records: Array.from({ length: 40 }, () => record) })
  await clock.advance(3_000)
  expect(calls).toBe(5)
  stall.remove()
  await until(() => values().length === 40, 60_000)
  stopped.abort()
  await clock.settle(feeding)
})

test('slow methods of entities whose codec makes no bytes do not hold up their partition', async () => {
  const codec = { encode: () => Buffer.alloc(0), decode: () => ({ balance: 0 }) }
  const receive: Receive = (state, body, turn) =>
    body === 'slow' ? new Promise(() => undefined) : note(state, body, turn)
  const a = await receiving('a', { codec, receive })
  const [good = '', ...slow] = namesIn(1, 300)
  await setTimers(a, slow, 'slow', 0)
  await setTimers(a, [good], 'good', 5_000)
  await until(() => values().length === 1, 6_000)
  expect(values()).toEqual([`${good}:good`])
})
