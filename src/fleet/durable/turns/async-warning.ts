/** Warns once for each method at which work queues because it is async, and so cannot share a commit. */
import type { Stall } from '../../../client/internals.js'
import type { DurableSettings } from '../options.js'
import { isDeclaredAsync, type UserFunction } from './async-functions.js'
import { type EntityNames, named } from './encoding.js'
import type { Update } from './update.js'
import type { OutcomeContext } from './update-outcome.js'

export interface WarningContext extends OutcomeContext {
  readonly stall: Pick<Stall, 'usualMs'>
}

/** A queue of this length, behind so many turns, is no chance meeting of a few calls. */
const least = { waiting: 8, turns: 8 }

/**
 * By fleet, how many turns of each method have had a queue behind them. The counts outlive a lost lease. All updates
 * share the key `undefined`, because each may pass a new closure.
 */
const counts = new WeakMap<DurableSettings, Map<UserFunction | undefined, number>>()

/**
 * Call it after a turn that has cost a commit of its own, because its function counts as async. The function has run
 * for `ranMs`, and `waiting` calls or messages are behind it.
 */
export function trackAsyncTurn(
  { settings, stall, warn }: WarningContext,
  names: EntityNames,
  { code, isPlain }: Update,
  { ranMs, waiting }: { readonly ranMs: number; readonly waiting: number },
): void {
  // A function that takes longer than a commit would have its queue without the rule too.
  if (code === undefined || waiting < least.waiting || ranMs > stall.usualMs) return
  const byMethod = counts.get(settings) ?? new Map<UserFunction | undefined, number>()
  const key = isPlain ? undefined : code
  const turns = (byMethod.get(key) ?? 0) + 1
  counts.set(settings, byMethod.set(key, turns))
  if (turns === least.turns) warn(names, warningOf(isPlain ? 'an update' : titleOf(settings, code), names, code))
}

/** A function's own name may be that of a wrapper, so this asks the definition. */
function titleOf({ methods }: DurableSettings, code: UserFunction): string {
  const [name] = [...(methods ?? [])].find(([, method]) => method === code) ?? []
  return name === undefined ? '`receive`' : `the method '${name}'`
}

function warningOf(title: string, names: EntityNames, code: UserFunction): string {
  const [cause, cure] = isDeclaredAsync(code)
    ? ['is async', 'If it awaits nothing, remove `async`. Otherwise move what it awaits']
    : [
        'has returned a promise, and so counts as async for all entities',
        'Let it never return one: move what it awaits',
      ]
  return `Work queues at ${named(names)}, because ${title} ${cause}. It waits for the commit of each earlier change, whereas plain functions share commits. ${cure} into a message to another entity, or spread the work over more entities`
}
