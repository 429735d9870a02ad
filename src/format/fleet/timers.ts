/**
 * The named timers of one entity. `golden-vectors/timers.md` describes them.
 *
 * They share one record in the entity's partition. It stays, empty, until the entity is forgotten, so that a replica
 * which misses a tombstone cannot bring a cancelled timer back.
 */
import { utf8, utf8Text } from '../bytes.js'
import { formatVersion } from '../version.js'
import { documentIn, isWithin } from './document.js'
import { keyKind } from './key-kind.js'
import { isMessageId, type MessageKey } from './message.js'
import { type EntityName, entityNamed, type FleetName } from './names.js'
import { covers, type Watermark } from './watermark.js'

export interface StoredTimer {
  /** In ms since 1970, on the brokers' clock. */
  readonly dueAt: number
  readonly name: string
  /** Random. A timer that replaces another has a new one. */
  readonly id: string
  /** JSON. */
  readonly body: string
}

export const timersKeyPrefix = '/t/'
export const maxTimers = 100
export const maxTimerNameLength = 255
export const timerIdBytes = 8
/** The latest time that a `Date` can hold. */
const latestDueAt = 8_640_000_000_000_000
const soleTimerStart = utf8(`{"version":${formatVersion},"timers":[[`)
/** Stands for the timers of a record that has not been read, or cannot be decoded. */
export const unknownTimerId = 'unknown'

export function timersKey(entity: EntityName): string {
  return timersKeyPrefix + entity
}

/** The entity's name in a key of named timers, by which the record is placed. */
export function entityBytesOfTimers(key: Uint8Array): Uint8Array {
  return key.subarray(timersKeyPrefix.length)
}

/** Undefined for any key that `timersKey` does not make. */
export function parseTimersKey(fleet: FleetName, key: Uint8Array): EntityName | undefined {
  return keyKind(key) === 'timers' ? entityNamed(fleet, utf8Text(entityBytesOfTimers(key))) : undefined
}

/** Names a timer in the keys of its attempts and of a request to discard it. */
export function keyOfTimer(entity: EntityName, id: string): MessageKey {
  return { afterMs: 0, id, entity, isNamed: true }
}

/** `timers` are in the order of their times. */
export function encodeTimers(timers: readonly StoredTimer[]): string {
  let text = ''
  for (const { dueAt, name, id, body } of timers) {
    text += `${text === '' ? '' : ','}[${dueAt},${JSON.stringify(name)},"${id}",${body}]`
  }
  return `{"version":${formatVersion},"timers":[${text}]}`
}

/** @throws `FORMAT` */
export function decodeTimers(bytes: Uint8Array): readonly StoredTimer[] {
  const document = documentIn('timers', bytes)
  const list = document.fields.timers
  const refusal = (why: string): Error => document.refusal('timers', why)
  if (!Array.isArray(list) || list.length > maxTimers) throw refusal(`it is not a list of at most ${maxTimers} timers`)
  const timers: StoredTimer[] = []
  for (const entry of list) {
    const [dueAt, name, id, body]: readonly unknown[] = Array.isArray(entry) ? entry : []
    if (!isWithin(dueAt, 0, latestDueAt) || !isTimerName(name) || !isMessageId(id) || body === undefined) {
      throw refusal('an entry is not a list of a time, a name, an id and a body')
    }
    if (timers.some((other) => other.dueAt > dueAt || other.name === name || other.id === id)) {
      throw refusal('the timers are not in the order of their times, or two have the same name or id')
    }
    try {
      timers.push({ dueAt, name, id, body: JSON.stringify(body) })
    } catch {
      throw refusal('a body is nested too deeply')
    }
  }
  return timers
}

/** A record that cannot be decoded counts as one timer that is due since its append. It then fails, and is reported. */
export function timersOrUnknown(bytes: Uint8Array, appendedAt: number): readonly StoredTimer[] {
  try {
    return decodeTimers(bytes)
  } catch {
    return [{ dueAt: appendedAt, name: '', id: unknownTimerId, body: 'null' }]
  }
}

/** All that an index needs of a record. `dueAt` is that of the first timer. */
export function outlineOfTimers(
  bytes: Uint8Array,
  appendedAt: number,
): { readonly count: number; readonly dueAt: number | undefined } {
  const dueAt = dueAtOfSoleTimer(bytes)
  if (dueAt !== undefined) return { count: 1, dueAt }
  const timers = timersOrUnknown(bytes, appendedAt)
  return { count: timers.length, dueAt: timers[0]?.dueAt }
}

/** Spares the usual record its decoding. Undefined unless it begins as `encodeTimers` does, and has no further list. */
function dueAtOfSoleTimer(bytes: Uint8Array): number | undefined {
  let at = 0
  for (; at < soleTimerStart.length; at++) if (bytes[at] !== soleTimerStart[at]) return undefined
  let dueAt = 0
  for (let byte = bytes[at] ?? 0; byte >= 0x30 && byte <= 0x39; byte = bytes[++at] ?? 0)
    dueAt = 10 * dueAt + byte - 0x30
  const isSole = bytes[at] === 0x2c && dueAt <= latestDueAt && !bytes.includes(0x5b, at)
  return isSole ? dueAt : undefined
}

export function isTimerName(name: unknown): name is string {
  return typeof name === 'string' && name !== '' && name.length <= maxTimerNameLength
}

/**
 * Whether the timers of the record at `offset` do not count. An old record may outlast its entity's erasure. And a
 * record that the watermark covers was deleted, and has come back from a stale replica.
 */
export function areVoid(
  [first]: readonly StoredTimer[],
  {
    offset,
    hasState,
    watermark,
  }: { readonly offset: number; readonly hasState: boolean; readonly watermark: Watermark | undefined },
): boolean {
  return !hasState || (first !== undefined && covers(watermark, { offset, dueAt: first.dueAt }))
}

/** The timers of a record, or none if they `areVoid`. */
export function timersInForce(
  record: { readonly value: Uint8Array; readonly offset: bigint | string; readonly timestamp: bigint | string },
  hasState: boolean,
  watermark: Watermark | undefined,
): readonly StoredTimer[] {
  const timers = timersOrUnknown(record.value, Number(record.timestamp))
  return areVoid(timers, { offset: Number(record.offset), hasState, watermark }) ? [] : timers
}
