/** Creates the errors with which a turn queue rejects an update whose function has not begun. */
import { coordinationError, overloadError } from '../../../base/errors.js'
import type { DurableSettings } from '../options.js'
import { aTurnOf, type EntityNames, named } from './encoding.js'
import type { Call } from './queued-call.js'
import { abortedError, finalRefusal } from './update.js'

export function selfCallError(names: EntityNames): Error {
  const message = `update() of ${named(names)} was called inside an update of the same entity, and would wait for itself; change the state that the function was given`
  return coordinationError('CONFIG', message, { option: 'update' })
}

export function queueFullError(settings: DurableSettings, names: EntityNames, maxWaiting: number): Error {
  const message = `${aTurnOf(settings, names)} was refused: ${maxWaiting} ${settings.isDefinition ? 'calls' : 'updates'} of that entity wait already; retry it when they have settled`
  return finalRefusal(overloadError(message))
}

export function cancelledError(settings: DurableSettings, names: EntityNames, outer: Call): Error {
  const message = `${aTurnOf(settings, names)} had no effect, because it was called inside ${settings.isDefinition ? 'a method' : 'an update'} of ${named(outer.queue.storage.names)}, which was aborted or is in a call cycle; look for a timeout there, or for entities that await each other`
  const role = `${names.fleet}/${names.entity}`
  const cause = outer.update.signal.reason
  return finalRefusal(coordinationError('TRANSACTION_ABORTED', message, { role }, { cause }))
}

export function behindTimeoutsError(settings: DurableSettings, names: EntityNames): Error {
  const message = `${aTurnOf(settings, names)} had no effect, because two calls queued before it ran for more than ${settings.timeoutMs} ms each; retry it`
  return abortedError(names, message)
}
