/**
 * Tracks the reads of a client that begin at the earliest offset: how far they are, and when one last made progress.
 *
 * The time of a first read grows with its topic, so no fixed timeout fits. So the calls that may wait for one take a
 * deadline that moves with the progress.
 */
import type { Runtime } from '../../base/runtime.js'
import type { Cluster } from '../../kafka/requests/cluster.js'
import { type Deadline, growingMs } from '../../kafka/requests/deadline.js'

/** How far a process has read a topic from its start. */
export interface ReadProgress {
  /** The name of the topic that is being read. */
  readonly topic: string
  /** An estimate of how much has been read, from 0 to 100. It counts only the partitions that this process needs. */
  readonly percent: number
  /** The bytes that were read so far. */
  readonly bytes: number
  /** The time since the read began, in ms. */
  readonly elapsedMs: number
}

/** The read of one partition. */
export interface FirstRead {
  /** A response of `bytes` has brought the read to `position`. */
  advance(position: bigint, bytes: number): void
  /** The read is complete, or was given up. */
  end(): void
}

/** The reads of a topic's partitions that overlap in time. */
interface TopicRead {
  readonly startedAt: number
  partitions: number
  bytes: number
  offsetsRead: number
  offsetsLeft: number
  reportedAt: number | undefined
}

/** A read is reported only once it has taken this long. */
const slowMs = 1_000
const reportEveryMs = 5_000
/** Offsets that the cleaner has emptied take no time. A marker and its removed record have two offsets in 80 bytes. */
const leastBytesPerOffset = 40

export class FirstReads {
  readonly #runtime: Runtime
  readonly #report: (progress: ReadProgress) => void
  readonly #timeouts: Pick<Cluster, 'requestTimeoutMs'>
  readonly #topics = new Map<string, TopicRead>()
  /** The last progress of the reads that move a single deadline. */
  readonly #progressOfOne = new WeakMap<Deadline, number>()
  #progressAt = Number.NEGATIVE_INFINITY

  /** `report` is called while a slow read goes on, and when it is complete. */
  constructor(runtime: Runtime, report: (progress: ReadProgress) => void, timeouts: Pick<Cluster, 'requestTimeoutMs'>) {
    this.#runtime = runtime
    this.#timeouts = timeouts
    this.#report = report
  }

  /** The reads that have gone on for a second or more. */
  get slow(): readonly ReadProgress[] {
    const all = [...this.#topics].map(([topic, read]) => this.#progressOf(topic, read))
    return all.filter(({ elapsedMs }) => elapsedMs >= slowMs)
  }

  /**
   * A deadline `ms` after now, or after the last progress of a first read. `ms` grows with the request timeout. A copy
   * of the deadline stays where it is.
   */
  deadline<Rest extends Omit<Deadline, 'expiresAt'>>(ms: number, rest: Rest): Rest & Deadline {
    const madeAt = this.#runtime.monotonicNow()
    const grownMs = growingMs(this.#timeouts, ms)
    const expiresAt = (): number =>
      Math.max(madeAt, this.#progressAt, this.#progressOfOne.get(deadline) ?? madeAt) + grownMs()
    const deadline: Rest & Deadline = {
      ...rest,
      get expiresAt() {
        return expiresAt()
      },
    }
    return deadline
  }

  /** The progress of the read `moves` all deadlines of the client, or none, or only that of the read's own caller. */
  begin(topic: string, firstOffset: bigint, end: bigint, moves: 'all' | 'none' | Deadline): FirstRead {
    const startedAt = this.#runtime.monotonicNow()
    const none = { partitions: 0, bytes: 0, offsetsRead: 0, offsetsLeft: 0, reportedAt: undefined }
    const read = this.#topics.get(topic) ?? { startedAt, ...none }
    const offsets = Math.max(0, Number(end - firstOffset))
    let left = offsets
    let isOver = false
    this.#topics.set(topic, read)
    read.partitions += 1
    read.offsetsLeft += left
    return {
      advance: (position, bytes) => {
        const passed = left - Math.max(0, Number(end - position))
        // A read that needs a single response is an ordinary request, and moves no deadline.
        if (isOver || passed === offsets) return
        left -= passed
        read.bytes += bytes
        read.offsetsLeft -= passed
        read.offsetsRead += Math.min(passed, bytes / leastBytesPerOffset)
        const now = this.#runtime.monotonicNow()
        if (moves === 'all') this.#progressAt = now
        else if (moves !== 'none') this.#progressOfOne.set(moves, now)
        this.#reportIfDue(topic, read, now)
      },
      end: () => {
        if (isOver) return
        isOver = true
        read.partitions -= 1
        if (read.partitions > 0) read.offsetsLeft -= left
        else this.#topics.delete(topic)
        const isComplete = read.partitions === 0 && left === 0
        if (isComplete && read.reportedAt !== undefined) this.#report(this.#progressOf(topic, read))
      },
    }
  }

  #reportIfDue(topic: string, read: TopicRead, now: number): void {
    const dueAt = read.reportedAt === undefined ? read.startedAt + slowMs : read.reportedAt + reportEveryMs
    if (now < dueAt || read.offsetsLeft === 0) return
    read.reportedAt = now
    this.#report(this.#progressOf(topic, read))
  }

  #progressOf(topic: string, { startedAt, bytes, offsetsRead, offsetsLeft }: TopicRead): ReadProgress {
    const percent = offsetsLeft === 0 ? 100 : Math.floor((100 * offsetsRead) / (offsetsRead + offsetsLeft))
    return { topic, percent, bytes, elapsedMs: Math.floor(this.#runtime.monotonicNow() - startedAt) }
  }
}

export function progressText({ topic, percent, bytes, elapsedMs }: ReadProgress): string {
  return `about ${percent} % of topic '${topic}' was read (${(bytes / 1e6).toFixed(1)} MB in ${(elapsedMs / 1_000).toFixed(1)} s)`
}
