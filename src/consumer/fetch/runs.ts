/** Joins small batches, as live producers write them, because a step of the reader costs more than such a batch. */
import { type EncodedBatch, maxJointRatio } from '../../kafka/requests/record-types.js'

/** One batch, or several that are decoded as one. A run has the last offset and the landmark of its last part. */
export interface Run extends EncodedBatch {
  readonly parts?: readonly EncodedBatch[]
}

const maxPartBytes = 8 * 1024

/** No run decompresses to more than `maxBytes`. */
export function joinSmall(batches: readonly EncodedBatch[], maxBytes: number): readonly Run[] {
  const maxRunBytes = maxBytes / maxJointRatio
  const groups: EncodedBatch[][] = []
  let bytes = 0
  for (const batch of batches) {
    const group = groups.at(-1)
    const last = group?.at(-1)
    bytes += batch.bytes
    if (last !== undefined && bytes <= maxRunBytes && canFollow(last, batch)) group?.push(batch)
    else {
      groups.push([batch])
      bytes = batch.bytes
    }
  }
  return groups.flatMap(runOf)
}

/** A position within a run has the run's leader epoch, so all its parts must have that. */
function canFollow(last: EncodedBatch, next: EncodedBatch): boolean {
  const areSmall = last.bytes <= maxPartBytes && next.bytes <= maxPartBytes
  return (
    areSmall && last.partitionLeaderEpoch === next.partitionLeaderEpoch && last.decodeTogether === next.decodeTogether
  )
}

function runOf(parts: readonly EncodedBatch[]): readonly Run[] {
  const last = parts.at(-1)
  const decodeTogether = last?.decodeTogether
  if (last === undefined || decodeTogether === undefined || parts.length === 1) return parts
  const bytes = parts.reduce((sum, part) => sum + part.bytes, 0)
  return [{ ...last, bytes, parts, decode: (decoders) => decodeTogether(parts, decoders) }]
}
