/**
 * What a producer knows of the term under which it writes. `roles/term/` implements it, and decides when the term ends.
 */
import type { CoordinationError } from '../base/errors.js'
import type { Instant } from '../base/runtime.js'
import type { LeasePolicy } from '../election/policy.js'
import type { Incarnation } from '../format/headers.js'
import type { Stamp } from '../format/stamp.js'
import type { ProducerEpoch } from '../kafka/requests/transaction.js'
import type { TermFields } from '../telemetry/diagnostics.js'
import type { CoordinationLog } from '../topics/coordination-log.js'

export interface TermView {
  readonly won: TermIdentity
  readonly state: TermStanding
  readonly clock: LeaseTimes
  readonly wedge: WedgeWatch
  /** Aborts when the term has ended. */
  readonly signal: AbortSignal
}

export interface TermIdentity extends Stamp {
  readonly policy: LeasePolicy
  readonly incarnation: Incarnation
  /** The time of the first lease record in the log, in ms since 1970. Undefined if this process could not read it. */
  readonly beganAt: bigint | undefined
  readonly epoch: ProducerEpoch
  readonly log: CoordinationLog
}

/** See `roles/term/term-state.ts`. */
export interface TermStanding {
  readonly fields: TermFields
  readonly ended: CoordinationError | undefined
  readonly isUp: boolean
  readonly isFenced: boolean
  throwIfEnded(): void
  endIfExpired(): void
  endInDoubt(why: string, cause?: unknown): void
  fence(): Promise<CoordinationError>
  trackFailure(error: unknown): void
  trackLease(offset: bigint, sentAt: Instant): void
}

/** See `roles/term/lease-clock.ts`. */
export interface LeaseTimes {
  readonly deadline: number
  readonly budgetDeadline: number
  readonly responseDeadline: number
  readonly remainingMs: number
  readonly isRenewalHalfDue: boolean
  readonly usualBudgetMs: number
  confirm(sentAt: Instant, startedAt: number): void
}

/** See `roles/term/wedge-detector.ts`. */
export interface WedgeWatch {
  readonly error: CoordinationError | undefined
  start(remainingMs: number): void
  stop(): void
}
