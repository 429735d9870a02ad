/** One call of `update`, from the call until its caller has an answer. It is also the `turn` of its function. */
import { rejectedWithCallerLines } from '../../base/caller-lines.js'
import { coordinationError } from '../../base/errors.js'
import { whenAborted } from '../../base/linked-signal.js'
import { isMessageRecord, type PreparedSend } from '../../client/internals.js'
import { fingerprintDigest } from '../../format/fleet/state.js'
import type { GuardedRecord, Sendable } from '../../index.js'
import { named } from './encoding.js'
import type { Change, ReceiveTurn, Turn, UpdateOptions } from './options.js'
import type { EntityStorage } from './storage.js'

/** The handle through which an update was called. */
export interface UpdateCaller {
  /** Set once the library has ended the handle. An update whose function has not returned by then writes nothing. */
  readonly endError: Error | undefined
  /** Set if its updates receive messages. */
  readonly delivery?: DeliveryTerms | undefined
}

export interface DeliveryTerms {
  readonly attempt: number
  /** No other update of the entity shares the write, so none is aborted with it. */
  readonly commitsAlone: boolean
}

export class Update {
  /** The function as the caller gave it. */
  readonly given: Change<unknown, unknown>
  /** The same, bound to the async context of the call. */
  change: Change<unknown, unknown>
  readonly id: string | undefined
  readonly digest: string | undefined
  readonly caller: UpdateCaller
  /** In monotonic ms. An id counts as known if it was at this time, however long the update waits. */
  readonly calledAt: number
  readonly answer: Promise<unknown>
  readonly sends: PreparedSend[] = []
  isSettled = false
  /** Set once its function has returned, and its change waits for a commit. */
  isApplied = false
  /** The error that the update's function threw, or the error of its timeout. */
  fault: { readonly error: unknown } | undefined
  /** The size of the encoded state that its function got. */
  stateBytes = 0
  /** Set if its id was known, so that it resolves with the stored response. */
  isReplay = false
  /** Set while an update that its function has called uses its place in the window of `Pace`. */
  hasLentPlace = false
  /** Stops listening to the caller's signal. */
  unlink: (() => void) | undefined
  #resolve!: (answer: unknown) => void
  #reject!: (error: unknown) => void
  #unlinkOuter: (() => void) | undefined
  #isTurnOpen = false
  #givenUp: AbortController | undefined

  constructor(given: Update['change'], { id, fingerprint }: UpdateOptions, caller: UpdateCaller, calledAt: number) {
    this.given = given
    this.change = given
    this.id = id
    this.digest = fingerprint === undefined ? undefined : fingerprintDigest(fingerprint)
    this.caller = caller
    this.calledAt = calledAt
    this.answer = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
  }

  /** Calls `cancel` if `outer` is given up before the function of this update begins. */
  dependOn(outer: Update, cancel: () => void): void {
    if (outer.signal.aborted) cancel()
    else this.#unlinkOuter = whenAborted(outer.signal, cancel)
  }

  /** The second argument of the function. It takes records until `endTurn`. */
  beginTurn(storage: EntityStorage): Turn {
    this.#isTurnOpen = true
    this.#unlinkOuter?.()
    this.#unlinkOuter = undefined
    const send = (records: Sendable, ...rest: readonly unknown[]): void => {
      if (rest.length > 0) checkNoMessageBeside(records, rest[0])
      if (!this.#isTurnOpen) {
        const message = `turn.send() was called after the function of an update of ${named(storage.names)} had ended; await all work inside the function`
        throw coordinationError('CLOSED', message, { retriable: false })
      }
      for (const one of storage.prepare(records)) this.sends.push(one)
    }
    return new UpdateTurn(this, storage.names.entity, send)
  }

  /** From here on the caller's signal no longer cancels the update. */
  endTurn(): void {
    this.#isTurnOpen = false
    this.#unlinkAll()
  }

  get signal(): AbortSignal {
    this.#givenUp ??= new AbortController()
    return this.#givenUp.signal
  }

  resolve(answer: unknown): void {
    this.isSettled = true
    this.#resolve(answer)
  }

  /** Rejects with `error` itself: callers recognise a signal's reason and their own errors by identity. */
  reject(error: unknown): void {
    this.isSettled = true
    this.#unlinkAll()
    this.#reject(error)
    if (!this.#isTurnOpen) return
    this.#givenUp ??= new AbortController()
    this.#givenUp.abort(error)
  }

  /** Rejects with a copy of the library's error whose stack names the caller. */
  fail(error: unknown): void {
    this.#unlinkAll()
    if (this.#isTurnOpen) this.reject(error)
    else if (!this.isSettled) this.resolve(rejectedWithCallerLines(error))
  }

  #unlinkAll(): void {
    this.unlink?.()
    this.#unlinkOuter?.()
  }
}

/** `send` ignores a second argument, as `forEach` passes one. But a message would be lost there, and so would its delay. */
function checkNoMessageBeside(records: Sendable, second: unknown): void {
  if (typeof second !== 'object' || second === null) return
  if (![records, second].flat().some((record) => record && isMessageRecord(record as GuardedRecord))) return
  const message =
    'turn.send() takes one argument; give it several messages as a list, and give afterMs to fleet.message()'
  throw coordinationError('CONFIG', message, { option: 'records' })
}

/** A class, so that the signal is made only if the function asks for it. */
class UpdateTurn implements ReceiveTurn {
  readonly name: string
  readonly send: Turn['send']
  readonly #update: Update

  constructor(update: Update, name: string, send: Turn['send']) {
    this.name = name
    this.#update = update
    this.send = send
  }

  get signal(): AbortSignal {
    return this.#update.signal
  }

  get attempt(): number {
    return this.#update.caller.delivery?.attempt ?? 1
  }

  static updateOf(turn: Turn): Update {
    return (turn as UpdateTurn).#update
  }
}

/** How far the update of a turn has come. If it `isApplied`, later updates see its change, and fail if its commit does. */
export function progressOf(turn: Turn): Readonly<Pick<Update, 'isApplied' | 'fault' | 'stateBytes'>> {
  return UpdateTurn.updateOf(turn)
}
