/** The history of a story of payments: the runs of its methods, and the effects in the raw log. */
import { committedIn, textOf } from '../../ledger.js'
import { effectsTopic } from '../../names.js'
import type { FleetWorld } from '../../world.js'
import type { Pod } from '../pods.js'

/** The input of all methods. Each payment has a payer, a source and a payee of its own. */
export interface Payment {
  readonly number: number
  readonly by: 'call' | 'message' | 'timer'
  /** The method's reaction to a failed `give`. Unless a retry succeeds, the method then throws that error. */
  readonly recovery: 'none' | 'read' | 'retry' | 'refund' | 'refund and time out'
}

/** The record that a method sends. Its number names one run of that method, and is also the run's result. */
export interface Entry {
  readonly payment: number
  readonly kind: 'take' | 'give' | 'refund' | 'paid' | 'given up'
  readonly number: number
}

/** Why an inner call has failed. */
export type Obstacle = 'a busy owner' | 'no owner' | 'no Kafka' | 'its own shutdown'

/** One run of `pay` or of `giveUp`. */
export interface Run {
  readonly payment: number
  readonly pod: Pod
  readonly attempt: number
  readonly beganAt: number
  /** The results of its inner calls. */
  readonly results: Partial<Record<Entry['kind'], number>>
  /** Unset if `give` has not failed, or if the library may rightly see either of two reasons. */
  met?: Obstacle | undefined
  /** It was aborted during its read or its refund, or a move has ended it between its refund and its timeout. */
  isAborted?: boolean
}

/** The outcome of a call of `pay`. */
export interface Outcome {
  readonly afterMs: number
  readonly result?: number
  readonly error?: unknown
}

export interface PaymentHistory {
  entries: number
  readonly runs: Run[]
  /** By payment. */
  readonly outcomes: Map<number, Outcome>
}

export function committedEntries<Value = Entry>({ logs }: FleetWorld): readonly Value[] {
  logs.gather()
  return committedIn(logs.of(effectsTopic, 0)).map(({ value }) => JSON.parse(textOf(value)))
}
