/** Encodes and decodes the state and the answers of an entity. Each error names the entity. */

import { badValueError } from '../../../base/config-errors.js'
import { coordinationError, isCoordinationError } from '../../../base/errors.js'
import { isPromise } from '../../../base/is-promise.js'
import { encodedValue } from '../../../client/internals.js'
import { utf8Text } from '../../../format/bytes.js'
import { encodeTimers, type StoredTimer } from '../../../format/fleet/timers.js'
import type { DurableSettings } from '../options.js'
import { jsonFaultIn, maxPathLength, stateJson } from './json-faults.js'
import { migrateDown } from './migrate-down.js'
import { matches, type Snapshot, snapshotOf } from './snapshot.js'

/** State is kept encoded. Each function gets a copy of its own, so that neither a throw nor an answer can change it. */
export type Encoded = string | Uint8Array

/** Two of these may have the same bytes and mean different states, so compare them by identity. */
export interface ShapedState {
  readonly encoded: Encoded
  /** The number of migrations that `encoded` has been through. */
  readonly shape: number
  /** Set if the state was read from the topic, so another program may have encoded it. */
  readonly isLoaded: boolean
  /** Why `down` has not brought the state to the oldest shape. */
  readonly whyIrreversible?: string
}

export interface EntityNames {
  readonly fleet: string
  readonly entity: string
}

/** With its key and headers, a record then fits into the 1 MiB that brokers take by default. */
const maxBytes = 1_000_000

/** The words of a refusal, for each kind of value. */
const refusals = {
  state: {
    subject: 'A change of',
    ifNoJson: 'store text or a number, or set the option codec',
    ifLarge: 'split it over several entities',
  },
  answer: { subject: 'An update of', ifNoJson: 'return text or a number', ifLarge: 'return less' },
  input: {
    subject: 'A call to',
    ifNoJson: 'send text or a number',
    ifLarge: 'store the data elsewhere, and send its key',
  },
  result: { subject: 'A call to', ifNoJson: 'return text or a number', ifLarge: 'return less' },
  body: {
    subject: 'A message to',
    ifNoJson: 'send text or a number',
    ifLarge: 'store the data elsewhere, and send its key',
  },
  timers: {
    subject: 'A named timer of',
    ifNoJson: '',
    ifLarge: 'keep the data in the state, and give the timers its key',
  },
}

export function named({ fleet, entity }: EntityNames): string {
  return `'${entity}' of '${fleet}'`
}

/** The start of a sentence about one turn, in the words of the entity's author. */
export function aTurnOf({ isDefinition }: Pick<DurableSettings, 'isDefinition'>, names: EntityNames): string {
  return `${isDefinition ? 'A method' : 'An update'} of ${named(names)}`
}

/** @throws what the codec throws; `SCHEMA`, `CONFIG` */
export function encodeState({ codec }: Pick<DurableSettings, 'codec'>, names: EntityNames, state: unknown): Encoded {
  return withinLimit(names, 'state', codec === undefined ? jsonOf(names, 'state', state) : encodedValue(state, codec))
}

/**
 * Encodes a migrated state without a limit of size, so that an update can still shrink the state.
 * @throws what the codec throws; `Error`
 */
export function encodeMigrated({ codec }: Pick<DurableSettings, 'codec'>, state: object): Encoded {
  return codec === undefined ? stateJson(state) : encodedValue(state, codec)
}

/** @throws what `initial` throws; as `encodeState` */
export function encodeInitial(settings: DurableSettings, names: EntityNames): ShapedState {
  const state = settings.initial(names.entity)
  if (isPromise(state)) state.catch(() => undefined)
  else if (isObject(state)) return inOwnShape(settings, encodeState(settings, names, state))
  const { message } = badValueError('initial()', state, `an object or a list, and no promise, for ${named(names)}`)
  throw coordinationError('CONFIG', message, { option: 'durable.initial()' })
}

/** `encoded` has the newest shape. */
function inOwnShape(settings: DurableSettings, encoded: Encoded): ShapedState {
  const { migrations, storedShape } = settings
  const newest = { encoded, shape: migrations.length, isLoaded: false }
  if (storedShape === newest.shape || typeof encoded !== 'string') return newest
  return { ...migrateDown(settings, encoded, maxBytes), isLoaded: false }
}

/** @throws `SCHEMA` if the timers do not fit into one record */
export function checkTimersSize(names: EntityNames, timers: readonly StoredTimer[]): void {
  // Their names take less than a fifth of the limit, even if each character is escaped.
  const characters = timers.reduce((sum, { body }) => sum + body.length, 0)
  if (4 * characters > maxBytes) withinLimit(names, 'timers', encodeTimers(timers))
}

/** `root` says what the value is, for a refusal. @throws `SCHEMA` */
export function encodeJson(names: EntityNames, root: 'answer' | 'body' | 'input' | 'result', value: unknown): string {
  return withinLimit(names, root, jsonOf(names, root, value))
}

/** A record's value in the form that `encodeState` gives, so that the two can be compared. It is a copy. */
export function encodedOf({ codec }: Pick<DurableSettings, 'codec'>, value: Uint8Array): Encoded {
  return (codec === undefined ? utf8Text(value) : undefined) ?? new Uint8Array(value)
}

/**
 * Call it before a function gets `state`, which was decoded from `before` and migrated. The result encodes what the
 * function left, and gives `before` itself if that is unchanged. Encoding it again could drop fields that this version
 * does not know, and would keep an older version from loading it.
 *
 * The result throws as `encodeState`.
 */
export function encoderOfChange(
  settings: DurableSettings,
  names: EntityNames,
  state: object,
  before: ShapedState,
): () => ShapedState {
  const isMigrated = before.shape !== settings.migrations.length
  const isJson = settings.codec === undefined && !isMigrated
  const cheapSnapshot = isJson && before.isLoaded ? snapshotOfLongTexts(state, before) : undefined
  const isStable = isJson && cheapSnapshot === undefined && (!before.isLoaded || isOwnJson(state, before))
  const snapshot = isStable ? undefined : (cheapSnapshot ?? snapshotOf(state))
  let unchanged = isMigrated ? undefined : before.encoded
  try {
    if (!isStable && snapshot === undefined) unchanged = encodeState(settings, names, state)
  } catch {
    // The function may yet repair the state.
  }
  return () => {
    if (snapshot !== undefined && matches(snapshot, state)) return before
    const after = encodeState(settings, names, state)
    if (unchanged !== undefined && isSame(after, unchanged)) return before
    const stored = inOwnShape(settings, after)
    return isMigrated && stored.shape === before.shape && stored.encoded === before.encoded ? before : stored
  }
}

/** A snapshot shares the texts of the state. So if a few texts make the state large, it costs less than encoding. */
function snapshotOfLongTexts(state: object, { encoded }: ShapedState): Snapshot | undefined {
  return encoded.length < 10_000 ? undefined : snapshotOf(state, encoded.length / 200)
}

/**
 * Whether this process would have written the same text. Comparing texts then shows a change, and is cheaper than
 * snapshots.
 */
function isOwnJson(state: object, { encoded }: ShapedState): boolean {
  try {
    return 3 * encoded.length <= maxBytes && JSON.stringify(state) === encoded
  } catch {
    return false
  }
}

function isSame(a: Encoded, b: Encoded): boolean {
  return typeof a === 'string' && typeof b === 'string' ? a === b : Buffer.compare(bytesOf(a), bytesOf(b)) === 0
}

/** Returns a promise only if the codec does. @throws `SCHEMA`; `REGISTRY` or `UNSUPPORTED` of the codec */
export function decodeState(
  { codec }: Pick<DurableSettings, 'codec'>,
  names: EntityNames,
  encoded: Encoded,
): object | Promise<object> {
  const checked = (state: unknown): object => {
    if (isObject(state)) return state
    throw new Error('it is no object or list')
  }
  try {
    if (codec === undefined) return checked(JSON.parse(typeof encoded === 'string' ? encoded : 'not UTF-8'))
    const state = codec.decode(Buffer.from(encoded))
    if (!isThenable(state)) return checked(state)
    return Promise.resolve(state)
      .then(checked)
      .catch((error: unknown) => Promise.reject(undecodable(names, error)))
  } catch (error) {
    throw undecodable(names, error)
  }
}

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return isObject(value) && typeof Reflect.get(value, 'then') === 'function'
}

// The message of the cause is left out, because a parser's message may quote the state.
export function undecodable(names: EntityNames, cause: unknown, what = 'state'): unknown {
  if (isCoordinationError(cause, 'REGISTRY') || isCoordinationError(cause, 'UNSUPPORTED')) return cause
  const message = `The stored ${what} of ${named(names)} cannot be decoded; ${what === 'state' ? 'look at it with `mandate fleet state`, then correct the codec or the record, or forget the entity' : 'your codec is not involved. If a newer mandate wrote it, upgrade; otherwise repair the record, or erase the entity with `mandate fleet forget`'}; see docs/operations/runbooks.md#repair-one-entity`
  return coordinationError('SCHEMA', message, names, { cause })
}

function jsonOf(names: EntityNames, root: keyof typeof refusals, value: unknown): string {
  const fault = jsonFaultIn(value)
  if (fault === undefined) return JSON.stringify(value)
  const path = (root + fault.path).slice(0, maxPathLength)
  const { subject, ifNoJson: remedy } = refusals[root]
  const message = `${subject} ${named(names)} was refused: ${path} is ${fault.found}, which JSON cannot preserve; ${remedy}`
  throw coordinationError('SCHEMA', message, { ...names, path })
}

function withinLimit<T extends Encoded>(names: EntityNames, root: keyof typeof refusals, encoded: T): T {
  const bytes = 3 * encoded.length <= maxBytes ? 0 : Buffer.byteLength(encoded)
  if (bytes <= maxBytes) return encoded
  const { subject, ifLarge: remedy } = refusals[root]
  const message = `${subject} ${named(names)} was refused: ${root === 'timers' ? "the entity's timers would have" : `its ${root} has`} ${bytes} bytes, and the limit is ${maxBytes}; ${remedy}`
  throw coordinationError('SCHEMA', message, { ...names, path: root })
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}

function bytesOf(encoded: Encoded): Uint8Array {
  return typeof encoded === 'string' ? Buffer.from(encoded) : encoded
}
