/**
 * Sends lookups, epoch bumps and seals on the `mint` channel. Callers hold a lock, so each broker has one request in
 * flight. A plain bump is written in the tick of its call or not at all, and is never repeated (I10, fresh knowledge).
 * The caller decides whether to bump in the tick in which a lookup's response arrives.
 */

import { entryOf } from '../../base/maps.js'
import type { Runtime } from '../../base/runtime.js'
import type { Node, TransactionDescription } from './api-table.js'
import { type ClusterConnection, RequestFailure } from './connection.js'
import { type Coordinators, type Responded, transactionKey } from './coordinator.js'
import { type Deadline, type Waiting, waitWithin } from './deadline.js'
import { dispositionOf, ownCode, refusalError } from './error-table.js'
import { OperatingFailure, throwIfPermanent } from './failures.js'
import { type RetryRules, retry } from './retry.js'
import { type DescribedIds, settleUnknownIds } from './unknown-ids.js'

/** A producer id with its epoch, as InitProducerId returns them. */
export interface ProducerIdAndEpoch {
  readonly producerId: bigint
  readonly producerEpoch: number
}

/** What the coordinator reported about a role, and when (monotonic ms). */
export interface TransactionLookup extends ProducerIdAndEpoch {
  /** False when the coordinator does not know the transactional id (105). */
  readonly found: boolean
  readonly state: string
  readonly partitions: readonly string[]
  /** When the last transaction began, by the coordinator's clock; -1 if none has since the last epoch bump. */
  readonly startTimeMs: bigint
  readonly sentAt: number
  readonly respondedAt: number
  /**
   * When the last request was sent, if the lookup took several. Its freshness counts from then (I10, fresh knowledge).
   */
  readonly repeatedAt?: number
}

export type BumpOutcome =
  | { readonly kind: 'bumped'; readonly idAndEpoch: ProducerIdAndEpoch }
  /** The coordinator is finishing another transaction: repeat the lookup. */
  | { readonly kind: 'repeat-lookup' }
  /** Repeat the lookup after a back-off. The epoch was not bumped, unless `unknown`: then the response was lost. */
  | { readonly kind: 'failed'; readonly unknown: boolean; readonly cause: unknown }

/** Seals go before challenges in the queue for the lock. */
export type LockPriority = 'seal' | 'challenge'

/** The operation that `UNAUTHORIZED` names if the caller has no permission on the id. WRITE includes DESCRIBE. */
type NeededPermission = 'Describe' | 'Write'

interface LockWaiter {
  readonly priority: LockPriority
  readonly lock: Waiting<void>
  readonly prepare: () => void
}

interface LockQueue {
  taken: boolean
  readonly waiting: LockWaiter[]
  /** The round trips of the last lookups since a failure, in ms, the newest last. */
  lookupsMs: readonly number[]
}

/** One or two held-up lookups must not loosen the limit (I10, fresh knowledge), but a slow cluster must. */
const rememberedLookups = 3

/** The parts of a `Cluster` that are made before its `EpochBumps`. */
interface ClusterParts {
  readonly connection: ClusterConnection
  readonly coordinators: Coordinators
  readonly runtime: Runtime
}

/** Hands out the lock of the `mint` channel of each broker. */
export class EpochBumps {
  /**
   * The result of this process's last epoch bump for each id, until a lease is committed under it. It keeps the process
   * from taking its own bump for a stranger's.
   */
  readonly unusedEpochs: Map<string, ProducerIdAndEpoch> = new Map()
  readonly #cluster: ClusterParts
  readonly #queues = new Map<number, LockQueue>()

  constructor(cluster: ClusterParts) {
    this.#cluster = cluster
  }

  /**
   * Finds the role's coordinator and dials it, so that the next holder of the lock need not. A failure is left to that
   * holder.
   */
  prepare(role: string, deadline: Deadline): void {
    const dial = (node: Node): void => {
      for (const channel of ['mint', 'work'] as const) this.#cluster.connection.dialAhead?.(node, channel, deadline)
    }
    this.#coordinatorOf(role, 'Write', deadline).then(dial, () => undefined)
  }

  /**
   * Waits for the `mint` channel of the role's coordinator. The caller must `release()` the lock. `prepare` is called
   * when the previous holder sends its epoch bump and is nearly done: start there what needs no lock.
   */
  async takeLock(
    role: string,
    priority: LockPriority,
    deadline: Deadline,
    prepare: () => void = () => {},
    permission: NeededPermission = 'Write',
  ): Promise<BumpLock> {
    const node = await this.#coordinatorOf(role, permission, deadline)
    deadline.signal?.throwIfAborted()
    const queue = entryOf(this.#queues, node.id, () => ({ taken: false, waiting: [], lookupsMs: [] }))
    if (queue.taken) await this.#wait(queue, priority, deadline, prepare)
    else queue.taken = true
    return new BumpLock(this.#cluster, role, node, queue, () => this.#passOn(queue))
  }

  /**
   * A separate lookup of a role, repeated until the coordinator responds.
   *
   * @throws the last failure, when the deadline passes first.
   */
  async describeTransaction(
    role: string,
    deadline: Deadline,
    permission: NeededPermission = 'Describe',
  ): Promise<TransactionLookup> {
    return await retry(this.#cluster.runtime, deadline, repeatLookups, async () => {
      const lock = await this.takeLock(role, 'challenge', deadline, undefined, permission)
      return await lock.describeTransaction(deadline).finally(() => lock.release())
    })
  }

  #coordinatorOf(role: string, operation: NeededPermission, deadline: Deadline): Promise<Node> {
    const attempted = { operation, resource: `transactional id '${role}'` }
    return this.#cluster.coordinators.find(transactionKey(role), attempted, deadline)
  }

  async #wait(queue: LockQueue, priority: LockPriority, deadline: Deadline, prepare: () => void): Promise<void> {
    const late = (): Error =>
      new LookupFailure('Timed out behind other requests to the transaction coordinator; try again')
    const waiter: LockWaiter = { priority, lock: waitWithin(this.#cluster.runtime, deadline, late), prepare }
    const firstChallenge = queue.waiting.findIndex((other) => other.priority === 'challenge')
    if (priority === 'seal' && firstChallenge >= 0) queue.waiting.splice(firstChallenge, 0, waiter)
    else queue.waiting.push(waiter)
    try {
      await waiter.lock.ended
    } catch (error) {
      const place = queue.waiting.indexOf(waiter)
      if (place >= 0) queue.waiting.splice(place, 1)
      // The lock was handed over after this wait had ended: pass it on.
      else this.#passOn(queue)
      throw error
    }
  }

  #passOn(queue: LockQueue): void {
    const next = queue.waiting.shift()
    if (next === undefined) queue.taken = false
    else next.lock.resolve()
  }
}

/** A lookup that got no response, or a retriable error code. */
export class LookupFailure extends OperatingFailure {
  override readonly name = 'LookFailure'

  constructor(message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
  }
}

/** Lets `retry` repeat a step after a `LookupFailure` only. */
export const repeatLookups: RetryRules = {
  check(error) {
    if (!(error instanceof LookupFailure)) throw error
  },
}

/** Exclusive use of a broker's `mint` channel until it is released. */
export class BumpLock {
  readonly #cluster: ClusterParts
  readonly #role: string
  readonly #node: Node
  readonly #queue: LockQueue
  #release: (() => void) | undefined

  constructor(cluster: ClusterParts, role: string, node: Node, queue: LockQueue, release: () => void) {
    this.#cluster = cluster
    this.#role = role
    this.#node = node
    this.#queue = queue
    this.#release = release
  }

  /** Round trip of the fastest recent lookup at this broker, in ms; undefined before the first. */
  get fastestLookupMs(): number | undefined {
    const { lookupsMs } = this.#queue
    return lookupsMs.length === 0 ? undefined : Math.min(...lookupsMs)
  }

  /** Releases the lock. A second call does nothing. */
  release(): void {
    this.#release?.()
    this.#release = undefined
  }

  /**
   * Asks the coordinator once what it knows of the role.
   *
   * @throws LookupFailure when it may be asked again; CoordinationError when no repetition could succeed.
   */
  async describeTransaction(deadline: Deadline): Promise<TransactionLookup> {
    const attempted = { operation: 'Describe', resource: `transactional id '${this.#role}'` }
    deadline.signal?.throwIfAborted()
    const sentAt = this.#cluster.runtime.monotonicNow()
    let described: DescribedIds
    try {
      const options = { expiresAt: this.#cluster.coordinators.requestDeadline(deadline) }
      const request = { api: 'DescribeTransactions', transactionalIds: [this.#role] } as const
      const response = await this.#cluster.connection.request(this.#node, 'mint', request, options)
      described = await settleUnknownIds(this.#cluster, this.#node, 'mint', response, options)
    } catch (error) {
      if (!(error instanceof RequestFailure)) throw error
      this.#forgetCoordinator()
      throwIfPermanent(error, attempted)
      throw new LookupFailure(`The transaction coordinator of '${this.#role}' did not respond: ${error.message}`, error)
    }
    const respondedAt = this.#cluster.runtime.monotonicNow()
    const { transactions, repeatedAt } = described
    const description = transactions.find(({ transactionalId }) => transactionalId === this.#role)
    if (description === undefined)
      throw new LookupFailure(`The coordinator's response does not include '${this.#role}'`)
    const disposition = dispositionOf('DescribeTransactions', description.errorCode)
    if (disposition === 'ok' || disposition === 'absent') {
      const roundTrip = respondedAt - (repeatedAt ?? sentAt)
      this.#queue.lookupsMs = [...this.#queue.lookupsMs, roundTrip].slice(-rememberedLookups)
      const lookup = transactionLookup(description, disposition === 'ok', sentAt, respondedAt)
      return repeatedAt === undefined ? lookup : { ...lookup, repeatedAt }
    }
    const refusal = refusalError('DescribeTransactions', description.errorCode, attempted)
    if (disposition === 'permanent') throw refusal
    this.#forgetCoordinator()
    throw new LookupFailure(refusal.message, refusal)
  }

  /**
   * Sends one epoch bump in this tick, or nothing where the channel is not idle (I10, fresh knowledge). Never repeated:
   * each would depose again. It is a plain one, unless `expected` is given.
   *
   * @throws CoordinationError when no epoch bump can succeed.
   */
  async bump(transactionTimeoutMs: number, expiresAt: number, expected?: ProducerIdAndEpoch): Promise<BumpOutcome> {
    const attempted = { operation: 'Write', resource: `transactional id '${this.#role}'` }
    try {
      const inFlight = this.#cluster.connection.request(
        this.#node,
        'mint',
        {
          api: 'InitProducerId',
          transactionalId: this.#role,
          transactionTimeoutMs,
          producerId: expected?.producerId ?? -1n,
          producerEpoch: expected?.producerEpoch ?? -1,
        },
        { expiresAt, onlyIfIdle: true },
      )
      this.#queue.waiting[0]?.prepare()
      const response = await inFlight
      const disposition = dispositionOf('InitProducerId', response.errorCode)
      if (disposition === 'ok') return { kind: 'bumped', idAndEpoch: idAndEpochOf(response) }
      if (disposition === 'retry-now') return { kind: 'repeat-lookup' }
      const refusal = refusalError('InitProducerId', response.errorCode, attempted)
      if (disposition === 'permanent') throw refusal
      this.#forgetCoordinator()
      return { kind: 'failed', unknown: false, cause: refusal }
    } catch (error) {
      if (!(error instanceof RequestFailure)) throw error
      this.#forgetCoordinator()
      throwIfPermanent(error, attempted)
      return { kind: 'failed', unknown: error.written, cause: error }
    }
  }

  #forgetCoordinator(): void {
    this.#queue.lookupsMs = []
    this.#cluster.coordinators.trackError(transactionKey(this.#role))
    this.#cluster.coordinators.forget(transactionKey(this.#role))
  }
}

/**
 * A conditional epoch bump: it succeeds only if `expected`, an epoch that this caller alone holds, is current (I3, own
 * token). It serves as the second bump after a plain one, and as the seal. It is repeated until the coordinator
 * responds, which is safe: a repetition of a success returns the same new epoch. Returns undefined if we were already
 * fenced, or if the coordinator no longer knows the producer id.
 *
 * @throws Unanswered when the deadline passes first.
 */
export async function bumpExpecting(
  coordinators: Coordinators,
  role: string,
  expected: ProducerIdAndEpoch,
  transactionTimeoutMs: number,
  deadline: Deadline,
): Promise<ProducerIdAndEpoch | undefined> {
  const attempted = { operation: 'Write', resource: `transactional id '${role}'` }
  const responded: Responded<'InitProducerId'> = await coordinators.ask(
    transactionKey(role),
    'mint',
    {
      api: 'InitProducerId',
      transactionalId: role,
      transactionTimeoutMs,
      producerId: expected.producerId,
      producerEpoch: expected.producerEpoch,
    },
    ownCode,
    attempted,
    deadline,
  )
  if (responded.disposition === 'ok') return idAndEpochOf(responded.response)
  if (responded.disposition === 'fenced') return undefined
  throw refusalError('InitProducerId', responded.errorCode, attempted)
}

export function transactionLookup(
  { state, producerId, producerEpoch, topics, startTimeMs }: TransactionDescription,
  found: boolean,
  sentAt: number,
  respondedAt: number,
): TransactionLookup {
  const partitions = topics.flatMap(({ topic, partitions: indexes }) => indexes.map((index) => `${topic}-${index}`))
  return { found, state, producerId, producerEpoch, partitions, startTimeMs, sentAt, respondedAt }
}

function idAndEpochOf({ producerId, producerEpoch }: ProducerIdAndEpoch): ProducerIdAndEpoch {
  return { producerId, producerEpoch }
}
