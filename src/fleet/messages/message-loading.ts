/** Reads the due messages of one entity from its partition, with its named timers in their places. */
import { utf8 } from '../../format/bytes.js'
import type { EntityName } from '../../format/fleet/names.js'
import { keyOfTimer, type StoredTimer, timersKey, timersOrUnknown } from '../../format/fleet/timers.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import type { PendingMessage, PendingMessages } from '../durable/pending-messages.js'
import type { StateStore } from '../durable/state-store.js'
import type { AttemptLog } from './attempt-log.js'

export interface LoadingContext {
  readonly store: StateStore
  readonly partition: number
  readonly pending: PendingMessages
  readonly attempts: AttemptLog
}

/** The named timers of one entity share the `ref` and the `key` of their record. */
export interface LoadedMessage extends PendingMessage {
  /** Undefined for a named timer, whose body its turn takes from the entity. */
  readonly value: Uint8Array | undefined
}

/** Returns those of `batch` that are still pending, in their order. Named timers may make them more. */
export async function loadMessages(
  context: LoadingContext,
  entity: EntityName,
  batch: readonly PendingMessage[],
): Promise<readonly LoadedMessage[]> {
  const { store, partition, pending, attempts } = context
  const deadline = store.loadDeadline()
  const messages = batch.filter(({ isNamed }) => !isNamed)
  // `newest` reads to the end first if an earlier owner, or a write of this member, may have deleted the message.
  const records = await Promise.all(messages.map(({ key }) => store.newest(partition, key, deadline)))
  const loaded: LoadedMessage[] = []
  for (const [index, { afterMs, id, ref, key }] of messages.entries()) {
    const value = records[index]?.value
    // The read of `newest` may also have brought the last mark of an earlier owner.
    if (value && !pending.stops(ref)) loaded.push({ afterMs, id, entity, ref, key, value })
    else attempts.forget(id)
  }
  const lastTimer = store.mayHaveTimers(partition) ? batch.findLast(({ ref }) => ref.isTimer) : undefined
  if (lastTimer === undefined) return loaded
  // Each write of the named timers makes their reference stale, so one that comes first may be missing from the batch.
  const { key, offset, timers } = await namedTimersOf(context, entity, deadline)
  const ref = { isTimer: true, dueAt: timers[0]?.dueAt ?? 0, offset, hash: pending.hashOf(key) }
  for (const { id, dueAt } of timers.filter((timer) => timer.dueAt <= lastTimer.ref.dueAt)) {
    const later = loaded.findIndex((other) => !other.isNamed && other.ref.dueAt > dueAt)
    loaded.splice(later < 0 ? loaded.length : later, 0, { ...keyOfTimer(entity, id), ref, key, value: undefined })
  }
  return loaded
}

/** The committed ones, which may be void. */
export async function namedTimersOf(
  { store, partition }: LoadingContext,
  entity: EntityName,
  deadline: Deadline,
): Promise<{ readonly key: Uint8Array; readonly offset: number; readonly timers: readonly StoredTimer[] }> {
  const key = utf8(timersKey(entity))
  const record = await store.newest(partition, key, deadline)
  const timers = record?.value ? timersOrUnknown(record.value, record.timestamp) : []
  return { key, offset: Number(record?.offset ?? -1), timers }
}
