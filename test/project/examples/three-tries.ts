/** Repeats a check of a new client's first result, which is `unproven` if a busy machine makes its probes late. */
import { setTimeout as delay } from 'node:timers/promises'

/** Long pauses outlast a burst of load. More tries would hide a result that is usually wrong. */
const pausesMs = [5_000, 20_000]

/** Resolves with the first result of `check`. Fails with its third error. */
export async function inThreeTries<T>(check: () => Promise<T>): Promise<T> {
  for (const ms of pausesMs) {
    try {
      return await check()
    } catch {
      await delay(ms)
    }
  }
  return await check()
}
