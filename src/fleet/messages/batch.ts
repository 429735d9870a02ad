/**
 * Receives several messages of one entity. Each is an update, which also deletes it.
 *
 * The updates are called together, so that they share a commit. Each runs only if the one before it has succeeded, so a
 * failure leaves no gap.
 */
import type { Runtime } from '../../base/runtime.js'
import { decodeMessageValue } from '../../format/fleet/message.js'
import type { Sendable } from '../../index.js'
import type { DurableSettings, ReceiveTurn, Turn } from '../durable/options.js'
import { UpdateTurn } from '../durable/turn.js'
import type { Handle } from '../entities/handle.js'
import { isOfOutage, isOfRecords } from './attempt-rules.js'

export interface BatchOptions {
  readonly runtime: Runtime
  readonly receive: DurableSettings['receive']
  readonly stateTopic: string
  isStopped(): boolean
  /** Called before each `receive`, with the size of its state and its body. */
  began(bytes: number): void
}

export interface Delivery {
  /** The value of a message's record, or the id of a named timer. */
  readonly value: Uint8Array | string
  /** The tombstones of the message's own records. A named timer may have none. */
  readonly deletion: Sendable | undefined
}

export interface BatchResult {
  /** So many messages from the first on are committed. The others may still be pending. */
  readonly received: number
  readonly failure?: BatchFailure
}

export interface BatchFailure {
  readonly error: unknown
  /** The first message that is left has failed before its write. After a failed write, any of them may be at fault. */
  readonly isOfFirst: boolean
  /** The first message that is left is certain to be the cause. */
  readonly isCaused: boolean
}

/** A batch receives no further message after this long, because the entity's other updates wait for it. */
const batchMs = 100
const { progressOf } = UpdateTurn

export async function receiveBatch(
  handle: Handle<unknown>,
  deliveries: readonly Delivery[],
  { runtime, receive, stateTopic, isStopped, began }: BatchOptions,
): Promise<BatchResult> {
  /** The turns of the updates that have called `receive`. */
  const turns: Turn[] = []
  let endsAt: number | undefined
  // The result of `receive` is passed on, because `update` warns of a returned state.
  const receiveOne = (state: never, turn: ReceiveTurn, { value, deletion }: Delivery, index: number): unknown => {
    const before = turns[index - 1]
    const isInOrder = index === 0 || (before !== undefined && progressOf(before).isApplied)
    const isLate = endsAt !== undefined && runtime.monotonicNow() >= endsAt
    if (!isInOrder || isLate || isStopped()) return undefined
    turns.push(turn)
    endsAt ??= runtime.monotonicNow() + batchMs
    const stored = takeBody(turn, value)
    began(progressOf(turn).stateBytes + (stored?.length ?? 0))
    if (deletion !== undefined) turn.send(deletion)
    return callReceive(receive, state, stored, turn)
  }
  const results = await Promise.allSettled(
    deliveries.map((one, index) => handle.update((state, turn) => receiveOne(state, turn as ReceiveTurn, one, index))),
  )
  const received = results.findIndex(({ status }, at) => status === 'rejected' || at >= turns.length)
  if (received < 0) return { received: deliveries.length }
  const [result, turn] = [results[received], turns[received]]
  if (result?.status !== 'rejected') return { received }
  const error: unknown = result.reason
  const { isApplied, fault } = turn === undefined ? { isApplied: false, fault: undefined } : progressOf(turn)
  const isCaused = isApplied
    ? deliveries.length === 1 && isOfRecords(error, stateTopic)
    : fault !== undefined && Object.is(fault.error, error) && !isOfOutage(error)
  return { received, failure: { error, isOfFirst: turn !== undefined && !isApplied, isCaused } }
}

/** Takes a named timer out of the entity's timers. Undefined if an earlier update has cancelled or replaced it. */
export function takeBody(turn: Turn, value: Delivery['value']): Delivery['value'] | undefined {
  return typeof value === 'string' ? UpdateTurn.takeTimer(turn, value)?.body : value
}

/** `stored` is the result of `takeBody`. @throws `FORMAT`; what `receive` throws */
export function callReceive(
  receive: DurableSettings['receive'],
  state: object,
  stored: Delivery['value'] | undefined,
  turn: Turn,
): unknown {
  if (stored === undefined) return undefined
  const body: unknown = typeof stored === 'string' ? JSON.parse(stored) : decodeMessageValue(stored)
  return receive?.(state as never, body as never, turn as ReceiveTurn<never>)
}
