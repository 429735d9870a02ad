/**
 * Random logs of one partition as a Fetch could bring them, and what a committed reader must see of one, found out the slow way.
 *
 * The reference looks for the marker that decides each batch; it must share nothing with `topics/read/markers.ts`.
 */
import fc from 'fast-check'
import type { FetchedBatch } from '../../../src/kafka/requests/record-types.js'

/** One thing that is appended, or that compaction left. */
export interface Draft {
  readonly what: 'plain' | 'data' | 'emptied' | 'commit' | 'abort' | 'other'
  readonly producer: number
  /** How far the producer's epoch has risen since its last batch or marker. */
  readonly rise: number
  readonly count: number
  /** Offsets before the batch that belong to none any more. */
  readonly hole: number
  /** Offsets at the end of the batch whose records are gone. */
  readonly tail: number
}

export const drafts: fc.Arbitrary<readonly Draft[]> = fc.array(
  fc.record({
    what: fc.oneof(
      { arbitrary: fc.constant('data' as const), weight: 4 },
      { arbitrary: fc.constant('commit' as const), weight: 3 },
      fc.constantFrom('plain' as const, 'abort' as const, 'emptied' as const, 'other' as const),
    ),
    producer: fc.integer({ min: 1, max: 3 }),
    rise: fc.oneof({ arbitrary: fc.constant(0), weight: 3 }, fc.integer({ min: 1, max: 3 })),
    count: fc.integer({ min: 1, max: 3 }),
    hole: fc.oneof({ arbitrary: fc.constant(0), weight: 3 }, fc.integer({ min: 1, max: 4 })),
    tail: fc.oneof({ arbitrary: fc.constant(0), weight: 3 }, fc.integer({ min: 1, max: 4 })),
  }),
  { maxLength: 40, size: 'max' },
)

/** The batches of a log. Epochs of a producer never fall, as a partition's leader sees to. */
export function batchesOf(all: readonly Draft[]): readonly FetchedBatch[] {
  const epochs = new Map<number, number>()
  let end = 0n
  return all.map(({ what, producer, rise, count, hole, tail }): FetchedBatch => {
    const isPlain = what === 'plain'
    const isMarker = what === 'commit' || what === 'abort' || what === 'other'
    const epoch = (epochs.get(producer) ?? 0) + rise
    if (!isPlain) epochs.set(producer, epoch)
    const baseOffset = end + BigInt(hole)
    const kept = isMarker || what === 'emptied' ? 0 : count
    const lastOffset = isMarker ? baseOffset : baseOffset + BigInt(count - 1 + tail)
    end = lastOffset + 1n
    return {
      baseOffset,
      lastOffset,
      partitionLeaderEpoch: 4,
      producerId: isPlain ? -1n : BigInt(producer),
      producerEpoch: isPlain ? -1 : epoch,
      transactional: !isPlain,
      logAppendTime: true,
      maxTimestamp: 1_700_000_000_000n + baseOffset,
      control: isMarker ? what : undefined,
      records: Array.from({ length: kept }, (_, index) => ({
        offset: baseOffset + BigInt(index),
        key: null,
        value: null,
        headers: [],
      })),
    }
  })
}

export function endOf(batches: readonly FetchedBatch[]): bigint {
  return (batches.at(-1)?.lastOffset ?? -1n) + 1n
}

/** A batch and the index of the batch that settles it: its own, or its marker; undefined = it is never settled. */
export interface Fate {
  readonly batch: FetchedBatch
  readonly settledBy: number | undefined
  /** The index of the first batch that decides about it; undefined = it stays open. */
  readonly decidedBy: number | undefined
}

export function fatesOf(batches: readonly FetchedBatch[]): readonly Fate[] {
  return batches.map((batch, index): Fate => {
    if (batch.control !== undefined) return { batch, settledBy: undefined, decidedBy: index }
    if (!batch.transactional) return { batch, settledBy: index, decidedBy: index }
    const decidedBy = batches.findIndex(
      ({ control, producerId }, at) =>
        at > index && (control === 'commit' || control === 'abort') && producerId === batch.producerId,
    )
    const marker = batches[decidedBy]
    if (marker === undefined) return { batch, settledBy: undefined, decidedBy: undefined }
    return { batch, settledBy: marker.control === 'commit' ? decidedBy : undefined, decidedBy }
  })
}

/** The offsets that a committed reader is handed, in order, by the first `count` batches. */
export function settledOffsets(fates: readonly Fate[], count: number): readonly bigint[] {
  const settled: bigint[] = []
  for (let at = 0; at < count; at++) {
    for (const { batch, settledBy } of fates) {
      if (settledBy === at) settled.push(...batch.records.map(({ offset }) => offset))
    }
  }
  return settled
}

/** The lowest offset that can still settle behind the first `count` batches. */
export function oldestOpen(fates: readonly Fate[], count: number): bigint | undefined {
  return fates.find(
    ({ batch, decidedBy }, at) => at < count && batch.records.length > 0 && (decidedBy ?? count) >= count,
  )?.batch.baseOffset
}
