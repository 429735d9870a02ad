/** Which terms of one client renew together. Times are on the monotonic clock. Pure. */

export interface RenewalGroup {
  /** The group renews a whole number of intervals after this time. */
  readonly at: number
  readonly intervalMs: number
  readonly clocks: Set<object>
}

/** The wall clock counts whole ms, so a renewal that is on time can seem a little early. */
const roundingMs = 2
/** At most. Renewals that begin together share wake-ups and Fetches, but a write may have to wait for all of them. */
const groupSize = 8

/** By how much `ms` lies behind a multiple of the interval. */
export function behindMs(ms: number, intervalMs: number): number {
  return Math.max(0, ms - Math.floor((ms + roundingMs) / intervalMs) * intervalMs)
}

/**
 * One of `groups` or a new group, for a term whose first renewal is due by `latest`. That renewal falls into the second half of the interval,
 * so joining a group costs no renewal.
 */
export function groupToJoin(
  groups: Iterable<RenewalGroup>,
  latest: number,
  intervalMs: number,
  random: () => number,
): RenewalGroup {
  const halfMs = intervalMs / 2
  const alike = [...groups].filter((group) => group.intervalMs === intervalMs)
  const open = alike.find(({ at, clocks }) => clocks.size < groupSize && behindMs(latest - at, intervalMs) < halfMs)
  if (open !== undefined) return open
  // A random start keeps processes out of step. Steps of the golden ratio keep any number of groups evenly apart.
  const nextAt = (alike.at(-1)?.at ?? latest + random() * halfMs) + 0.618_033_988_7 * halfMs
  return { at: latest - behindMs(latest - nextAt, halfMs), intervalMs, clocks: new Set() }
}
