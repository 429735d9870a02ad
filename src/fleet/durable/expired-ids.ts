/** Finds out which id records of an entity can be deleted. It reads the state topic, and needs no ownership. */
import { isCoordinationError } from '../../base/errors.js'
import { decodeIdsRecord, type StateHeader, stateHeaderFor } from '../../format/fleet/state.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import type { FoundRecord } from '../../topics/read/record-lookup.js'
import { clocksOf, datesOf } from './id-dates.js'
import { dated, datingOf, headerOf, type StorageContext } from './member-storage.js'
import { maxTombstonesAtOnce, noIds, storedId } from './turns/remembered-ids.js'
import { keyOf, type StatePlace } from './turns/state-records.js'
import type { StateRecord } from './turns/storage.js'

export interface ExpiryCandidate {
  readonly place: StatePlace
  /** The numbers of some of the entity's id records that were written before `writtenBefore`. */
  readonly numbers: readonly number[]
  /** A monotonic instant, which is compared with the index's rough dates. */
  readonly writtenBefore: number
}

/**
 * The write that deletes an entity's expired id records, and those that its header does not name. It is valid until
 * somebody else writes the entity. It is empty if the header or the deciding id record cannot be decoded.
 */
export async function deletionOf(
  context: StorageContext,
  candidate: ExpiryCandidate,
  deadline: Deadline,
): Promise<readonly StateRecord[]> {
  const { place, numbers } = candidate
  const record = await context.store.newest(place.partition, place.key, deadline)
  try {
    const header = record && headerOf(record)
    const { first, next } = header ?? noIds
    const unnamed = numbers.filter((number) => (number < first || number >= next) && isOld(context, candidate, number))
    const expired = record && header ? await expiredOf(context, candidate, { record, header }, deadline) : []
    return [...unnamed.map((number) => ({ number, value: null })), ...expired]
  } catch (error) {
    if (isCoordinationError(error, 'FORMAT')) return []
    throw error
  }
}

async function expiredOf(
  context: StorageContext,
  candidate: ExpiryCandidate,
  { record, header }: { readonly record: FoundRecord; readonly header: StateHeader },
  deadline: Deadline,
): Promise<readonly StateRecord[]> {
  const { partition } = candidate.place
  const { first, next } = header
  const count = Math.min(next - first, maxTombstonesAtOnce)
  const numbers = Array.from({ length: count }, (_, index) => first + index)
  const last = numbers.findLast((number) => isOld(context, candidate, number))
  if (last === undefined) return []
  // The records before it were committed no later, so its date decides for all.
  const found = await context.store.committed(partition, keyOf(candidate.place, last), deadline)
  if (!found?.value) return []
  const now = datingOf(context)
  const isLive = (at: number): boolean => now.monotonic - at <= now.idMs
  if (isLive(datesOf(found, decodeIdsRecord(found.value).clocks, now)(0))) return []
  const ids = dated(header, record, now).flatMap((one) => (isLive(one.at) ? storedId(one, now.monotonic) : []))
  const stateHeader = stateHeaderFor({ first: last + 1, next, ids, clocks: clocksOf(now), shape: header.shape })
  const tombstones = numbers.slice(0, last + 1 - first).map((number) => ({ number, value: null }))
  return [...tombstones, { value: record.value, stateHeader }]
}

function isOld({ store }: StorageContext, { place, writtenBefore }: ExpiryCandidate, number: number): boolean {
  const writtenAt = store.idRecordDatesOf(place.partition)?.get(keyOf(place, number))
  return writtenAt !== undefined && writtenAt < writtenBefore
}
