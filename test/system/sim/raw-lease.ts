/** Leases as the bytes of a log say them: the reference by which the simulation judges, apart from the library's own reader. */
import { decodeKey } from '../../../src/format/key.js'
import { decodeLease } from '../../../src/format/lease.js'
import type { StoredBatch } from '../../../src/testing/memory/served.js'

/** A lease or its tombstone that was committed. */
export interface CommittedLease {
  readonly role: string
  readonly offset: bigint
  readonly markerOffset: bigint
  /** The producer id and epoch that the lease claims; of a tombstone the one that wrote it. */
  readonly token: string
  /** Undefined for a tombstone. */
  readonly member: string | undefined
  readonly lengthMs: number
  /** Milliseconds since 1970 by its writer's clock. */
  readonly deadline: number
  /** Milliseconds since 1970 by the log's stamps, which are true in a `LogCopy`. */
  readonly appendedAt: number
  readonly decidedAt: number
  /** When the first exit notice of its own term was appended. */
  readonly exitedAt?: number
}

/** Each data batch with the marker that decided it; undecided ones are left out. */
export function* decided(
  batches: readonly StoredBatch[],
): Iterable<{ batch: StoredBatch; marker: StoredBatch | undefined }> {
  for (const [index, batch] of batches.entries()) {
    if (batch.control !== undefined) continue
    if (!batch.transactional) {
      yield { batch, marker: undefined }
      continue
    }
    const marker = batches
      .slice(index + 1)
      .find(({ control, producerId }) => control !== undefined && producerId === batch.producerId)
    if (marker !== undefined) yield { batch, marker }
  }
}

/**
 * The leases of one partition in log order; forged ones, whose batch no holder of the claimed producer id and epoch can have written, are left out.
 *
 * After a rotation, a port renews its old token under a new producer id (I7, proven lease). Such a renewal counts if `hasHadId`
 * knows the new id as the role's.
 */
export function committedLeases(
  batches: readonly StoredBatch[],
  isBumped: (role: string, token: string) => boolean,
  hasHadId: (role: string, producerId: bigint) => boolean = () => false,
): readonly CommittedLease[] {
  const leases: CommittedLease[] = []
  for (const { batch, marker } of decided(batches)) {
    if (marker?.control !== 'commit') continue
    for (const { offset, key, value } of batch.records) {
      const lease = leaseOf(key, value)
      if (lease === undefined) continue
      const written = `${batch.producerId}:${batch.producerEpoch}`
      const token = lease.token ?? written
      const [producerId, epoch] = token.split(':')
      const fits =
        producerId === String(batch.producerId)
          ? Number(epoch) <= batch.producerEpoch
          : hasHadId(lease.role, batch.producerId) &&
            leases.findLast(({ role }) => role === lease.role)?.token === token
      if (!fits || (lease.token !== undefined && !isBumped(lease.role, token))) continue
      leases.push({
        ...lease,
        token,
        offset,
        markerOffset: marker.baseOffset,
        appendedAt: Number(batch.maxTimestamp),
        decidedAt: Number(marker.maxTimestamp),
      })
    }
  }
  return leases
}

/**
 * Whether one of the role's producer ids has committed this lease, whichever producer id and epoch it claims. An observer that finds no earlier
 * lease accepts such a one, as when the abort of a port's first lease has rotated its id (I7, proven lease).
 */
export function isCommittedByRole(
  batches: readonly StoredBatch[],
  wanted: Pick<CommittedLease, 'role' | 'token' | 'deadline'>,
  hasHadId: (role: string, producerId: bigint) => boolean,
): boolean {
  return [...decided(batches)].some(({ batch, marker }) => {
    if (marker?.control !== 'commit' || !hasHadId(wanted.role, batch.producerId)) return false
    const leases = batch.records.map(({ key, value }) => leaseOf(key, value))
    return leases.some(
      (one) => one?.role === wanted.role && one.token === wanted.token && one.deadline === wanted.deadline,
    )
  })
}

/** The role's newest lease in the log as it is now; undefined where there is none, or a tombstone. */
export function newestLease(batches: readonly StoredBatch[], role: string): CommittedLease | undefined {
  const newest = committedLeases(batches, () => true).findLast((lease) => lease.role === role)
  return newest?.member === undefined ? undefined : newest
}

function leaseOf(
  key: Uint8Array | null,
  value: Uint8Array | null,
):
  | (Pick<CommittedLease, 'role' | 'member' | 'lengthMs' | 'deadline'> & { readonly token: string | undefined })
  | undefined {
  try {
    const decodedKey = decodeKey(key ?? new Uint8Array())
    if (decodedKey.kind !== 'lease') return undefined
    const { role } = decodedKey
    if (value === null || value.byteLength === 0) {
      return { role, member: undefined, lengthMs: 0, deadline: 0, token: undefined }
    }
    const { member, token, grantedAt, deadline } = decodeLease(value)
    return {
      role,
      member,
      token: token.toString(),
      lengthMs: Number(deadline - grantedAt),
      deadline: Number(deadline),
    }
  } catch {
    return undefined
  }
}
