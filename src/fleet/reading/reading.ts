/** The parts that the readers of one member share, and a regular look for consumers and partitions that have come since they began. */

import type { Timer } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'
import { Fetcher } from './fetcher.js'
import { Group } from './group.js'
import { Holdups } from './holdups.js'
import { OldTransactions } from './old-transactions.js'
import { oneRequest } from './source.js'

/** A read loop that runs. */
export interface Watched {
  readonly group: Group
  readonly topics: readonly string[]
  readonly shards: number
  consumersCame(): void
}

const lookIntervalMs = 10_000

export class Reading {
  readonly services: Services
  readonly fleet: string
  readonly holdups: Holdups
  readonly fetcher: Fetcher
  readonly #transactions: OldTransactions
  readonly #groups = new Map<string, Group>()
  readonly #watched = new Set<Watched>()
  #nextLook: Timer | undefined
  #mismatch: string | undefined

  constructor(services: Services, fleet: string) {
    this.services = services
    this.fleet = fleet
    this.holdups = new Holdups(fleet, services.runtime, services.diagnostics)
    this.#transactions = new OldTransactions(services)
    this.fetcher = new Fetcher(services, `read ${fleet}`, this.#transactions)
  }

  get problem(): string | undefined {
    return this.holdups.problem ?? (this.#watched.size > 0 ? this.#mismatch : undefined)
  }

  group(id: string): Group {
    const group = this.#groups.get(id) ?? new Group(this.services, id, this.#transactions)
    this.#groups.set(id, group)
    return group
  }

  /** Returns how to stop watching. */
  watch(loop: Watched): () => void {
    if (this.#watched.size === 0) {
      this.#mismatch = undefined
      this.#lookLater()
    }
    this.#watched.add(loop)
    return () => {
      this.#watched.delete(loop)
      if (this.#watched.size === 0) this.#nextLook?.cancel()
    }
  }

  #lookLater(): void {
    this.#nextLook = this.services.runtime.setTimer(lookIntervalMs, () => {
      this.#lookLater()
      const loops = [...this.#watched]
      const groups = [...new Set(loops.map(({ group }) => group))]
      // The feeds report a cluster that does not answer.
      void Promise.allSettled([this.#countPartitions(loops), ...groups.map((group) => lookForConsumers(group, loops))])
    })
  }

  async #countPartitions(loops: readonly Watched[]): Promise<void> {
    const { metadata, diagnostics } = this.services
    let mismatch: string | undefined
    for (const [topic, shards] of new Map(
      loops.flatMap(({ topics, shards }) => topics.map((topic) => [topic, shards])),
    )) {
      const look = await metadata.look(topic, oneRequest(this.services))
      if (look.kind === 'found') mismatch ??= mismatchOf(topic, look.topic.partitions.length, shards)
    }
    if (mismatch !== undefined && mismatch !== this.#mismatch) diagnostics.alert({ fleet: this.fleet }, mismatch)
    this.#mismatch = mismatch
  }
}

/** Undefined where the numbers fit. */
export function mismatchOf(topic: string, partitions: number, shards: number): string | undefined {
  if (partitions === shards) return undefined
  return `The topic '${topic}' has ${partitions} partitions, and is read by ${shards} shards; give lead() as many shards as there are partitions`
}

async function lookForConsumers(group: Group, loops: readonly Watched[]): Promise<void> {
  if (!(await group.hasConsumers())) return
  for (const loop of loops) if (loop.group === group) loop.consumersCame()
}
