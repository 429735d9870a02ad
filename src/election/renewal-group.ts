/** Which terms of one client renew together. Times are on the monotonic clock. Pure. */
import { type LeasePolicy, renewsWithMargin } from './policy.js'

export interface RenewalGroup {
  /** The group renews a whole number of intervals after this time. */
  readonly at: number
  readonly intervalMs: number
  readonly capacity: number
  readonly clocks: Set<object>
}

/** The wall clock counts whole ms, so a renewal that is on time can seem a little early. */
const roundingMs = 2
const largeGroup = 32

/**
 * Renewals that begin together share wake-ups and Fetches, which saves CPU time. But the last of them waits for all
 * others. So only a lease with seconds to spare gets a large group. Groups above 32 save no more.
 */
function capacityOf(policy: LeasePolicy): number {
  return policy.renewIntervalMs >= 2_000 && renewsWithMargin(policy) ? largeGroup : 8
}

/**
 * A write that meets a whole group waits for the CPU time of all its renewals. So while the client writes, a group
 * renews in small waves. An idle client saves their wake-ups.
 */
const wave = { size: 4, apartMs: 10 }

/** For how long a renewal that is due waits for its wave. */
export function waveDelayMs(group: RenewalGroup, clock: object, sinceWriteMs: number): number {
  const isInWaves = group.capacity === largeGroup && sinceWriteMs <= group.intervalMs
  return isInWaves ? Math.floor([...group.clocks].indexOf(clock) / wave.size) * wave.apartMs : 0
}

/** By how much `ms` lies behind a multiple of the interval. */
export function behindMs(ms: number, intervalMs: number): number {
  return Math.max(0, ms - Math.floor((ms + roundingMs) / intervalMs) * intervalMs)
}

/**
 * One of `groups` or a new group, for a term whose first renewal is due by `latest`. That renewal falls into the second
 * half of the interval, so joining a group costs no renewal.
 */
export function groupToJoin(
  groups: Iterable<RenewalGroup>,
  latest: number,
  policy: LeasePolicy,
  random: () => number,
): RenewalGroup {
  const [intervalMs, capacity] = [policy.renewIntervalMs, capacityOf(policy)]
  const halfMs = intervalMs / 2
  const alike = [...groups].filter((group) => group.intervalMs === intervalMs && group.capacity === capacity)
  const open = alike.find(({ at, clocks }) => clocks.size < capacity && behindMs(latest - at, intervalMs) < halfMs)
  if (open !== undefined) return open
  // A random start keeps processes out of step. Steps of the golden ratio keep any number of groups evenly apart.
  const nextAt = (alike.at(-1)?.at ?? latest + random() * halfMs) + 0.618_033_988_7 * halfMs
  return { at: latest - behindMs(latest - nextAt, halfMs), intervalMs, capacity, clocks: new Set() }
}
