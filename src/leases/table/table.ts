/** One partition of the fleet topic as a table: reads rows, updates them atomically, and deletes long-expired ones. */
import { coordinationError, isCoordinationError } from '../../base/errors.js'
import { withSignal } from '../../base/linked-signal.js'
import { sleep } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'
import { type Deadline, isPast } from '../../cluster/deadline.js'
import { backoffMs } from '../../cluster/retry.js'
import { paddingKey } from '../../format/fleet/key.js'
import type { StoreKey } from '../../format/fleet/store-key.js'
import type { StoreLog } from './log.js'
import { Swaps, type ValueMaker } from './swaps.js'
import { type Entry, endOf, entriesOf, hasDoubt, rowName } from './view.js'
import type { Writer } from './writer.js'

/** A row that cannot be decoded, such as one of a later version, never expires. */
export type LiveRow = Entry | { readonly kind: 'unreadable' }

/** Returns the replacement for a row, or undefined to keep it. Called again if the row changes meanwhile. */
export type Decision = (live: LiveRow | undefined) => ValueMaker | undefined

export const tombstone: ValueMaker = () => null

/** A row is deleted this long after it has expired. Also the interval between sweeps for such rows. */
const sweepMs = 60_000
/** A sweep deletes at most this many rows per step, which leaves room in the transaction for callers' rows. */
const sweptAtOnce = 500
const maxChanges = 100_000

export class Table {
  readonly #services: Services
  readonly #log: StoreLog
  readonly #writer: Writer
  readonly #swaps: Swaps
  /** By `rowName`, the promise of each row's last pending change. The next change of that row waits for it. */
  readonly #turns = new Map<string, Promise<unknown>>()
  #changes = 0
  #pause: Promise<void> | undefined
  #lastRead: Promise<unknown> = Promise.resolve()
  #nextRead: Promise<void> | undefined
  #sweep: Promise<void> = Promise.resolve()
  #sweepAt = Number.NEGATIVE_INFINITY

  constructor(services: Services, log: StoreLog, writer: Writer) {
    this.#services = services
    this.#log = log
    this.#writer = writer
    this.#swaps = new Swaps(services, log, writer)
  }

  /** Reads to the log's current end. Callers share the next request, but never one that is already in flight. */
  read(deadline: Deadline): Promise<void> {
    return this.#repeat(deadline, () => {
      this.#nextRead ??= this.#lastRead.then(() => {
        this.#nextRead = undefined
        return this.#readToEnd()
      })
      this.#lastRead = this.#nextRead.catch(() => undefined)
      return withSignal(this.#nextRead, deadline.signal)
    })
  }

  live(key: StoreKey): LiveRow | undefined {
    const newest = this.#log.view.rows.newest.get(rowName(key))
    if (newest?.row === undefined) return newest && { kind: 'unreadable' }
    return this.#services.runtime.monotonicNow() < endOf(newest.row) ? newest.row : undefined
  }

  /** The live rows of the group and of the service with this name. */
  liveIn(scope: string): readonly Entry[] {
    const now = this.#services.runtime.monotonicNow()
    return [...(this.#log.view.scopes.get(scope) ?? [])].filter((entry) => now < endOf(entry))
  }

  /** Resolves with the new row's offset, or undefined if `decide` kept the row. A row's changes run in call order. */
  async change(
    key: StoreKey,
    author: object | undefined,
    deadline: Deadline,
    decide: Decision,
  ): Promise<bigint | undefined> {
    if (this.#changes >= maxChanges) {
      throw coordinationError('TRANSPORT', `${maxChanges} changes of leases wait already; try again later`, {
        retriable: true,
      })
    }
    const name = rowName(key)
    const run = () => this.#repeat(deadline, () => this.#decideAndSwap(key, author, deadline, decide))
    const turn = this.#turns.get(name)?.then(run, run) ?? run()
    this.#turns.set(name, turn)
    this.#changes += 1
    try {
      return await turn
    } finally {
      this.#changes -= 1
      if (this.#turns.get(name) === turn) this.#turns.delete(name)
    }
  }

  /** Deletes the rows that `author` wrote last. Also awaits the sweep, or a short-lived process would finish none. */
  async removeRowsOf(author: object, deadline: Deadline): Promise<void> {
    const own = entriesOf(this.#log.view).filter((entry) => entry.author === author)
    await this.#remove(own, deadline)
    await this.#sweep
  }

  async #decideAndSwap(
    key: StoreKey,
    author: object | undefined,
    deadline: Deadline,
    decide: Decision,
  ): Promise<bigint | undefined> {
    for (;;) {
      const value = decide(this.live(key))
      if (value === undefined) return undefined
      const offset = await this.#swaps.swap(key, value, author, deadline)
      if (offset === undefined) continue
      if (this.#services.runtime.monotonicNow() >= this.#sweepAt) this.#sweep = this.#sweepOut()
      return offset
    }
  }

  async #readToEnd(): Promise<void> {
    await this.#log.readToEnd(this.#writer.deadline())
    if (!hasDoubt(this.#log.view, this.#services.runtime.monotonicNow())) return
    try {
      await this.#appendPadding()
    } catch (error) {
      // A client without write permission estimates the age of rows from the records of others.
      if (!isCoordinationError(error, 'UNAUTHORIZED')) throw error
    }
    this.#log.settleAges()
  }

  /** Appends a meaningless record to learn the broker's current time, since a quiet log has no recent one. */
  async #appendPadding(): Promise<void> {
    const { topic, partition } = this.#log
    const written = await this.#writer.transact(async (transaction, deadline) => {
      await transaction.send([{ topic, partition, records: [this.#writer.record(paddingKey, null)] }], deadline)
      return transaction
    })
    await this.#log.readMarker(written.producerId, written.lastOffset(topic, partition) ?? 0n, this.#writer.deadline())
  }

  /** Deletes expired rows of all groups and services in the partition, as their own processes may all be gone. */
  async #sweepOut(): Promise<void> {
    const { runtime, diagnostics } = this.#services
    this.#sweepAt = Number.POSITIVE_INFINITY
    const before = runtime.monotonicNow() - sweepMs
    const ended = entriesOf(this.#log.view).filter((entry) => endOf(entry) <= before)
    try {
      while (ended.length > 0) await this.#remove(ended.splice(-sweptAtOnce), this.#writer.deadline())
    } catch (err) {
      diagnostics.warn({ err }, 'The lease store could not remove expired rows; a later write tries again')
    }
    this.#sweepAt = runtime.monotonicNow() + sweepMs
  }

  async #remove(entries: readonly Entry[], deadline: Deadline): Promise<void> {
    const isNewest = (entry: Entry): boolean => this.#log.view.rows.newest.get(rowName(entry))?.offset === entry.offset
    await Promise.all(
      entries.map((entry) => this.change(entry, undefined, deadline, () => (isNewest(entry) ? tombstone : undefined))),
    )
  }

  /**
   * Retries a step until the deadline. That is safe after `COMMIT_UNKNOWN` too, because the next swap is checked only
   * after the earlier transaction has ended.
   */
  async #repeat<T>(deadline: Deadline, step: () => Promise<T>): Promise<T> {
    const { runtime } = this.#services
    for (let attempt = 0; ; attempt++) {
      try {
        return await step()
      } catch (cause) {
        if (!isCoordinationError(cause)) throw cause
        if (cause.code !== 'COMMIT_UNKNOWN' && !(cause.code === 'TRANSPORT' && cause.retriable)) throw cause
        // Steps that failed together pause together, so that they share a transaction again.
        this.#pause ??= sleep(runtime, backoffMs(runtime, attempt), this.#writer.deadline().signal).finally(() => {
          this.#pause = undefined
        })
        await withSignal(this.#pause, deadline.signal)
        if (isPast(runtime, deadline))
          throw coordinationError('TRANSPORT', cause.message, { retriable: true }, { cause })
      }
    }
  }
}
