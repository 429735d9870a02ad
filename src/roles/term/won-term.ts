/** A term that a challenge has just won: everything that its leadership needs. */
import type { Instant } from '../../base/runtime.js'
import type { LeasePolicy } from '../../election/policy.js'
import type { Incarnation } from '../../format/headers.js'
import type { Role } from '../../format/names.js'
import type { FencingToken } from '../../format/token.js'
import type { ProducerEpoch } from '../../kafka/requests/transaction.js'
import type { AcquireSplit } from '../../telemetry/diagnostics.js'
import type { CoordinationLog } from '../../topics/coordination-log.js'

export interface WonTerm {
  readonly role: Role
  readonly policy: LeasePolicy
  readonly incarnation: Incarnation
  readonly token: FencingToken
  readonly term: bigint
  readonly epoch: ProducerEpoch
  /** Just before the first lease was sent. The holder counts the lease from here, which is earlier than anybody else saw it. */
  readonly leaseSentAt: Instant
  readonly log: CoordinationLog
  readonly split: AcquireSplit
}
