import type { Program } from './program.js'

/** Starts a program again whenever it ends, as systemd or Kubernetes does. */
export class Supervisor {
  /** Oldest first. */
  readonly programs: Program[] = []
  readonly #supervised: Promise<void>
  #isStopped = false

  /** The next start waits for `afterExit`. */
  constructor(start: () => Program, afterExit: (isStopped: boolean) => Promise<void>) {
    this.#supervised = this.#supervise(start, afterExit)
  }

  /** The running process, or the last one. */
  get program(): Program {
    return this.programs.at(-1) as Program
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    this.#isStopped = true
    this.program.signal(signal)
    await this.#supervised
  }

  async #supervise(start: () => Program, afterExit: (isStopped: boolean) => Promise<void>): Promise<void> {
    while (!this.#isStopped) {
      this.programs.push(start())
      await this.program.ended
      await afterExit(this.#isStopped)
    }
  }
}
