/** The rows in one partition of the fleet topic as a table: read them, change one by what it holds, and sweep out those that ended long ago. */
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

/** A row that cannot be read, as one of a later version, never runs out. */
export type LiveRow = Entry | { readonly kind: 'unreadable' }

/** Says what replaces a row; undefined leaves it alone. Asked again whenever the row has changed. */
export type Decision = (live: LiveRow | undefined) => ValueMaker | undefined

export const tombstone: ValueMaker = () => null

/** A row is removed this long after its end, and a table is searched for such rows this often. */
const sweepMs = 60_000
/** Leaves room in a transaction for the rows of callers. */
const sweptAtOnce = 500
const maxChanges = 100_000

export class Table {
  readonly #services: Services
  readonly #log: StoreLog
  readonly #writer: Writer
  readonly #swaps: Swaps
  /** The end of the last change of each row that has one in flight, by `rowName`. */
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

  /** Reads to an end that is asked for after this call. Callers that wait together share the request. */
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

  /** Resolves with the offset of the new row, or with undefined if `decide` wanted none. Changes of one row run in the order of their calls. */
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

  /** Removes the rows that `author` was the last to write. Waits for a sweep too, or processes with short lives would never finish one. */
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
      // A principal that may only read goes by the records of others.
      if (!isCoordinationError(error, 'UNAUTHORIZED')) throw error
    }
    this.#log.settleAges()
  }

  /** A quiet log has no recent append time, so a reader that needs one writes a record that means nothing. */
  async #appendPadding(): Promise<void> {
    const { topic, partition } = this.#log
    const written = await this.#writer.transact(async (transaction, deadline) => {
      await transaction.send([{ topic, partition, records: [this.#writer.record(paddingKey, null)] }], deadline)
      return transaction
    })
    await this.#log.readMarker(written.producerId, written.lastOffset(topic, partition) ?? 0n, this.#writer.deadline())
  }

  /** Sweeps all groups and services of the partition, because nobody may be left of the one that a row belongs to. */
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

  /** Leaves out rows that were replaced meanwhile. */
  async #remove(entries: readonly Entry[], deadline: Deadline): Promise<void> {
    const isNewest = (entry: Entry): boolean => this.#log.view.rows.newest.get(rowName(entry))?.offset === entry.offset
    await Promise.all(
      entries.map((entry) => this.change(entry, undefined, deadline, () => (isNewest(entry) ? tombstone : undefined))),
    )
  }

  /** Repeats a step until the bound ends. An unknown commit may be repeated too: the next swap is judged behind its marker. */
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
