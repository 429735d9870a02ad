/**
 * Handles the signals of this process: they end a wait, or are passed on to the command of `run`.
 *
 * A signal that went to the command too, as Ctrl-C does, is not sent to it again: some programs give up their work at
 * the second one.
 */
import { Notifier } from '../../base/notifier.js'
import { nextTurnOf, systemRuntime, waitAtMost } from '../../base/runtime.js'
import { endProcess } from '../process-end.js'
import { SignalProbe, sameTimeMs } from './signal-probe.js'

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

/** The signals of this process. They stay handled until its end, so that a late one cannot replace the exit code. */
export class Signals {
  readonly #endRequested = new AbortController()
  #receiver: ((signal: NodeJS.Signals) => void) | undefined
  #probe: SignalProbe | undefined
  #passing: Promise<unknown> = Promise.resolve()
  readonly #arrived = new Notifier()
  /** Monotonic ms of the last signal. */
  #arrivedAt = Number.NEGATIVE_INFINITY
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
  passTo(take: (signal: NodeJS.Signals, hadIt: boolean) => void): () => void {
    const probe = new SignalProbe()
    this.#probe = probe
    this.#receiver = (signal) => {
      const taken = probe.saw(signal).then((hadIt) => take(signal, hadIt))
      this.#passing = this.#passing.then(() => taken)
    }
    return () => {
      probe.stop()
      this.#probe = undefined
      this.#receiver = undefined
      if (this.#endRequested.signal.aborted) this.#closesSince = systemRuntime.monotonicNow()
    }
  }

  /**
   * Resolves when `take` has had all signals so far. A signal to the group can end the command before that.
   *
   * Any thread of Node.js may catch a signal, so on a busy machine the command's exit can even be reported first. If
   * the children have had a signal that this process still lacks, the call waits for it.
   */
  async passedOn(): Promise<void> {
    await nextTurnOf(systemRuntime)
    const childrenHadOne = await this.#probe?.sawAny()
    if (childrenHadOne && systemRuntime.monotonicNow() - this.#arrivedAt > sameTimeMs)
      await waitAtMost(systemRuntime, sameTimeMs, this.#arrived.wait())
    await this.#passing
  }

  #received(signal: NodeJS.Signals): void {
    // To a running command HUP may mean to read its files again.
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
    this.#receiver?.(signal)
    this.#arrivedAt = now
    this.#arrived.notify()
  }
}
