/**
 * The rules for the notice of a leader that exits: which lease it ends, and when a leader may send one.
 *
 * A notice only makes a lease expire early. The broker fences the old token as after any expiry (I1, newest epoch).
 */
import type { MemberId } from '../format/names.js'
import { type CountedLease, type ExitNotice, type LeaseEntry, timeOf } from './lease-entry.js'

/** The notice to remember. A term is an offset, so no true notice names a term at or above its own offset. */
export function noticeToKeep(kept: ExitNotice | undefined, read: ExitNotice): ExitNotice | undefined {
  return read.term < read.offset && (kept === undefined || read.term > kept.term) ? read : kept
}

/** The entry with its `exit`, if the notice names its member and its term. */
export function withNotice(entry: LeaseEntry | undefined, notice: ExitNotice | undefined): LeaseEntry | undefined {
  if (entry?.kind !== 'lease' || entry.term !== notice?.term || entry.member !== notice.member) return entry
  return { ...entry, exit: notice }
}

/**
 * The brake: for how long a new leader's notice must not name its term, in ms. `previous` is the last record of the
 * term before. Without the brake, an input that crashes each leader would end all replicas within a second.
 */
export function brakeMs(previous: LeaseEntry | undefined, leaseMs: number): number {
  return previous === undefined || previous.kind === 'tombstone' ? 0 : leaseMs
}

/**
 * Whether the lease looks like one that the brake has kept: its holder has left the queue, no notice has ended it, and
 * its term was younger than one lease. Such a notice is a plain tombstone, so the log has no surer sign.
 */
export function seemsBraked(lease: CountedLease, registrations: readonly { readonly member: MemberId }[]): boolean {
  if (lease.exit !== undefined || registrations.some(({ member }) => member === lease.member)) return false
  return lease.beganAt !== undefined && timeOf(lease) - lease.beganAt < lease.lengthMs
}
