/** Waits for a role's roster. It polls, because a watch does not report changes of the roster alone. */
import { setTimeout as delay } from 'node:timers/promises'
import type { CoordinationClient } from '../../src/index.js'

/** Resolves when exactly `queue` waits, in that order; without `queue`, when anybody waits. */
export async function untilWaiting(by: CoordinationClient, role: string, queue?: readonly string[]): Promise<void> {
  for (;;) {
    const waiting = (await by.describe(role)).roster.map(({ memberId }) => memberId)
    if (queue === undefined ? waiting.length > 0 : waiting.join() === queue.join()) return
    await delay(10)
  }
}
