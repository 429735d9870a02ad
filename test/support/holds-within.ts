import { setTimeout as delay } from 'node:timers/promises'

const pollMs = 2_000

/** Asks until the condition holds or the time is up, and resolves with the last result. */
export async function holdsWithin(ms: number, condition: () => boolean | Promise<boolean>): Promise<boolean> {
  for (const deadline = performance.now() + ms; !(await condition()); await delay(pollMs)) {
    if (performance.now() > deadline) return false
  }
  return true
}
