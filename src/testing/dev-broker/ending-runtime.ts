/**
 * A runtime whose timers can all be cancelled at once. Otherwise a long poll, or the next search for timed-out transactions, would keep the
 * process alive for seconds after the dev broker is closed.
 */
import type { Runtime, Timer } from '../../base/runtime.js'

export interface EndingRuntime extends Runtime {
  /** Cancels every timer. Timers that are set later are never called. */
  end(): void
}

const inert: Timer = { cancel: () => {} }

export function endingRuntime(runtime: Runtime): EndingRuntime {
  const timers = new Set<Timer>()
  let hasEnded = false
  return {
    monotonicNow: () => runtime.monotonicNow(),
    wallNow: () => runtime.wallNow(),
    randomBytes: (length) => runtime.randomBytes(length),
    random: () => runtime.random(),
    processName: () => runtime.processName(),
    setTimer(delayMs, callback) {
      if (hasEnded) return inert
      const timer = runtime.setTimer(delayMs, () => {
        timers.delete(timer)
        callback()
      })
      timers.add(timer)
      return {
        cancel: () => {
          timers.delete(timer)
          timer.cancel()
        },
      }
    },
    end() {
      hasEnded = true
      for (const timer of timers) timer.cancel()
      timers.clear()
    },
  }
}
