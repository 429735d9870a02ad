/**
 * The object that a `transact` callback writes with: its sends run in call order within one transaction, until the callback ends or its time is
 * up.
 *
 * After a send that failed, the transaction is aborted even if the callback catches the error. Commit and abort are in `term-transactions.ts`.
 */

import { coordinationError } from '../base/errors.js'
import { whenAborted } from '../base/linked-signal.js'
import type { Runtime } from '../base/runtime.js'
import type { Role } from '../format/names.js'
import type { Deadline } from '../kafka/requests/deadline.js'
import type { PartitionBuffers, Transaction } from '../kafka/requests/transaction.js'
import type { Sendable } from './codec.js'
import type { GuardedOffsets, RecordPosition } from './records.js'
import { kept, type PreparedCall, rejectCall, type SendOptions, type WaitingCall } from './send-call.js'
import { shareTransaction, type Topics } from './share-transaction.js'

/** What a `transact` callback writes with. It rejects after the callback has ended or its time is up. */
export interface TransactionScope {
  /** Writes within the transaction; visible to committed readers only after it commits. Takes and throws what `Leadership.send` does. */
  send<Value>(records: Sendable<Value>, options?: SendOptions): Promise<readonly RecordPosition[]>
  /** Commits consumer offsets with the transaction. The broker checks the token, not the group's generation (KIP-447). */
  sendOffsets(offsets: GuardedOffsets): Promise<void>
}

export interface ScopeTools extends Topics {
  trace<Given extends Sendable, T>(records: Given, send: (records: Given) => Promise<T>): Promise<T>
  prepare(records: Sendable, options: SendOptions): PreparedCall
  nextNumber(): number
  /** The records as they are to be sent. */
  compressed(entries: readonly PartitionBuffers[]): readonly PartitionBuffers[]
  /** The error for the caller of a failed send. */
  explain(error: unknown): Promise<unknown>
}

export class GuardedTransaction implements TransactionScope {
  readonly #role: Role
  readonly #transaction: Transaction
  readonly #deadline: Deadline
  readonly #tools: ScopeTools
  readonly #waiting: WaitingCall[] = []
  #pumping: Promise<void> | undefined
  #closed: unknown
  #failure: { readonly error: unknown } | undefined

  constructor(role: Role, transaction: Transaction, deadline: Deadline, tools: ScopeTools) {
    this.#role = role
    this.#transaction = transaction
    this.#deadline = deadline
    this.#tools = tools
  }

  /**
   * Runs the callback and settles its sends. `over` aborts when the term ends: a callback that hangs is not waited for then.
   *
   * @throws what the callback threw, the error of the first send that failed, or the reason of `over`.
   */
  async run<T>(work: () => Promise<T>, runtime: Runtime, over: AbortSignal): Promise<T> {
    let overrun: (error: unknown) => void = () => undefined
    const cutShort = new Promise<never>((_resolve, reject) => {
      overrun = (error) => {
        this.#closed = error
        reject(error)
      }
    })
    const limitMs = this.#deadline.expiresAt - runtime.monotonicNow()
    const timer = runtime.setTimer(limitMs, () =>
      overrun(
        this.#aborted(
          `its time was up after ${Math.max(0, Math.round(limitMs))} ms: timeoutMs, or what leaves room for a renewal; do slow work before transact(), or raise timeoutMs or leaseMs`,
        ),
      ),
    )
    const unlisten = whenAborted(over, () => overrun(over.reason))
    try {
      const result = await Promise.race([work(), cutShort])
      await this.#pumping
      if (this.#failure !== undefined) throw this.#failure.error
      return result
    } finally {
      timer.cancel()
      unlisten()
      this.#closed ??= this.#aborted('it was used after its callback had ended')
      for (const call of this.#waiting.splice(0)) rejectCall(call, this.#closed)
      await this.#pumping
    }
  }

  send<Value>(records: Sendable<Value>, options: SendOptions = {}): Promise<readonly RecordPosition[]> {
    return handled(this.#tools.trace(records, (given) => this.#send(given, options)))
  }

  #send(records: Sendable, options: SendOptions): Promise<readonly RecordPosition[]> {
    return new Promise((resolve, reject) => {
      if (this.#closed !== undefined) throw this.#closed
      const prepared = this.#orDoom(() => kept(this.#tools.prepare(records, options)))
      const doom = (error: unknown): void => {
        this.#failure ??= { error }
        reject(error)
      }
      this.#waiting.push({ prepared, number: this.#tools.nextNumber(), caller: { resolve, reject: doom } })
      this.#pumping ??= this.#pump()
    })
  }

  sendOffsets(offsets: GuardedOffsets): Promise<void> {
    return handled(this.send([], { offsets }).then(() => undefined))
  }

  #aborted(why: string): Error {
    return coordinationError('TRANSACTION_ABORTED', `A transaction of '${this.#role}' was aborted: ${why}`, {
      role: this.#role,
    })
  }

  /** Runs a check. If it throws, the transaction is aborted, because the callback may not await the send that was refused. */
  #orDoom<T>(check: () => T): T {
    try {
      return check()
    } catch (error) {
      this.#failure ??= { error }
      throw error
    }
  }

  async #pump(): Promise<void> {
    try {
      // Calls of the same tick share their requests.
      await Promise.resolve()
      while (this.#waiting.length > 0) await this.#write(this.#waiting.splice(0))
    } finally {
      // In the same tick in which nothing waited any more, so that the next call starts a new pump.
      this.#pumping = undefined
    }
  }

  async #write(waiting: readonly WaitingCall[]): Promise<void> {
    const shared = await shareTransaction(waiting, this.#tools)
    if (shared.callCount === 0) return
    try {
      if (this.#failure !== undefined) throw this.#failure.error
      const entries = this.#tools.compressed(shared.entries)
      const resolveCalls = shared.reportAppended(await this.#transaction.write(entries, shared.offsets, this.#deadline))
      resolveCalls()
    } catch (error) {
      this.#failure ??= { error }
      shared.reject(await this.#tools.explain(error))
    }
  }
}

/** `transact` rejects with the failure as well, so a send that nobody awaits must not end the process as an unhandled rejection. */
function handled<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => undefined)
  return promise
}
