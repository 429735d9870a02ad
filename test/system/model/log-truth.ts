/**
 * What a log of the model says, found out the slow way: every record with its outcome, by looking for the marker that decides it.
 *
 * It is what the fold is checked against, so it must share nothing with it but the codecs.
 */
import { type ReadRecord, readRecord } from '../../../src/election/record.js'
import { compareIncarnations, type Incarnation } from '../../../src/format/headers.js'
import type { MemberId } from '../../../src/format/names.js'
import type { FencingToken } from '../../../src/format/token.js'
import type { Log } from './world.js'

/** A record of the log that is committed somewhere in it. */
export interface Settled {
  readonly record: ReadRecord
  readonly offset: bigint
  readonly producerId: bigint
  /** Index of its batch. */
  readonly batch: number
  /** Index of the batch by which it was settled: its own, or its marker. */
  readonly settledBy: number
}

/** A registration that stands. */
export interface Registered {
  readonly entry: Settled
  readonly member: MemberId
  readonly incarnation: Incarnation | undefined
}

const known = new WeakMap<Log, readonly Settled[]>()

/** Every record that is settled by one of the first `count` batches, in offset order. */
export function settledIn(log: Log, count: number): readonly Settled[] {
  let all = known.get(log)
  if (all === undefined) {
    all = settledOf(log)
    known.set(log, all)
  }
  return count === log.batches.length ? all : all.filter(({ settledBy }) => settledBy < count)
}

function settledOf({ batches }: Log): readonly Settled[] {
  return batches.flatMap((batch, index) => {
    if (batch.control !== undefined) return []
    let settledBy: number | undefined = index
    if (batch.transactional) {
      const later = batches.findIndex(
        (other, at) =>
          at > index &&
          other.control !== undefined &&
          other.producerId === batch.producerId &&
          other.producerEpoch >= batch.producerEpoch,
      )
      // As in Kafka, the marker of a later epoch also decides a transaction whose own marker was lost.
      settledBy = batches[later]?.control === 'commit' ? later : undefined
    }
    if (settledBy === undefined) return []
    const by = settledBy
    return batch.records.map((record): Settled => {
      const { producerId, producerEpoch, transactional } = batch
      const receipt = { receivedAt: 0, leaderEpoch: -1, appendTime: undefined }
      const read = readRecord({ ...record, ...receipt, producerId, producerEpoch, transactional })
      return { record: read, offset: record.offset, producerId, batch: index, settledBy: by }
    })
  })
}

/** The registrations that stand, in offset order. */
export function registrationsOf(settled: readonly Settled[]): readonly Registered[] {
  const newest = new Map<MemberId, Registered | undefined>()
  for (const entry of settled) {
    const { record } = entry
    if (record.kind === 'registration') {
      newest.set(record.member, { entry, member: record.member, incarnation: record.incarnation })
    } else if (record.kind === 'registration-tombstone') newest.set(record.member, undefined)
  }
  return [...newest.values()]
    .flatMap((one) => (one === undefined ? [] : [one]))
    .sort((one, other) => (one.entry.offset < other.entry.offset ? -1 : 1))
}

/** The newest record under the lease key, of producer ids that `counts` says. */
export function leaseEntryOf(
  settled: readonly Settled[],
  counts: (producerId: bigint) => boolean,
): Settled | undefined {
  return settled.findLast(({ record, producerId }) => isOfLease(record) && counts(producerId))
}

/** Offset of the first lease of the token that is committed: its term. */
export function termOf(settled: readonly Settled[], token: FencingToken): bigint | undefined {
  return settled.find(({ record }) => record.kind === 'lease' && record.lease.token.equals(token))?.offset
}

/** Whether leases of one token stand on both sides of another's. */
export function interleaves(settled: readonly Settled[]): boolean {
  const seen = new Set<string>()
  let last: string | undefined
  for (const { record } of settled) {
    if (record.kind !== 'lease') continue
    const token = record.lease.token.toString()
    if (token === last) continue
    if (seen.has(token)) return true
    seen.add(token)
    last = token
  }
  return false
}

/** The greatest incarnation of the member of which the log shows anything. */
export function greatestOf(settled: readonly Settled[], member: MemberId): Incarnation | undefined {
  let greatest: Incarnation | undefined
  for (const { record } of settled) {
    if (record.kind !== 'registration' && record.kind !== 'lease') continue
    const who = record.kind === 'lease' ? record.lease.member : record.member
    const { incarnation } = record
    if (who !== member || incarnation === undefined) continue
    if (greatest === undefined || compareIncarnations(incarnation, greatest) > 0) greatest = incarnation
  }
  return greatest
}

function isOfLease({ kind }: ReadRecord): boolean {
  return kind === 'lease' || kind === 'lease-tombstone' || kind === 'unreadable-lease'
}
