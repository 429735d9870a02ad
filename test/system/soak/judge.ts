/**
 * Judges the samples of a soak: the fourth quarter of the run against the third. Pure.
 *
 * A quarter's *level* is its lower quartile, because the cleaner's sawtooth, requests in flight and a busy machine only
 * add to a measure. A level may rise by a fixed slack, by a share of itself, and by what the samples' scatter explains.
 */
import { percentile } from '../../support/percentile.js'
import { type Kind, kinds, type OwnTopic, ownTopics } from './workload.js'

export interface Sample {
  /** Since the work began. */
  readonly seconds: number
  /** Of the pod that lives through the whole run. */
  readonly holding: Readonly<Record<'heap' | 'sockets' | 'timers' | 'listeners', number>>
  /** Of the pod that was started in this round. */
  readonly start: Readonly<Record<'ms' | 'bytes' | 'loadMs', number>>
  /** `keys` counts those whose newest record is no tombstone. */
  readonly topics: Readonly<Record<OwnTopic, Readonly<Record<'bytes' | 'keys', number>>>>
  /** The steps of all pods since the last sample. */
  readonly work: Readonly<Record<Kind, Readonly<Record<'done' | 'failed', number>>>>
  readonly isHealthy: boolean
}

interface Measure {
  readonly name: string
  readonly of: (sample: Sample) => number
  readonly slack: number
  readonly share?: number
  /** What the measure is proportional to. If that has risen, the measure may rise as much. */
  readonly cause?: (quarter: readonly Sample[]) => number
}

export interface Row {
  readonly name: string
  readonly third: number
  readonly fourth: number
  readonly limit: number
}

export interface Verdict {
  readonly rows: readonly Row[]
  /** Empty for a clean run. */
  readonly violations: readonly string[]
}

const minSamplesPerQuarter = 4
const maxFailedShare = 0.1
/** For independent samples, this many interquartile ranges over the root of their number are about three standard errors. */
const scatterFactor = 4.5

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0)
const levelOf = (values: readonly number[]): number => percentile(values, 0.25)
const stepsIn = (samples: readonly Sample[], kind: Kind, outcome: 'done' | 'failed'): number =>
  sum(samples.map(({ work }) => work[kind][outcome]))

/** A busy machine does less work, and so has shorter logs. */
const pace = (quarter: readonly Sample[]): number =>
  levelOf(quarter.map((sample) => sum(kinds.map((kind) => stepsIn([sample], kind, 'done')))))
const busyness = (quarter: readonly Sample[]): number => levelOf(quarter.map(({ start }) => start.loadMs))

const measures: readonly Measure[] = [
  { name: 'heap, bytes', of: ({ holding }) => holding.heap, slack: 48_000 },
  { name: 'sockets', of: ({ holding }) => holding.sockets, slack: 2 },
  { name: 'timers', of: ({ holding }) => holding.timers, slack: 10 },
  { name: 'listeners', of: ({ holding }) => holding.listeners, slack: 5 },
  ...ownTopics.flatMap((topic): Measure[] => [
    { name: `${topic} topic, bytes`, of: ({ topics }) => topics[topic].bytes, slack: 4_000, share: 0.1, cause: pace },
    { name: `${topic} topic, keys`, of: ({ topics }) => topics[topic].keys, slack: 5, share: 0.1, cause: pace },
  ]),
  { name: 'start, bytes read', of: ({ start }) => start.bytes, slack: 4_000, share: 0.1, cause: pace },
  { name: 'start, ms', of: ({ start }) => start.ms, slack: 100, share: 0.2, cause: busyness },
]

/** @throws if the run has too few samples for a verdict. */
export function judge(samples: readonly Sample[], seconds: number): Verdict {
  const third = samples.filter((sample) => sample.seconds > seconds / 2 && sample.seconds <= 0.75 * seconds)
  const fourth = samples.filter((sample) => sample.seconds > 0.75 * seconds)
  if (Math.min(third.length, fourth.length) < minSamplesPerQuarter) {
    throw new Error(
      `The last two quarters have ${third.length} and ${fourth.length} samples, and each needs ${minSamplesPerQuarter}; run longer`,
    )
  }
  const rows = measures.map((measure) => rowOf(measure, third, fourth))
  const grown = rows.filter((row) => !(row.fourth <= row.limit)).map(({ name }) => `${name}: has grown`)
  return { rows, violations: [...grown, ...stallsIn(third, 'third'), ...stallsIn(fourth, 'fourth')] }
}

function rowOf(measure: Measure, third: readonly Sample[], fourth: readonly Sample[]): Row {
  const { name, of, slack, share = 0, cause } = measure
  const [before, after] = [third.map(of), fourth.map(of)]
  const excuse = cause === undefined ? 1 : Math.max(1, cause(fourth) / Math.max(1, cause(third)))
  const scatter = Math.max(scatterOf(before), scatterOf(after))
  const limit = levelOf(before) * excuse * (1 + share) + slack + scatter
  return { name, third: levelOf(before), fourth: levelOf(after), limit }
}

function scatterOf(values: readonly number[]): number {
  return (scatterFactor * (percentile(values, 0.75) - levelOf(values))) / Math.sqrt(values.length)
}

/** A system that has stopped working is level too. */
function stallsIn(quarter: readonly Sample[], name: string): readonly string[] {
  const isRare = (holds: (sample: Sample) => boolean): boolean => quarter.filter(holds).length < quarter.length / 2
  const stalls = kinds.flatMap((kind) => {
    const [done, failed] = [stepsIn(quarter, kind, 'done'), stepsIn(quarter, kind, 'failed')]
    if (isRare(({ work }) => work[kind].done > 0)) return [`${kind}: no work in most rounds of the ${name} quarter`]
    const hasFailed = failed > maxFailedShare * (done + failed)
    return hasFailed ? [`${kind}: ${failed} of ${done + failed} steps failed in the ${name} quarter`] : []
  })
  const isSick = isRare(({ isHealthy }) => isHealthy)
  return isSick ? [...stalls, `health: a problem in most rounds of the ${name} quarter`] : stalls
}

export function tableOf(samples: readonly Sample[], { rows }: Verdict): string {
  const line = (name: string, ...cells: readonly (number | string)[]): string =>
    name.padEnd(28) +
    cells.map((cell) => (typeof cell === 'number' ? Math.round(cell).toLocaleString('en') : cell).padStart(14)).join('')
  return [
    line('lower quartile', '3rd quarter', '4th quarter', 'limit'),
    ...rows.map(({ name, third, fourth, limit }) => line(name, third, fourth, limit)),
    '',
    line('steps of the whole run', 'done', 'failed'),
    ...kinds.map((kind) => line(kind, stepsIn(samples, kind, 'done'), stepsIn(samples, kind, 'failed'))),
  ].join('\n')
}
