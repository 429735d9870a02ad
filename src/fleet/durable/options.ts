/** The option `durable` of a fleet and the arguments of `update`: their types, defaults and checks. */

import { badInputError, badValueError } from '../../base/config-errors.js'
import { optionChecker } from '../../base/option-checks.js'
import { aSignal, ofType, required, rule, wholeNumber, withMethods } from '../../base/option-rules.js'
import type { Codec, Sendable } from '../../index.js'

/** Turns state into bytes and back. A codec of `mandate/schema-registry` is one. */
export interface StateCodec<Stored> extends Codec<Stored> {
  /** Must return a new object each time. Text from `encode` arrives as UTF-8. */
  decode(bytes: Buffer): Stored | null | Promise<Stored | null>
}

/** Gives each entity of a fleet state that is kept in Kafka. Use the same values in all processes. */
export interface DurableOptions<Stored, Body = unknown> {
  /** Returns the state of an entity that has none: an object or a list. It is stored with the entity's first change. */
  readonly initial: (name: string) => Stored
  /**
   * Receives a message of `Fleet.message`, as an update of the entity `turn.name`. It needs `placement: 'partition'`.
   *
   * The new state, the records of `turn.send` and the deletion of the message are committed in one transaction. It may be
   * called again for the same message, but only one call takes effect. If it throws, it is called again after a pause,
   * and the entity's later messages wait.
   */
  readonly receive?: ((state: Stored, body: Body, turn: NamedTurn) => void | PromiseLike<void>) | undefined
  /** Default: JSON, which refuses values that would not come back as they were. */
  readonly codec?: StateCodec<Stored> | undefined
  /** For how long the `id` of an update is remembered, in ms. Default 600000. */
  readonly idMs?: number | undefined
  /** While one entity remembers this many ids, it refuses new ones. Default 500000. */
  readonly maxIds?: number | undefined
  /**
   * The time that the function of an update may take, and also the load of an entity's state, in ms. Default 30000.
   * A load waits longer while the index of the state makes progress.
   */
  readonly timeoutMs?: number | undefined
  /** The partitions of the state topic, if it has to be made. Default 32 with `placement: 'partition'`, and otherwise 16. */
  readonly partitions?: number | undefined
  /**
   * The most memory for stored values of idle entities, in bytes. An entity whose value is not among them costs a Fetch.
   * Default 256 MiB with `placement: 'partition'`, and otherwise 0.
   */
  readonly cacheBytes?: number | undefined
}

/** What the function of an update can do besides changing the state. */
export interface Turn {
  /** Adds records to the update. They are committed with the state, or not at all. @throws `CONFIG` for a bad record */
  send<Value>(records: Sendable<Value>): void
  /** Aborts when the update is given up while its function runs, as when its handle ends. Pass it to whatever the function awaits. */
  readonly signal: AbortSignal
}

/** The `turn` that `update` and `receive` pass to their functions. */
export interface NamedTurn extends Turn {
  /** The name of the entity. */
  readonly name: string
}

/** The function of an update. It changes `state` in place, and returns the answer. */
export type Change<Stored, Answer> = (state: Stored, turn: Turn) => Answer | PromiseLike<Answer>

/** A `Change` that may also read `turn.name`. */
export type NamedChange<Stored, Answer> = (state: Stored, turn: NamedTurn) => Answer | PromiseLike<Answer>

/** Options of `update`. */
export interface UpdateOptions {
  /** An idempotency key of 1 to 255 characters. A later update of the entity with this id gets the first one's answer. */
  readonly id?: string | undefined
  /**
   * A text that describes the request of `id`, such as its route and body. If the id is known with another fingerprint,
   * the update runs nothing, and rejects with `CONFIG` whose `option` is `'fingerprint'`.
   */
  readonly fingerprint?: string | undefined
  /**
   * Called if the `id` was known, so that the update resolves with the stored response and its function has not run.
   * It is called once, before the promise resolves, and never if it rejects. What it throws is only logged.
   */
  readonly onReplay?: (() => void) | undefined
  /** Cancels the update, unless its function has returned. */
  readonly signal?: AbortSignal | undefined
}

export interface DurableSettings {
  readonly initial: (name: string) => unknown
  readonly receive: ((state: never, body: never, turn: NamedTurn) => unknown) | undefined
  readonly codec: StateCodec<unknown> | undefined
  readonly idMs: number
  readonly maxIds: number
  readonly timeoutMs: number
  readonly partitions: number | undefined
  readonly cacheBytes: number
  readonly isByPartition: boolean
}

const maxIdLength = 255
const anId = `a text of 1 to ${maxIdLength} characters`
const someMs = wholeNumber(1, 2 ** 31 - 1)

const checkDurable = optionChecker<DurableOptions<unknown>>(
  'durable',
  {
    initial: required(ofType('function', 'a function, such as () => ({ balance: 0 })')),
    receive: ofType('function', 'a function, such as (state, body, turn) => {}'),
    codec: withMethods(['encode', 'decode'], 'an object with encode(state) and decode(bytes)'),
    idMs: someMs,
    maxIds: wholeNumber(1, 5_000_000),
    timeoutMs: someMs,
    partitions: wholeNumber(1, 10_000),
    cacheBytes: wholeNumber(0, Number.MAX_SAFE_INTEGER),
  },
  { isNested: true },
)

const checkUpdateOptions = optionChecker<UpdateOptions>('entity.update', {
  id: rule(anId, (value) => typeof value === 'string'),
  // The error must not have the option `fingerprint`, because a service answers that one with 422.
  fingerprint: { ...ofType('string', 'a text, such as JSON.stringify(request)'), name: 'update.fingerprint' },
  onReplay: ofType('function', 'a function without arguments'),
  signal: aSignal,
})

/** @throws `CONFIG` */
export function durableSettingsOf<Stored, Body>(
  options: DurableOptions<Stored, Body>,
  isByPartition = false,
): DurableSettings {
  checkDurable(options)
  const { initial, receive, codec, idMs = 600_000, maxIds = 500_000, timeoutMs = 30_000, partitions } = options
  const { cacheBytes = isByPartition ? 256 * 1024 * 1024 : 0 } = options
  return { initial, receive, codec, idMs, maxIds, timeoutMs, partitions, cacheBytes, isByPartition }
}

/** @throws `CONFIG` */
export function checkUpdate(change: unknown, options: UpdateOptions): void {
  if (typeof change !== 'function') throw badValueError('change', change, 'a function that changes the state')
  checkUpdateOptions(options)
  const { id, fingerprint } = options
  if (id !== undefined && (id === '' || id.length > maxIdLength)) throw badInputError('id', id, anId)
  if (fingerprint !== undefined && id === undefined) throw badInputError('id', id, 'a text, because fingerprint is set')
}
