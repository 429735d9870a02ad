/** The brokers' clocks of one seed, which may differ. They have a random stream of their own, so they shift no other draw. */
import type { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import type { StoredBatch } from '../../../src/testing/memory/served.js'
import { seededRandom } from '../../../src/testing/seeded-random.js'

/** None; less than a lease; more than a lease; more than the default `idMs`. */
const usualSpreadsMs = [0, 2_000, 20_000, 3_600_000]

export class BrokerClocks {
  /** By node id. */
  readonly aheadMs: ReadonlyMap<number, number>
  readonly #cluster: MemoryCluster

  constructor(cluster: MemoryCluster, seed: number, spreadsMs: readonly number[] = usualSpreadsMs) {
    const random = seededRandom(seed ^ 0x2c1b3c6d)
    const spreadMs = spreadsMs[Math.floor(random() * spreadsMs.length)] ?? 0
    this.#cluster = cluster
    this.aheadMs = new Map(cluster.nodes.map(({ id }) => [id, Math.trunc((random() - 0.5) * spreadMs) || 0]))
    for (const [id, ms] of this.aheadMs) cluster.setBrokerClock(id, ms)
  }

  get differ(): boolean {
    return this.spreadMs > 0
  }

  get spreadMs(): number {
    return Math.max(...this.aheadMs.values()) - Math.min(...this.aheadMs.values())
  }

  /** How far the clock that stamped the batch is ahead of the true one. */
  aheadAt(
    topic: string,
    partition: number,
    { partitionLeaderEpoch }: Pick<StoredBatch, 'partitionLeaderEpoch'>,
  ): number {
    return this.aheadMs.get(this.#cluster.leaderIn(topic, partition, partitionLeaderEpoch)) ?? 0
  }

  /**
   * By how much a clock that is behind another can hide this delay of a write. The record's timestamp then looks as if the
   * write had not waited, and its ids expire early: a limit that docs/reference/entities.md names under "Ids".
   */
  hiddenOf(delayMs: number): number {
    const clocks = [...this.aheadMs.values()]
    const lags = clocks.flatMap((one) => clocks.map((other) => one - other))
    const hiding = lags.filter((lagMs) => delayMs - lagMs >= -5 && delayMs - lagMs <= 500)
    return Math.max(0, ...hiding.map((lagMs) => Math.min(lagMs, delayMs)))
  }

  toString(): string {
    return `the brokers' clocks are ahead by ${[...this.aheadMs.values()].join(', ')} ms`
  }
}
