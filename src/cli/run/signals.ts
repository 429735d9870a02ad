/**
 * Handles the signals of this process: they end a wait, or are passed on to the command of `run`.
 *
 * A signal that went to the command too, as Ctrl-C does, is not sent to it again: some programs give up their work at
 * the second one.
 */
import { systemRuntime, yieldToEventLoop } from '../../base/runtime.js'
import { endProcess } from '../process-end.js'
import { SignalProbe } from './signal-probe.js'

/** Signals that ask this process to end. */
const endSignals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const
/** Signals that only the command may have a meaning for. */
const userSignals = ['SIGUSR1', 'SIGUSR2'] as const
/**
 * One request to end may send several signals, such as one to the group and one to each process. They all come within
 * this time.
 */
const secondRequestAfterMs = 1_000

export function isEndSignal(signal: NodeJS.Signals): boolean {
  return endSignals.some((one) => one === signal)
}

/** The first signal that asked this process to end, as the reason why a wait was aborted. */
export class EndedBySignal extends Error {
  override readonly name = 'EndedBySignal'
  readonly signal: NodeJS.Signals

  constructor(signal: NodeJS.Signals) {
    super(`ended by ${signal}`)
    this.signal = signal
  }
}

/** Where signals go while a command runs. */
interface Receiver {
  readonly probe: SignalProbe
  take(signal: NodeJS.Signals, hadIt: boolean): void
}

/** The signals of this process. They stay handled until its end, so that a late one cannot replace the exit code. */
export class Signals {
  readonly #endRequested = new AbortController()
  #receiver: Receiver | undefined
  #passing: Promise<unknown> = Promise.resolve()
  /** Monotonic ms at which this process, asked to end, had no command any more and began to close its client. */
  #closesSince = Number.POSITIVE_INFINITY

  /** Replaces Node's default handlers, which exit. */
  static take(): Signals {
    const signals = new Signals()
    for (const signal of [...endSignals, ...userSignals]) process.on(signal, () => signals.#received(signal))
    return signals
  }

  /** Aborts with an `EndedBySignal` at the first signal that asks this process or its command to end. */
  get endRequested(): AbortSignal {
    return this.#endRequested.signal
  }

  /**
   * Calls `take` for each signal to this process, until the returned function is called. `hadIt`: the children of this
   * process had the signal too.
   */
  passTo(take: Receiver['take']): () => void {
    const probe = new SignalProbe()
    this.#receiver = { probe, take }
    return () => {
      probe.stop()
      this.#receiver = undefined
      if (this.#endRequested.signal.aborted) this.#closesSince = systemRuntime.monotonicNow()
    }
  }

  /** Resolves when `take` has had all signals so far. A signal to the group can end the command before that. */
  async passedOn(): Promise<void> {
    await yieldToEventLoop(systemRuntime)
    await this.#receiver?.probe.caughtUp()
    await this.#passing
  }

  #received(signal: NodeJS.Signals): void {
    // To a running command SIGHUP may mean to read its files again.
    const asksToEnd = isEndSignal(signal) && !(signal === 'SIGHUP' && this.#receiver !== undefined)
    const now = systemRuntime.monotonicNow()
    if (asksToEnd && !this.#endRequested.signal.aborted) {
      if (this.#receiver === undefined) this.#closesSince = now
      this.#endRequested.abort(new EndedBySignal(signal))
    }
    // A second request ends the process at once, even if no broker knows yet that the role is given up.
    else if (asksToEnd && this.#receiver === undefined && now - this.#closesSince >= secondRequestAfterMs) {
      void endProcess(signal)
    }
    if (this.#receiver !== undefined) this.#pass(signal, this.#receiver)
  }

  #pass(signal: NodeJS.Signals, { probe, take }: Receiver): void {
    const taken = probe.saw(signal).then((hadIt) => take(signal, hadIt))
    this.#passing = this.#passing.then(() => taken)
  }
}
