/**
 * Ties a queued update to the async context of its caller. That context tells whether the function of another turn has
 * made the call. If so, the call is an *inner* call, and that turn is its *outer* call.
 */
import { innermostOwner, nearestOwner, type TrackedCallback, trackCallback } from '../../../base/reentrancy.js'
import type { Runtime } from '../../../base/runtime.js'
import type { MethodHooks } from './methods.js'
import type { EntityStorage } from './storage.js'
import type { Update } from './update.js'

/** An update, from its call until its function has ended. */
export interface Call {
  readonly queue: CallQueue
  readonly update: Update
  readonly scope: CallScope
  /** The update's function, bound to the async context of its caller. */
  readonly tracked: TrackedCallback<Parameters<Update['change']>, unknown>
  /** Cleared when this call begins, so that an endless chain of inner calls does not stay in memory. */
  outer: Call | undefined
}

/** The part of a turn queue that the calls of other entities use. */
export interface CallQueue {
  readonly storage: EntityStorage
  readonly waiting: readonly Call[]
  readonly current: Call | undefined
  /** Rejects a waiting inner call, because its outer call was aborted or is in a cycle. */
  cancel(update: Update, outer: Call): void
}

/** Identifies a function in the async context, also after the function has timed out. */
class CallScope {
  /** Cleared when the function ends, because an async context can outlive the call and would keep it in memory. */
  call: Call | undefined
  /**
   * Set if the function was the method of a message, and has failed or postponed: when it would have timed out. Code
   * that runs later may only have inherited the context, as a pool's timer does.
   */
  refusesCallsUntil: number | undefined
}

export function newCall(queue: CallQueue, update: Update): Call {
  const scope = new CallScope()
  const outer = innermostOwner(CallScope)?.call
  scope.call = { queue, update, scope, outer, tracked: trackCallback(scope, update.change) }
  return scope.call
}

/** Whether the running code was called from the function of a turn that has not returned. */
export function runsInTurn(): boolean {
  return innermostOwner(CallScope)?.call !== undefined
}

/** The method from which the running code was called, if it has not returned. */
export function runningMethod(): MethodHooks | undefined {
  return innermostOwner(CallScope)?.call?.update.method
}

/** Whether the running code is left over from the method of a message that has failed or postponed itself. */
export function followsUnfinishedAttempt(runtime: Runtime): boolean {
  const scope = nearestOwner()
  const until = scope instanceof CallScope ? scope.refusesCallsUntil : undefined
  return until !== undefined && runtime.monotonicNow() < until
}

/** Whether a function in this process or in another one has made the call. */
export function isInner({ outer, update }: Call): boolean {
  return outer !== undefined || update.caller.call?.isInner === true
}

export function failAll(calls: readonly Call[], error: unknown): void {
  for (const { update } of calls) update.fail(error)
}
