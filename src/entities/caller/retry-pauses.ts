/** The pauses between the attempts of one caller's calls. A pause ends early when its entity's partition moves. */

import type { Runtime } from '../../base/runtime.js'
import type { Router } from '../../fleet/routing/router.js'
import type { EntityName } from '../../format/fleet/names.js'
import { backoffMs } from '../../kafka/requests/retry.js'

const pauses = { firstMs: 10, longestMs: 500 }
/** Thousands of calls to a dead member must leave the process time for the others. */
const maxRetriesPerMs = 2

export class RetryPauses {
  readonly #runtime: Runtime
  readonly #router: Router
  /** By partition, the functions that end the pauses. */
  readonly #paused = new Map<string, Set<() => void>>()
  #count = 0
  #unlisten: (() => void) | undefined

  constructor(runtime: Runtime, router: Router) {
    this.#runtime = runtime
    this.#router = router
  }

  /** Returns how to cancel the pause. */
  begin(entity: EntityName, retries: number, leastMs: number, retry: () => void): () => void {
    const partition = this.#router.partitionOf(entity)
    const paused = this.#paused.get(partition) ?? new Set()
    const cancel = (): void => {
      timer.cancel()
      if (!paused.delete(hurry) || --this.#count > 0) return
      this.#unlisten?.()
      this.#unlisten = undefined
    }
    const end = (): void => {
      cancel()
      retry()
    }
    const hurry = (): void => {
      timer.cancel()
      timer = this.#runtime.setTimer(0, end)
    }
    // The first retries are those of an ordinary move, also for a healthy entity beside the waiting ones.
    const crowdMs = retries < 2 ? 0 : this.#count / maxRetriesPerMs
    let timer = this.#runtime.setTimer(Math.max(backoffMs(this.#runtime, retries, pauses), leastMs, crowdMs), end)
    this.#paused.set(partition, paused.add(hurry))
    this.#count += 1
    this.#unlisten ??= this.#router.onMove(this.#hurryAll)
    return cancel
  }

  /** A closure in `begin` would keep the first call for as long as any other pauses. */
  readonly #hurryAll = (partition: string): void => {
    for (const hurry of this.#paused.get(partition) ?? []) hurry()
  }
}
