/**
 * Keeps a commit from taking along records that an earlier transaction of its producer id has left open.
 *
 * Kafka 4.3 and 4.4 write no marker to a partition without a leader. The next marker of the producer id then decides
 * those records too, whatever their epoch. So the partition's leader is asked before the first write of an epoch, and
 * after an abort. A write that follows a commit costs no request: whatever that commit left open was acknowledged.
 */

import type { ActiveProducer, Node } from './api-table.js'
import type { TopicPartition } from './at-leader.js'
import { nextSequence } from './batches.js'
import type { Cluster } from './cluster.js'
import type { Deadline } from './deadline.js'
import type { ProducerIdAndEpoch } from './epoch-bump.js'
import { checkRetriable, OperatingFailure } from './failures.js'
import { retry } from './retry.js'
import { Survey } from './survey.js'

/** How far a producer has written in a partition. */
export interface WritePosition extends ProducerIdAndEpoch {
  readonly nextSequence: number
}

/** By partition, where the last commit of this process under one transactional id ended. It outlives the epochs. */
export type LastCommits = Map<string, WritePosition>

export interface LostMarkersOptions {
  readonly cluster: Cluster
  readonly idAndEpoch: ProducerIdAndEpoch
  readonly lastCommits: LastCommits
  /** Whether a write to the topic is checked. `isGuarded` tells guarded records from rows that the library appends. */
  covers(topic: string, isGuarded: boolean): boolean
  /** Called for open records whose outcome is unknown. They are aborted next. */
  found(place: TopicPartition, firstOffset: bigint): void
}

export class LostMarkers {
  readonly #options: LostMarkersOptions

  constructor(options: LostMarkersOptions) {
    this.#options = options
  }

  /** Whether the partition may hold open records that no commit has covered. */
  isInDoubt({ topic, partition }: TopicPartition, isGuarded: boolean, sequence: number): boolean {
    const { covers, idAndEpoch, lastCommits } = this.#options
    return covers(topic, isGuarded) && !isAt(lastCommits.get(`${topic}-${partition}`), idAndEpoch, sequence)
  }

  /** Tracks a commit. The partitions that it wrote to are named `topic-partition`, as are the keys of `sequences`. */
  committed(written: Iterable<string>, sequences: ReadonlyMap<string, number>): void {
    const { covers, idAndEpoch, lastCommits } = this.#options
    const { producerId, producerEpoch } = idAndEpoch
    for (const name of written) {
      if (!covers(name.slice(0, name.lastIndexOf('-')), true)) continue
      lastCommits.set(name, { producerId, producerEpoch, nextSequence: sequences.get(name) ?? 0 })
    }
  }

  /** Call it when the sequence numbers of a partition restart: they no longer identify the last commit. */
  forgetCommit(name: string): void {
    this.#options.lastCommits.delete(name)
  }

  /**
   * Whether one of the partitions holds open records of unknown outcome. Call it after AddPartitionsToTxn, which
   * succeeds only when the coordinator has written its last markers. False where the broker does not tell this
   * principal.
   *
   * @throws OperatingFailure if a leader has not responded by the deadline.
   */
  async areFoundIn(places: readonly TopicPartition[], deadline: Deadline): Promise<boolean> {
    const { cluster, lastCommits, found } = this.#options
    let isFound = false
    for (const topic of new Set(places.map((place) => place.topic))) {
      const partitions = places.filter((place) => place.topic === topic).map(({ partition }) => partition)
      const check = (error: unknown): void => checkRetriable(error, { operation: 'Read', resource: `topic '${topic}'` })
      const open = await retry(cluster.runtime, deadline, { check }, () => this.#openIn(topic, partitions, deadline))
      for (const [partition, producer] of open) {
        if (isAt(lastCommits.get(`${topic}-${partition}`), producer, nextSequence(producer.lastSequence, 1))) continue
        isFound = true
        found({ topic, partition }, producer.transactionStart)
      }
    }
    return isFound
  }

  async #openIn(
    topic: string,
    partitions: readonly number[],
    deadline: Deadline,
  ): Promise<ReadonlyMap<number, ActiveProducer>> {
    const { cluster, idAndEpoch } = this.#options
    const expiresAt = Math.min(deadline.expiresAt, cluster.deadline(1).expiresAt)
    const brokers = new Map<number, { readonly node: Node; readonly led: number[] }>()
    for (const partition of partitions) {
      const node = (await cluster.metadata.leaderOf(topic, partition, { expiresAt }))?.node
      if (node === undefined) throw new OperatingFailure(`${topic}-${partition} has no leader`)
      if (brokers.get(node.id)?.led.push(partition) === undefined) brokers.set(node.id, { node, led: [partition] })
    }
    const open = new Map<number, ActiveProducer>()
    const survey = new Survey(cluster)
    const ask = async ({ node, led }: { readonly node: Node; readonly led: readonly number[] }): Promise<void> => {
      const asked = await survey.producers(node, topic, led, { ...deadline, expiresAt })
      if (asked.kind === 'no-response') {
        for (const partition of led) cluster.metadata.forget(topic, partition)
        throw new OperatingFailure(`the open transactions in '${topic}' were not listed: ${asked.reason}`)
      }
      for (const [partition, producers] of asked.kind === 'responded' ? asked.value : []) {
        const own = producers.find(({ producerId }) => producerId === idAndEpoch.producerId)
        if (own !== undefined && own.transactionStart >= 0n) open.set(partition, own)
      }
    }
    await Promise.all([...brokers.values()].map(ask))
    return open
  }
}

function isAt(position: WritePosition | undefined, idAndEpoch: ProducerIdAndEpoch, sequence: number): boolean {
  return (
    position?.nextSequence === sequence &&
    position.producerEpoch === idAndEpoch.producerEpoch &&
    position.producerId === idAndEpoch.producerId
  )
}
