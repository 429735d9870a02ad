/** Waits, in real time, for a state that no event announces. */
import { vi } from 'vitest'

/** Only what hangs takes so long. */
const timeoutMs = 180_000

/** Calls `check` until it neither throws nor returns false, and resolves with its result. Fails with its last error. */
export function eventually<T>(check: () => T | Promise<T>): Promise<T> {
  const attempt = async (): Promise<T> => {
    const result = await check()
    if (result === false) throw new Error(`Still false after ${timeoutMs} ms: ${String(check)}`)
    return result
  }
  return vi.waitFor(attempt, { timeout: timeoutMs, interval: 100 })
}
