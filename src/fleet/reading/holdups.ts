/** Reports why readers wait, once a wait has lasted for 5 s: in the log, on a diagnostics channel, and for `health`. */

import type { Runtime, Timer } from '../../base/runtime.js'
import type { DiagnosticMessages, Diagnostics } from '../../telemetry/diagnostics.js'

export interface Cause {
  readonly reason: DiagnosticMessages['shard-waiting']['reason']
  /** Completes "Reading waits, because". Causes with the same text are the same. */
  readonly text: string
  /** Asks the cluster for a further sentence. Never rejects. */
  readonly inquire?: () => Promise<string>
}

/** Notes why one reader waits now; undefined = it does not wait. */
export type NoteHoldup = (cause: Cause | undefined) => void

interface Holdup {
  readonly cause: Cause
  /** Monotonic ms. */
  readonly since: number
  readonly timer: Timer
}

export const patienceMs = 5_000

export class Holdups {
  readonly #fleet: string
  readonly #runtime: Runtime
  readonly #diagnostics: Diagnostics
  /** The oldest comes first. */
  readonly #reported = new Set<Holdup>()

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

  /** The caller has to note undefined in the end. */
  track(shard: string, topic: string): NoteHoldup {
    let current: Holdup | undefined
    const tell = ({ reason }: Cause, state: 'began' | 'ended'): void =>
      this.#diagnostics.tell('shard-waiting', { fleet: this.#fleet, shard, topic, reason, state })
    return (cause) => {
      if (cause?.text === current?.cause.text) return
      current?.timer.cancel()
      if (current !== undefined && this.#reported.delete(current)) tell(current.cause, 'ended')
      current = undefined
      if (cause === undefined) return
      const timer = this.#runtime.setTimer(patienceMs, () => {
        tell(cause, 'began')
        void this.#report(holdup)
      })
      const holdup = { cause, timer, since: this.#runtime.monotonicNow() }
      current = holdup
    }
  }

  /** A cause that holds up many shards is logged once. */
  async #report(holdup: Holdup): Promise<void> {
    const { text, inquire } = holdup.cause
    const isKnown = [...this.#reported].some(({ cause }) => cause.text === text)
    this.#reported.add(holdup)
    if (isKnown) return
    const more = (await inquire?.()) ?? ''
    this.#diagnostics.alert({ fleet: this.#fleet }, `Reading waits, because ${text}. ${more}`.trim())
  }
}
