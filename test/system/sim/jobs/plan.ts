/** What a seed decides about its story of jobs, and what everything in that story is called. */
import type { MemberLife } from '../member-life.js'
import type { World } from '../world.js'
import type { JobHistory } from './history.js'

export const role = 'orders'
export const inputTopic = 'requests'
/** The inputs go to these in turn. */
export const inputPartitions = 4
export const readerGroup = 'responder'
/** The partitions of the guarded topic for the response to each input, and for the record that goes with each note. */
export const responsePartition = 0
export const notedPartition = 1
export const notedKey = 'noted'

/** Of `runOncePer`. */
export const periodMs = 5_000
/** Of `schedule`, and the time between its due times. */
export const cron = '*/3 * * * * *'
export const cronMs = 3_000

/** After the first attempt of a run that an error has ended. */
export const firstPauseMs = 10_000
/** A run's due time is by a broker's clock, so clocks that differ more would pause the job. */
export const clockSpreadMs = 2_000

export interface Plan {
  /** With `cron`, short-lived callers run the job through `runOncePer`. With `schedule`, standing members run it. */
  readonly kind: 'cron' | 'schedule'
  readonly interrupted: 'run' | 'skip'
  readonly missed: 'run' | 'skip'
  /** Whether the processes of one machine share a member id. */
  readonly reusesIds: boolean
}

export interface Stage {
  readonly world: World
  readonly plan: Plan
  readonly history: JobHistory
  isCalm: boolean
  /** The process that is told to close in the middle of its job. */
  closesInJob?: MemberLife
}

export function planOf(seed: number, random: () => number): Plan {
  return {
    kind: seed % 6 === 0 ? 'schedule' : 'cron',
    interrupted: random() < 0.7 ? 'run' : 'skip',
    missed: random() < 0.7 ? 'run' : 'skip',
    reusesIds: random() < 0.3,
  }
}
