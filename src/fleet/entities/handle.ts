/** The objects through which users act on an entity: an `Ownership` in `start`, an `OwnedEntity` afterwards. */
// Makes the type declarations compile for users whose tsconfig `lib` lacks `AsyncDisposable`.
/// <reference lib="esnext.disposable" preserve="true" />

import { coordinationError } from '../../base/errors.js'
import type { Leadership, RecordPosition, Sendable, SendOptions } from '../../index.js'

/**
 * This process's ownership of one entity for one term. It has the `term`, `signal`, `send`, `renew` and `remainingMs`
 * of a `Leadership`, so it can be passed to functions that need only those.
 *
 * `signal` aborts when your code must stop using the entity. After a planned stop, such as a handoff, `send` still
 * works until the handle is closed or its grace period ends. If the member has lost its lease, `send` rejects at once.
 */
export interface Ownership extends Pick<Leadership, 'term' | 'signal' | 'send' | 'renew' | 'remainingMs'> {
  /** The name of the entity. */
  readonly name: string
  toJSON(): object
}

/** A handle on an entity that this process owns. */
export interface OwnedEntity<State> extends Ownership, AsyncDisposable {
  /** The value that `start` returned. All handles of a term share it. */
  readonly state: State
  /** Closes the handle. The entity becomes idle when its last handle is closed. */
  close(): Promise<void>
}

export interface HandleTools {
  readonly name: string
  readonly term: bigint
  send(records: Sendable, options: SendOptions | undefined): Promise<readonly RecordPosition[]>
  renew(): Promise<void>
  remainingMs(): number
  closed(handle: Handle<unknown>): void
}

/** Why a handle ended: an error, or the message for a `CLOSED` error. */
type Reason = Error | string

/** A server opens a handle per request. To keep that cheap, the signal and errors are created only when needed. */
export class Handle<State> implements OwnedEntity<State> {
  readonly name: string
  readonly term: bigint
  readonly state: State
  readonly #tools: HandleTools
  #controller: AbortController | undefined
  #stopped: Reason | undefined
  #closed: Reason | undefined

  constructor(tools: HandleTools, state: State) {
    this.name = tools.name
    this.term = tools.term
    this.state = state
    this.#tools = tools
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    this.#abortIfStopped()
    return this.#controller.signal
  }

  send(records: Sendable, options?: SendOptions): Promise<readonly RecordPosition[]> {
    if (this.#closed !== undefined) return Promise.reject(this.#errorOf(this.#closed))
    return this.#tools.send(records, options)
  }

  async renew(): Promise<void> {
    if (this.#closed !== undefined) throw this.#errorOf(this.#closed)
    await this.#tools.renew()
  }

  remainingMs(): number {
    return this.#closed === undefined ? this.#tools.remainingMs() : 0
  }

  toJSON(): object {
    return { name: this.name, term: this.term.toString() }
  }

  async close(): Promise<void> {
    this.end('it was closed; open the entity again')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  /** Aborts `signal`, so that the user's code stops. `send` still works. */
  askToStop(reason: Reason): void {
    this.#stopped ??= reason
    this.#abortIfStopped()
  }

  /** Ends the handle: `signal` aborts, and later calls reject. */
  end(reason: Reason): void {
    if (this.#closed !== undefined) return
    this.#closed = reason
    this.askToStop(reason)
    this.#tools.closed(this)
  }

  #abortIfStopped(): void {
    if (this.#stopped === undefined || this.#controller?.signal.aborted !== false) return
    this.#controller.abort(this.#errorOf(this.#stopped))
  }

  #errorOf(reason: Reason): Error {
    if (typeof reason !== 'string') return reason
    return coordinationError('CLOSED', `The handle on '${this.name}' has ended: ${reason}`, {})
  }
}
