/**
 * Compares a lookup with the log: a challenger may bump the epoch when the coordinator knows no more than the log shows
 * (I10, fresh knowledge).
 *
 * A lookup is the response to a DescribeTransactions of the role, sent after the log was read. It prevents needless
 * take-overs; safety does not rest on it (I1, newest epoch).
 */
import { expiryOf, type LeaseEntry, type ProducerIdAndEpoch } from './lease-entry.js'
import type { LeasePolicy } from './policy.js'
import type { Receipt } from './receipt.js'
import type { RoleState } from './role-state.js'

export interface Lookup {
  /** Kafka's word for the state of the transactional id. */
  readonly state: string
  readonly producerId: bigint
  readonly producerEpoch: number
  /** False when the coordinator does not know the id (105); the fields above then mean nothing. */
  readonly found: boolean
  /** Monotonic ms. */
  readonly sentAt: number
  /** Monotonic ms. */
  readonly respondedAt: number
}

/**
 * - `bump`: the coordinator agrees with the log.
 * - `repeat-lookup`: the coordinator is finishing a transaction; repeat the lookup on the schedule of a retried 51.
 * - `stranger`: the log does not explain the coordinator's epoch, so another process bumped the epoch just now; see
 *   `judgeStranger`.
 */
export type LookupVerdict = 'bump' | 'repeat-lookup' | 'stranger'

/**
 * Whether the coordinator is finishing a transaction of the role or removing its id. No transaction begins before that
 * is done.
 */
export function isBeingFinished({ found, state }: Pick<Lookup, 'found' | 'state'>): boolean {
  return found && (state.startsWith('Prepare') || state === 'Dead')
}

/**
 * What `lookup` means for a challenger. `state` is what `applyLookup` returned for it, and the caller has evaluated
 * the rules of succession on that again.
 */
export function judgeLookup(
  state: RoleState,
  lookup: Lookup,
  context: {
    /** The finalized `transaction.version` of the cluster. */
    readonly transactionVersion: number
    /** Monotonic ms. */
    readonly now: number
    readonly ownRegistration: Receipt | undefined
    /** The own lease length. */
    readonly leaseMs: number
  },
): LookupVerdict {
  const { lease } = state
  if (!lookup.found) {
    const expiry = expiryOf(lease, context.ownRegistration, context.leaseMs)
    return expiry === undefined || context.now >= expiry ? 'bump' : 'stranger'
  }
  if (isBeingFinished(lookup)) return 'repeat-lookup'
  if (lease === undefined) {
    // The role was resigned long ago and its records are compacted away. Empty or Ongoing shows a member that bumped
    // the epoch and has not committed yet.
    return lookup.state === 'CompleteCommit' || lookup.state === 'CompleteAbort' ? 'bump' : 'stranger'
  }
  const { idAndEpoch, risesPerCommit } = referenceOf(lease, context.transactionVersion)
  if (lookup.producerId !== idAndEpoch.producerId) return 'stranger'
  const above = lookup.producerEpoch - idAndEpoch.producerEpoch
  if (above === 0) return 'bump'
  if (isTimeoutAbort(lookup, idAndEpoch)) return 'bump'
  // The timeout abort of a transaction after a commit that had raised the epoch.
  if (risesPerCommit && above === 2 && lookup.state === 'CompleteAbort') return 'bump'
  return risesPerCommit && above === 1 && isOwnCommit(lookup.state) ? 'bump' : 'stranger'
}

/** A lookup that is younger is fresh on a busy machine too, however short the stagger is. */
const shortestLookupLimitMs = 100

/**
 * The maximum age, in ms, of a lookup and the ListOffsets before it when an epoch bump is sent (I10, fresh knowledge).
 * Within one stagger the next member may have taken over, so a lookup is not used for longer.
 */
export function freshnessLimits(
  fastestLookupMs: number,
  { leaseMs, staggerMs }: Pick<LeasePolicy, 'leaseMs' | 'staggerMs'>,
): { readonly lookupMs: number; readonly endMs: number } {
  const longest = leaseMs / 3
  const usual = Math.min(250, Math.max(staggerMs, shortestLookupLimitMs))
  return {
    lookupMs: Math.min(Math.max(usual, 2 * fastestLookupMs), longest),
    endMs: Math.min(Math.max(500, 5 * fastestLookupMs), longest),
  }
}

/**
 * Whether an epoch bump may be sent (I10, fresh knowledge), by the ms since the lookup was sent and since the
 * ListOffsets was sent that fixed the end of the log before it.
 */
export function isFresh(
  ages: { readonly lookupMs: number; readonly endMs: number },
  fastestLookupMs: number,
  policy: Pick<LeasePolicy, 'leaseMs' | 'staggerMs'>,
): boolean {
  const limits = freshnessLimits(fastestLookupMs, policy)
  return ages.lookupMs < limits.lookupMs && ages.endMs < limits.endMs
}

/**
 * The producer id and epoch that a lookup is compared with. `risesPerCommit`: the lease may be of a client whose epoch
 * rises at each commit, so that the coordinator's epoch is one above the one in the header of its last record.
 */
export function referenceOf(
  lease: LeaseEntry,
  transactionVersion: number,
): { readonly idAndEpoch: ProducerIdAndEpoch; readonly risesPerCommit: boolean } {
  const risesPerCommit = lease.incarnation === undefined && transactionVersion >= 2
  return lease.kind === 'lease' && !risesPerCommit
    ? { idAndEpoch: lease.token, risesPerCommit }
    : { idAndEpoch: lease.header, risesPerCommit }
}

/**
 * Whether the last transaction under `idAndEpoch` may have been aborted by timeout, which raises the epoch once. It is
 * no proof: a challenger's first step looks the same, and so does another client that bumped the epoch and then
 * aborted.
 */
export function isTimeoutAbort(lookup: Lookup, idAndEpoch: ProducerIdAndEpoch): boolean {
  return (
    lookup.found &&
    lookup.state === 'CompleteAbort' &&
    lookup.producerId === idAndEpoch.producerId &&
    lookup.producerEpoch === idAndEpoch.producerEpoch + 1
  )
}

/**
 * Whether the epoch bump after `lookup` needs a second one (I3, own token). A deposed client that sends EndTxn 5
 * is handed the epoch after its own. So one bump is enough only if there is no epoch before, or if a committed record
 * shows that it belongs to this library, which never uses that version. `lease` is what the lease key held at the
 * lookup.
 */
export function needsSecondBump(lease: LeaseEntry | undefined, lookup: Lookup, bumped: ProducerIdAndEpoch): boolean {
  // The coordinator begins a new producer id for a role that it does not know.
  if (!lookup.found) return bumped.producerEpoch !== 0
  if (lease === undefined || lease.kind === 'unreadable' || lease.incarnation === undefined) return true
  const { idAndEpoch } = referenceOf(lease, 0)
  return bumped.producerId !== idAndEpoch.producerId || bumped.producerEpoch !== idAndEpoch.producerEpoch + 1
}

/**
 * Whether an epoch one above the lease comes from the holder's own commit. After another member's epoch bump the state
 * is Empty.
 */
export function isOwnCommit(state: string): boolean {
  return state === 'CompleteCommit' || state === 'Ongoing' || state === 'PrepareCommit'
}
