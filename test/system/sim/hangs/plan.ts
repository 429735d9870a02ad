/** What a seed decides about a story of hangs, and what everything in that story is called. */
import type { MemberLife } from '../member-life.js'
import type { World } from '../world.js'
import type { HangHistory } from './history.js'

/** Gets a record every `inputEveryMs`. */
export const busyTopic = 'requests'
export const inputEveryMs = 400
/** Gets no record. */
export const idleTopic = 'inputs'
export const tableTopic = 'settings'
export const cron = '*/2 * * * * *'

export interface Plan {
  readonly kind: 'lead' | 'schedule'
  /** Whether the faults of the world `roles` come on top. Only a story without them has bounds on Kafka's times. */
  readonly hasFaults: boolean
  readonly members: number
  readonly timeoutMs: number
  /** The members that do not set `progressTimeoutMs`. */
  readonly withoutOption: readonly string[]
  /** The members on whose machines each run of the job fails. */
  readonly broken: readonly string[]
  readonly onError: 'reject' | 'retry'
  readonly interrupted: 'run' | 'skip'
}

export interface Stage {
  readonly world: World
  readonly plan: Plan
  readonly history: HangHistory
  /** Deposes a leader on its wish. */
  readonly operator: MemberLife
  /** From now on, functions behave well. */
  isCalm: boolean
}

export function planOf(kind: Plan['kind'], random: () => number): Plan {
  const pick = <T>(...choices: readonly T[]): T => choices[Math.floor(random() * choices.length)] as T
  return {
    kind,
    hasFaults: pick(false, true),
    members: pick(1, 2, 2, 3),
    // The longest one outlasts a lease, and so the timeout of a transaction.
    timeoutMs: pick(700, 1_200, 1_800, 4_000),
    withoutOption: pick([], [], [], ['m1'], ['m2']),
    broken: kind === 'lead' ? [] : pick([], [], ['m1'], ['m1', 'm2'], ['m1', 'm2', 'm3']),
    onError: pick('reject', 'retry'),
    interrupted: pick('run', 'run', 'skip'),
  }
}
