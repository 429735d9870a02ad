/**
 * A simulated process: time, timers and incoming events as one process has them. It can be stopped and continued (its clocks go
 * on), its machine suspended (only the wall clock goes on), its wall clock set, and it can compute, exit or be killed.
 *
 * It knows nothing of Kafka. All of its chance comes from the seed.
 */
import { deferred } from '../../src/base/deferred.js'
import type { Runtime, Timer } from '../../src/base/runtime.js'
import type { ManualClock } from '../../src/testing/clock.js'
import { seededRandom } from '../../src/testing/seeded-random.js'

interface Alarm {
  /** Monotonic instant of this process. */
  readonly dueAt: number
  readonly callback: () => void
  timer: Timer | undefined
}

export class SimulatedProcess implements Runtime {
  readonly name: string
  readonly #clock: ManualClock
  readonly #random: () => number
  readonly #alarms = new Set<Alarm>()
  readonly #lastActs = new Set<() => void>()
  readonly #ended = deferred<void>()
  #state: 'running' | 'stopped' | 'suspended' | 'dead' = 'running'
  #wasPaused = false
  #suspendedMs = 0
  #suspendedSince = 0
  #wallOffset: number
  /** The true monotonic instant at which the process has done its computing. */
  #busyUntil = Number.NEGATIVE_INFINITY
  /** What came while the process did not run, oldest first. */
  #backlog: (() => void)[] = []

  constructor(name: string, clock: ManualClock, options: { readonly seed: number; readonly wallOffsetMs: number }) {
    this.name = name
    this.#clock = clock
    this.#random = seededRandom(options.seed)
    this.#wallOffset = options.wallOffsetMs
  }

  get isRunning(): boolean {
    return this.#state === 'running'
  }

  get isSuspended(): boolean {
    return this.#state === 'suspended'
  }

  /** Whether it was ever stopped or suspended, so that its timers may have been late. */
  get wasPaused(): boolean {
    return this.#wasPaused
  }

  get isDead(): boolean {
    return this.#state === 'dead'
  }

  /** How far the process is ahead of the world, because code that computes takes no virtual time. */
  get busyMs(): number {
    return Math.max(0, this.#busyUntil - this.#clock.monotonicNow())
  }

  /** Blocks the event loop: the clocks of the process leap, and it gets no event until the world has caught up. */
  compute(ms: number): void {
    this.#busyUntil = this.#clock.monotonicNow() + this.busyMs + ms
    this.#clock.setTimer(this.busyMs, () => this.#catchUp())
  }

  /** SIGSTOP. */
  stop(): void {
    if (this.#state !== 'running') return
    this.#state = 'stopped'
    this.#wasPaused = true
  }

  /** SIGCONT. */
  continue(): void {
    if (this.#state !== 'stopped') return
    this.#state = 'running'
    this.#catchUp()
  }

  /** The lid is closed: the monotonic clock stands still with everything else. */
  suspend(): void {
    if (this.#state !== 'running') return
    this.#state = 'suspended'
    this.#wasPaused = true
    this.#suspendedSince = this.#clock.monotonicNow()
    for (const alarm of this.#alarms) alarm.timer?.cancel()
  }

  wake(): void {
    if (this.#state !== 'suspended') return
    this.#suspendedMs += this.#clock.monotonicNow() - this.#suspendedSince
    this.#state = 'running'
    for (const alarm of this.#alarms) this.#arm(alarm)
    this.#catchUp()
  }

  /** The wall clock is set forward or back. */
  stepWall(ms: number): void {
    this.#wallOffset += ms
  }

  readonly atExit = (act: () => void): (() => void) => {
    this.#lastActs.add(act)
    return () => void this.#lastActs.delete(act)
  }

  /** `process.exit` or an uncaught error: the last acts run, and no event follows. */
  exit(): void {
    for (const act of this.#lastActs) act()
    this.kill()
  }

  /** Resolves when the process has ended. Its own calls never settle from then on. */
  get ended(): Promise<void> {
    return this.#ended.promise
  }

  kill(): void {
    this.#ended.resolve()
    this.#state = 'dead'
    for (const alarm of this.#alarms) alarm.timer?.cancel()
    this.#alarms.clear()
    this.#backlog = []
  }

  /** An event from outside: at once, or when the process runs again. */
  enter(event: () => void): void {
    if (this.#state === 'running' && this.#backlog.length === 0 && this.busyMs === 0) event()
    else if (this.#state !== 'dead') this.#backlog.push(event)
  }

  monotonicNow(): number {
    const asleepMs = this.#state === 'suspended' ? this.#clock.monotonicNow() - this.#suspendedSince : 0
    return this.#clock.monotonicNow() + this.busyMs - this.#suspendedMs - asleepMs
  }

  wallNow(): number {
    return Math.trunc(this.#clock.wallNow() + this.busyMs + this.#wallOffset)
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const alarm: Alarm = { dueAt: this.monotonicNow() + Math.max(0, delayMs), callback, timer: undefined }
    if (this.#state === 'dead') return { cancel: () => {} }
    this.#alarms.add(alarm)
    if (this.#state !== 'suspended') this.#arm(alarm)
    return {
      cancel: () => {
        this.#alarms.delete(alarm)
        alarm.timer?.cancel()
      },
    }
  }

  randomBytes(length: number): Uint8Array {
    return Uint8Array.from({ length }, () => Math.floor(this.#random() * 256))
  }

  random(): number {
    return this.#random()
  }

  processName(): string {
    return this.name
  }

  #arm(alarm: Alarm): void {
    alarm.timer = this.#clock.setTimer(alarm.dueAt - this.monotonicNow() + this.busyMs, () => {
      this.enter(() => {
        if (this.#alarms.delete(alarm)) alarm.callback()
      })
    })
  }

  /** One event a tick, as an event loop that wakes works off what has come: timers and sockets in the order in which they were due. */
  #catchUp(): void {
    if (this.#state !== 'running' || this.busyMs > 0) return
    const event = this.#backlog.shift()
    if (event === undefined) return
    event()
    if (this.#backlog.length > 0) this.#clock.setTimer(0, () => this.#catchUp())
  }
}
