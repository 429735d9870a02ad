/** Finds the inner calls by which the entities of one process wait for each other in a cycle. Pure. */
import type { Call, CallQueue } from './queued-call.js'
import type { Update } from './update.js'

/** `update` waits in `queue`, and so blocks the running function of `outer`. */
interface Wait {
  readonly queue: CallQueue
  readonly update: Update
  readonly outer: Call
}

/** Returns the waits of the cycles through `start`, by a depth-first search of the wait-for graph. */
export function waitsInCycles(start: CallQueue): readonly Wait[] {
  const waits: Wait[] = []
  const seen = new Set<CallQueue>()
  const leadsToStart = (queue: CallQueue): boolean => {
    const foundBefore = waits.length
    seen.add(queue)
    for (const { update, outer } of queue.waiting) {
      if (outer === undefined || outer.queue.current !== outer) continue
      if (outer.queue === start || (!seen.has(outer.queue) && leadsToStart(outer.queue)))
        waits.push({ queue, update, outer })
    }
    return waits.length > foundBefore
  }
  leadsToStart(start)
  return waits
}
