/** The interface through which entities use the member that serves them. `member.ts` implements it. */

import type { CoordinationError } from '../../base/errors.js'
import type { Deadline } from '../../cluster/deadline.js'
import type { EntityReason, EntityRow } from '../../format/fleet/entity.js'
import type { MemberRow } from '../../format/fleet/member.js'
import type { EntityName, FleetName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import type { RecordPosition, Sendable, SendOptions } from '../../index.js'
import type { Observed } from '../../telemetry/tracing.js'
import type { FleetLog } from '../log/fleet-log.js'
import type { EntityOwner } from '../log/fleet-view.js'
import type { Traffic } from './traffic.js'

export type MemberFacts = Omit<MemberRow, 'session' | 'isGone'>

/** The entity and term for which records are sent. Reuse the object: it is the cache key of the encoded stamp. */
export interface EntityTerm {
  readonly name: EntityName
  readonly term: bigint
  /** Called with 1 when a send begins and -1 when it settles. Counting is faster than awaiting each send. */
  countSends?(difference: 1 | -1): void
}

export type Claimed =
  /** `replaced` is the entity's row before the claim. */
  | { readonly kind: 'won'; readonly term: bigint; readonly replaced: EntityRow | undefined }
  | { readonly kind: 'lost'; readonly owner: EntityOwner }

/** Both methods are called synchronously, and must not throw. */
export interface MembershipListener {
  /** Called when the member can serve: it has got a new token, and has then read the log to its end. */
  running(session: bigint): void
  /** Called when other members may serve the entities. All handles must end, and no `finish` may run. */
  lost(error: CoordinationError): void
}

export interface Membership {
  readonly fleet: FleetName
  readonly member: MemberId
  readonly log: FleetLog
  readonly diagnostics: Observed
  readonly leaseMs: number
  readonly traffic: Traffic
  /** The id of the current membership, which owns the entities. Undefined before joining or with a lost lease. */
  readonly session: bigint | undefined
  /** Why the membership has ended for good. Undefined until then. */
  readonly ended: CoordinationError | undefined

  /**
   * Claims an entity that is vacant. Claims that wait at the same time share a transaction.
   *
   * @throws the signal's reason; `TRANSPORT` at the deadline; why the member has no session any more.
   */
  claim(entity: EntityName, deadline: Deadline, reason?: EntityReason): Promise<Claimed>
  /** Cancels a claim, which then rejects with `reason`. A claim whose commit is in flight is not cancelled. */
  giveUpClaim(entity: EntityName, reason: unknown): void
  /**
   * Writes the row of an entity that this member owns, and resolves when the log shows it. Concurrent changes share a
   * transaction that holds nothing else. An unanswered commit is repeated only if the log shows that it failed. `row`
   * is called for each attempt, and returns undefined for a tombstone.
   *
   * @throws why the session ended, or the transaction was aborted.
   */
  change(entity: EntityName, row: () => EntityRow | undefined): Promise<void>
  /** The entity's term if the log shows that this member's current session owns it, otherwise undefined. */
  termOf(entity: EntityName): bigint | undefined
  /** The session id of `member` if it can receive handoffs: it is another member, and not gone, expired or draining. */
  receivingSessionOf(member: MemberId): bigint | undefined
  /** Resolves when no handoff to this member can still commit. Mark the member as draining first. Never rejects. */
  handoffsArrived(signal: AbortSignal): Promise<void>
  /** Changes fields of the member's row. Resolves when the log shows them, or when the signal aborts. Never rejects. */
  updateRow(facts: Partial<MemberFacts>, signal?: AbortSignal): Promise<void>
  /**
   * Commits users' records and offsets in one transaction, with the entity's term in the headers. If the member is
   * getting a new token, the call waits for that token.
   *
   * @throws as `Leadership.send`; why the membership ended.
   */
  send(records: Sendable, options: SendOptions, term: EntityTerm): Promise<readonly RecordPosition[]>
  /** Resolves if the broker accepted the member's token after this call. Throws as `send`. */
  renew(): Promise<void>
  /** Whether this process has seen another member's lease expire. That member may not be evicted yet. */
  isExpired(member: MemberId): boolean
  /** For how long this member may still act as the owner of its entities, in ms. */
  remainingMs(): number
  listen(listener: MembershipListener): () => void
}
