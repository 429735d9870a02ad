/**
 * Requests to the coordinator of a group or a transactional id: finds that broker, remembers it, and repeats each
 * request until a final response or the end of its time.
 *
 * Only for requests that are safe to repeat. A plain epoch bump is not: see `epoch-bump.ts`.
 */
import { type CoordinationError, isCoordinationError } from '../../base/errors.js'
import { entryOf } from '../../base/maps.js'
import type { Runtime } from '../../base/runtime.js'
import { askAnyBroker } from './any-broker.js'
import type { ApiName, ApiRequest, ApiResponse, Node } from './api-table.js'
import { type ChannelName, type ClusterConnection, RequestFailure } from './connection.js'
import { type Deadline, isPast, pause, requestDeadline } from './deadline.js'
import { type Attempted, type Disposition, dispositionOf, isUnknownTopic, refusalError } from './error-table.js'
import { permanentError, throwIfPermanent, timeoutText, Unanswered, unauthorizedError } from './failures.js'
import { metadataLagMs } from './metadata.js'
import { backoffMs, concurrentTransactionsDelayMs, failureToReport } from './retry.js'

export interface CoordinatorKey {
  readonly keyType: 'group' | 'transaction'
  readonly key: string
}

/** A final response, which the caller interprets, and what is known of earlier sendings of the same request. */
export interface Responded<A extends ApiName> {
  readonly response: ApiResponse<A>
  readonly disposition: Disposition
  readonly errorCode: number
  /**
   * An attempt was written and got no response: a late copy of it may still arrive (I9, unknown outcome).
   */
  readonly responseLost: boolean
  /**
   * An earlier sending may have been applied: its response was lost, or was one (15, 16) that a coordinator may give
   * after an append.
   */
  readonly appliedBefore: boolean
}

export interface FoundCoordinators {
  readonly groups: readonly { readonly node: Node; readonly ids: readonly string[] }[]
  /** The `UNAUTHORIZED` of each id that this client may not ask for. */
  readonly refused: ReadonlyMap<string, CoordinationError>
}

/** A FindCoordinator that is in flight. */
interface Search {
  readonly response: Promise<ApiResponse<'FindCoordinator'>>
  readonly deadline: number
}

export class Coordinators {
  readonly #connection: ClusterConnection
  readonly #runtime: Runtime
  readonly #requestTimeoutMs: () => number
  readonly #known = new Map<string, Node>()
  readonly #searches = new Map<string, Search>()
  readonly #lastErrorAt = new Map<string, number>()
  readonly #busySince = new Map<string, number>()
  #lastRefusal: { readonly error: CoordinationError; readonly at: number } | undefined

  constructor(connection: ClusterConnection, runtime: Runtime, requestTimeoutMs: () => number) {
    this.#connection = connection
    this.#runtime = runtime
    this.#requestTimeoutMs = requestTimeoutMs
  }

  /** Why a broker named no coordinator when it was last asked, if that was at `instant` (monotonic ms) or later. */
  refusalSince(instant: number): CoordinationError | undefined {
    return this.#lastRefusal !== undefined && this.#lastRefusal.at >= instant ? this.#lastRefusal.error : undefined
  }

  known(key: CoordinatorKey): Node | undefined {
    return this.#known.get(nameOf(key))
  }

  /** The coordinator of `key`: known, or looked up until the deadline. */
  async find(key: CoordinatorKey, attempted: Attempted, deadline: Deadline): Promise<Node> {
    const known = this.#known.get(nameOf(key))
    if (known !== undefined) return known
    let lastErrorCode: number | undefined
    let lastFailure: unknown
    for (let attempt = 0; ; attempt++) {
      deadline.signal?.throwIfAborted()
      try {
        const response = await this.#askWhere(key, this.requestDeadline(deadline))
        const disposition = dispositionOf('FindCoordinator', response.errorCode)
        if (disposition === 'ok') {
          this.#known.set(nameOf(key), response.node)
          return response.node
        }
        this.trackError(key)
        const refusal = refusalError('FindCoordinator', response.errorCode, attempted)
        if (disposition === 'permanent') throw refusal
        this.#lastRefusal = { error: refusal, at: this.#runtime.monotonicNow() }
        lastErrorCode = response.errorCode
      } catch (error) {
        if (!(error instanceof RequestFailure)) throw error
        this.trackError(key)
        throwIfPermanent(error, attempted)
        lastFailure = failureToReport(lastFailure, error, isPast(this.#runtime, deadline))
      }
      if (isPast(this.#runtime, deadline)) {
        throw new Unanswered(
          timeoutText(`Timed out finding the coordinator of ${key.keyType} '${key.key}'`, lastErrorCode, lastFailure),
          { responseLost: false, mayBeApplied: false, lastErrorCode },
          lastFailure,
        )
      }
      await pause(this.#runtime, backoffMs(this.#runtime, attempt), deadline)
    }
  }

  /**
   * Groups transactional ids by their coordinators. Asks once for the coordinators that are not known, and leaves out
   * the ids for which none is available now.
   *
   * @throws CoordinationError where no repetition could succeed.
   */
  async findAll(ids: readonly string[], deadline: Deadline): Promise<FoundCoordinators> {
    const keys = ids.filter((id) => !this.#known.has(nameOf(transactionKey(id))))
    const refused = keys.length > 0 ? await this.#findMissing(keys, deadline) : new Map<string, CoordinationError>()
    const byNode = new Map<number, { readonly node: Node; readonly ids: string[] }>()
    for (const id of ids) {
      const node = this.#known.get(nameOf(transactionKey(id)))
      if (node === undefined) continue
      entryOf(byNode, node.id, () => ({ node, ids: [] })).ids.push(id)
    }
    return { groups: [...byNode.values()], refused }
  }

  forget(key: CoordinatorKey): void {
    this.#known.delete(nameOf(key))
  }

  /** For a key that is no longer in use: also forgets its errors. */
  forgetAllOf(key: CoordinatorKey): void {
    for (const byName of [this.#known, this.#lastErrorAt, this.#busySince]) byName.delete(nameOf(key))
  }

  forgetNode(nodeId: number): void {
    for (const [name, { id }] of this.#known) if (id === nodeId) this.#known.delete(name)
  }

  trackError(key: CoordinatorKey): void {
    this.#lastErrorAt.set(nameOf(key), this.#runtime.monotonicNow())
  }

  /** Monotonic instant of the last error that the coordinator of `key` gave, if it ever did. */
  lastErrorAt(key: CoordinatorKey): number | undefined {
    return this.#lastErrorAt.get(nameOf(key))
  }

  /**
   * Since which monotonic instant the coordinator of `key` has rejected every request of `ask` with
   * CONCURRENT_TRANSACTIONS, if its last response was that.
   */
  busySince(key: CoordinatorKey): number | undefined {
    return this.#busySince.get(nameOf(key))
  }

  /** The deadline for the response to a request that is sent now. */
  requestDeadline(deadline: Deadline): number {
    return requestDeadline(this.#runtime, this.#requestTimeoutMs(), deadline)
  }

  /** Shares a request that is in flight, if that settles in time. */
  #askWhere({ keyType, key }: CoordinatorKey, expiresAt: number): Search['response'] {
    const name = nameOf({ keyType, key })
    const inFlight = this.#searches.get(name)
    if (inFlight !== undefined && inFlight.deadline <= expiresAt) return inFlight.response
    const request = { api: 'FindCoordinator', keyType, key } as const
    const response = askAnyBroker(this.#connection, this.#runtime, request, { expiresAt }).finally(() =>
      this.#searches.delete(name),
    )
    this.#searches.set(name, { response, deadline: expiresAt })
    return response
  }

  /** Returns the ids that were refused. */
  async #findMissing(keys: readonly string[], deadline: Deadline): Promise<ReadonlyMap<string, CoordinationError>> {
    const attempted = { operation: 'Describe', resource: `transactional ids such as '${keys[0]}'` }
    const refused = new Map<string, CoordinationError>()
    try {
      const response = await askAnyBroker(
        this.#connection,
        this.#runtime,
        { api: 'FindCoordinators', keyType: 'transaction', keys },
        { expiresAt: this.requestDeadline(deadline) },
      )
      for (const { key, errorCode, node } of response.coordinators) {
        const disposition = dispositionOf('FindCoordinators', errorCode)
        if (disposition === 'ok') this.#known.set(nameOf(transactionKey(key)), node)
        else if (disposition === 'permanent') {
          refused.set(key, unauthorizedError('FindCoordinators', errorCode, attempted))
        }
      }
    } catch (error) {
      if (!(error instanceof RequestFailure)) throw error
      throwIfPermanent(error, attempted)
    }
    return refused
  }

  #trackBusy(key: CoordinatorKey, isBusy: boolean): void {
    const name = nameOf(key)
    if (!isBusy) this.#busySince.delete(name)
    else if (!this.#busySince.has(name)) this.#busySince.set(name, this.#runtime.monotonicNow())
  }

  /**
   * Sends `request` to the coordinator of `key`, and repeats it while the response is `retry-now`, `retry-later` or
   * `find-again`, and for a short while when the response is an unknown topic. `errorCodeOf` picks the code that stands
   * for the response.
   *
   * @throws Unanswered when the deadline passes first. CoordinationError when no connection will ever succeed; if an
   * earlier attempt may have been applied, that error is the cause of an Unanswered.
   */
  async ask<A extends ApiName>(
    key: CoordinatorKey,
    channel: ChannelName,
    request: ApiRequest<A> & { readonly api: A },
    errorCodeOf: (response: ApiResponse<A>) => number,
    attempted: Attempted,
    deadline: Deadline,
  ): Promise<Responded<A>> {
    let responseLost = false
    let mayBeApplied = false
    let busy = 0
    let lastErrorCode: number | undefined
    let lastFailure: unknown
    const believedAt = this.#runtime.monotonicNow() + (deadline.unknownTopicMs ?? metadataLagMs)
    for (let attempt = 0; ; attempt++) {
      let delayMs: number
      try {
        if (isPast(this.#runtime, deadline)) {
          throw new Unanswered(
            timeoutText(
              `${request.api} for ${attempted.resource} timed out${attempt === 0 ? ' before it could be sent' : ''}`,
              lastErrorCode,
              lastFailure,
            ),
            { responseLost, mayBeApplied, lastErrorCode },
            lastFailure,
          )
        }
        // A known coordinator is asked in this tick, so that the caller can work while the request is in flight.
        const node = this.#known.get(nameOf(key)) ?? (await this.find(key, attempted, deadline))
        const timeoutMs = deadline.replicationTimeoutMs ?? this.#requestTimeoutMs()
        const response = await this.#connection.request<A>(node, channel, request, {
          expiresAt: requestDeadline(this.#runtime, timeoutMs, deadline),
          isRenewal: deadline.isRenewal,
        })
        const errorCode = errorCodeOf(response)
        const disposition = dispositionOf(request.api, errorCode)
        this.#trackBusy(key, disposition === 'retry-now')
        if (disposition === 'retry-now') {
          delayMs = concurrentTransactionsDelayMs(busy++)
        } else if (disposition === 'find-again' || disposition === 'retry-later') {
          this.trackError(key)
          // A coordinator that lost its log's leadership in mid-append returns 15 or 16, and the record may yet be
          // kept.
          mayBeApplied = true
          if (disposition === 'find-again') this.forget(key)
          delayMs = backoffMs(this.#runtime, attempt)
        } else if (isUnknownTopic(errorCode) && this.#runtime.monotonicNow() < believedAt) {
          // The coordinator may hear of a new topic later than the other brokers.
          delayMs = Math.min(backoffMs(this.#runtime, attempt), believedAt - this.#runtime.monotonicNow())
        } else {
          return { response, disposition, errorCode, responseLost, appliedBefore: mayBeApplied }
        }
        lastErrorCode = errorCode
      } catch (error) {
        if (error instanceof Unanswered) {
          lastErrorCode ??= error.lastErrorCode
          throw new Unanswered(error.message, { responseLost, mayBeApplied, lastErrorCode }, error.cause)
        }
        const failure = error instanceof RequestFailure ? permanentError(error, attempted) : error
        if (failure !== undefined) {
          // No further sending can settle whether an earlier one was applied (I9, unknown outcome).
          if (!mayBeApplied || !isCoordinationError(failure)) throw failure
          throw new Unanswered(failure.message, { responseLost, mayBeApplied, lastErrorCode }, failure)
        }
        if (error instanceof RequestFailure && error.written) responseLost = mayBeApplied = true
        if (error instanceof RequestFailure && error.written && error.kind === 'timeout') deadline.onNoResponse?.()
        this.trackError(key)
        this.forget(key)
        lastFailure = failureToReport(lastFailure, error, isPast(this.#runtime, deadline))
        delayMs = backoffMs(this.#runtime, attempt)
      }
      if (isPast(this.#runtime, deadline)) {
        throw new Unanswered(
          timeoutText(`${request.api} for ${attempted.resource} timed out`, lastErrorCode, lastFailure),
          { responseLost, mayBeApplied, lastErrorCode },
          lastFailure,
        )
      }
      await pause(this.#runtime, delayMs, deadline)
    }
  }
}

export function transactionKey(role: string): CoordinatorKey {
  return { keyType: 'transaction', key: role }
}

function nameOf(key: CoordinatorKey): string {
  return `${key.keyType}:${key.key}`
}
