/**
 * Detects that the broker cannot finish a term's last transaction: the coordinator has returned
 * CONCURRENT_TRANSACTIONS for too long, and a lookup shows a transaction that is being finished.
 *
 * What it finds becomes the cause of the error with which the term may end. It ends nothing itself: the broker may
 * recover in time.
 */
import type { CoordinationError } from '../../base/errors.js'
import type { Timer } from '../../base/runtime.js'
import { isBeingFinished } from '../../election/lookup.js'
import type { Role } from '../../format/names.js'
import type { CoordinatorKey } from '../../kafka/requests/coordinator.js'
import type { Services } from '../../services/services.js'
import { type Unfinished, wedgedAfterMs, wedgedError } from '../term-errors.js'

const pollIntervalMs = 1_000

export class WedgeDetector {
  readonly #services: Services
  readonly #role: Role
  readonly #signal: AbortSignal
  readonly #onFound: (error: CoordinationError) => void
  #timer: Timer | undefined
  #found: { readonly busySince: number; readonly error: CoordinationError } | undefined

  /** `signal` ends its lookups; `onFound` is called once for each wedge. */
  constructor(services: Services, role: Role, signal: AbortSignal, onFound: (error: CoordinationError) => void) {
    this.#services = services
    this.#role = role
    this.#signal = signal
    this.#onFound = onFound
  }

  /** The `WEDGED` that was found, until the coordinator returns anything but CONCURRENT_TRANSACTIONS. */
  get error(): CoordinationError | undefined {
    return this.#found?.busySince === this.#busySince ? this.#found?.error : undefined
  }

  /** Checks for a wedge during a transaction or a seal: sooner if little of the lease remains. */
  start(remainingMs: number): void {
    const timeoutMs = Math.min(wedgedAfterMs, remainingMs / 2)
    this.#wait(timeoutMs, timeoutMs)
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  get #busySince(): number | undefined {
    return this.#services.coordinators.busySince(this.#key)
  }

  get #key(): CoordinatorKey {
    return { keyType: 'transaction', key: this.#role }
  }

  #wait(delayMs: number, timeoutMs: number): void {
    const timer = this.#services.runtime.setTimer(delayMs, () => void this.#check(timer, timeoutMs))
    this.#timer = timer
  }

  async #check(timer: Timer, timeoutMs: number): Promise<void> {
    const { runtime } = this.#services
    const now = runtime.monotonicNow()
    const busySince = this.#busySince ?? now
    const busyForMs = now - busySince
    if (busyForMs < timeoutMs) {
      this.#wait(timeoutMs - busyForMs, timeoutMs)
      return
    }
    // A lookup that fails shows nothing; the next one may.
    const unfinished = await this.#describeTransaction().catch(() => undefined)
    // The transaction or seal has settled since.
    if (this.#timer !== timer) return
    const isNew = this.error === undefined
    if (unfinished !== undefined) this.#found = { busySince, error: wedgedError(this.#role, unfinished) }
    this.#wait(pollIntervalMs, timeoutMs)
    if (isNew && this.error !== undefined) this.#onFound(this.error)
  }

  /**
   * Uses the `work` channel, because a waiting seal holds the lock of the `mint` channel. That is allowed where no
   * epoch bump follows. Undefined where the coordinator is not finishing anything.
   */
  async #describeTransaction(): Promise<Unfinished | undefined> {
    const { runtime, connection, coordinators } = this.#services
    const deadline = { expiresAt: runtime.monotonicNow() + pollIntervalMs, signal: this.#signal }
    const resource = `transactional id '${this.#role}'`
    const node = await coordinators.find(this.#key, { operation: 'Describe', resource }, deadline)
    const { transactions } = await connection.request(
      node,
      'work',
      { api: 'DescribeTransactions', transactionalIds: [this.#role] },
      { expiresAt: coordinators.requestDeadline({ expiresAt: Number.POSITIVE_INFINITY }) },
    )
    const [description] = transactions
    if (description === undefined || !isBeingFinished({ found: true, state: description.state })) return undefined
    const { state, topics } = description
    return {
      state,
      partitions: topics.flatMap(({ topic, partitions }) => partitions.map((partition) => `${topic}-${partition}`)),
    }
  }
}
