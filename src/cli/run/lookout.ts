/** Looks at the processes again and again while the command of `run` runs, within a small share of a core. */
import { systemRuntime, type Timer } from '../../base/runtime.js'
import { newestPid, runningPids } from './process-table.js'

/** Looks at these processes, or at all if the system cannot select. Returns the pids that must be looked at again. */
type Look = (pids: readonly number[]) => readonly number[]

/** Outside Linux, each look starts `ps`, whose CPU time cannot be counted. */
const leastPauseMs = process.platform === 'linux' ? 200 : 3_000
const shareOfCore = 0.003
/** The pause grows slowly, because a burst of new processes must not blind `run` for long. */
const pauseGrowth = 1.25

export class Lookout {
  readonly #look: Look
  #newestPid: number | undefined = newestPid()
  /** Each other process is read once. Reading thousands of them at each look would take too long. */
  #listed: ReadonlySet<number> = new Set(runningPids())
  /** The command's processes, which later looks read again. */
  #tracked: readonly number[] = []
  #mayBeUnlisted = true
  /** How many looks in a row have found no new process. */
  #quietLooks = 0
  #pauseMs = leastPauseMs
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
    const newPids = this.#newPids()
    this.#quietLooks = newPids.length > 0 || this.#newestPid === undefined ? 0 : this.#quietLooks + 1
    // Without a new process, little changes: a process may exit, or begin a session just after its start.
    if (this.#quietLooks < 2 || this.#quietLooks % 5 === 0) this.#tracked = this.#look([...this.#tracked, ...newPids])
    const { user, system } = process.cpuUsage(cpuBefore)
    const affordableMs = (user + system) / 1_000 / shareOfCore
    this.#pauseMs = Math.max(leastPauseMs, Math.min(affordableMs, this.#pauseMs * pauseGrowth))
    this.#timer = systemRuntime.setTimer(this.#pauseMs, () => this.#lookAgain())
  }

  #newPids(): readonly number[] {
    const [before, listedBefore] = [this.#newestPid, this.#listed]
    this.#newestPid = newestPid()
    if (before !== undefined && before === this.#newestPid && !this.#mayBeUnlisted) return []
    // A process gets its pid a moment before /proc lists it.
    this.#mayBeUnlisted = before !== this.#newestPid
    const pids = runningPids()
    this.#listed = new Set(pids)
    return pids.filter((pid) => !listedBefore.has(pid))
  }
}
