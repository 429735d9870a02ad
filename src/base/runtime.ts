/**
 * The seam for time, timers and randomness: the only file of the library that reads a clock, sets a timer or draws a
 * random number (held by lint). Everything else takes a `Runtime`, so that it runs unchanged on virtual time.
 *
 * It must not know anything of Kafka, roles or leases.
 */
import { randomBytes } from 'node:crypto'
import { hostname } from 'node:os'
import { performance as nodePerformance } from 'node:perf_hooks'
import * as timers from 'node:timers'
import { usableCores } from './cores.js'
import { whenAborted } from './linked-signal.js'

/** A timer that has been set and may be cancelled; cancelling it again does nothing. */
export interface Timer {
  /** Keeps the callback from being called. */
  cancel(): void
}

/** The clocks, timers and random numbers of a client. Tests replace it with a `ManualClock`. */
export interface Runtime {
  /** Returns milliseconds on a clock that only runs forward. Only the difference between two readings has a meaning. */
  monotonicNow(): number
  /** Returns milliseconds since 1970 on the wall clock, which may jump. */
  wallNow(): number
  /**
   * Calls `callback` once, when `monotonicNow` has advanced by at least `delayMs`.
   *
   * An implementation must first handle the I/O that has arrived by then. Otherwise a process that was paused would
   * time out a request whose response is already in the socket. A timer that a client sets must keep the process alive.
   */
  setTimer(delayMs: number, callback: () => void): Timer
  /**
   * Resolves in the next turn of the event loop. Without this method, the library uses a timer of 0 ms. Leave the
   * method out of a simulated clock that could jump to its next timer during that turn.
   */
  nextTurn?(): Promise<void>
  /** Returns `length` random bytes that are good enough for unique ids. */
  randomBytes(length: number): Uint8Array
  /** Returns a random number that is at least 0 and less than 1. The library uses it for jitter. */
  random(): number
  /** Returns a name that no other process has: host, process id and 8 random hex digits. */
  processName(): string
  /** @internal Stands in for `at-exit.ts` in a simulated process. */
  readonly atExit?: (act: () => void) => () => void
  /**
   * Reports how much this process has worked so far. Without this method, a fleet counts neither the event loop nor the
   * CPU as load.
   */
  usage?(): {
    /** For how long the event loop has been busy so far, in ms. */
    readonly busyMs: number
    /** The CPU time that all threads of the process have used so far, in ms. */
    readonly cpuMs: number
    /** How many cores the process may use. */
    readonly cores: number
  }
}

/** One moment on both clocks. */
export interface Instant {
  readonly monotonic: number
  readonly wall: number
}

/** The conversion costs more than the clock, and hundreds of writes fall into one millisecond. */
let lastWall = { ms: 0, asBigint: 0n }

/** Milliseconds since 1970 on the wall clock. */
export function wallNow(runtime: Runtime): bigint {
  const ms = Math.trunc(runtime.wallNow())
  if (ms !== lastWall.ms) lastWall = { ms, asBigint: BigInt(ms) }
  return lastWall.asBigint
}

/** Reads no clock. */
export function dateOf(msSince1970: number): Date {
  return new Date(msSince1970)
}

/** A time of ISO 8601 in ms since 1970, or NaN. It reads no clock. */
export function parseTime(text: string): number {
  return Date.parse(text)
}

export function instantOf(runtime: Runtime): Instant {
  return { monotonic: runtime.monotonicNow(), wall: runtime.wallNow() }
}

/**
 * The longest time that can have passed, in ms. During a suspend only the wall clock advances; if that was set
 * back, the monotonic clock is the minimum. Too long is harmless, too short is not.
 */
export function longestSince(runtime: Runtime, { monotonic, wall }: Instant): number {
  return Math.max(runtime.monotonicNow() - monotonic, runtime.wallNow() - wall)
}

/** How long the machine may have been suspended since that instant, in ms. The monotonic clock misses that time. */
export function suspendedSince(runtime: Runtime, { monotonic, wall }: Instant): number {
  return Math.max(0, runtime.wallNow() - wall - (runtime.monotonicNow() - monotonic))
}

/** The longest that a timeout of Node can be. */
export const longestTimeoutMs: number = 2 ** 31 - 1

/** Monotonic ms that all processes of this machine share. */
export function machineNow(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

/** The clock, timers and randomness of this machine. */
export const systemRuntime: Runtime = {
  monotonicNow: () => performance.now(),
  wallNow: () => Date.now(),
  setTimer: (delayMs, callback) => setTimer(delayMs, callback, true),
  nextTurn: nextLoopIteration,
  randomBytes: pooledRandomBytes,
  random: () => Math.random(),
  processName: () => `${hostname()}-${process.pid}-${randomBytes(4).toString('hex')}`,
  usage: () => {
    const { user, system } = process.cpuUsage()
    const cpuMs = (user + system) / 1_000
    // Bun's global `performance` lacks this method. The clock stays the global one, which fake timers replace. Where
    // the loop is not measured, the method is missing or gives 0, and the CPU time is the best guess.
    return {
      busyMs: nodePerformance.eventLoopUtilization?.().active || cpuMs,
      cpuMs,
      // This reads files, and a renewal needs only `busyMs`.
      get cores() {
        return usableCores()
      },
    }
  },
}

/** The same, but none of its timers keeps the process alive. */
export const backgroundRuntime: Runtime = {
  ...systemRuntime,
  setTimer: (delayMs, callback) => setTimer(delayMs, callback, false),
}

/** `runtime` with timers that do not keep the process alive. Those of a simulated process never do. */
export function inBackground(runtime: Runtime): Pick<Runtime, 'monotonicNow' | 'setTimer'> {
  if (runtime.atExit !== undefined) return runtime
  return { monotonicNow: () => runtime.monotonicNow(), setTimer: backgroundRuntime.setTimer }
}

let randomPool = new Uint8Array(0)

/** Each message to an entity draws an id, and a call of `randomBytes` costs more than its bytes. */
function pooledRandomBytes(length: number): Uint8Array {
  if (randomPool.length < length) randomPool = new Uint8Array(randomBytes(Math.max(length, 1_024)))
  const bytes = randomPool.slice(0, length)
  randomPool = randomPool.subarray(length)
  return bytes
}

function setTimer(delayMs: number, callback: () => void, keepsAlive: boolean): Timer {
  const dueAt = performance.now() + delayMs
  let cancel: () => void
  const arm = (): void => {
    const timeout = setTimeout(fire, Math.min(Math.max(Math.ceil(dueAt - performance.now()), 0), longestTimeoutMs))
    if (!keepsAlive) timeout.unref()
    cancel = () => clearTimeout(timeout)
  }
  const fire = (): void => {
    // Node counts whole milliseconds from a clock that it reads once per iteration of the event loop, so a timeout can
    // come a little early.
    if (performance.now() < dueAt) {
      arm()
      return
    }
    // Node calls timeouts before it reads its sockets, and immediates after.
    // The immediate stays referenced, because an idle event loop would not wake for it otherwise.
    const immediate = setImmediate(callback)
    cancel = () => clearImmediate(immediate)
  }
  arm()
  return { cancel: () => cancel() }
}

/**
 * Resolves after `delayMs`, or rejects with `signal.reason` as soon as `signal` aborts.
 *
 * Resolves in the timer's own tick, so the caller should read the clock again rather than assume it slept exactly as
 * long.
 */
export function sleep(runtime: Runtime, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) {
      reject(signal.reason)
      return
    }
    const timer = runtime.setTimer(delayMs, () => {
      unlink?.()
      resolve()
    })
    const unlink =
      signal === undefined
        ? undefined
        : whenAborted(signal, () => {
            timer.cancel()
            reject(signal.reason)
          })
  })
}

/** Resolves in the runtime's next iteration of the event loop. */
export function yieldToEventLoop(runtime: Runtime): Promise<void> {
  return runtime.nextTurn?.() ?? sleep(runtime, 0)
}

/** Settles as `task` does, or resolves with undefined after `delayMs`. The task itself goes on. */
export function waitAtMost<T>(runtime: Runtime, delayMs: number, task: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = runtime.setTimer(delayMs, () => resolve(undefined))
    const cancel = (): void => timer.cancel()
    task.then(cancel, cancel)
    task.then(resolve, reject)
  })
}

// Fake timers replace the globals, and Vitest's also the properties of `node:timers`.
const soon = timers.setImmediate

/** As `queueMicrotask`, which Jest's fake timers replace. */
export function inMicrotask(callback: () => void): void {
  void Promise.resolve().then(callback)
}

/** Resolves when everything has run that is ready to run. No time has to pass for it. */
export function nextLoopIteration(): Promise<void> {
  return new Promise((resolve) => {
    soon(resolve)
  })
}

/** Rejects in the next iteration of the event loop, so that a caller that repeats at once cannot starve other work. */
export async function rejectLater(error: unknown): Promise<never> {
  await nextLoopIteration()
  throw error
}
