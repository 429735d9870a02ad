/**
 * Sends users' records in call order, even across terms of the member's own role, each of which has a new token.
 *
 * A call whose term ended before its commit is retried in the next term. If a commit got no response, the next term's
 * epoch bump makes Kafka commit or abort that transaction. Its outcome is then read from a partition that it wrote to.
 */

import { type Deferred, deferred } from '../../base/deferred.js'
import { isCoordinationError } from '../../base/errors.js'
import { messageCount, type PreparedCall, type Term } from '../../client/internals.js'
import type { AppendedRecord, Outcome } from '../../cluster/read/outcome.js'
import type { RecordPosition, Sendable, SendOptions } from '../../index.js'
import { type EntityRecords, restamped } from './entity-records.js'
import type { EntityTerm } from './membership.js'
import type { RoleTerms } from './role-terms.js'
import type { Traffic } from './traffic.js'

export interface SendsOptions {
  readonly terms: Pick<RoleTerms, 'current' | 'lastToken' | 'next'>
  readonly records: EntityRecords
  readonly traffic: Traffic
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

interface Call {
  readonly prepared: PreparedCall
  readonly term: EntityTerm
  readonly signal: AbortSignal
  readonly number: number
  /** The partitions and offsets at which the last attempt appended the records. */
  appended: Positions
  /** The `COMMIT_UNKNOWN` error of an attempt that may have been committed. */
  doubt: Error | undefined
}

interface HeldCall extends Call, Deferred<Positions> {}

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

  constructor(options: SendsOptions) {
    this.#options = options
  }

  get progress(): SendProgress {
    return { begun: this.#calls, settled: this.#calls - this.#inFlight - this.#waiting.length - this.#inDoubt.length }
  }

  /** Commits records for an entity. `signal` aborts when the member loses its lease, which rejects a queued call. */
  send(given: Sendable, options: SendOptions, term: EntityTerm, signal: AbortSignal): Promise<Positions> {
    try {
      const { records, terms, traffic } = this.#options
      const { current: roleTerm, lastToken } = terms
      signal.throwIfAborted()
      if (lastToken === undefined) throw new Error(`'${term.name}' sends before its member has joined`)
      const prepared = records.prepare(given, options, records.stampOf(term, lastToken))
      traffic.count(term.name, messageCount(prepared), prepared.bytes)
      const call = { prepared, term, signal, number: this.#calls++, appended: [], doubt: undefined }
      const isInOrder = !this.#isResuming && (roleTerm === this.#roleTerm || this.#inFlight === 0)
      return roleTerm !== undefined && isInOrder ? this.#write(roleTerm, call, prepared) : this.#postpone(call)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /** Rejects every queued call whose signal has aborted. */
  dropAborted(): void {
    this.#options.records.forgetStamps()
    for (const call of this.#waiting.splice(0)) this.#hold(call)
  }

  /** Resolves when no call is in flight. Calls that wait for the next term do not count. */
  async settled(): Promise<void> {
    if (this.#inFlight === 0) return
    this.#settled ??= deferred()
    await this.#settled.promise
  }

  #write(roleTerm: Term, call: Call, prepared: PreparedCall): Promise<Positions> {
    const noteAppended = (positions: Positions): void => {
      call.appended = positions
    }
    this.#roleTerm = roleTerm
    this.#inFlight += 1
    call.term.countSends?.(1)
    return roleTerm
      .sendPrepared(() => prepared, noteAppended)
      .then(
        (positions) => {
          this.#noteSettled(call)
          return positions
        },
        (error: unknown) => {
          this.#noteSettled(call)
          if (roleTerm.ended === undefined) throw call.doubt ?? error
          return this.#postpone(call, isCoordinationError(error, 'COMMIT_UNKNOWN') ? error : undefined)
        },
      )
  }

  async #postpone(call: Call, doubt?: Error): Promise<Positions> {
    const held: HeldCall = { ...call, doubt: doubt ?? call.doubt, ...deferred<Positions>() }
    if (doubt === undefined) this.#hold(held)
    else {
      this.#inDoubt.push(held)
      void this.#resume()
    }
    call.term.countSends?.(1)
    return await held.promise.finally(() => call.term.countSends?.(-1))
  }

  #noteSettled({ term }: Call): void {
    term.countSends?.(-1)
    this.#inFlight -= 1
    if (this.#inFlight > 0) return
    this.#settled?.resolve()
    this.#settled = undefined
  }

  #hold(call: HeldCall): void {
    const { signal } = call
    if (signal.aborted) {
      call.reject(call.doubt ?? signal.reason)
      return
    }
    this.#waiting.push(call)
    void this.#resume()
  }

  async #resume(): Promise<void> {
    if (this.#isResuming) return
    this.#isResuming = true
    await this.settled()
    if (this.#roleTerm !== undefined) await this.#inquire(this.#roleTerm, this.#inDoubt.splice(0))
    try {
      const roleTerm = await this.#options.terms.next()
      for (const call of this.#waiting.splice(0).sort((a, b) => a.number - b.number)) {
        const stamp = this.#options.records.stampOf(call.term, roleTerm.token)
        this.#write(roleTerm, call, restamped(call.prepared, stamp)).then(call.resolve, call.reject)
      }
    } catch (error) {
      for (const { reject, doubt } of this.#waiting.splice(0)) reject(doubt ?? error)
    }
    this.#isResuming = false
  }

  /** Settles or repeats the calls of a transaction whose commit was not answered. */
  async #inquire({ token }: Term, calls: readonly HeldCall[]): Promise<void> {
    const { producerId, producerEpoch } = token
    // A transaction commits or aborts as a whole, so reading back any one of its records shows the outcome. Try one
    // record of each topic, because this client may lack READ permission on some of them.
    const byTopic = new Map(calls.flatMap(({ appended }) => appended.map((position) => [position.topic, position])))
    const outcome = await Promise.any(
      [...byTopic.values()].map(({ topic, partition, offset }) =>
        this.#options.outcomeOf({ topic, partition, offset, producerId, producerEpoch }),
      ),
    ).catch(() => undefined)
    for (const call of calls) {
      if (outcome === 'aborted' && call.appended.length > 0) call.doubt = undefined
      if (outcome === 'committed') call.resolve(call.appended)
      // If `byTopic` is empty, the transaction held only consumer offsets, and its outcome cannot be read. Committing
      // the same offsets twice is harmless, so its calls are retried like those of an aborted transaction.
      else if (outcome === 'aborted' || byTopic.size === 0) this.#hold(call)
      else call.reject(call.doubt)
    }
  }
}
