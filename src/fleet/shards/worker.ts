/** Calls the user's `work` while this process owns a shard, and calls it again if it throws or returns too early. */
import { coordinationError } from '../../base/errors.js'
import { isAbortOf, linkedSignal } from '../../base/linked-signal.js'
import { sleep } from '../../base/runtime.js'
import type { WorkKind } from '../../base/user-work.js'
import { backoffMs } from '../../kafka/requests/retry.js'
import { openShard, type Shard, type ShardTerm } from './shard.js'

export type ShardWork = (shard: Shard) => Promise<void>

/** Multiplies the backoff that Kafka requests use, so that failed work restarts after 0.1 to 10 s. */
const pauseFactor = 10
/** Once a restarted `work` has run this long, it counts as recovered, and the back-off starts from the beginning. */
const recoveredMs = 10_000

export class Worker {
  /** Resolves when the worker has stopped for good, and the last call of `work` and all its sends have settled. */
  readonly settled: Promise<void>
  readonly #term: ShardTerm
  readonly #moving = new AbortController()
  readonly #cutOff = new AbortController()
  /** The current streak of failures, which a commit ends. The times are monotonic ms. */
  #failures: { readonly count: number; readonly since: number; retriedAt?: number } | undefined
  /** Calls of `work` that ended on an uncommitted batch since the last commit, however long each of them ran. */
  #failuresWithoutCommit = 0
  /** Set while a call of `work` runs on whose handle a failed write has closed. The time is monotonic ms. */
  #lostWrite: { readonly error: Error; readonly at: number } | undefined

  constructor(term: Omit<ShardTerm, 'moving' | 'cutOff' | 'progressed' | 'stopped'>, work: ShardWork) {
    const misused = (error: Error): void => {
      term.misused(error)
      this.#moving.abort(error)
    }
    const progressed = (): void => {
      this.#failuresWithoutCommit = 0
      this.#failures = undefined
    }
    const stopped = (error: Error): void => {
      this.#lostWrite = { error, at: term.reading.services.runtime.monotonicNow() }
    }
    this.#term = { ...term, misused, progressed, stopped, moving: this.#moving.signal, cutOff: this.#cutOff.signal }
    this.settled = this.#run(work)
  }

  /** The user of a feed has not asked for shards, so its messages do not name them. */
  get #noun(): 'feed partition' | 'shard' {
    return this.#term.growsWithTopic ? 'feed partition' : 'shard'
  }

  get #kind(): WorkKind {
    return `the work of the ${this.#noun}`
  }

  /** How long `work` has kept failing, in ms, from its first failure to its latest restart; 0 if it has recovered. */
  get failingMs(): number {
    const now = this.#term.reading.services.runtime.monotonicNow()
    const { since = now, retriedAt = now } = this.#failures ?? {}
    return now - retriedAt < recoveredMs ? retriedAt - since : 0
  }

  get problem(): string | undefined {
    const now = this.#term.reading.services.runtime.monotonicNow()
    if (now - (this.#lostWrite?.at ?? now) > recoveredMs) {
      return `The work of the ${this.#noun} '${this.#term.ownership.name}' runs on after a failed write, and can write no more; make it return when its signal aborts`
    }
    const failures = this.#failuresWithoutCommit
    if (failures < 2) return undefined
    return `The work of the ${this.#noun} '${this.#term.ownership.name}' has failed ${failures} times without committing a batch; fix it, or read smaller batches with maxMessages`
  }

  /** Aborts `shard.signal` and ends the `shard.read` loops. `shard.send` keeps working until `work` has returned. */
  stop(): void {
    const message = `The ${this.#noun} '${this.#term.ownership.name}' moves away from this process; stop its work, which its next owner continues`
    this.#moving.abort(coordinationError('CLOSED', message, {}))
  }

  /** Records that a shutdown waits for `work` no longer. */
  trackCutOff(): void {
    const { services, fleet } = this.#term.reading
    services.userWork.trackCutOff(this.#kind, fleet + this.#term.ownership.name)
    this.#cutOff.abort()
  }

  async #run(work: ShardWork): Promise<void> {
    const { ownership, moving, reading } = this.#term
    const { runtime, diagnostics } = reading.services
    const { signal, unlink } = linkedSignal([ownership.signal, moving])
    const subject = `The work of the ${this.#noun} '${ownership.name}'`
    while (!signal.aborted) {
      const thrown = await this.#call(work)
      const fields = { fleet: reading.fleet, ...thrown }
      if (signal.aborted) {
        if (thrown !== undefined && !isAbortOf(thrown.err, signal))
          diagnostics.warn(fields, `${subject} threw while it stopped; the error is only logged`)
        break
      }
      const { count = 0, since = runtime.monotonicNow() } = (this.failingMs > 0 && this.#failures) || {}
      this.#failures = { count: count + 1, since }
      const pauseMs = Math.round(pauseFactor * backoffMs(runtime, count))
      const outcome = thrown === undefined ? 'returned before its signal aborted' : 'threw'
      const remedy = thrown === undefined ? 'make it wait for that signal' : 'fix the cause if this repeats'
      diagnostics.alert(fields, `${subject} ${outcome}. It starts again in ${pauseMs} ms; ${remedy}`)
      await sleep(runtime, pauseMs, signal).catch(() => undefined)
      this.#failures.retriedAt = runtime.monotonicNow()
    }
    unlink()
  }

  async #call(work: ShardWork): Promise<{ readonly err: unknown } | undefined> {
    const opened = openShard(this.#term)
    let thrown: { readonly err: unknown } | undefined
    try {
      const { services, fleet } = this.#term.reading
      await services.userWork.track(this.#kind, fleet + opened.shard.name, work(opened.shard))
    } catch (err) {
      thrown = { err }
    }
    const message = `The function that was given the ${this.#noun} '${opened.shard.name}' has ended; await all work inside it`
    if (await opened.close(coordinationError('CLOSED', message, {}))) this.#failuresWithoutCommit += 1
    const lostWrite = this.#lostWrite?.error
    this.#lostWrite = undefined
    // After a lost write, the work may have stopped merely because its signal has aborted.
    const isOwn = lostWrite === undefined || (thrown !== undefined && !isAbortOf(thrown.err, opened.shard.signal))
    return isOwn || this.#term.ownership.signal.aborted ? thrown : { err: lostWrite.cause }
  }
}
