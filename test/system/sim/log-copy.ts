/** Copies of a world's logs that compaction does not touch. In them `maxTimestamp` is the true time of a marker or an append. */
import type { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import type { StoredBatch } from '../../../src/testing/memory/served.js'
import type { BrokerClocks } from './broker-clocks.js'

export class LogCopy {
  readonly #cluster: MemoryCluster
  readonly #clocks: BrokerClocks
  readonly #topics: readonly { readonly topic: string; readonly partitions: number }[]
  readonly #copies = new Map<string, StoredBatch[]>()

  constructor(
    cluster: MemoryCluster,
    clocks: BrokerClocks,
    topics: readonly { readonly topic: string; readonly partitions: number }[],
  ) {
    this.#cluster = cluster
    this.#clocks = clocks
    this.#topics = topics
  }

  /** Takes over what was replicated since the last time. To be called before every compaction, and at the end. */
  gather(): void {
    for (const { topic, partitions } of this.#topics) {
      for (let partition = 0; partition < partitions; partition += 1) this.#gather(topic, partition)
    }
  }

  of(topic: string, partition: number): readonly StoredBatch[] {
    return this.#copies.get(`${topic} ${partition}`) ?? []
  }

  /** How often a batch follows one whose broker has another clock. */
  clockChangesIn(topic: string, partition: number): number {
    const aheadMs = this.of(topic, partition).map((batch) => this.#clocks.aheadAt(topic, partition, batch))
    return aheadMs.filter((ms, index) => ms !== (aheadMs[index - 1] ?? ms)).length
  }

  #gather(topic: string, partition: number): void {
    const key = `${topic} ${partition}`
    const copy = this.#copies.get(key) ?? []
    this.#copies.set(key, copy)
    const { highWatermark } = this.#cluster.position(topic, partition)
    const next = (copy.at(-1)?.lastOffset ?? -1n) + 1n
    const batches = this.#cluster.batches(topic, partition)
    let first = batches.length
    while ((batches[first - 1]?.baseOffset ?? -1n) >= next) first -= 1
    for (const batch of batches.slice(first)) {
      if (batch.lastOffset >= highWatermark) break
      const isBrokersTime = batch.logAppendTime || batch.control !== undefined
      const aheadMs = isBrokersTime ? this.#clocks.aheadAt(topic, partition, batch) : 0
      copy.push(aheadMs === 0 ? batch : { ...batch, maxTimestamp: batch.maxTimestamp - BigInt(aheadMs) })
    }
  }
}
