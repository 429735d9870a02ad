/** Calls the option `onReplay` of an update whose id was already known. */
import { thrownText } from '../../../base/thrown.js'
import { type EntityNames, named } from './encoding.js'
import type { Update } from './update.js'
import type { OutcomeContext } from './update-outcome.js'

/** Returns the update's answer. A failure of `onReplay` is only logged, because the update has taken effect. */
export function reportingReplay(
  context: OutcomeContext,
  names: EntityNames,
  update: Update,
  onReplay: () => unknown,
): Promise<unknown> {
  return update.answer.then((answer) => {
    if (update.isReplay) void report(context, names, onReplay)
    return answer
  })
}

async function report(context: OutcomeContext, names: EntityNames, onReplay: () => unknown): Promise<void> {
  try {
    await onReplay()
  } catch (error) {
    const message = `onReplay of an update of ${named(names)} has thrown: ${thrownText(error)}. The update has still taken effect; fix onReplay`
    context.warn({ ...names, err: error }, message)
  }
}
