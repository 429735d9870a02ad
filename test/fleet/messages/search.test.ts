/** The cost of the search for a deadly message, with and without such a message. All times are virtual. */
import { Registry } from 'prom-client'
import { describe, expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { encodeAttempts, noAttempts } from '../../../src/format/fleet/attempts.js'
import { encodeMessageValue } from '../../../src/format/fleet/message.js'
import { keyPartition } from '../../../src/format/partition.js'
import { collectMetrics } from '../../../src/metrics/index.js'
import { isLongForm } from '../../support/form.js'
import { clock, freshCluster, until, values, withOrders } from '../../support/memory.js'
import { killProcess, useProcesses } from '../../support/memory-processes.js'
import { overwrite, stored } from '../durable/wallets.js'
import { partitions } from '../partitions/pods.js'
import { note, sender } from './inboxes.js'
import { leaseMs, type MortalPod, service } from './mortal-pods.js'

useProcesses(withOrders)

const patient = { timeout: 300_000 }
const names = (count: number): string[] => Array.from({ length: count }, (_, n) => `e${n}`)
const blamedBy = ({ warnings }: MortalPod): string[] => [
  ...new Set(warnings.flatMap((line) => /to '(.*)' has failed .*: the process ended/.exec(line)?.[1] ?? [])),
]

/** Each message has the name of its entity as its body. */
async function sendTo(pod: MortalPod, entities: readonly string[]): Promise<void> {
  await clock.advance(3_000)
  const leader = await sender()
  await clock.settle(leader.send(entities.map((name) => pod.current().fleet.message(name, name))))
}

/** Looks at the condition ten times a second, because it may read a whole topic. */
async function stepUntil(isMet: () => boolean): Promise<void> {
  for (let step = 0; step < 6_000 && !isMet(); step++) await clock.advance(100)
  expect(isMet()).toBe(true)
}

describe('a backlog of good messages', () => {
  /** The time to the last commit, without one lease for each kill. */
  async function backlogMs(kills: number, callMs: number, entities: readonly string[]): Promise<number> {
    freshCluster(withOrders)
    const starts: number[] = []
    const pod = service((die, process) => async (state, body, turn) => {
      if (starts.length === pod.deaths.length && starts.push(clock.monotonicNow()) <= kills) {
        process.setTimer(Math.min(0.9 * callMs, 2_000), () => void die())
      }
      await sleep(process, callMs)
      note(state, `${body} ${turn.attempt}`, turn)
    })
    await sendTo(pod, entities)
    await stepUntil(() => values().length >= entities.length)
    expect([...values()].sort()).toEqual(entities.map((name) => `${name}:${name} 1`).sort())
    expect([pod.deaths.length, blamedBy(pod)]).toEqual([kills, []])
    killProcess(pod.current())
    return clock.monotonicNow() - (starts[0] ?? 0) - kills * leaseMs
  }

  test.each([
    { callMs: 200, count: 300, each: 1 },
    { callMs: 200, count: 100, each: 10 },
    { callMs: 8_000, count: 300, each: 1 },
    { callMs: 8_000, count: 20, each: 5 },
  ])('takes 2, 5 and 12 times as long at most after 1, 2 and 3 kills: %j', patient, async ({ callMs, count, each }) => {
    const entities = names(each).flatMap(() => names(count))
    const times: number[] = []
    for (const kills of [0, 1, 2, 3]) times.push(await backlogMs(kills, callMs, entities))
    const [none = 0, one = 0, two = 0, three = 0] = times
    expect(one / none).toBeLessThanOrEqual(2)
    expect(two / one).toBeLessThanOrEqual(5)
    expect(three / one).toBeLessThanOrEqual(12)
  })

  test('begins at once on a pod that has restarted, although the survivor had begun it', patient, async () => {
    const begun = new Map<string, number>()
    const start = (name: string): MortalPod =>
      service(
        (_, process) => async (state, body, turn) => {
          begun.set(process.name, (begun.get(process.name) ?? 0) + 1)
          await sleep(process, 20_000, turn.signal)
          note(state, body, turn)
        },
        { name, restartMs: 2 * leaseMs },
      )
    const [a, b] = [start('a'), start('b')]
    await sendTo(a, names(400))
    await clock.advance(2_000)
    a.current().die()
    await until(() => begun.has('a-1'), 20_000)
    await clock.advance(3_000)
    expect(begun.get('b-0')).toBe(400)
    expect(begun.get('a-1')).toBeGreaterThan(180)
    await clock.advance(21_000)
    expect(values()).toHaveLength(400)
    expect([...a.warnings, ...b.warnings].join()).not.toContain('Searching')
  })

  test('has no suspect after a clean stop', async () => {
    const pod = service((_, process) => (_state, _body, turn) => sleep(process, 25_000, turn.signal))
    const unfinished = async (): Promise<unknown[]> =>
      [...(await stored())].filter(([key]) => key.startsWith('/a/')).map(([, value]) => JSON.parse(value).unfinished)
    await sendTo(pod, names(3))
    pod.current().die()
    await clock.advance(2 * leaseMs)
    expect(await unfinished()).toEqual([1, 1, 1])
    await clock.settle(pod.current().client.close())
    expect(await unfinished()).toEqual([0, 0, 0])
  })

  test('shows its search in the log and a metric, stays healthy, and holds no other message up', async () => {
    const pod = service((_, process) => async (state, body, turn) => {
      if (body !== 'new') await sleep(process, 8_000)
      note(state, body, turn)
    })
    await sendTo(pod, names(40))
    for (const _ of [1, 2]) {
      pod.current().die()
      await clock.advance(2 * leaseMs)
    }
    const [{ client, fleet }, registry] = [pod.current(), new Registry()]
    collectMetrics({ client, registry })
    const gauge = (): Promise<string> => registry.getSingleMetricAsString('mandate_fleet_suspect_entities')
    expect(await gauge()).toMatch(/ 40$/)
    expect(pod.warnings.filter((line) => line.startsWith('Searching'))).toHaveLength(1)
    expect(fleet.health().problem).toBeUndefined()
    await clock.settle((await sender('other')).send(fleet.message('x', 'new')))
    await until(() => values().includes('x:new'), 100)
    await clock.advance(32_000)
    expect([values().length, await gauge()]).toEqual([41, expect.stringMatching(/ 0$/)])
  })
})

describe('a suspect', () => {
  async function kill(pod: MortalPod, times: number): Promise<void> {
    for (let n = 0; n < times; n++) {
      pod.current().die()
      await clock.advance(2 * leaseMs)
    }
  }

  test('that hangs makes the other suspects wait for 30 s, however long the timeout is', patient, async () => {
    let hanging: unknown
    const pod = service(
      (_, process) => async (state, body, turn) => {
        if (pod.deaths.length === 2) hanging ??= body
        await sleep(process, body === hanging ? 600_000 : 8_000, turn.signal)
        note(state, body, turn)
      },
      { timeoutMs: 600_000 },
    )
    await sendTo(pod, names(2))
    await kill(pod, 2)
    await clock.advance(38_000)
    expect(values()).toHaveLength(1)
  })

  /** Leaves a message for each entity, with these fields in its record of attempts, and no member. */
  async function leaveSuspects(entities: readonly string[], fields: object): Promise<void> {
    const old = service((_, process) => (_state, _body, turn) => sleep(process, 25_000, turn.signal), { name: 'old' })
    await sendTo(old, entities)
    await kill(old, 1)
    await clock.settle(old.current().client.close())
    const record = JSON.stringify({ version: 0, failures: 0, caused: 0, deaths: 0, ...fields })
    const keys = [...(await stored()).keys()].filter((key) => key.startsWith('/a/'))
    expect(keys).toHaveLength(entities.length)
    for (const key of keys) await overwrite(key, record, keyPartition(Buffer.from(key.replace(/.*\//, '')), partitions))
  }

  test(
    'whose old record says that it ran alone at a clean stop is not blamed for a crash while it waits',
    patient,
    async () => {
      await leaveSuspects(names(2), { unfinished: 2, aloneIn: '0123456789abcdef' })
      const pod = service((_, process) => async (state, _body, turn) => {
        await sleep(process, 8_000)
        note(state, turn.attempt, turn)
      })
      await clock.advance(3_000)
      await kill(pod, 1)
      await stepUntil(() => values().length === 2)
      expect([blamedBy(pod), [...values()].sort()]).toEqual([[], ['e0:1', 'e1:1']])
    },
  )
})

describe('a deadly message', () => {
  test.each([
    { count: 3, callMs: 200, mostDeaths: 4 },
    { count: 300, callMs: 8_000, mostDeaths: 6 },
    ...(isLongForm ? [{ count: 9_999, callMs: 28_000, mostDeaths: 8 }] : []),
  ])('is the only one that is blamed: %j', patient, async ({ count, callMs, mostDeaths }) => {
    const attempts = new Set<number>()
    const pod = service((die, process) => async (_state, body, turn) => {
      attempts.add(turn.attempt)
      // The killer ends its process late, so that all other messages have begun.
      await sleep(process, body === 'killer' ? 0.9 * callMs : callMs)
      if (body === 'killer') await die()
    })
    const entities = names(count)
    entities.splice(Math.ceil(count / 100), 0, 'killer')
    await sendTo(pod, entities)
    for (let second = 0; second < 3_000 && blamedBy(pod).length === 0; second++) await clock.advance(1_000)
    expect([blamedBy(pod), [...attempts]]).toEqual([['killer'], [1]])
    expect(pod.deaths.length).toBeLessThanOrEqual(mostDeaths)
  })

  test.each([0, 300, 3_000])('that kills after %i ms costs no attempt in another fleet of the process', async (ms) => {
    const pod = service(
      (die, process) => async (state, body, turn) => {
        await sleep(process, body === 'good' ? 6_000 : ms)
        return body === 'good' ? note(state, turn.attempt, turn) : die()
      },
      { hasSecond: true },
    )
    await clock.advance(1_000)
    const { fleet, second = fleet } = pod.current()
    const records = [second.message('x', 'good'), fleet.message('killer', 'kill', { afterMs: 100 })]
    await clock.settle((await sender()).send(records))
    await stepUntil(() => blamedBy(pod).length > 0 && values().length > 0)
    expect([blamedBy(pod), values()]).toEqual([['killer'], ['x:1']])
  })

  test.each([
    { kind: 'named timer', awaitsMs: 1 },
    { kind: 'named timer', awaitsMs: 1_500 },
    { kind: 'message', awaitsMs: 1 },
    { kind: 'message', awaitsMs: 0 },
  ])('that blocks the event loop of the only member is held back: %j', async ({ kind, awaitsMs }) => {
    const attempts: number[] = []
    const pod = service((_, process) => (_state, _body, turn) => {
      attempts.push(turn.attempt)
      const block = (): void => process.compute(1.5 * leaseMs)
      return awaitsMs === 0 ? block() : sleep(process, awaitsMs).then(block)
    })
    if (kind === 'message') await sendTo(pod, ['x'])
    else {
      await clock.advance(1_000)
      const entity = await clock.settle(pod.current().fleet.open('x'))
      await clock.settle(entity.update((_, turn) => turn.setTimer('bill', 1, { afterMs: 100 })))
      await clock.settle(entity.close())
    }
    await clock.advance(90_000)
    expect([blamedBy(pod), attempts]).toEqual([['x'], [1, 1, 1, 1, 2]])
  })
})

test.each([
  ['a commit that waits', 2],
  ['a call that hangs', 1],
])('a message that has ended its process beside %s next has attempt %i', async (neighbour, expected) => {
  const attempts: number[] = []
  const pod = service((die) => (_, body, turn) => {
    if (body === 'killer') return attempts.push(turn.attempt) === 1 ? die() : undefined
    if (pod.deaths.length > 0) return undefined
    if (neighbour === 'a call that hangs') return new Promise<void>(() => undefined)
    return turn.send({ topic: 'missing', messages: [{ value: '' }] })
  })
  await sendTo(pod, ['slow'])
  const partition = keyPartition(Buffer.from('killer'), partitions)
  const suspect = encodeAttempts({ ...noAttempts, unfinished: 3, isSoleSuspect: true })
  await overwrite('/m/500/id/killer', encodeMessageValue('"killer"'), partition)
  await overwrite('/a/500/id/killer', suspect, partition)
  await stepUntil(() => attempts.length === 2)
  expect(attempts).toEqual([1, expected])
})

test('a call that hangs and uses up the concurrency holds up no lone suspect, and no other fleet', async () => {
  const ran: unknown[] = []
  const pod = service(() => (_state, body) => (ran.push(body) === 1 ? new Promise<void>(() => undefined) : undefined), {
    concurrency: 1,
    hasSecond: true,
  })
  await sendTo(pod, ['hanging'])
  const partition = keyPartition(Buffer.from('suspect'), partitions)
  const suspect = encodeAttempts({ ...noAttempts, unfinished: 3, isSoleSuspect: true })
  await overwrite('/m/500/id/suspect', encodeMessageValue('"suspect"'), partition)
  await overwrite('/a/500/id/suspect', suspect, partition)
  await clock.advance(3_000)
  const { fleet, second = fleet } = pod.current()
  await clock.settle((await sender('other')).send([second.message('x', 'other'), fleet.message('y', 'waiting')]))
  await clock.advance(3_000)
  expect(ran).toEqual(['hanging', 'suspect', 'other'])
})
