/** What the read loops of all shards of a member share: their warnings, and the problems that `health` reports. */

import { coordinationError } from '../../base/errors.js'
import { type Services, Stalls, warnOnce } from '../../client/internals.js'
import type { Ownership } from '../serving/handle.js'

export class ShardReading {
  readonly services: Services
  readonly fleet: string
  readonly stalls: Stalls
  readonly warn: (text: string) => void
  /** By shard and topic: why the topic's partitions no longer fit the shards that read it. */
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

  /** A mismatch is reported while this member owns the shard. @throws `CONFIG` instead, with `mustFit`. */
  checkCount({ name, signal }: Ownership, topic: string, partitions: number, shards: number, mustFit: boolean): void {
    if (partitions === shards) {
      this.#mismatches.delete(`${name} ${topic}`)
      return
    }
    const text = `The topic '${topic}' has ${partitions} partitions, and is read by ${shards} shards; give lead() as many shards as there are partitions`
    if (mustFit) throw coordinationError('CONFIG', text, { option: 'shards' })
    this.#mismatches.set(`${name} ${topic}`, { text, signal })
    this.warn(text)
  }
}
