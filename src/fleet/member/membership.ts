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

/** The fields of a member's row that the member sets itself. */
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
  /** A session, new or continued, is ready: the member has minted and then read the log to its end. */
  running(session: bigint): void
  /** Other members may serve the entities now, so all handles must end and no `finish` may run. */
  lost(error: CoordinationError): void
}

export interface Membership {
  readonly fleet: FleetName
  readonly member: MemberId
  readonly log: FleetLog
  readonly diagnostics: Observed
  readonly leaseMs: number
  readonly traffic: Traffic
  /** The id under which this member owns entities. Undefined before it has joined, and while its lease is lost. */
  readonly session: bigint | undefined
  /** Set once the membership has ended for good: the reason. */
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
  /** The session of `member` if it can receive handoffs: it is another member, and not gone, expired or draining. */
  receivingSessionOf(member: MemberId): bigint | undefined
  /** Call after queueing the draining row. Resolves when no handoff to this member can still commit. Never rejects. */
  handoffsArrived(signal: AbortSignal): Promise<void>
  /** Changes fields of the member's row. Resolves when the log shows them, or when the signal aborts. Never rejects. */
  updateRow(facts: Partial<MemberFacts>, signal?: AbortSignal): Promise<void>
  /**
   * Commits users' records and offsets in one transaction, stamped with the entity's term. It waits while the member
   * leads its role again.
   *
   * @throws as `Leadership.send`; why the session ended.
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
