/** What the functions of the world `lifecycle` saw and did, which the checkers replay against the logs. */
import type { Letter } from '../messages/history.js'

export const timerNames: readonly string[] = ['bill', 'remind', 'expire']

/** A named timer or a message. Its `Letter` is the body. */
export interface Alarm extends Letter {
  readonly entity: string
  /** Undefined for a message. */
  readonly name: string | undefined
  /** The number of the turn that has set or sent it. */
  readonly setBy: number
  /** What `turn.timer` gave for it. */
  readonly dueAt: number | undefined
  /** The true wall time that the user has asked for. */
  readonly wantedAt: number
  /** It may be so much earlier, because all clocks of its process had stood still. */
  readonly unnoticedMs?: number
  /** Whether a jump of the owner's clock has made the timer too late to await. `docs/reference/messages.md` allows that delay. */
  readonly isLateByJump?: boolean
}

/** One call of `receive`, or of the function of an update. */
export interface LoggedTurn {
  readonly number: number
  readonly entity: string
  readonly life: string
  /** The number of migrations that its process has. */
  readonly shape: number
  /** A true wall time. */
  readonly at: number
  /** The number of the alarm that it receives. */
  readonly receives: number | undefined
  readonly sawCalls: readonly number[]
  readonly sawMigrated: readonly number[]
  /** By name, the numbers of the alarms that `turn.timer` showed at first. */
  readonly sawTimers: ReadonlyMap<string, number>
  /** The calls of `setTimer` and, without an alarm, of `cancelTimer`. */
  readonly timerCalls: { readonly name: string; readonly alarm: number | undefined }[]
  readonly changes: boolean
  readonly forgets: boolean
  /** It sends its number to the topic of effects, so the log shows whether it was committed. */
  readonly hasEffect: boolean
  readonly throws: boolean
}

/** A call of `update`. `began` and `ended` are numbers of events. */
export interface TurnRequest {
  readonly entity: string
  readonly life: string
  readonly shape: number
  readonly id: string | undefined
  readonly began: number
  ended?: number
  /** The number of its own turn. */
  turn?: number
  /** The number of the turn whose result it got. */
  answer?: number
  /** The code of its error. */
  code?: string
}

export interface LifecycleHistory {
  readonly alarms: Alarm[]
  readonly turns: LoggedTurn[]
  readonly requests: TurnRequest[]
}

/** The list that a state has after so many migrations, if each has run once. */
export const migratedTo = (shape: number): number[] => Array.from({ length: shape }, (_, index) => index)
