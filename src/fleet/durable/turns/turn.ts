/**
 * The second argument of an update's function. It collects what is to be committed with the state.
 *
 * A turn is in one phase, which its `Update` keeps:
 *
 *     queued -> open      its function is called
 *     queued -> ended     it is cancelled, or its id decides the outcome
 *     open   -> ended     its function has returned or thrown
 *     ended  -> applied   its change has joined a write
 *
 * The methods here work only while the turn is open. A turn is *given up* if its update is rejected while it is open,
 * as at a timeout. Its signal then aborts, and it stays open until its function ends, but is never applied.
 */
import { coordinationError, retriableError } from '../../../base/errors.js'
import { noOptions, optionChecker } from '../../../base/option-checks.js'
import { rule } from '../../../base/option-rules.js'
import { isMessageRecord } from '../../../client/internals.js'
import { messageIdOf } from '../../../format/fleet/message.js'
import { checkIsData, trusted } from '../../../format/fleet/method-body.js'
import { type StoredTimer, timerIdBytes } from '../../../format/fleet/timers.js'
import type { GuardedRecord, Sendable } from '../../../index.js'
import type { EntityTurn, ReceiveTurn, TimerOptions } from '../options.js'
import { encodeJson, named } from './encoding.js'
import type { EntityWrites, WritesContext } from './entity-writes.js'
import type { MethodHooks } from './methods.js'
import { checkTimerName, dueAtOf, isDelay, noTimers, withoutTimer, withTimer } from './named-timers.js'
import type { EntityStorage } from './storage.js'
import { TurnControl } from './turn-control.js'
import type { Update } from './update.js'

const checkPostponement = optionChecker<{ readonly afterMs?: number | undefined }>('turn.postpone', {
  afterMs: rule(
    'a delay in ms, of at most 30 years',
    (value) => typeof value === 'number' && isDelay(Math.max(0, value)),
  ),
})

/**
 * A class, so that the signal is made only if the function asks for it. Each method is bound when it is read, because a
 * function may destructure its turn.
 */
export class UpdateTurn implements ReceiveTurn {
  readonly name: string
  readonly send: EntityTurn['send']
  readonly #update: Update
  readonly #storage: EntityStorage
  readonly #context: WritesContext
  readonly #writes: EntityWrites
  readonly #timersBefore: readonly StoredTimer[]

  constructor(update: Update, storage: EntityStorage, context: WritesContext, writes: EntityWrites) {
    this.name = storage.names.entity
    this.#update = update
    this.#storage = storage
    this.#context = context
    this.#writes = writes
    this.#timersBefore = writes.timers
    this.send = (records: Sendable, ...rest: readonly unknown[]): void => {
      if (rest.length > 0) checkNoMessageBeside(records, rest[0])
      this.#checkOpen('send')
      for (const one of storage.prepare(records)) update.addSend(one)
    }
  }

  get signal(): AbortSignal {
    return this.#update.signal
  }

  get attempt(): number {
    return this.#update.caller.delivery?.attempt ?? 1
  }

  get now(): number {
    return Math.ceil(this.#brokerNow())
  }

  get setTimer(): ReceiveTurn['setTimer'] {
    return (name, body, when) => this.#setTimer(name, body, when)
  }

  get cancelTimer(): ReceiveTurn['cancelTimer'] {
    return (name) => {
      this.#checkTimerCall('cancelTimer', name)
      const timers = withoutTimer(this.#timers, name)
      if (timers !== this.#timers) this.#update.timers = timers
    }
  }

  get timer(): ReceiveTurn['timer'] {
    return (name) => {
      this.#checkTimerCall('timer', name)
      const found = this.#timers.find((timer) => timer.name === name)
      return found && { dueAt: found.dueAt, body: trusted(JSON.parse(found.body)) }
    }
  }

  get forget(): ReceiveTurn['forget'] {
    return () => {
      this.#checkOpen('forget')
      if (this.#update.id !== undefined && this.#update.method === undefined) {
        const message = `turn.forget() of ${named(this.#storage.names)} was called in an update with an id. It would delete that id, so a retry would run the update again; leave out the id`
        throw coordinationError('CONFIG', message, { option: 'id' })
      }
      this.#update.forgets = true
      this.#update.timers = noTimers
    }
  }

  get postpone(): (options?: { readonly afterMs?: number | undefined }) => void {
    return (options = noOptions) => {
      this.#checkOpen('postpone')
      checkPostponement(options)
      if (this.#update.caller.delivery === undefined) {
        const message = `turn.postpone() of ${named(this.#storage.names)} works only in a message, and was used in a direct call; send the method as a message, or throw`
        throw coordinationError('CONFIG', message, { option: 'postpone' })
      }
      const { afterMs } = options
      this.#update.postponesUntil =
        afterMs === undefined ? Number.POSITIVE_INFINITY : Math.ceil(this.#brokerNow() + Math.max(0, afterMs))
    }
  }

  get retryNow(): () => void {
    return () => {
      this.#checkOpen('retryNow')
      this.send(this.#storage.wake?.() ?? [])
    }
  }

  get of(): MethodHooks['of'] | undefined {
    const { method } = this.#update
    return method && ((definition) => method.of(definition))
  }

  static updateOf(turn: EntityTurn): Update {
    return (turn as UpdateTurn).#update
  }

  static controlOf(given: EntityTurn): TurnControl {
    const turn = given as UpdateTurn
    return new TurnControl(turn.#update, turn.#writes, turn.#context)
  }

  /**
   * Removes the named timer with this id, and returns it. Undefined if it was cancelled or replaced meanwhile. The
   * record of the timers is written in either case, so that a void one does not stay due.
   */
  static takeTimer(given: EntityTurn, id: string): StoredTimer | undefined {
    const turn = given as UpdateTurn
    const timers = turn.#timers
    turn.#update.timers = timers.filter((timer) => timer.id !== id)
    return timers.find((timer) => timer.id === id)
  }

  /** The entity's named timers by their due times, also those of earlier turns whose commit is in flight. */
  static timersOf(given: EntityTurn): readonly StoredTimer[] {
    return (given as UpdateTurn).#timers
  }

  get #timers(): readonly StoredTimer[] {
    return this.#update.timers ?? this.#timersBefore
  }

  #setTimer(name: string, body: unknown, when: TimerOptions): void {
    const { names } = this.#storage
    this.#checkTimerCall('setTimer', name)
    const dueAt = dueAtOf(when, this.#brokerNow())
    if (this.#update.forgets) {
      const message = `turn.setTimer() of ${named(names)} was called after turn.forget(), which deletes all named timers; send the entity a message with afterMs instead`
      throw coordinationError('CONFIG', message, { option: 'setTimer' })
    }
    if (this.#context.settings.mixesBodies) checkIsData(body)
    this.#update.method?.checkTimerBody(body)
    const id = messageIdOf(this.#context.runtime.randomBytes(timerIdBytes))
    this.#update.timers = withTimer(names, this.#timers, { dueAt, name, id, body: encodeJson(names, 'body', body) })
  }

  /**
   * A method that sees a doubtful time is given up, because the library runs it again. Nobody would retry a plain
   * update.
   */
  #brokerNow(): number {
    const update = this.#update
    if (update.method !== undefined && update.isTurnOpen && this.#storage.isTimeInDoubt === true) {
      update.reject(retriableError("The owner's wall clock has jumped; retrying once it knows the brokers' time"))
    }
    return this.#storage.timersNow()
  }

  #checkTimerCall(method: string, name: string): void {
    this.#checkOpen(method)
    checkTimerName(name)
  }

  #checkOpen(method: string): void {
    if (this.#update.isTurnOpen) return
    const message = `turn.${method}() was called after its function had ended in ${named(this.#storage.names)}; await all work inside the function`
    throw coordinationError('CLOSED', message, { retriable: false })
  }
}

export const controlOf = (turn: EntityTurn): TurnControl => UpdateTurn.controlOf(turn)

/**
 * `send` ignores a second argument, as `forEach` passes one. But a message would be lost there, and so would its delay.
 */
function checkNoMessageBeside(records: Sendable, second: unknown): void {
  if (typeof second !== 'object' || second === null) return
  if (![records, second].flat().some((record) => record && isMessageRecord(record as GuardedRecord))) return
  const message = 'turn.send() takes one argument; give it several messages as a list, and give afterMs to message()'
  throw coordinationError('CONFIG', message, { option: 'records' })
}
