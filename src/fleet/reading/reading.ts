/** What all shard readers of a member share. Checks every 10 s if their groups got consumers or their topics grew. */
import type { Timer } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'
import { Fetcher } from './fetcher.js'
import { Group } from './group.js'
import { OldTransactions } from './old-transactions.js'
import { oneRequest } from './source.js'
import { Stalls } from './stalls.js'

export interface Watched {
  readonly group: Group
  readonly topics: readonly string[]
  readonly shards: number
  consumersCame(): void
}

const checkIntervalMs = 10_000

export class Reading {
  readonly services: Services
  readonly fleet: string
  readonly stalls: Stalls
  readonly fetcher: Fetcher
  readonly #transactions: OldTransactions
  readonly #groups = new Map<string, Group>()
  readonly #watched = new Set<Watched>()
  #nextCheck: Timer | undefined
  #mismatch: string | undefined

  constructor(services: Services, fleet: string) {
    this.services = services
    this.fleet = fleet
    this.stalls = new Stalls(fleet, services.runtime, services.diagnostics)
    this.#transactions = new OldTransactions(services)
    this.fetcher = new Fetcher(services, `read ${fleet}`, this.#transactions)
  }

  get problem(): string | undefined {
    return this.stalls.problem ?? (this.#watched.size > 0 ? this.#mismatch : undefined)
  }

  group(id: string): Group {
    const group = this.#groups.get(id) ?? new Group(this.services, id, this.#transactions)
    this.#groups.set(id, group)
    return group
  }

  watch(loop: Watched): () => void {
    if (this.#watched.size === 0) {
      this.#mismatch = undefined
      this.#checkLater()
    }
    this.#watched.add(loop)
    return () => {
      this.#watched.delete(loop)
      if (this.#watched.size === 0) this.#nextCheck?.cancel()
    }
  }

  #checkLater(): void {
    this.#nextCheck = this.services.runtime.setTimer(checkIntervalMs, () => {
      this.#checkLater()
      const loops = [...this.#watched]
      const groups = [...new Set(loops.map(({ group }) => group))]
      // A failed check is ignored. If Kafka is unreachable, the fetches fail too, and they report it.
      void Promise.allSettled([this.#countPartitions(loops), ...groups.map((group) => checkForConsumers(group, loops))])
    })
  }

  async #countPartitions(loops: readonly Watched[]): Promise<void> {
    const { metadata, diagnostics } = this.services
    let mismatch: string | undefined
    for (const [topic, shards] of new Map(
      loops.flatMap(({ topics, shards }) => topics.map((topic) => [topic, shards])),
    )) {
      const lookup = await metadata.fetchMetadata(topic, oneRequest(this.services))
      if (lookup.kind === 'found') mismatch ??= mismatchOf(topic, lookup.topic.partitions.length, shards)
    }
    if (mismatch !== undefined && mismatch !== this.#mismatch) diagnostics.alert({ fleet: this.fleet }, mismatch)
    this.#mismatch = mismatch
  }
}

export function mismatchOf(topic: string, partitions: number, shards: number): string | undefined {
  if (partitions === shards) return undefined
  return `The topic '${topic}' has ${partitions} partitions, and is read by ${shards} shards; give lead() as many shards as there are partitions`
}

async function checkForConsumers(group: Group, loops: readonly Watched[]): Promise<void> {
  if (!(await group.hasConsumers())) return
  for (const loop of loops) if (loop.group === group) loop.consumersCame()
}
