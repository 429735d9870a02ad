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
export const sameTimeMs = 200

export class SignalProbe {
  #child: ChildProcess | undefined
  #death: { readonly signal: NodeJS.Signals; readonly at: number } | undefined
  readonly #died = new Notifier()
  readonly #echoed = new Notifier()
  #isStopped = false

  constructor() {
    this.#start()
  }

  /** Whether the children got `signal` too. To be called when this process gets it. */
  async saw(signal: NodeJS.Signals): Promise<boolean> {
    // Without `cat`, as in an image that has Node.js alone, this process is signalled alone as a rule.
    if (this.#hasSeen(signal) || this.#child === undefined) return this.#hasSeen(signal)
    await waitAtMost(systemRuntime, sameTimeMs, this.#died.wait())
    return this.#hasSeen(signal)
  }

  /**
   * Whether the children have had any signal just now. The child's death may not be reported yet, so the child is asked
   * for an echo, which it cannot give after a fatal signal.
   */
  async sawAny(): Promise<boolean> {
    if (this.#child !== undefined && this.#recentSignal() === undefined) {
      const response = Promise.race([this.#echoed.wait(), this.#died.wait()])
      this.#child.stdin?.write('\n')
      await waitAtMost(systemRuntime, sameTimeMs, response)
    }
    return this.#recentSignal() !== undefined
  }

  stop(): void {
    this.#isStopped = true
    this.#child?.kill('SIGKILL')
  }

  #hasSeen(signal: NodeJS.Signals): boolean {
    return this.#recentSignal() === signal
  }

  #recentSignal(): NodeJS.Signals | undefined {
    const death = this.#death
    return death !== undefined && systemRuntime.monotonicNow() - death.at <= sameTimeMs ? death.signal : undefined
  }

  #start(): void {
    // It ends by itself when this process is gone, because its input ends.
    const child = spawn('cat', { stdio: ['pipe', 'pipe', 'ignore'] })
    this.#child = child
    child.stdin.on('error', () => undefined)
    child.stdout.on('data', () => this.#echoed.notify())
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
