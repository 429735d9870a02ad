/**
 * Chooses the size of the next Fetch of a read. Pure.
 *
 * Responses with records must be small, because decoded records take several times their bytes. Markers take no memory,
 * and an hour of them in small responses would cost hundreds of round trips.
 */
import type { FetchedBatch } from '../../kafka/requests/record-types.js'

const largestBytes = 4 * 1024 * 1024
/** How long a large response may take. It must stay far below the request timeout on a slow link. */
const targetResponseMs = 200

export interface LastFetch {
  readonly askedBytes: number
  readonly tookMs: number
  readonly partitions: readonly { readonly batches: readonly FetchedBatch[] }[]
}

export function nextFetchBytes(usualBytes: number, { askedBytes, tookMs, partitions }: LastFetch): number {
  let markerBytes = 0
  for (const { batches } of partitions) {
    for (const { control, bytes = 0 } of batches) if (control !== undefined) markerBytes += bytes
  }
  const isOfMarkers = markerBytes >= usualBytes / 2 && markerBytes >= 0.75 * bytesOf(partitions)
  if (!isOfMarkers) return usualBytes
  const factor = Math.min(4, targetResponseMs / Math.max(1, tookMs))
  return Math.max(usualBytes, Math.min(largestBytes, Math.floor(factor * askedBytes)))
}

export function bytesOf(partitions: LastFetch['partitions']): number {
  let sum = 0
  for (const { batches } of partitions) for (const { bytes = 0 } of batches) sum += bytes
  return sum
}
