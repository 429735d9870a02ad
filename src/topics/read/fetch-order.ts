/**
 * Orders the partitions of a Fetch. Pure.
 *
 * A broker fills its response from the front, and only the first partition with records is sure to get a batch that is
 * larger than a response. A partition is of no use until its first read is complete, so those reads go one after
 * another.
 */
import type { FetchTarget } from './long-poll.js'

/** In one of so many Fetches the first reads go first, so that busy partitions cannot starve them. */
const firstReadsEvery = 4

export function inFetchOrder(targets: readonly FetchTarget[], round: number): readonly FetchTarget[] {
  const current = targets.filter(({ tailed }) => !tailed.catchUp.isRunning)
  if (current.length === targets.length) return rotated(current, round)
  const reading = targets.filter(({ tailed }) => tailed.catchUp.isRunning).sort(byUrgency)
  // Ignore the rounds of first reads. Otherwise some partitions would never be at the front.
  const others = rotated(current, round - Math.floor(round / firstReadsEvery))
  return round % firstReadsEvery === 0 ? [...reading, ...others] : [...others, ...reading]
}

function rotated(targets: readonly FetchTarget[], round: number): readonly FetchTarget[] {
  return [...targets.slice(round % targets.length), ...targets.slice(0, round % targets.length)]
}

function byUrgency(a: FetchTarget, b: FetchTarget): number {
  return rankOf(a) - rankOf(b) || offsetsLeft(a) - offsetsLeft(b)
}

function rankOf({ tailed: { waiters, reader } }: FetchTarget): number {
  return waiters.size > 0 ? -1 : (reader.rank?.() ?? 0)
}

function offsetsLeft({ tailed, position }: FetchTarget): number {
  return Number((tailed.catchUp.end ?? position) - position)
}
