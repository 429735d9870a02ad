/**
 * Forgets an entity in two steps: a reset now, and its tombstone once its ids have expired. With an immediate tombstone,
 * the retry of an earlier call would run again.
 */
import { encodeInitial, type ShapedState } from '../fleet/durable/encoding.js'
import type { DurableSettings } from '../fleet/durable/options.js'
import { UpdateTurn } from '../fleet/durable/turn.js'
import { erasureBody, erasureTimer } from '../format/fleet/method-body.js'
import { fingerprintDigest } from '../format/fleet/state.js'

/** Call it when a method that has called `turn.forget` has returned. */
export function resetEntity(
  { fleet, settings }: { readonly fleet: string; readonly settings: DurableSettings },
  turn: UpdateTurn,
): void {
  const update = UpdateTurn.updateOf(turn)
  const state = encodeInitial(settings, { fleet, entity: turn.name })
  update.forgets = false
  update.resetsTo = state
  turn.setTimer(erasureTimer, erasureBody(digestOf(state)), { afterMs: settings.idMs })
}

/** Cancels the tombstone of an entity that is used again. */
export function keepEntity(turn: UpdateTurn): void {
  if (UpdateTurn.writesOf(turn).timers.length > 0) turn.cancelTimer(erasureTimer)
}

/** A plain `update` knows nothing of the timer, so only the state and the other timers show that it has used the entity. */
export function eraseIfUnused(turn: UpdateTurn, digest: string): void {
  const writes = UpdateTurn.writesOf(turn)
  const { timers, calledAt } = UpdateTurn.updateOf(turn)
  if (timers?.length !== 0 || writes.state === undefined || digestOf(writes.state) !== digest) return
  const afterMs = writes.msUntilIdsExpire(calledAt)
  if (afterMs > 0) turn.setTimer(erasureTimer, erasureBody(digest), { afterMs })
  else turn.forget()
}

/** The same bytes mean another state in another shape. */
function digestOf({ encoded, shape }: ShapedState): string {
  return fingerprintDigest(shape === 0 ? encoded : `${shape} ${fingerprintDigest(encoded)}`)
}
