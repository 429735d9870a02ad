/**
 * Sends users' records in call order, even across terms of the member's own role, each of which has a new token.
 *
 * A call whose term ended before its commit is retried in the next term. If a commit got no response, the next term's
 * epoch bump makes Kafka commit or abort that transaction. Its outcome is then read from a partition that it wrote to.
 */

import { rejectedWithCallerLines } from '../../base/caller-lines.js'
import { type Deferred, deferred } from '../../base/deferred.js'
import { isCoordinationError } from '../../base/errors.js'
import {
  type Backlog,
  type Caller,
  callOfKept,
  type EncodedStamp,
  kept,
  memoryOf,
  messageCount,
  noOptions,
  type PreparedCall,
  type PreparedSend,
  type Settle,
  type Term,
} from '../../client/internals.js'
import type { RecordPosition, Sendable, SendOptions } from '../../index.js'
import type { AppendedRecord, Outcome } from '../../topics/read/outcome.js'
import type { EntityRecords } from './entity-records.js'
import type { EntityTerm } from './membership.js'
import type { RoleTerms } from './role-terms.js'
import type { Traffic } from './traffic.js'

export interface SendsOptions {
  readonly terms: Pick<RoleTerms, 'current' | 'lastToken' | 'next'>
  readonly records: EntityRecords
  readonly traffic: Traffic
  readonly backlog: Backlog
  readonly outcomeOf: (record: AppendedRecord) => Promise<Outcome>
}

/**
 * How many `send` calls have begun and settled so far. If `settled` is still below the
 * `begun` of an earlier sample, some call has been waiting since that sample.
 */
export interface SendProgress {
  readonly begun: number
  readonly settled: number
}

type Positions = readonly RecordPosition[]

/** Told how each attempt of a call ends. */
interface Attempts {
  committed(call: Call, positions: Positions): void
  failed(call: Call, error: unknown, readBack: () => PreparedCall): void
}

const noPositions: Positions = []

/** A call of an entity. It is the caller of each of its attempts. */
class Call implements Caller {
  /** The partitions and offsets at which the last attempt appended the records. */
  positions = noPositions
  /** The `COMMIT_UNKNOWN` error of an attempt that may have been committed. */
  doubt: Error | undefined
  readonly term: EntityTerm
  readonly signal: AbortSignal
  readonly number: number
  readonly settle: Settle
  readonly fail: (reason: unknown) => void
  readonly #attempts: Attempts

  constructor(attempts: Attempts, fields: Pick<Call, 'term' | 'signal' | 'number' | 'settle' | 'fail'>) {
    this.#attempts = attempts
    this.term = fields.term
    this.signal = fields.signal
    this.number = fields.number
    this.settle = fields.settle
    this.fail = fields.fail
  }

  appended(positions: Positions): void {
    this.positions = positions
  }

  resolve(positions: Positions): void {
    this.#attempts.committed(this, positions)
  }

  reject(error: unknown, readBack: () => PreparedCall): void {
    this.#attempts.failed(this, error, readBack)
  }
}

/** A call between two terms, with its records. */
interface HeldCall {
  readonly call: Call
  readonly prepared: PreparedCall
}

export class Sends {
  readonly #options: SendsOptions
  #calls = 0
  // The term of the member's role in which the calls in flight were sent. A call made in a newer term is queued until
  // they have settled, because they may need a retry, and it must not overtake them.
  #roleTerm: Term | undefined
  #inFlight = 0
  #settled: Deferred<void> | undefined
  #waiting: HeldCall[] = []
  /** The calls of the one transaction whose commit was not answered. */
  readonly #inDoubt: HeldCall[] = []
  #isResuming = false
  readonly #attempts: Attempts = {
    committed: (call, positions) => {
      this.#noteSettled()
      this.#end(call, positions)
    },
    failed: (call, error, readBack) => this.#noteFailure(call, error, readBack),
  }

  constructor(options: SendsOptions) {
    this.#options = options
  }

  get progress(): SendProgress {
    return { begun: this.#calls, settled: this.#calls - this.#inFlight - this.#waiting.length - this.#inDoubt.length }
  }

  /** Commits records for an entity. `signal` aborts when the member loses its lease, which rejects a queued call. */
  send(given: Sendable, options: SendOptions, term: EntityTerm, signal: AbortSignal): Promise<Positions> {
    try {
      const { records, backlog } = this.#options
      signal.throwIfAborted()
      const prepared = records.prepare(given, options, this.#stampOf(term))
      if (term.hasSends !== false && backlog.isFullFor(prepared)) return backlog.refuse()
      return this.#add(prepared, term, signal)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  prepare(given: Sendable, term: EntityTerm): readonly PreparedSend[] {
    return kept(this.#options.records.prepare(given, noOptions, this.#stampOf(term))).sends
  }

  sendPrepared(sends: readonly PreparedSend[], term: EntityTerm, signal: AbortSignal): Promise<Positions> {
    return signal.aborted
      ? Promise.reject(signal.reason)
      : this.#add(callOfKept(sends, this.#stampOf(term)), term, signal)
  }

  /** Rejects every queued call whose signal has aborted. */
  dropAborted(): void {
    this.#options.records.forgetStamps()
    for (const held of this.#takeWaiting()) this.#hold(held)
  }

  /** Resolves when no call is in flight. Calls that wait for the next term do not count. */
  async settled(): Promise<void> {
    if (this.#inFlight === 0) return
    this.#settled ??= deferred()
    await this.#settled.promise
  }

  #stampOf(term: EntityTerm): EncodedStamp {
    const { records, terms } = this.#options
    if (terms.lastToken === undefined) throw new Error(`'${term.name}' sends before its member has joined`)
    return records.stampOf(term, terms.lastToken)
  }

  #add(prepared: PreparedCall, term: EntityTerm, signal: AbortSignal): Promise<Positions> {
    const { terms, traffic } = this.#options
    const roleTerm = terms.current
    traffic.count(term.name, messageCount(prepared), prepared.bytes)
    return new Promise((settle, fail) => {
      const call = new Call(this.#attempts, { term, signal, number: this.#calls++, settle, fail })
      term.countSends?.(1)
      const isInOrder = !this.#isResuming && (roleTerm === this.#roleTerm || this.#inFlight === 0)
      if (roleTerm !== undefined && isInOrder) this.#write(roleTerm, call, prepared)
      else this.#hold({ call, prepared: kept(prepared) })
    })
  }

  #write(roleTerm: Term, call: Call, prepared: PreparedCall): void {
    this.#roleTerm = roleTerm
    this.#inFlight += 1
    roleTerm.sendPrepared(prepared, call)
  }

  #noteFailure(call: Call, error: unknown, readBack: () => PreparedCall): void {
    this.#noteSettled()
    if (this.#roleTerm?.ended === undefined) this.#end(call, rejectedWithCallerLines(call.doubt ?? error))
    else if (isCoordinationError(error, 'COMMIT_UNKNOWN')) {
      call.doubt = error
      this.#inDoubt.push({ call, prepared: readBack() })
      void this.#resume()
    } else if (call.signal.aborted) this.#fail(call, call.signal.reason)
    else this.#hold({ call, prepared: readBack() })
  }

  /** `reason` is that of a signal, which callers recognise by its identity. */
  #fail(call: Call, reason: unknown): void {
    call.term.countSends?.(-1)
    if (call.doubt === undefined) call.fail(reason)
    else call.settle(rejectedWithCallerLines(call.doubt))
  }

  #end(call: Call, outcome: Positions | Promise<never>): void {
    call.term.countSends?.(-1)
    call.settle(outcome)
  }

  #noteSettled(): void {
    this.#inFlight -= 1
    if (this.#inFlight > 0) return
    this.#settled?.resolve()
    this.#settled = undefined
  }

  #hold(held: HeldCall): void {
    const { call, prepared } = held
    const { signal } = call
    if (signal.aborted) {
      this.#fail(call, signal.reason)
      return
    }
    this.#waiting.push(held)
    this.#options.backlog.bytes += memoryOf(prepared)
    void this.#resume()
  }

  #takeWaiting(): HeldCall[] {
    for (const { prepared } of this.#waiting) this.#options.backlog.bytes -= memoryOf(prepared)
    return this.#waiting.splice(0)
  }

  async #resume(): Promise<void> {
    if (this.#isResuming) return
    this.#isResuming = true
    await this.settled()
    if (this.#roleTerm !== undefined) await this.#inquire(this.#roleTerm, this.#inDoubt.splice(0))
    const [next] = await Promise.allSettled([this.#options.terms.next()])
    // Before the calls are written, because one that fails at once has to resume again.
    this.#isResuming = false
    for (const { call, prepared } of this.#takeWaiting().sort((a, b) => a.call.number - b.call.number)) {
      if (next.status === 'rejected') this.#fail(call, next.reason)
      else
        this.#write(next.value, call, {
          ...prepared,
          stamp: this.#options.records.stampOf(call.term, next.value.token),
        })
    }
  }

  /** Settles or repeats the calls of a transaction whose commit was not answered. */
  async #inquire({ token }: Term, calls: readonly HeldCall[]): Promise<void> {
    const { producerId, producerEpoch } = token
    // A transaction commits or aborts as a whole, so reading back any one of its records shows the outcome. Try one
    // record of each topic, because this client may lack READ permission on some of them.
    const byTopic = new Map(calls.flatMap(({ call }) => call.positions.map((position) => [position.topic, position])))
    const outcome = await Promise.any(
      [...byTopic.values()].map(({ topic, partition, offset }) =>
        this.#options.outcomeOf({ topic, partition, offset, producerId, producerEpoch }),
      ),
    ).catch(() => undefined)
    for (const held of calls) {
      const { call } = held
      if (outcome === 'aborted' && call.positions.length > 0) call.doubt = undefined
      if (outcome === 'committed') this.#end(call, call.positions)
      // If `byTopic` is empty, the transaction held only consumer offsets, and its outcome cannot be read. Committing
      // the same offsets twice is harmless, so its calls are retried like those of an aborted transaction.
      else if (outcome === 'aborted' || byTopic.size === 0) this.#hold(held)
      else this.#fail(call, call.doubt)
    }
  }
}
