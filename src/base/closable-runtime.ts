/** The runtime of one client, which tells the waits between retries that the client has closed. */
import type { Runtime } from './runtime.js'

export interface ClosableRuntime extends Runtime {
  readonly closed?: AbortSignal
}

/** Several clients may share `runtime`, so it is wrapped and not changed. */
export function closableRuntime(runtime: Runtime, closed: AbortSignal): ClosableRuntime {
  return {
    closed,
    monotonicNow: () => runtime.monotonicNow(),
    wallNow: () => runtime.wallNow(),
    setTimer: (delayMs, callback) => runtime.setTimer(delayMs, callback),
    randomBytes: (length) => runtime.randomBytes(length),
    random: () => runtime.random(),
    processName: () => runtime.processName(),
    ...(runtime.nextTurn && { nextTurn: runtime.nextTurn.bind(runtime) }),
    ...(runtime.usage && { usage: runtime.usage.bind(runtime) }),
  }
}
