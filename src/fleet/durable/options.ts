/** The option `durable` of a fleet and the arguments of `update`: their types, defaults and checks. */

import { badInputError, badValueError } from '../../base/config-errors.js'
import { type OptionTable, optionChecker } from '../../base/option-checks.js'
import { aSignal, ofType, required, rule, wholeNumber, withMethods } from '../../base/option-rules.js'
import type { Codec, Sendable } from '../../index.js'
import {
  type Migration,
  type MigrationSettings,
  migrationSettingsOf,
  type ReversibleMigration,
  someMigrations,
} from './migrations.js'

/** Turns an entity's state into bytes and back. The codecs of `mandate/schema-registry` fit this interface. */
export interface StateCodec<Stored> extends Codec<Stored> {
  /**
   * Turns stored bytes back into state. It must return a new object each time. If `encode` returned text, the bytes are
   * its UTF-8.
   */
  decode(bytes: Buffer): Stored | null | Promise<Stored | null>
}

/** A message whose attempts have all failed. */
export interface FailedMessage<Body = unknown> {
  /** The body of the message. */
  readonly body: Body
  /** How many attempts have failed. */
  readonly attempts: number
  /** The first 300 characters of the last error's message. */
  readonly error: string
  /**
   * The first 300 characters of that error's code and causes, such as `connect ECONNREFUSED 10.0.0.7:443`. Absent if it
   * has none.
   */
  readonly reason?: string
}

/** When a failed message or timer is tried again, and what happens after its last attempt. */
export interface RetryPolicy<Stored, Failed = FailedMessage, GivenTurn = ReceiveTurn> {
  /**
   * The pause after each failure, in ms. With n pauses there are n + 1 attempts. The entity's later messages wait. An
   * outage of Kafka does not count as a failure.
   */
  readonly pausesMs: readonly number[]
  /**
   * Runs after the last attempt, as a turn that also deletes the message. If it throws, the message stays. Without it,
   * the last pause repeats for ever.
   */
  readonly giveUp?:
    | ((state: Stored, failed: Failed, turn: GivenTurn) => void)
    | ((state: Stored, failed: Failed, turn: GivenTurn) => void | PromiseLike<void>)
    | undefined
}

/** Options that give each entity of a fleet a state that is stored in Kafka. Use the same values in all processes. */
export interface DurableOptions<Stored, Body = unknown> {
  /**
   * Returns the first state of a new entity, which must be an object or an array. That state is stored with the
   * entity's first change.
   */
  readonly initial: (name: string) => Stored
  /**
   * Brings stored state to the shape that this code expects. Each function takes the state of one shape, and returns
   * that of the next. `initial` returns the newest shape. Add a function at the end for each change, and never remove
   * one.
   *
   * A migration must be synchronous, and may run several times for one entity. Its result is stored with the entity's
   * next change. A process with fewer migrations refuses that entity from then on, unless you give `{ up, down }`.
   * Default: none.
   */
  readonly migrations?: readonly (Migration | ReversibleMigration)[] | undefined
  // Against plain `void`, TypeScript does not infer the result. So an arrow function may use the fleet that it defines.
  /**
   * Handles a message that was created by `Fleet.message`, or a timer that was set by `turn.setTimer`. It runs as an
   * update of the entity `turn.name`. It needs `placement: 'partition'`, which it makes the default.
   *
   * The new state, the records of `turn.send` and the deletion of the message are committed in one transaction.
   * `receive` may be called more than once for a message, but only one call takes effect. If it throws, it is called
   * again after a pause, and the entity's later messages wait.
   */
  readonly receive?:
    | ((state: Stored, body: Body, turn: ReceiveTurn<Body>) => void)
    | ((state: Stored, body: Body, turn: ReceiveTurn<Body>) => void | PromiseLike<void>)
    | undefined
  /** The policy for a message whose `receive` throws. Default: pauses from 0.1 to 30 s, for ever. */
  readonly retry?: RetryPolicy<Stored, FailedMessage<Body>, ReceiveTurn<Body>> | undefined
  /**
   * How the state is turned into bytes. Default: JSON. The default refuses values that JSON would not restore
   * unchanged.
   */
  readonly codec?: StateCodec<Stored> | undefined
  /**
   * For how long the `id` of a call is remembered, in ms. Keep it above any outage, backoff and backlog.
   * Default 600000.
   */
  readonly idMs?: number | undefined
  /** How many ids one entity may remember. At this limit, the entity refuses calls with new ids. Default 500000. */
  readonly maxIds?: number | undefined
  /**
   * How long your function may take in one turn, in ms. After that the function is given up, and the entity
   * goes on. The same limit applies to loading an entity's state, but a load waits longer while the index of the state
   * topic is still making progress. Default 30000.
   */
  readonly timeoutMs?: number | undefined
  /**
   * The most messages and timers of this fleet that run at once in one member, slow ones included. Calls and reads do
   * not count. Waiting uses up neither `timeoutMs` nor an attempt. Default: 512, not counting those that have run for a
   * second.
   */
  readonly concurrency?: number | undefined
  /**
   * The number of partitions with which the state topic is created. Default 32, or 16 in a fleet that is owned by
   * entity, which a definition's never is.
   */
  readonly partitions?: number | undefined
  /**
   * How much memory may be used to cache the stored state of idle entities, in bytes. Loading an entity that is not in
   * the cache costs a Fetch request. Default 256 MiB, or 0 in a fleet that is owned by entity, which a definition's
   * never is.
   */
  readonly cacheBytes?: number | undefined
}

/** When a named timer is due. Give exactly one of the two fields. */
export type TimerOptions =
  | {
      /** A `Date`, or ms since 1970, on the brokers' clock. A time in the past is due at once. */
      // biome-ignore lint/style/noRestrictedGlobals: it reads no clock
      readonly at: Date | number
      /** Not allowed together with `at`. */
      readonly afterMs?: undefined
    }
  | {
      /** A delay in ms. It counts from the call of `setTimer`. */
      readonly afterMs: number
      /** Not allowed together with `afterMs`. */
      readonly at?: undefined
    }

/** A named timer that is set. */
export interface NamedTimer<Body = unknown> {
  /** When the timer is due, in ms since 1970. */
  readonly dueAt: number
  /** A copy of the timer's body. */
  readonly body: Body
}

/** The `turn` that `update` passes to its function. All that it does is committed with the state, or not at all. */
export interface EntityTurn<Body = unknown> {
  /** The name of the entity whose turn this is. */
  readonly name: string
  /**
   * Aborts if the turn is cancelled while its function runs, for example because this process has lost the entity. Pass
   * it to whatever the function awaits.
   */
  readonly signal: AbortSignal
  /** Adds records to the turn. They are committed with the state, or not at all. @throws `CONFIG` for a bad record */
  send<Value>(records: Sendable<Value>): void
  /**
   * Sets the entity's timer of this name, and replaces an earlier one. When the timer is due, the entity gets `body`.
   * An entity may have 100 named timers. They need a fleet that is owned by partition, as a definition's is.
   *
   * @throws `CONFIG` for a bad name or time, or too many timers; `SCHEMA` if JSON cannot hold the body
   */
  setTimer(name: string, body: Body, when: TimerOptions): void
  /** Cancels the entity's timer of this name, if it has one. Once that is committed, the timer never runs. */
  cancelTimer(name: string): void
  /**
   * Returns the entity's timer of this name, or undefined. It sees the changes of this turn. If the turn does not know
   * the type of the body, you may give it as `Found`.
   */
  timer<Found extends Body = Body>(name: string): NamedTimer<Found> | undefined
  /**
   * Deletes the entity's state, ids and named timers. The records of `send` are still committed, and pending messages
   * stay. Later updates start from `initial`.
   *
   * @throws `CONFIG` in an update with an `id`
   */
  forget(): void
}

// As an interface, it would make a `receive` with a plain `EntityTurn` infer `unknown` as the body's type.
/**
 * The `turn` that `receive` gets.
 *
 * @interface
 */
export type ReceiveTurn<Body = unknown> = EntityTurn<Body> & {
  /**
   * The number of this attempt to process the message, from 1. It rises when the message has caused a failure, or when
   * the process has died while the message ran alone. An outage of Kafka does not raise it. It is stored in Kafka, and
   * is a lower bound: your function may have run more often. In a call it is 1.
   */
  readonly attempt: number
}

/**
 * The function of an update. It changes `state` in place, and returns the update's result. It may pass its turn to
 * `receive`, as in a test.
 */
export type EntityChange<Stored, Answer> = (state: Stored, turn: ReceiveTurn) => Answer | PromiseLike<Answer>

/** Options of `update`. */
export interface UpdateOptions {
  /**
   * An idempotency key of 1 to 255 characters. A later update of the same entity with this id does not run, and
   * resolves with the result of the first. Default: none.
   */
  readonly id?: string | undefined
  /**
   * A text that describes the request to which `id` belongs, such as its route and body. If the entity knows the id
   * with a different fingerprint, the update does not run. It rejects with `CONFIG`, whose `option` is `'fingerprint'`.
   */
  readonly fingerprint?: string | undefined
  /**
   * A callback that tells you that this update was a duplicate: the entity already knew its `id`, so the update's
   * function did not run, and `update` resolves with the stored result. The callback is called once, before `update`
   * resolves, and never if `update` rejects. An error that the callback throws is only logged.
   */
  readonly onReplay?: (() => void) | undefined
  /** Cancels the update. It has no effect once the update's function has returned. */
  readonly signal?: AbortSignal | undefined
}

export interface DurableSettings extends MigrationSettings {
  readonly initial: (name: string) => unknown
  readonly receive: ((state: never, body: never, turn: ReceiveTurn<never>) => unknown) | undefined
  readonly retry: RetryPolicy<never, FailedMessage<never>, never> | undefined
  readonly codec: StateCodec<unknown> | undefined
  readonly idMs: number
  readonly maxIds: number
  readonly timeoutMs: number
  readonly concurrency: number
  readonly partitions: number | undefined
  readonly cacheBytes: number
  readonly isByPartition: boolean
  /** Set for a definition. Returns the function that its `receive` calls for this body. */
  readonly handlerOf: ((body: unknown) => DurableSettings['receive']) | undefined
  /** Set for a definition. Warnings look up a method's name in it. */
  readonly methods: ReadonlyMap<string, unknown> | undefined
  /** Errors then speak of methods, and of the options of `defineEntity`. */
  readonly isDefinition: boolean
  /** A timer's body may be plain data or name a method, so the data must not look like a method. */
  readonly mixesBodies: boolean
}

/** By the option `durable` that a definition has made for its fleet. */
export const definitions: WeakMap<
  object,
  Pick<DurableSettings, 'handlerOf' | 'methods'> & { readonly hasReceive: boolean }
> = new WeakMap()

const maxIdLength = 255
const anId = `a string of 1 to ${maxIdLength} characters`
const someMs = wholeNumber(1, 2 ** 31 - 1)

export const durableDefaults = { idMs: 600_000, timeoutMs: 30_000 }

export const durableTable: OptionTable<DurableOptions<unknown>> = {
  initial: required(ofType('function', 'a function, such as () => ({ balance: 0 })')),
  migrations: someMigrations,
  receive: ofType('function', 'a function, such as (state, body, turn) => {}'),
  retry: ofType('object', 'an object, such as { pausesMs: [60_000, 600_000] }'),
  codec: withMethods(['encode', 'decode'], 'an object with encode(state) and decode(bytes)'),
  idMs: someMs,
  maxIds: wholeNumber(1, 5_000_000),
  timeoutMs: someMs,
  concurrency: wholeNumber(1, 1_000_000),
  partitions: wholeNumber(1, 10_000),
  cacheBytes: wholeNumber(0, Number.MAX_SAFE_INTEGER),
}

const checkDurable = optionChecker('durable', durableTable, { isNested: true })

const longestPauseMs = 366 * 86_400_000
const isPause = (ms: unknown): boolean => typeof ms === 'number' && ms >= 0 && ms <= longestPauseMs

const checkRetry = optionChecker<RetryPolicy<unknown>>(
  'retry',
  {
    pausesMs: required(
      rule(
        'a list of backoff delays in ms, each from 0 to a year',
        (value) => Array.isArray(value) && [...value].every(isPause),
      ),
    ),
    giveUp: ofType('function', 'a function, such as (state, failed, turn) => {}'),
  },
  { isNested: true },
)

const checkUpdateOptions = optionChecker<UpdateOptions>('entity.update', {
  id: rule(anId, (value) => typeof value === 'string'),
  // The error must not have the option `fingerprint`, because a service responds to such an error with 422.
  fingerprint: { ...ofType('string', 'a string, such as JSON.stringify(request)'), name: 'update.fingerprint' },
  onReplay: ofType('function', 'a function without arguments'),
  signal: aSignal,
})

/** @throws `CONFIG` */
export function durableSettingsOf<Stored, Body>(
  options: DurableOptions<Stored, Body>,
  isByPartition = false,
): DurableSettings {
  checkDurable(options)
  const { initial, receive, codec, maxIds = 500_000, partitions } = options
  const { idMs = durableDefaults.idMs, timeoutMs = durableDefaults.timeoutMs } = options
  const { cacheBytes = isByPartition ? 256 * 1024 * 1024 : 0 } = options
  return {
    initial,
    ...migrationSettingsOf(options.migrations ?? [], codec !== undefined),
    receive,
    retry: retryOf(options),
    codec,
    idMs,
    maxIds,
    timeoutMs,
    concurrency: options.concurrency ?? Number.POSITIVE_INFINITY,
    partitions,
    cacheBytes,
    isByPartition,
    handlerOf: definitions.get(options)?.handlerOf,
    methods: definitions.get(options)?.methods,
    isDefinition: definitions.has(options),
    mixesBodies: definitions.get(options)?.hasReceive === true,
  }
}

function retryOf<Stored, Body>({ retry, receive }: DurableOptions<Stored, Body>): DurableSettings['retry'] {
  if (retry === undefined) return undefined
  checkRetry(retry)
  const { pausesMs, giveUp } = retry
  if (receive === undefined) throw badValueError('durable.receive', receive, 'a function, because retry is set')
  if (pausesMs.length === 0 && giveUp === undefined) {
    throw badValueError('retry.pausesMs', pausesMs, 'at least one backoff delay, or a function in retry.giveUp')
  }
  return { pausesMs: [...pausesMs], giveUp }
}

/** @throws `CONFIG` */
export function checkId(id: string | undefined): void {
  if (id !== undefined && (id === '' || id.length > maxIdLength)) throw badInputError('id', id, anId)
}

/** @throws `CONFIG` */
export function checkUpdate(change: unknown, options: UpdateOptions): void {
  if (typeof change !== 'function') throw badValueError('change', change, 'a function that changes the state')
  checkUpdateOptions(options)
  const { id, fingerprint } = options
  checkId(id)
  if (fingerprint !== undefined && id === undefined) throw badInputError('id', id, 'a string, as fingerprint is set')
}
