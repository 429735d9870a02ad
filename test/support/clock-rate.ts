/** A runtime whose clock runs faster or slower than the machine's, as on a host with a bad clock. */
import type { Runtime } from '../../src/base/runtime.js'
import { systemRuntime } from '../../src/base/runtime.js'

/** The machine's runtime with clocks and timers that run `rate` times as fast from now on. */
export function runtimeAtRate(rate: number): Runtime {
  const monotonicStart = systemRuntime.monotonicNow()
  const wallStart = systemRuntime.wallNow()
  const gained = (): number => (systemRuntime.monotonicNow() - monotonicStart) * rate
  return {
    ...systemRuntime,
    monotonicNow: () => monotonicStart + gained(),
    wallNow: () => wallStart + gained(),
    setTimer: (delayMs, callback) => systemRuntime.setTimer(delayMs / rate, callback),
  }
}
