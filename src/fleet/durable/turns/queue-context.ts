/** Creates what the turn queues of one fleet share: the budgets, the deadlines, and the record of failures. */
import { Deadlines } from '../../../base/deadlines.js'
import { FailingCalls, isCallersDoing } from '../../../base/failing-calls.js'
import { entryOf } from '../../../base/maps.js'
import type { Stall } from '../../../client/internals.js'
import type { EntityNames } from './encoding.js'
import type { WritesContext } from './entity-writes.js'
import { LoopBudget } from './loop-budget.js'
import { MemoryBudget } from './memory-budget.js'
import type { PendingContext } from './pending-function.js'
import { ShapeRefusals } from './shapes.js'
import type { OutcomeContext } from './update-outcome.js'

export interface QueueContext extends OutcomeContext, WritesContext, PendingContext {
  readonly failures: FailingCalls
  readonly shapeRefusals: ShapeRefusals
}

/** All fleets of a client share one heap, and so one budget. */
const budgets = new WeakMap<Stall, MemoryBudget>()

export function queueContext(
  given: Pick<QueueContext, 'runtime' | 'settings' | 'userWork' | 'stall' | 'warn' | 'countIrreversible'>,
  leaseMs: number,
): QueueContext {
  const { runtime, stall } = given
  return {
    ...given,
    budget: new LoopBudget(runtime, leaseMs),
    memory: entryOf(budgets, stall, () => new MemoryBudget(runtime, stall)),
    failures: new FailingCalls(runtime, leaseMs),
    shapeRefusals: new ShapeRefusals(runtime),
    deadlines: new Deadlines(runtime, (pending) => pending.expire()),
  }
}

/** Reports a failure to health, unless the caller has caused it. */
export function trackFailure(context: QueueContext, names: EntityNames, error: unknown, beganAt?: number): void {
  if (!isCallersDoing(error)) context.failures.failed(subjectOf(context, names), error, beganAt)
}

export function trackSuccess(context: QueueContext, names: EntityNames): void {
  context.failures.succeeded(() => subjectOf(context, names))
}

function subjectOf({ settings }: QueueContext, { entity }: EntityNames): string {
  return `${settings.isDefinition ? 'methods' : 'updates'} of '${entity}'`
}
