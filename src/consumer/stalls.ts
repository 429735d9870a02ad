/** Reports a reader that has been stalled for a while: in the log, in `health`, and for shards by an event. */
import type { Runtime, Timer } from '../base/runtime.js'
import { type ReportStall, type StallCause, stallMs } from '../kafka/requests/source.js'
import type { Diagnostics } from '../telemetry/diagnostics.js'

/** How long a handler may hold an uncommitted batch. Java's consumer allows as much, and no fitted batch is longer. */
const hangMs = 300_000

/** Names a reader in the log. */
export interface Subject {
  readonly role?: string
  readonly fleet?: string
}

interface ReadStall {
  readonly cause: StallCause
  readonly since: number
  readonly timer: Timer
}

export class Stalls {
  readonly #subject: Subject
  readonly #runtime: Runtime
  readonly #diagnostics: Diagnostics
  /** The current stalls that have lasted long enough, oldest first. */
  readonly #reported = new Set<ReadStall>()

  constructor(subject: Subject, runtime: Runtime, diagnostics: Diagnostics) {
    this.#subject = subject
    this.#runtime = runtime
    this.#diagnostics = diagnostics
  }

  get problem(): string | undefined {
    const [oldest] = this.#reported
    if (oldest === undefined) return undefined
    const ms = Math.round(this.#runtime.monotonicNow() - oldest.since)
    return `Reading has waited for ${ms} ms, because ${oldest.cause.text}`
  }

  /** Returns a reader's function for reporting stalls. Call it with undefined at the end, to cancel its timer. */
  track(shard: string | undefined, topic: string): ReportStall {
    let current: ReadStall | undefined
    const emit = ({ reason }: StallCause, state: 'began' | 'ended'): void => {
      const { fleet } = this.#subject
      if (fleet !== undefined && shard !== undefined && reason !== 'handler')
        this.#diagnostics.emit('shard-waiting', { fleet, shard, topic, reason, state })
    }
    return (cause) => {
      if (cause?.text === current?.cause.text) return
      current?.timer.cancel()
      if (current !== undefined && this.#reported.delete(current)) emit(current.cause, 'ended')
      current = undefined
      if (cause === undefined) return
      const timer = this.#runtime.setTimer(cause.reason === 'handler' ? hangMs : stallMs, () => {
        emit(cause, 'began')
        void this.#report(stall)
      })
      const stall = { cause, timer, since: this.#runtime.monotonicNow() }
      current = stall
    }
  }

  /** Logs each cause once, however many partitions it stalls. */
  async #report(stall: ReadStall): Promise<void> {
    const { text, inquire } = stall.cause
    const isKnown = [...this.#reported].some(({ cause }) => cause.text === text)
    this.#reported.add(stall)
    if (isKnown) return
    const more = (await inquire?.()) ?? ''
    this.#diagnostics.alert(this.#subject, `Reading waits, because ${text}. ${more}`.trim())
  }
}
