/** What the read loops of all shards of a member share: their warnings, and the problems that `health` reports. */

import { coordinationError } from '../../base/errors.js'
import { type Services, Stalls, warnOnce } from '../../client/internals.js'

export class ShardReading {
  readonly services: Services
  readonly fleet: string
  readonly stalls: Stalls
  readonly warn: (text: string) => void
  /** By topic: why its partitions no longer fit the shards that read it. */
  readonly #mismatches = new Map<string, { readonly text: string; readonly signal: AbortSignal }>()

  constructor(services: Services, fleet: string) {
    this.services = services
    this.fleet = fleet
    this.stalls = new Stalls({ fleet }, services.runtime, services.diagnostics)
    this.warn = warnOnce(services, { fleet })
  }

  get problem(): string | undefined {
    return this.stalls.problem ?? [...this.#mismatches.values()].find(({ signal }) => !signal.aborted)?.text
  }

  /** `signal` aborts when the shard stops reading. @throws `CONFIG` if a loop begins on a topic that does not fit. */
  noteCount(topic: string, partitions: number, shards: number, isFirst: boolean, signal: AbortSignal): void {
    if (partitions === shards) {
      this.#mismatches.delete(topic)
      return
    }
    const text = `The topic '${topic}' has ${partitions} partitions, and is read by ${shards} shards; give lead() as many shards as there are partitions`
    if (isFirst) throw coordinationError('CONFIG', text, { option: 'shards' })
    this.#mismatches.set(topic, { text, signal })
    this.warn(text)
  }
}
