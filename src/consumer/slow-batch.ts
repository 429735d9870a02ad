/**
 * Warns of a large batch in a slow handler, because nothing commits and no shard moves until its end. Under a
 * progress timeout, `batch-sizes.ts` keeps batches short instead.
 */
import type { ClosableRuntime } from '../base/closable-runtime.js'
import { whenAborted } from '../base/linked-signal.js'
import { alertOnce } from '../services/alert-once.js'
import type { ReadPlan } from './options.js'
import type { ReadOwner } from './owner.js'

const slowBatch = { messages: 100, ms: 10_000 }

/** Times a batch of `count` messages that goes to the user now, if it can need the warning. Returns how to stop. */
export function timeBatch(owner: ReadOwner, plan: ReadPlan, count: number): (() => void) | undefined {
  if (plan.groupId === undefined || plan.setsMaxMessages || count <= slowBatch.messages) return undefined
  const runtime: ClosableRuntime = owner.services.runtime
  // Not the loop's signal: a handler that still hangs after its term has ended needs the warning too.
  const { closed } = runtime
  if (closed?.aborted) return undefined
  const warn = (): void => {
    const text = `A loop of '${owner.writer?.name}' with the group '${plan.groupId}' has been handling a batch of ${count} messages for ${slowBatch.ms / 1_000} s, and a restart would repeat them all. To commit more often, give read a small maxMessages, such as 10`
    alertOnce(owner.services, owner.subject, `slow batch ${plan.groupId}`, text)
  }
  const dueAt = runtime.monotonicNow() + slowBatch.ms
  const timer = runtime.setTimer(slowBatch.ms, warn)
  // A user who stops calling `next` never ends the batch, and the timer would keep the process alive.
  const unlink = closed && whenAborted(closed, () => timer.cancel())
  return () => {
    timer.cancel()
    unlink?.()
    // The timer cannot fire while a synchronous handler runs.
    if (!closed?.aborted && runtime.monotonicNow() >= dueAt) warn()
  }
}
