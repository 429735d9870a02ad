/** The work of a draw: its items, when they arrive, and how long the handler takes for some of them. */
import { type Draw, luckOf, readsTopic } from './draw.js'

export interface Item {
  readonly id: number
  /** The items of one lane are handled in order. It is a partition or an entity. */
  readonly lane: number
  /** From the start of the load. */
  readonly dueMs: number
}

export interface Work {
  /** By id, and so in the order of their arrival. */
  readonly items: readonly Item[]
  readonly lanes: number
  /** The size of a page, where the source is no topic. */
  readonly pageSize: number
  /** The time that an ideal program needs. */
  readonly idealMs: number
}

/** One call of the outside API. Its luck is the same on both builds, in whichever batch it comes. */
export interface Call {
  readonly id: number
  readonly luck: number
}

const sum = (numbers: readonly number[]): number => numbers.reduce((all, one) => all + one, 0)
/** Lognormal, nearly. The 99th percentile is ten times the median. */
const withTail = (medianMs: number, luck: number): number => Math.min(30_000, medianMs * Math.sqrt(luck / (1 - luck)))

const costs: Record<string, (calls: readonly Call[], first: number, second: number) => number> = {
  none: () => 0,
  fixed: (_, ms) => ms,
  each: (calls, ms) => sum(calls.map(({ luck }) => ms * (0.5 + luck))),
  keys: (calls, keys, ms) => ms * new Set(calls.map(({ id }) => Math.floor(luckOf(id, 'key') * keys))).size,
  parallel: (calls, medianMs) => withTail(medianMs, Math.max(0, ...calls.map(({ luck }) => luck))),
  pool(calls, width, ms) {
    const lanes: number[] = Array(width).fill(0)
    for (const { luck } of calls)
      lanes.splice(lanes.indexOf(Math.min(...lanes)), 1, Math.min(...lanes) + ms * (0.5 + luck))
    return Math.max(...lanes)
  },
  spiky: (calls, quickMs, slowMs) => sum(calls.map(({ luck }) => (luck < 0.1 ? slowMs : quickMs))),
}

/** The handler's time for one step. */
export function costMsOf({ cost, secondCost }: Draw, calls: readonly Call[]): number {
  const msOf = (text: string): number => {
    const [kind = '', first, second] = text.split(':')
    return costs[kind]?.(calls, Number(first), Number(second)) ?? Number.NaN
  }
  return msOf(cost) + msOf(secondCost)
}

/** The mean time of a step with so many items, its commit and its rest included. */
export function stepMsOf(draw: Draw, count: number): number {
  const steps = Math.ceil(200 / count)
  const callsOf = (step: number) =>
    Array.from({ length: count }, (_, index) => ({ id: step * count + index, luck: luckOf(index, `step ${step}`) }))
  const costMs = sum(Array.from({ length: steps }, (_, step) => costMsOf(draw, callsOf(step)))) / steps
  return costMs + 5 * draw.roundTripMs + 1_000 * draw.restS
}

/** As many items as an ideal program handles in the draw's minutes, within limits that keep a run cheap. */
export function workOf(draw: Draw): Work {
  const { feature, partitions, load } = draw
  const isSingle = feature === 'listener' || feature === 'entities'
  const lanes = feature === 'entities' ? partitions * Math.ceil(40 / partitions) : partitions
  const defaultSize = isSingle ? 1 : readsTopic(draw) ? 2_000 : 100
  const pageSize = draw.maxMessages === 'default' ? defaultSize : draw.maxMessages
  const concurrency = draw.concurrency === 'default' ? lanes : Math.min(lanes, draw.concurrency * draw.replicas)
  const atOnce = feature === 'entities' ? concurrency : feature === 'shards' ? lanes : 1
  const idealMs = 60_000 * draw.minutes
  const stepMs = stepMsOf(draw, pageSize)
  // The quick steps of entities share their commits, so more of them are affordable.
  const steps = Math.min((atOnce * idealMs) / stepMs, feature === 'entities' && stepMs < 100 ? 2_400 : 200)
  const count = Math.ceil(Math.min(steps * pageSize, 8_000) * (load === 'backlog' ? 1 : 0.5))
  const arrivals = { backlog: 1, bursts: 3, steady: Math.min(30, 180 / partitions) }[load]
  const length = Math.max(count, 3 * lanes, 6)
  const items = Array.from({ length }, (_, id) => ({
    id,
    lane: id % lanes,
    dueMs: (Math.floor((id * arrivals) / length) * idealMs) / arrivals,
  }))
  return { items, lanes, pageSize, idealMs }
}
