/**
 * Sizes the batches of one loop under a progress timeout, so that a slow but steady handler finishes each in time.
 *
 * A handler's speed is known only from its earlier batches, so a loop begins with one message. Only a full batch lets
 * the size grow: the small batches of a quiet phase say little about a backlog. Each topic has its own size, because
 * its messages may take much longer than another's.
 */
import type { Runtime } from '../base/runtime.js'

/** Each step costs a quick loop one more commit. A larger one would trust a few quick messages too far. */
const maxGrowth = 10
/** One slow batch may only have waited for a broker. */
const slowSinglesToWarn = 3

/** The messages of one topic in one batch. */
interface Part {
  /** The topic's size when the batch was made. */
  readonly size: number
  readonly count: number
  readonly isFull: boolean
}

/** A topic's size after a batch that took `tookMs` in all. A batch is slow from `slowMs` on. */
function nextSize({ size, count, isFull }: Part, tookMs: number, slowMs: number): number {
  // How many messages would take `slowMs`, if all the time was theirs.
  const fitting = (count * slowMs) / tookMs
  if (tookMs >= slowMs) return Math.max(1, Math.floor(fitting / 2))
  return isFull ? Math.max(size, Math.min(size * maxGrowth, Math.ceil(fitting))) : size
}

export class BatchSizes {
  readonly #runtime: Runtime
  readonly #slowMs: number
  readonly #warn: (text: string) => void
  /** By topic. */
  readonly #sizes = new Map<string, number>()
  /** The most messages of each topic in the newest batch. */
  #limits = new Map<string, number>()
  /** The messages of each topic in the newest batch. */
  readonly #counts = new Map<string, number>()
  /** When the newest batch got its last messages, in monotonic ms. */
  #takenAt = 0
  /** How many slow batches in a row had a size of one message. */
  #slowSingles = 0

  constructor(runtime: Runtime, progressTimeoutMs: number, warn: (text: string) => void) {
    this.#runtime = runtime
    this.#slowMs = progressTimeoutMs / 4
    this.#warn = warn
  }

  /** Begins a batch, whose time these topics share. */
  begin(topics: ReadonlySet<string>): void {
    this.#limits = new Map([...topics].map((topic) => [topic, Math.ceil(this.#sizeOf(topic) / topics.size)]))
    this.#counts.clear()
  }

  /** How many more messages of the topic the batch may take. */
  roomFor(topic: string): number {
    return (this.#limits.get(topic) ?? 0) - (this.#counts.get(topic) ?? 0)
  }

  trackTaken(topic: string, count: number): void {
    if (count > 0) this.#counts.set(topic, (this.#counts.get(topic) ?? 0) + count)
    this.#takenAt = this.#runtime.monotonicNow()
  }

  /** Records that the handler has asked for the next batch. */
  trackHandled(): void {
    const tookMs = this.#runtime.monotonicNow() - this.#takenAt
    const topics = [...this.#counts.keys()]
    const isSlowSingle = tookMs >= this.#slowMs && topics.every((topic) => this.#sizeOf(topic) === 1)
    this.#slowSingles = isSlowSingle ? this.#slowSingles + 1 : 0
    if (this.#slowSingles === slowSinglesToWarn) {
      this.#warn(
        `A loop reads '${topics.join("' and '")}' one message at a time, because each batch takes over a quarter of progressTimeoutMs. If larger batches take no longer, give read a maxMessages. Otherwise raise progressTimeoutMs`,
      )
    }
    for (const [topic, count] of this.#counts) {
      const part = { size: this.#sizeOf(topic), count, isFull: this.roomFor(topic) === 0 }
      this.#sizes.set(topic, nextSize(part, tookMs, this.#slowMs))
    }
  }

  #sizeOf(topic: string): number {
    return this.#sizes.get(topic) ?? 1
  }
}
