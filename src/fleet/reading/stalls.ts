/** Reports a reader that has been stalled for 5 s: in the log, on a diagnostics channel, and in `health`. */
import type { Runtime, Timer } from '../../base/runtime.js'
import type { DiagnosticMessages, Diagnostics } from '../../telemetry/diagnostics.js'

export interface Cause {
  readonly reason: DiagnosticMessages['shard-waiting']['reason']
  /** The end of the warning "Reading waits, because ...". Two causes with the same text count as the same cause. */
  readonly text: string
  /** Fetches details for the warning. Never rejects. */
  readonly inquire?: () => Promise<string>
}

/** Records why a reader is stalled, or with undefined that it no longer is. */
export type NoteStall = (cause: Cause | undefined) => void

interface Stall {
  readonly cause: Cause
  readonly since: number
  readonly timer: Timer
}

export const patienceMs = 5_000

export class Stalls {
  readonly #fleet: string
  readonly #runtime: Runtime
  readonly #diagnostics: Diagnostics
  /** The current stalls that have lasted for 5 s, oldest first. */
  readonly #reported = new Set<Stall>()

  constructor(fleet: string, runtime: Runtime, diagnostics: Diagnostics) {
    this.#fleet = fleet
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
  track(shard: string, topic: string): NoteStall {
    let current: Stall | undefined
    const emit = ({ reason }: Cause, state: 'began' | 'ended'): void =>
      this.#diagnostics.emit('shard-waiting', { fleet: this.#fleet, shard, topic, reason, state })
    return (cause) => {
      if (cause?.text === current?.cause.text) return
      current?.timer.cancel()
      if (current !== undefined && this.#reported.delete(current)) emit(current.cause, 'ended')
      current = undefined
      if (cause === undefined) return
      const timer = this.#runtime.setTimer(patienceMs, () => {
        emit(cause, 'began')
        void this.#report(stall)
      })
      const stall = { cause, timer, since: this.#runtime.monotonicNow() }
      current = stall
    }
  }

  /** Logs each cause once, however many shards it stalls. */
  async #report(stall: Stall): Promise<void> {
    const { text, inquire } = stall.cause
    const isKnown = [...this.#reported].some(({ cause }) => cause.text === text)
    this.#reported.add(stall)
    if (isKnown) return
    const more = (await inquire?.()) ?? ''
    this.#diagnostics.alert({ fleet: this.#fleet }, `Reading waits, because ${text}. ${more}`.trim())
  }
}
