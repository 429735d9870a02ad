/**
 * Copies the committed batches of a user's topic out of a Fetch's bytes. They are checked and decoded later.
 *
 * Live producers write batches that are smaller than an object which describes them. So a run of small batches gets one
 * object and one buffer, without the markers and aborted batches that lay between them.
 */
import { Buffer } from 'node:buffer'
import { untransferable } from '../../../base/untransferable.js'
import type { CommittedPartition } from '../../requests/api-table.js'
import { committedFilter } from '../../requests/committed.js'
import { lacksRecords } from '../../requests/holes.js'
import type { Landmark } from '../../requests/log-landmark.js'
import type { CommittedRecords, DecodedBatch, Decoders, EncodedBatch, Int64 } from '../../requests/record-types.js'
import { attributesAt, controlBit, currentMagic, magicAt, transactionalBit } from './batch-header.js'
import type { Decompressed } from './decompression.js'
import { markerAt } from './marker.js'
import { decodeBatch, forEachBatch } from './record-batch.js'
import { headerLength } from './record-buffer.js'
import { batchEnd, decodeStored, int64At, sumOf, viewOf } from './stored-records.js'

export interface Splitting {
  readonly abortedTransactions?: CommittedPartition['abortedTransactions']
  readonly decompressed?: Decompressed
  readonly skipsMarkers?: boolean | undefined
  /** The most bytes of a run. Default: batches are not joined. */
  readonly maxRunBytes?: number | undefined
}

/** A larger batch is never part of a run. */
const maxPartBytes = 8 * 1024

/** The batches since the last `EncodedBatch`. */
interface Span {
  readonly first: Header
  /** The batch that was added last. */
  last: Header
  /** Whether an offset between `first` and `last` has no record. */
  hasHoles: boolean
  /** The size of all its batches in the response. */
  bytes: number
  /** Where each stretch of adjacent committed batches begins and ends in the response, in turns. */
  readonly bounds: number[]
  /** The number of its committed batches. */
  count: number
  /** Their size. */
  committedBytes: number
}

/** The last batch is left out if it is cut off. Throws `MalformedError` for a wrong length, or a damaged marker. */
export function encodedBatches(
  bytes: Buffer,
  { abortedTransactions = [], decompressed = { bytes: 0 }, skipsMarkers, maxRunBytes = 0 }: Splitting = {},
): EncodedBatch[] {
  const batches: EncodedBatch[] = []
  const isCommitted = committedFilter(abortedTransactions)
  let span: Span | undefined
  // No abort marker is skipped, because each ends an entry in the broker's list of aborted transactions.
  forEachBatch(bytes, decompressed, skipsMarkers === true ? 'commits' : 'none', (view, at, end) => {
    const header = headerOf(bytes, view, at, end, decompressed)
    const isKept = isCommitted(header)
    const size = end - at
    // A position within a run has the run's leader epoch, so all its parts must have that.
    const isOfSpan =
      span?.last.partitionLeaderEpoch === header.partitionLeaderEpoch &&
      (span.count === 0 || !isKept || (header.canJoin && span.committedBytes + size <= maxRunBytes))
    if (span === undefined || !isOfSpan) {
      if (span !== undefined) batches.push(batchOf(bytes, span))
      span = { first: header, last: header, hasHoles: false, bytes: 0, bounds: [], count: 0, committedBytes: 0 }
    } else if (header.baseOffset > span.last.lastOffset + 1n) span.hasHoles = true
    span.hasHoles ||= header.lacksRecords
    span.last = header
    span.bytes += size
    if (isKept) keep(span, at, end)
    if (isKept && !header.canJoin) {
      batches.push(batchOf(bytes, span))
      span = undefined
    }
    return header.control
  })
  if (span !== undefined) batches.push(batchOf(bytes, span))
  return batches
}

function keep(span: Span, at: number, end: number): void {
  const { bounds } = span
  if (span.count > 0 && bounds[bounds.length - 1] === at) bounds[bounds.length - 1] = end
  else bounds.push(at, end)
  span.count += 1
  span.committedBytes += end - at
}

type Header = ReturnType<typeof headerOf>

function headerOf(bytes: Buffer, view: DataView, at: number, end: number, decompressed: Decompressed) {
  const hasHeader = end - at >= headerLength && view.getInt8(at + magicAt) === currentMagic
  const attributes = hasHeader ? view.getInt16(at + attributesAt) : 0
  const isControl = (attributes & controlBit) !== 0
  const marker = isControl ? markerAt(view, at, end) : undefined
  if (!hasHeader || (isControl && marker === undefined)) {
    return { ...decodeBatch(bytes, view, at, end, decompressed), lacksRecords: false, canJoin: false }
  }
  const baseOffset = view.getBigInt64(at)
  const lastDelta = view.getInt32(at + 23)
  return {
    baseOffset,
    lastOffset: baseOffset + BigInt(lastDelta),
    partitionLeaderEpoch: view.getInt32(at + 12),
    producerId: view.getBigInt64(at + 43),
    transactional: (attributes & transactionalBit) !== 0,
    maxTimestamp: view.getBigInt64(at + 35),
    control: marker,
    lacksRecords: lacksRecords(marker, view.getInt32(at + 57), lastDelta),
    canJoin: end - at <= maxPartBytes,
  }
}

function batchOf(
  response: Buffer,
  { first, last, hasHoles, bytes, bounds, count, committedBytes }: Span,
): EncodedBatch {
  // A few bytes from Node's pool would keep a whole slab in memory while they wait in a buffer.
  const stored = Buffer.allocUnsafeSlow(committedBytes)
  // A user may expect a small value to lie in that pool, which no transfer can empty.
  if (count === 1 && committedBytes < Buffer.poolSize / 2) untransferable(stored)
  for (let index = 0, filled = 0; index < bounds.length; index += 2)
    filled += response.copy(stored, filled, bounds[index], bounds[index + 1])
  const { lastOffset, partitionLeaderEpoch, producerId, maxTimestamp } = last
  const committed = count === 0 ? undefined : new StoredBatches(stored, count > 1)
  const { baseOffset } = first
  return { baseOffset, lastOffset, partitionLeaderEpoch, producerId, maxTimestamp, hasHoles, bytes, committed }
}

class StoredBatches implements CommittedRecords {
  readonly #stored: Buffer
  readonly #isRun: boolean

  constructor(stored: Buffer, isRun: boolean) {
    this.#stored = stored
    this.#isRun = isRun
  }

  get bytes(): number {
    return this.#stored.length
  }

  decode(decoders?: Decoders): Promise<DecodedBatch> {
    return decodeStored(this.#stored, decoders)
  }

  split(): readonly EncodedBatch[] | undefined {
    return this.#isRun ? encodedBatches(this.#stored) : undefined
  }

  landmarkAt(offset: Int64): Landmark {
    const view = viewOf(this.#stored)
    let at = 0
    while (batchEnd(view, at) < view.byteLength && sumOf(int64At(view, at), view.getInt32(at + 23)) < offset)
      at = batchEnd(view, at)
    const lastOffset = view.getBigInt64(at) + BigInt(view.getInt32(at + 23))
    return { lastOffset, producerId: view.getBigInt64(at + 43), maxTimestamp: view.getBigInt64(at + 35) }
  }
}
