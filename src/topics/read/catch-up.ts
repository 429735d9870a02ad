/**
 * A partition's read from its earliest offset up to the end offset that was requested at its start.
 *
 * The read has a time limit. During a longer one, the log cleaner may remove a tombstone whose record was already read.
 */
import { type Instant, instantOf, longestSince, type Runtime } from '../../base/runtime.js'
import type { FirstRead } from './first-reads.js'
import type { EndReached } from './partition-reader.js'

/** The log counts as too large after this many overdue reads that met no error, with no complete read in between. */
export const maxSlowReads = 3

interface Attempt {
  /** No record of this attempt was fetched before this instant. */
  startedAt: Instant
  hasBatches: boolean
  /** When the end offset was requested, in monotonic ms. */
  endAskedAt: number | undefined
  end: bigint | undefined
  progress: FirstRead | undefined
}

export class CatchUp {
  readonly #runtime: Runtime
  readonly #limitMs: number
  /** Undefined once the partition has caught up. */
  #attempt: Attempt | undefined
  /** How many attempts in a row were overdue. */
  #slowReads = 0
  /** How many of those met no error that could explain it. */
  #errorFreeSlowReads = 0

  constructor(runtime: Runtime, limitMs: number) {
    this.#runtime = runtime
    this.#limitMs = limitMs
    this.restart()
  }

  get isRunning(): boolean {
    return this.#attempt !== undefined
  }

  /** Whether the read has yet to request its end offset. A caller that needs a fresh one can then wait for it. */
  get willRequestEnd(): boolean {
    return this.#attempt !== undefined && this.#attempt.endAskedAt === undefined
  }

  get end(): bigint | undefined {
    return this.#attempt?.end
  }

  /** Extends the deadlines of callers while the read advances. */
  get progress(): FirstRead | undefined {
    return this.#attempt?.progress
  }

  get isOverdue(): boolean {
    return this.#attempt !== undefined && longestSince(this.#runtime, this.#attempt.startedAt) > this.#limitMs
  }

  restart(): void {
    const startedAt = instantOf(this.#runtime)
    this.#attempt = { startedAt, hasBatches: false, endAskedAt: undefined, end: undefined, progress: undefined }
  }

  trackEndRequest(): void {
    if (this.#attempt !== undefined) this.#attempt.endAskedAt = this.#runtime.monotonicNow()
  }

  /** Sets the end offset. `beginProgress` is told whether the read may extend the deadlines of callers. */
  aimAt(end: bigint, beginProgress: (moves: 'all' | 'none') => FirstRead | undefined): void {
    if (this.#attempt === undefined) return
    this.#attempt.end = end
    // If errors keep making the read overdue, it is repeated for ever. So stop extending the deadlines of its callers.
    this.#attempt.progress = beginProgress(this.#slowReads < maxSlowReads ? 'all' : 'none')
  }

  /**
   * Starts the time limit anew at each response until the first batch comes. Other partitions may fill many responses
   * first, and a read that has no record yet can miss no tombstone.
   */
  trackResponse(at: Instant, hasBatches: boolean): void {
    const attempt = this.#attempt
    if (attempt === undefined) return
    attempt.hasBatches ||= hasBatches
    if (!attempt.hasBatches) attempt.startedAt = at
  }

  /** Counts an overdue attempt. Returns whether another one is worth trying. */
  trackOverdue(lastErrorAt: number | undefined): boolean {
    const startedAt = this.#attempt?.startedAt.monotonic
    const hadError = lastErrorAt !== undefined && startedAt !== undefined && lastErrorAt >= startedAt
    this.#slowReads += 1
    if (!hadError) this.#errorFreeSlowReads += 1
    return this.#errorFreeSlowReads < maxSlowReads
  }

  /** Ends the read, and returns the end that it has reached. Does nothing before the end offset is known. */
  finish(): EndReached | undefined {
    const attempt = this.#attempt
    if (attempt?.end === undefined || attempt.endAskedAt === undefined) return undefined
    attempt.progress?.end()
    this.#attempt = undefined
    this.#slowReads = 0
    this.#errorFreeSlowReads = 0
    return { end: attempt.end, askedAt: attempt.endAskedAt }
  }
}
