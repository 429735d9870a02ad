/** Runs the user's work for one term of a shard, and again after each throw or early return. */
import { coordinationError } from '../../base/errors.js'
import { linkedSignal } from '../../base/linked-signal.js'
import { sleep } from '../../base/runtime.js'
import { backoffMs } from '../../cluster/retry.js'
import { openShard, type Shard, type ShardTerm } from './shard.js'

export type Work = (shard: Shard) => Promise<void>

/** Multiplies the backoff that Kafka requests use, so that failed work restarts after 0.1 to 10 s. */
const pauseFactor = 10
/** A call of the work that runs this long resets the count of failures. */
const recoveredMs = 10_000

export class Worker {
  /** Resolves when the work and its sends have settled for the last time. */
  readonly settled: Promise<void>
  readonly #term: ShardTerm
  readonly #moving = new AbortController()
  /** The current streak of consecutive failures. The times are monotonic ms. */
  #failures: { readonly count: number; readonly since: number; retriedAt?: number } | undefined

  constructor(term: Omit<ShardTerm, 'moving'>, work: Work) {
    const misused = (error: Error): void => {
      term.misused(error)
      this.#moving.abort(error)
    }
    this.#term = { ...term, misused, moving: this.#moving.signal }
    this.settled = this.#run(work)
  }

  /** For how long the work has failed again and again, in ms; 0 if it has not. */
  get failingMs(): number {
    const now = this.#term.reading.services.runtime.monotonicNow()
    const { since = now, retriedAt = now } = this.#failures ?? {}
    return now - retriedAt < recoveredMs ? retriedAt - since : 0
  }

  /** Ends the read loops and aborts the signal. `send` works until the work has returned. */
  stop(): void {
    const message = `The shard '${this.#term.ownership.name}' moves away from this process`
    this.#moving.abort(coordinationError('CLOSED', message, {}))
  }

  async #run(work: Work): Promise<void> {
    const { ownership, moving, reading } = this.#term
    const { runtime, diagnostics } = reading.services
    const { signal, unlink } = linkedSignal([ownership.signal, moving])
    const subject = `The work of the shard '${ownership.name}'`
    while (!signal.aborted) {
      const thrown = await this.#call(work)
      const fields = { fleet: reading.fleet, ...thrown }
      if (signal.aborted) {
        if (thrown !== undefined && !isStop(thrown.err, signal))
          diagnostics.warn(fields, `${subject} threw while it stopped`)
        break
      }
      const { count = 0, since = runtime.monotonicNow() } = (this.failingMs > 0 && this.#failures) || {}
      this.#failures = { count: count + 1, since }
      const pauseMs = Math.round(pauseFactor * backoffMs(runtime, count))
      const outcome = thrown === undefined ? 'returned before its signal aborted' : 'threw'
      diagnostics.alert(fields, `${subject} ${outcome}. It starts again in ${pauseMs} ms`)
      await sleep(runtime, pauseMs, signal).catch(() => undefined)
      this.#failures.retriedAt = runtime.monotonicNow()
    }
    unlink()
  }

  async #call(work: Work): Promise<{ readonly err: unknown } | undefined> {
    const opened = openShard(this.#term)
    try {
      await work(opened.shard)
      return undefined
    } catch (err) {
      return { err }
    } finally {
      await opened.close(
        coordinationError('CLOSED', `The work that got the shard '${opened.shard.name}' has ended`, {}),
      )
    }
  }
}

/** Node's functions wrap the reason of their signal in an `AbortError`. */
function isStop(error: unknown, { reason }: AbortSignal): boolean {
  return error === reason || (error instanceof Error && error.cause === reason)
}
