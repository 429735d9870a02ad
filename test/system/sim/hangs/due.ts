/** When a function is due to time out. This is the manual's rule, written without the library's code. */
import type { Act, Call } from './history.js'

/** In the monotonic time of the call's process. Infinity if it is never due. */
export interface Due {
  readonly earliest: number
  readonly latest: number
}

/** The manual leaves open whether the clock goes on or starts again after a table, or after the last loop's end. */
export function dueOf({ acts, at, timeoutMs = Number.POSITIVE_INFINITY }: Call): Due {
  return { earliest: firstDue(acts, at, timeoutMs, false), latest: firstDue(acts, at, timeoutMs, true) }
}

function firstDue(acts: readonly Act[], startedAt: number, timeoutMs: number, startsAgain: boolean): number {
  // All three are readings of `ranMs`, a clock that stands still whenever the progress clock does.
  let ranMs = 0
  let progress = 0
  let newestBatch = 0
  /** For each open loop, since when it handles its batch. */
  const loops = new Map<object | undefined, number | undefined>()
  let tables = 0
  let now = startedAt
  for (const { what, loop, at } of [...acts, { what: 'progress', at: Number.POSITIVE_INFINITY } as Act]) {
    const handled = [...loops.values()].filter((since) => since !== undefined)
    if (tables === 0 && (loops.size === 0 || handled.length > 0)) {
      const since = Math.max(progress, handled.length > 0 ? Math.min(...handled) : newestBatch)
      const dueAt = now + Math.max(0, since + timeoutMs - ranMs)
      if (dueAt <= at) return dueAt
      ranMs += at - now
    }
    now = at
    if (what === 'holds') newestBatch = ranMs
    if (what === 'holds' || what === 'waits') loops.set(loop, what === 'holds' ? ranMs : undefined)
    if (what === 'leaves') loops.delete(loop)
    if (what === 'loads' || what === 'loaded') tables += what === 'loads' ? 1 : -1
    const mayStartAgain = what === 'loaded' || (what === 'leaves' && loops.size === 0)
    if (what === 'progress' || (startsAgain && mayStartAgain)) progress = ranMs
  }
  return Number.POSITIVE_INFINITY
}
