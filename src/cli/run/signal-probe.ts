/**
 * Finds out whether a signal to this process went to its children too.
 *
 * Ctrl-C, PM2 and systemd's `KillMode=control-group` signal every process; `kill`, Docker and Kubernetes signal this
 * one alone. No call tells them apart. So this process keeps a child that does nothing (`cat` without input): if that
 * child dies of the same signal, the others had it too.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { Notifier } from '../../base/notifier.js'
import { systemRuntime, waitAtMost } from '../../base/runtime.js'

/** A signal reaches all processes within much less time, also on a busy machine. */
const sameTimeMs = 200

export class SignalProbe {
  #child: ChildProcess | undefined
  #death: { readonly signal: NodeJS.Signals; readonly at: number } | undefined
  /** Monotonic ms at which this process last had each signal. */
  readonly #receivedAt = new Map<NodeJS.Signals, number>()
  readonly #died = new Notifier()
  readonly #echoed = new Notifier()
  readonly #caughtUp = new Notifier()
  #isStopped = false

  constructor() {
    this.#start()
  }

  /** Whether the children got `signal` too. To be called when this process gets it. */
  async saw(signal: NodeJS.Signals): Promise<boolean> {
    this.#receivedAt.set(signal, systemRuntime.monotonicNow())
    if (this.#childrensSignal === signal) this.#caughtUp.notify()
    // Without `cat`, as in an image that has Node.js alone, this process is signalled alone as a rule.
    else if (this.#child !== undefined) await waitAtMost(systemRuntime, sameTimeMs, this.#died.wait())
    return this.#childrensSignal === signal
  }

  /**
   * Waits until this process gets a signal that the children have just had. Any thread of Node.js may catch a signal,
   * so on a busy machine the exit of a child can be reported before the signal that caused it.
   */
  async caughtUp(): Promise<void> {
    if (this.#child !== undefined) {
      // The child's death may not be reported yet, but it cannot echo after a fatal signal.
      const response = Promise.race([this.#echoed.wait(), this.#died.wait()])
      this.#child.stdin?.write('\n')
      await waitAtMost(systemRuntime, sameTimeMs, response)
    }
    const signal = this.#childrensSignal
    if (signal !== undefined && !isRecent(this.#receivedAt.get(signal)))
      await waitAtMost(systemRuntime, sameTimeMs, this.#caughtUp.wait())
  }

  stop(): void {
    this.#isStopped = true
    this.#child?.kill('SIGKILL')
  }

  /** The signal that the children have just had, if any. */
  get #childrensSignal(): NodeJS.Signals | undefined {
    return isRecent(this.#death?.at) ? this.#death?.signal : undefined
  }

  #start(): void {
    // It ends by itself when this process is gone, because its input ends.
    const child: ChildProcess = spawn('cat', { stdio: ['pipe', 'pipe', 'ignore'] })
    this.#child = child
    // The streams are missing if this process has no free file descriptor.
    child.stdin?.on('error', () => undefined)
    child.stdout?.on('data', () => this.#echoed.notify())
    child.once('error', () => {
      this.#child = undefined
    })
    child.once('exit', (_, signal) => {
      this.#child = undefined
      if (this.#isStopped || signal === null) return
      this.#death = { signal, at: systemRuntime.monotonicNow() }
      this.#died.notify()
      this.#start()
    })
  }
}

function isRecent(at: number | undefined): boolean {
  return at !== undefined && systemRuntime.monotonicNow() - at <= sameTimeMs
}
