/**
 * Keeps progress, which is a note or offsets, from passing a role's `send` that has failed in a stall of Kafka.
 *
 * While another call may store progress, such a send runs once more, ahead of the later calls. The tries are limited,
 * because a call that can never meet its deadline would hold up all others, and `resign`, for ever.
 *
 * A second failure does not end the term, because a caller that handles the failure would lose each term to it.
 */
import { isCoordinationError } from '../base/errors.js'
import type { Runtime } from '../base/runtime.js'
import type { TermView } from './term-view.js'

interface TriedCall {
  readonly storesProgress: boolean
  readonly beganAt: number
}

export class SecondTry {
  /** The unsettled calls of `send` and `note` that store progress. */
  storing = 0
  /** The unsettled calls of `transact`. What they store is not known before they run. */
  transacts = 0
  readonly #runtime: Runtime
  readonly #term: TermView
  readonly #transactsAborted: AbortSignal
  readonly #ranAgain = new WeakSet<TriedCall>()
  readonly #lookedUpAgain = new WeakSet<TriedCall>()
  /** From the failure of a second try until a send commits. Further second tries would only double each wait. */
  #isFutile = false

  constructor(runtime: Runtime, term: TermView, transactsAborted: AbortSignal) {
    this.#runtime = runtime
    this.#term = term
    this.#transactsAborted = transactsAborted
  }

  queued(call: TriedCall): void {
    if (call.storesProgress) this.storing += 1
  }

  settled(call: TriedCall, isCommitted: boolean): void {
    if (call.storesProgress) this.storing -= 1
    if (isCommitted) this.#isFutile = false
  }

  /** Whether the calls of a transaction that has failed run again. */
  grantsTransaction(calls: readonly TriedCall[], error: unknown): boolean {
    if (!this.#isStall(error)) return false
    this.#isFutile ||= calls.some((call) => this.#ranAgain.has(call))
    if (this.#isFutile || !calls.some((call) => this.#mayBePassed(call))) return false
    for (const call of calls) this.#ranAgain.add(call)
    return true
  }

  /** A lookup gives up much sooner than a transaction, so it is repeated until the call is one lease old. */
  grantsLookup(call: TriedCall, error: unknown): boolean {
    if (!this.#isStall(error)) return false
    const ageMs = this.#runtime.monotonicNow() - call.beganAt
    this.#isFutile ||= this.#lookedUpAgain.has(call) && ageMs >= this.#term.won.policy.leaseMs
    if (this.#isFutile || !this.#mayBePassed(call)) return false
    this.#lookedUpAgain.add(call)
    return true
  }

  /** Any doubt about a write has ended the term (I9, unknown outcome), so a second try writes nothing twice. */
  #isStall(error: unknown): boolean {
    const isOfKafka = isCoordinationError(error, 'TRANSACTION_ABORTED') || isCoordinationError(error, 'TRANSPORT')
    return isOfKafka && error.retriable !== false && this.#term.state.isUp
  }

  #mayBePassed(call: TriedCall): boolean {
    return this.storing > (call.storesProgress ? 1 : 0) || (this.transacts > 0 && !this.#transactsAborted.aborted)
  }
}
