/** Reads the due messages of one entity from its partition, with its named timers in their places. */
import { orUndefined } from '../../base/thrown.js'
import { utf8 } from '../../format/bytes.js'
import { decodeMessageValue, type MessageKey } from '../../format/fleet/message.js'
import { methodIn } from '../../format/fleet/method-body.js'
import type { EntityName } from '../../format/fleet/names.js'
import { keyOfTimer, type StoredTimer, timersKey, timersOrUnknown } from '../../format/fleet/timers.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import type { PendingMessage } from '../durable/store/due-messages.js'
import type { Inbox } from '../durable/store/inbox.js'
import type { StateStore } from '../durable/store/state-store.js'
import type { AttemptLog } from './attempt-log.js'

export interface LoadingContext {
  readonly store: StateStore
  readonly partition: number
  readonly inbox: Inbox
  readonly attempts: AttemptLog
}

/** The named timers of one entity share the `ref` and the `key` of their record. */
export interface LoadedMessage extends PendingMessage {
  /** Undefined for a named timer, whose body its turn takes from the entity. */
  readonly value: Uint8Array | undefined
  /** The body that a named timer had when it was loaded. */
  readonly timerBody?: string
}

/** Returns those of `batch` that are still pending, in their order. Named timers may make them more. */
export function loadMessages(
  context: LoadingContext,
  entity: EntityName,
  batch: readonly PendingMessage[],
): readonly LoadedMessage[] | Promise<readonly LoadedMessage[]> {
  const lastTimer = batch.findLast(({ ref }) => ref.isTimer)
  return lastTimer === undefined ? withValues(context, batch) : withNamedTimers(context, entity, batch, lastTimer)
}

async function withNamedTimers(
  context: LoadingContext,
  entity: EntityName,
  batch: readonly PendingMessage[],
  lastTimer: PendingMessage,
): Promise<readonly LoadedMessage[]> {
  const { store, partition, inbox } = context
  const messages = batch.filter(({ isNamed }) => !isNamed)
  const loaded = await withValues(context, messages)
  if (!store.mayHaveTimers(partition)) return loaded
  // Each write of the named timers makes their reference stale, so one that comes first may be missing from the batch.
  const { key, offset, timers } = await namedTimersOf(context, entity, store.loadDeadline())
  const due = timers.filter(({ dueAt }) => dueAt <= lastTimer.ref.dueAt)
  const [first, last] = [due[0], due.at(-1)]
  if (first === undefined || last === undefined) return loaded
  if (!batch.some(({ ref }) => ref.offset === offset)) {
    // The index may have got this record after the batch was taken, and with it messages that are due before its
    // timers.
    const earlier = inbox.timersBefore(entity, last.dueAt)
    const missing = earlier.filter(({ id }) => !messages.some((message) => message.id === id))
    for (const message of await withValues(context, missing)) insert(loaded, message, message.ref.dueAt)
  }
  const ref = { isTimer: true, dueAt: first.dueAt, offset, hash: inbox.hashOf(key) }
  for (const { id, dueAt, body } of due)
    insert(loaded, { ...keyOfTimer(entity, id), ref, key, value: undefined, timerBody: body }, dueAt)
  return loaded
}

/** Leaves out the messages that are no longer pending. Returns a promise only if a record has to be read. */
function withValues(
  { store, partition, inbox, attempts }: LoadingContext,
  messages: readonly PendingMessage[],
): LoadedMessage[] | Promise<LoadedMessage[]> {
  const pendingOf = (records: readonly ReturnType<StateStore['inMemory']>[]): LoadedMessage[] => {
    const all = messages.map(({ afterMs, id, entity, ref, key }, index) => {
      const value = records[index]?.value
      // The read of `newest` may also have brought the last watermark of an earlier owner.
      return value && !inbox.stops(ref) ? { afterMs, id, entity, ref, key, value } : void attempts.forget(id)
    })
    return all.every((one) => one !== undefined) ? all : all.filter((one) => one !== undefined)
  }
  const cached = messages.map(({ key }) => store.inMemory(partition, key))
  if (!cached.includes(undefined)) return pendingOf(cached)
  // `newest` reads to the end first if an earlier owner, or a write of this member, may have deleted the message.
  const deadline = store.loadDeadline()
  return Promise.all(messages.map(({ key }) => store.newest(partition, key, deadline))).then(pendingOf)
}

function insert(loaded: LoadedMessage[], timer: LoadedMessage, dueAt: number): void {
  const later = loaded.findIndex((other) => !other.isNamed && other.ref.dueAt > dueAt)
  loaded.splice(later < 0 ? loaded.length : later, 0, timer)
}

/** The committed ones, which may be void. */
export async function namedTimersOf(
  { store, partition }: LoadingContext,
  entity: EntityName,
  deadline: Deadline,
): Promise<{ readonly key: Uint8Array; readonly offset: number; readonly timers: readonly StoredTimer[] }> {
  const key = utf8(timersKey(entity))
  const record = await store.newest(partition, key, deadline)
  // The index may have read any time from a record that cannot be decoded, and that one must still fail.
  const timers = record?.value ? timersOrUnknown(record.value, 0) : []
  return { key, offset: Number(record?.offset ?? -1), timers }
}

/** Undefined also for a message that was not loaded, or cannot be decoded. */
export function methodOfMessage(message: MessageKey & Partial<LoadedMessage>): string | undefined {
  const { value, timerBody = 'null' } = message
  return methodIn(orUndefined(() => (value === undefined ? JSON.parse(timerBody) : decodeMessageValue(value))))
}
