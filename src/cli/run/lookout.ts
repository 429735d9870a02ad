/** Looks at the processes again and again while the command of `run` runs, within a small share of a core. */
import { systemRuntime, type Timer } from '../../base/runtime.js'
import { runningPids } from './process-table.js'

/** Looks at these processes, or at all if the system cannot select. Returns the pids that must be looked at again. */
type Look = (pids: readonly number[]) => readonly number[]

/** Outside Linux, each look starts `ps`, whose CPU time cannot be counted. */
const leastPauseMs = process.platform === 'linux' ? 200 : 3_000
const shareOfCore = 0.004

export class Lookout {
  readonly #look: Look
  /** The processes that are not the command's. Reading thousands of them at each look would take too long. */
  #strangers: ReadonlySet<number> = new Set(runningPids())
  /** The CPU time of the last look. */
  #lastCostMs = 0
  #timer: Timer

  /** Make it before the command starts, because it takes all present processes for strangers. */
  constructor(look: Look) {
    this.#look = look
    this.#timer = systemRuntime.setTimer(leastPauseMs, () => this.#lookAgain())
  }

  close(): void {
    this.#timer.cancel()
  }

  #lookAgain(): void {
    const cpuBefore = process.cpuUsage()
    const pids = runningPids()
    const strangers = new Set(pids)
    for (const pid of this.#look(pids.filter((one) => !this.#strangers.has(one)))) strangers.delete(pid)
    this.#strangers = strangers
    const { user, system } = process.cpuUsage(cpuBefore)
    const costMs = (user + system) / 1_000
    // One costly look, as after a burst of new processes, must not blind `run` for long.
    const pauseMs = Math.min(costMs, this.#lastCostMs) / shareOfCore
    this.#lastCostMs = costMs
    this.#timer = systemRuntime.setTimer(Math.max(leastPauseMs, pauseMs), () => this.#lookAgain())
  }
}
