/** A short lease finds a dead process sooner. It does not make a living one faster. */

/** As long as `close` waits by default. */
const shortestWorkMs = 10_000

/** How long a step may take while the lease is still renewed, such as the start of an entity or the stop of a work. */
export function workTimeoutMs(leaseMs: number): number {
  return Math.max(leaseMs, shortestWorkMs)
}
