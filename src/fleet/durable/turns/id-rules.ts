/**
 * Derives from an entity's ids an update's next step: a stored outcome, a refusal at the limit, or records to read
 * first.
 */

import { coordinationError, overloadError, thrownMessage } from '../../../base/errors.js'
import type { DurableSettings } from '../options.js'
import { aTurnOf, type EntityNames, named, type ShapedState } from './encoding.js'
import type { EntityWrites, WritesOwner } from './entity-writes.js'
import type { NewId } from './remembered-ids.js'
import type { EntityStorage } from './storage.js'
import { finalRefusal, type Update } from './update.js'
import type { OutcomeContext, UpdateOutcome } from './update-outcome.js'

const maxIdCharacters = 128 * 1024 * 1024

/** The argument `deadline` of a load for this update. An update without an id needs no id at all. */
export function deadlineOfIds({ id, caller }: Update): number {
  return id === undefined ? Number.POSITIVE_INFINITY : (caller.call?.ownDeadline ?? 0)
}

/** Whether the update has to wait for id records that the last load left unread. */
export function lacksIdsFor(
  context: OutcomeContext,
  queue: WritesOwner,
  writes: EntityWrites,
  update: Update,
): boolean {
  const ids = writes.committed?.ids
  if (update.id === undefined || ids?.mayLack() !== true) return false
  const size = writes.idsSize(queue.oldestCall())
  // The size of unread records includes expired ids, so read them before refusing an update at the limit.
  return ids.mayLack(deadlineOfIds(update)) || refusalOfNewId(context.settings, queue.storage.names, size) !== undefined
}

/**
 * Returns the outcome of an update that needs no function: its id is known or is one too many, or it only stores the
 * failure of a call. It records a replay on the update, and a stored failure on the call.
 */
export function outcomeById(
  context: OutcomeContext,
  storage: EntityStorage,
  writes: EntityWrites,
  update: Update,
  state: ShapedState,
  oldestCall: number,
): UpdateOutcome | { readonly kind: 'refused'; readonly error: Error } | undefined {
  const { id } = update
  const { call } = update.caller
  if (id === undefined) return undefined
  const known = storedOutcome(context.settings, storage, writes, update, id)
  if (known !== undefined) {
    update.isReplay = true
    return known
  }
  const error = refusalOfNewId(context.settings, storage.names, writes.idsSize(oldestCall))
  if (error !== undefined) return { kind: 'refused', error }
  if (call?.failure === undefined) return undefined
  const stored = { id: call.failureId, answer: JSON.stringify(call.failure), deadline: call.latestDeadline }
  call.hasStoredFailure = true
  return { kind: 'wrote', result: call.failure, state, id: stored }
}

/** Undefined if the entity knows neither the update's id nor an error of its call. */
function storedOutcome(
  settings: DurableSettings,
  storage: EntityStorage,
  writes: EntityWrites,
  update: Update,
  id: string,
): UpdateOutcome | undefined {
  const { digest, calledAt } = update
  const { call } = update.caller
  const known = writes.findId(id, calledAt, call?.origin)
  if (known === undefined) {
    const unchanged = call?.unchangedId && writes.findId(call.unchangedId, calledAt, call.origin)
    if (call && unchanged) {
      call.hasUnchangedId = true
      return { kind: 'repeat', result: answerOf(storage, unchanged) }
    }
    const failure = call && writes.findId(call.failureId, calledAt)
    if (call === undefined || failure === undefined) return undefined
    call.hasStoredFailure = true
    return { kind: 'repeat', result: answerOf(storage, failure) }
  }
  if (digest === undefined || known.digest === undefined || digest === known.digest) {
    return { kind: 'repeat', result: answerOf(storage, known) }
  }
  const message = `${aTurnOf(settings, storage.names)} was refused: its id ${JSON.stringify(id)} was used with another ${settings.isDefinition ? 'method or input' : 'fingerprint'}; give each request an id of its own`
  return { kind: 'threw', result: coordinationError('CONFIG', message, { option: 'fingerprint' }) }
}

/** Undefined if there is room for a further id. */
function refusalOfNewId(
  settings: DurableSettings,
  names: EntityNames,
  { count, characters }: ReturnType<EntityWrites['idsSize']>,
): Error | undefined {
  const { maxIds, idMs } = settings
  if (count < maxIds && characters < maxIdCharacters) return undefined
  const remedy = count < maxIds ? 'return smaller results' : 'raise the option maxIds'
  const message = `${aTurnOf(settings, names)} was refused: the entity's store of idempotency keys is full: it remembers ${count} ids of ${characters} characters with their results, each for ${idMs} ms; retry it later, shorten idMs, or ${remedy}`
  return finalRefusal(overloadError(message))
}

/** A promise if only Kafka has the answer. The entity's other updates do not wait for it. */
function answerOf(storage: EntityStorage, { id, answer, record }: NewId): unknown {
  if (record === undefined) return answer === undefined ? undefined : JSON.parse(answer)
  const reading = readAnswer(storage, id, record)
  // The update may fail before it awaits the answer.
  reading.catch(() => undefined)
  return reading
}

async function readAnswer(storage: EntityStorage, id: string, record: number): Promise<unknown> {
  const { names } = storage
  try {
    return JSON.parse((await storage.answersIn?.(record))?.get(id) ?? '')
  } catch (cause) {
    const message = `A call to ${named(names)} has taken effect, but its stored result was not read: ${thrownMessage(cause)}. Retry the call with the same id`
    throw coordinationError('COMMIT_UNKNOWN', message, { role: `${names.fleet}/${names.entity}` }, { cause })
  }
}
