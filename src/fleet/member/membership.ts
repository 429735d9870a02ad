/** What the entities of a fleet need of the member that serves them. `member.ts` implements it. */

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

/** The fields of its row that a member chooses. */
export type MemberFacts = Omit<MemberRow, 'session' | 'isGone'>

/** The term of an entity that a record is written in. Pass the same object for each send, so that its stamp is encoded once. */
export interface EntityTerm {
  readonly name: EntityName
  readonly term: bigint
  /** Between two ticks the sum is 0 only if all sends have settled. Awaiting each send instead would cost throughput. */
  countSends?(difference: 1 | -1): void
}

/** What came of a claim. */
export type Claimed =
  /** `replaced` is the row that the claim took the place of. */
  | { readonly kind: 'won'; readonly term: bigint; readonly replaced: EntityRow | undefined }
  | { readonly kind: 'lost'; readonly owner: EntityOwner }

/** Both are called in the tick in which it happens, and must not throw. */
export interface MembershipListener {
  /** A session runs, and the log was read to an end asked for after the mint. It may be the one from before. */
  running(session: bigint): void
  /** Other members may serve the entities now: no handle may go on, and no `finish` may run. */
  lost(error: CoordinationError): void
}

export interface Membership {
  readonly fleet: FleetName
  readonly member: MemberId
  readonly log: FleetLog
  readonly diagnostics: Observed
  readonly leaseMs: number
  readonly traffic: Traffic
  /** The session by which this member owns entities. Undefined before the first one, and after a loss until the next one runs. */
  readonly session: bigint | undefined
  /** Why this process is no member any more. */
  readonly ended: CoordinationError | undefined

  /**
   * Claims an entity that is vacant. Claims that wait at the same time share a transaction.
   *
   * @throws the signal's reason; `TRANSPORT` at the deadline; why the member has no session any more.
   */
  claim(entity: EntityName, deadline: Deadline, reason?: EntityReason): Promise<Claimed>
  /** Takes a claim back, which then rejects with `reason`. A claim that is being committed is won or lost all the same. */
  giveUpClaim(entity: EntityName, reason: unknown): void
  /**
   * Writes the row of an entity that this member owns. Resolves when the log shows the row. Changes that wait at the same time share a transaction,
   * which holds nothing else. An unanswered commit is followed up in the log, and repeated only if it did not happen. `row` is called for each attempt;
   * undefined is a tombstone.
   *
   * @throws why the session ended, or the transaction was aborted.
   */
  change(entity: EntityName, row: () => EntityRow | undefined): Promise<void>
  /** The term in which the running session owns the entity by the log. */
  termOf(entity: EntityName): bigint | undefined
  /** The session to which entities can be handed; undefined for this member, and for one that has gone, has expired or is draining. */
  receivingSessionOf(member: MemberId): bigint | undefined
  /** For a member that has begun to tell that it is draining: resolves when no handoff to it can be committed any more. Never rejects. */
  handoffsArrived(signal: AbortSignal): Promise<void>
  /** Changes fields of the member's row. Resolves when the log shows them, or when the signal aborts. Never rejects. */
  updateRow(facts: Partial<MemberFacts>, signal?: AbortSignal): Promise<void>
  /**
   * Commits users' records and offsets in one transaction, stamped with the entity's term. It waits while the member leads its role again.
   *
   * @throws as `Leadership.send`; why the session ended.
   */
  send(records: Sendable, options: SendOptions, term: EntityTerm): Promise<readonly RecordPosition[]>
  /** Resolves if the broker accepted the member's token after this call. Throws as `send`. */
  renew(): Promise<void>
  /** Whether the lease of another member has run out, as far as this one has seen. It may still be served by nobody else. */
  isExpired(member: MemberId): boolean
  /** For how long this member may still act as the owner of its entities, in ms. */
  remainingMs(): number
  /** Returns how to stop listening. */
  listen(listener: MembershipListener): () => void
}
