/** Who is registered under a member id, as the bytes of a log say it: apart from the library's own reader. */
import { decodeIncarnation, type Incarnation, incarnationHeader } from '../../../src/format/headers.js'
import { decodeKey } from '../../../src/format/key.js'
import type { StoredBatch } from '../../../src/testing/memory/served.js'
import { decided } from './raw-lease.js'

type Headers = StoredBatch['records'][number]['headers']

/** What stands under the key of the registration for whoever has read everything below the offset; undefined where nothing does. */
export function registeredBelow(
  batches: readonly StoredBatch[],
  role: string,
  member: string,
  below: bigint,
): Incarnation | undefined {
  let standing: Incarnation | undefined
  for (const { batch, marker } of decided(batches)) {
    const isSettled = marker === undefined || (marker.control === 'commit' && marker.baseOffset < below)
    if (!isSettled || batch.lastOffset >= below) continue
    for (const { key, value, headers } of batch.records) {
      if (registeredUnder(key, role) !== member) continue
      standing = value === null || value.byteLength === 0 ? undefined : incarnationOf(headers)
    }
  }
  return standing
}

/** The members whose registrations stood at an instant by the log's stamps, each with its place in the queue. */
export function queueAt(batches: readonly StoredBatch[], role: string, at: number): ReadonlyMap<string, bigint> {
  const places = new Map<string, bigint>()
  for (const { batch, marker } of decided(batches)) {
    if (Number((marker ?? batch).maxTimestamp) > at || marker?.control === 'abort') continue
    for (const { offset, key, value } of batch.records) {
      const member = registeredUnder(key, role)
      if (member === undefined) continue
      if (value === null || value.byteLength === 0) places.delete(member)
      else places.set(member, offset)
    }
  }
  return places
}

/** The incarnation that wrote leases under a token. */
export function leaseholderOf(batches: readonly StoredBatch[], token: string): Incarnation | undefined {
  const own = batches.filter(
    ({ control, producerId, producerEpoch }) => control === undefined && `${producerId}:${producerEpoch}` === token,
  )
  return own.flatMap(({ records }) => records).flatMap(({ headers }) => incarnationOf(headers) ?? [])[0]
}

/** The member and the term that a record names, if it is a leader's exit notice for the role. */
export function noticeIn(
  { key, value, headers }: Pick<StoredBatch['records'][number], 'key' | 'value' | 'headers'>,
  role: string,
): { readonly member: string; readonly term: bigint } | undefined {
  const term = headers.find(([name]) => name === 'mandate-exited-term')?.[1]
  if (!term || value !== null) return undefined
  const member = registeredUnder(key, role)
  return member === undefined ? undefined : { member, term: BigInt(Buffer.from(term).toString()) }
}

/** The member that a key of a registration names. */
function registeredUnder(key: Uint8Array | null, role: string): string | undefined {
  try {
    const decoded = decodeKey(key ?? new Uint8Array())
    return decoded.kind === 'registration' && decoded.role === role ? decoded.member : undefined
  } catch {
    return undefined
  }
}

function incarnationOf(headers: Headers): Incarnation | undefined {
  return decodeIncarnation(headers.find(([name]) => name === incarnationHeader)?.[1])
}

/** When the member's registration got a tombstone outside a transaction, by the log's stamps. */
export function removalsIn(batches: readonly StoredBatch[], role: string, member: string): readonly number[] {
  const removes = ({ key, value }: StoredBatch['records'][number]): boolean =>
    value === null && registeredUnder(key, role) === member
  return batches
    .filter((one) => one.producerId < 0n && one.records.some(removes))
    .map((one) => Number(one.maxTimestamp))
}
