/**
 * Runs one scenario with a given number of entities, on virtual time, and prints its `Figures` as JSON:
 * `node scenario.js SCENARIO COUNT LIBRARY [steps]`. With `steps` it counts the steps of each tick, which slows them down.
 */
import { existsSync, readFileSync } from 'node:fs'
import { GCProfiler } from 'node:v8'
import type { Fleet, FleetOptions } from '../../../../src/fleet/index.js'
import { decodeEntityRow } from '../../../../src/format/fleet/entity.js'
import { decodeFleetKey } from '../../../../src/format/fleet/key.js'
import { loadFleet, loadLibrary, loadTesting } from '../../../../tools/bench/measure.js'
import { warningsTo } from '../../../support/logger.js'
import { countSteps } from '../../../support/steps.js'

export type Scenario =
  | 'leave'
  | 'leave with too little time'
  | 'leave with open handles'
  | 'close'
  | 'drain'
  | 'idle expiry'
  | 'lost lease'
  | 'lost partitions'
  | 'take-over'
  | 'prune'

export interface Figures {
  readonly cpuMs: number
  /** The most CPU time that one tick of the event loop took, without the collector's pauses. */
  readonly stallMs: number
  /** The most calls of `start`, `finish` and the clock in one tick. Unlike times, it is the same on every machine. */
  readonly callsInTurn: number
  /** The most steps through arrays, maps and sets in one tick. It is the same on every machine too. */
  readonly stepsInTurn: number
  readonly virtualMs: number
  readonly started: number
  readonly finished: number
  readonly removed: number
  /** Rows of the log that hold a note. */
  readonly notes: number
  /** Members that are left in the log, and the entities that they own. */
  readonly members: readonly string[]
  readonly owned: number
  readonly warnings: readonly string[]
}

const [scenario = '', size = '', library = '', mode] = process.argv.slice(2)
const { CoordinationClient } = await loadLibrary(library)
const fleets = await loadFleet(library)
const { ManualClock, MemoryCluster } = await loadTesting(library)
const count = Number(size)
const hour = 3_600_000
const counted = { calls: 0, started: 0, finished: 0, removed: 0 }
const warnings: string[] = []

class CountingClock extends ManualClock {
  override monotonicNow(): number {
    counted.calls += 1
    return super.monotonicNow()
  }
}

const clock = new CountingClock()
const cluster = new MemoryCluster({ runtime: clock, timings: { markerMs: 3, replicationMs: 1 } })

// The collector's threads work beside the event loop, so the time of this thread is taken where the system tells it.
const threadTimes = '/proc/thread-self/schedstat'
const hasThreadTimes = existsSync(threadTimes)
function cpuMs(): number {
  if (hasThreadTimes) return Number.parseInt(readFileSync(threadTimes, 'latin1'), 10) / 1e6
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

async function join(memberId: string, options: Partial<FleetOptions<undefined>> = {}) {
  const link = cluster.link()
  const client = new CoordinationClient({ kafka: link, runtime: clock, memberId, logger: warningsTo(warnings) })
  const start = (): undefined => {
    counted.calls += 1
    counted.started += 1
  }
  const fleet = new fleets.Fleet({ client, name: 'many', placement: 'here', idleMs: hour, start, finish, ...options })
  await clock.settle(fleet.join())
  return { fleet, client, link }
}

function observer(): Fleet {
  return new fleets.Fleet({ client: new CoordinationClient({ kafka: cluster, runtime: clock }), name: 'many' })
}

function finish(): string {
  counted.calls += 1
  counted.finished += 1
  return 'saved'
}

/** Opens every entity, and closes its handle at once or when it is to move. */
async function openAll(fleet: Fleet, isKeptOpen = false): Promise<void> {
  for (let first = 0; first < count; first += 1_000) {
    const names = Array.from({ length: Math.min(1_000, count - first) }, (_, index) => `entity-${first + index}`)
    for (const handle of await clock.settle(Promise.all(names.map((name) => fleet.open(name))))) {
      if (isKeptOpen) handle.signal.addEventListener('abort', () => void handle.close())
      else void handle.close()
    }
  }
}

async function loaded(options: Partial<FleetOptions<undefined>> = {}, isKeptOpen = false) {
  const member = await join('one', options)
  await openAll(member.fleet, isKeptOpen)
  return member
}

/** Nothing of the member reaches Kafka or takes CPU time any more. */
async function kill({ client, link }: Awaited<ReturnType<typeof join>>): Promise<void> {
  link.cut()
  await clock.settle(client.close({ timeoutMs: 0 }))
}

async function lostLease(options?: Partial<FleetOptions<undefined>>) {
  const { link } = await loaded(options)
  // The balancer's next measurement sums up all that was opened since its last one.
  if (mode === 'steps') await clock.advance(5_000)
  return async () => {
    link.cut()
    await clock.advance(30_000)
    link.heal()
    await clock.advance(30_000)
  }
}

/** Each prepares its fleet, and returns what is measured. */
const scenarios: Record<Scenario, () => Promise<() => Promise<unknown>>> = {
  leave: async () => {
    const { fleet } = await loaded()
    return () => clock.settle(fleet.leave())
  },
  'leave with too little time': async () => {
    // The calls of `finish` block the event loop for 30 s in all, which is longer than the lease.
    const { fleet } = await loaded({
      finish: () => {
        clock.leap(30_000 / count)
        return finish()
      },
    })
    return () => clock.settle(fleet.leave({ timeoutMs: 3_000 }))
  },
  'leave with open handles': async () => {
    const { fleet } = await loaded({}, true)
    await join('two')
    return async () => {
      await clock.settle(fleet.leave())
      await clock.advance(1_000)
    }
  },
  close: async () => {
    const { client } = await loaded()
    return () => clock.settle(client.close())
  },
  drain: async () => {
    await loaded()
    const { fleet } = await join('two')
    return async () => {
      await clock.settle(fleet.drain('one'))
      await clock.advanceUntil(() => counted.started === count, hour)
    }
  },
  'idle expiry': async () => {
    await loaded({ idleMs: 20_000 })
    await clock.advance(15_000)
    // After a pause of the process, all are due at once.
    return async () => {
      clock.leap(5_000)
      await clock.advance(20_000)
    }
  },
  'lost lease': () => lostLease(),
  'lost partitions': () => lostLease({ placement: 'partition', durable: { initial: () => ({}) as never } }),
  'take-over': async () => {
    const { link } = await loaded()
    const { fleet } = await join('two')
    return async () => {
      await clock.advance(20_000)
      link.cut()
      await clock.advance(30_000)
      await openAll(fleet)
    }
  },
  prune: async () => {
    await kill(await loaded())
    await clock.advance(40_000)
    const fleet = observer()
    // One Fetch holds more rows than the smaller fleet has.
    if (mode === 'steps') await clock.settle(fleet.members())
    return async () => {
      counted.removed = (await clock.settle(fleet.prune())).length
    }
  },
}

async function measure(run: () => Promise<unknown>) {
  const takeSteps = mode === 'steps' ? countSteps() : () => 0
  const collections = new GCProfiler()
  const began = { cpuMs: cpuMs(), wallMs: performance.now(), virtualMs: clock.monotonicNow() }
  const most = { stallMs: 0, callsInTurn: 0, stepsInTurn: 0 }
  let last = { cpuMs: began.cpuMs, wallMs: began.wallMs }
  const turn = (): void => {
    const now = { cpuMs: cpuMs(), wallMs: performance.now() }
    const pausedMs = collections.stop().statistics.reduce((sum, { cost }) => sum + cost / 1_000, 0)
    // Pauses are known only in wall time. Both terms are at least the CPU time outside the pauses.
    const stallMs = Math.min(now.cpuMs - last.cpuMs, now.wallMs - last.wallMs - pausedMs)
    most.stallMs = Math.max(most.stallMs, stallMs)
    most.callsInTurn = Math.max(most.callsInTurn, counted.calls)
    most.stepsInTurn = Math.max(most.stepsInTurn, takeSteps())
    counted.calls = 0
    last = { cpuMs: now.cpuMs, wallMs: performance.now() }
    collections.start()
    next = setImmediate(turn)
  }
  let next = setImmediate(turn)
  Object.assign(counted, { calls: 0, started: 0 })
  collections.start()
  await run()
  clearImmediate(next)
  turn()
  clearImmediate(next)
  collections.stop()
  return { ...most, cpuMs: last.cpuMs - began.cpuMs, virtualMs: clock.monotonicNow() - began.virtualMs }
}

const times = await measure(await scenarios[scenario as Scenario]())
const { started, finished, removed } = counted
const members = await clock.settle(observer().members())
const notes = cluster
  .committed('__coordination_fleet')
  .filter(({ key, value }) => key && value && decodeFleetKey(key).kind === 'entity' && decodeEntityRow(value).note)
const figures: Figures = {
  ...times,
  started,
  finished,
  removed,
  notes: notes.length,
  members: members.map(({ memberId }) => memberId),
  owned: members.reduce((sum, { owned }) => sum + owned, 0),
  warnings,
}
process.stdout.write(`${JSON.stringify(figures)}\n`)
