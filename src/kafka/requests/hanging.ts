/**
 * Finds and aborts hanging transactions: open in a partition, but over for their coordinator. Committed readers stop in
 * front of one for good.
 *
 * Kafka 4.3 and 4.4 leave one behind in a partition that has no leader when its marker is due.
 */

import type { ActiveProducer } from './api-table.js'
import type { Cluster } from './cluster.js'
import type { Deadline } from './deadline.js'
import type { ProducerIdAndEpoch } from './epoch-bump.js'
import { byLeader, mayRead, type Survey } from './survey.js'
import { producerEpoch, Transaction } from './transaction.js'

/** A transaction without a marker, as the leader of a partition knows it. */
export interface OpenTransaction {
  readonly topic: string
  readonly partition: number
  readonly producerId: bigint
  readonly firstOffset: bigint
  /** Milliseconds since 1970, by the timestamps of its last batch. */
  readonly lastTimestamp: bigint
}

/** The producers that each partition remembers. Topics that may not be read and silent brokers are left out. */
export async function producersIn(
  survey: Survey,
  topics: readonly string[],
  deadline: Deadline,
): Promise<readonly (ActiveProducer & { readonly topic: string; readonly partition: number })[]> {
  const found = []
  const metadata = await survey.metadata(topics, deadline)
  if (metadata.kind !== 'responded') return []
  // One topic after the other, because guarded writes use the same sockets.
  for (const { topic, partitions } of metadata.value.topics.filter(mayRead)) {
    const leaders = [...byLeader(partitions, metadata.value.brokers)]
    const responses = await Promise.all(leaders.map(([leader, led]) => survey.producers(leader, topic, led, deadline)))
    for (const [partition, producers] of responses.flatMap((one) => (one.kind === 'responded' ? [...one.value] : []))) {
      for (const producer of producers) found.push({ ...producer, topic, partition })
    }
  }
  return found
}

/** The open transactions of `producersIn`, by a key that names partition and first offset. */
export async function openTransactionsIn(
  survey: Survey,
  topics: readonly string[],
  deadline: Deadline,
): Promise<ReadonlyMap<string, OpenTransaction>> {
  const open = new Map<string, OpenTransaction>()
  for (const producer of await producersIn(survey, topics, deadline)) {
    const { topic, partition, producerId, transactionStart: firstOffset, lastTimestamp } = producer
    if (firstOffset < 0n) continue
    open.set(keyOf({ topic, partition, firstOffset }), { topic, partition, producerId, firstOffset, lastTimestamp })
  }
  return open
}

/**
 * Undefined if the coordinator will still end the transaction, or has ended it. The id is undefined if no broker names
 * it to this principal; the transaction may then just be a long one.
 */
export async function asHanging(
  survey: Survey,
  open: OpenTransaction,
  deadline: Deadline,
): Promise<{ readonly transactionalId: string | undefined } | undefined> {
  const transactionalId = (await survey.transactionalIdsOf([open.producerId], deadline)).get(open.producerId)
  if (transactionalId !== undefined) {
    const described = (await survey.transactions([transactionalId], deadline)).get(transactionalId)
    if (described?.kind !== 'responded') return undefined
    const { topics } = described.value
    if (topics.some(({ topic, partitions }) => topic === open.topic && partitions.includes(open.partition))) {
      return undefined
    }
  }
  // The marker may have come just before the coordinator responded.
  const stillOpen = await openTransactionsIn(survey, [open.topic], deadline)
  return stillOpen.has(keyOf(open)) ? { transactionalId } : undefined
}

/**
 * Aborts an empty transaction under a freshly bumped epoch. Its markers abort whatever the producer id has left open in
 * the partitions. A commit would free readers too, but might show them a part of an aborted transaction.
 *
 * @throws TransactionFailure
 */
export async function abortHanging(
  cluster: Cluster,
  transactionalId: string,
  idAndEpoch: ProducerIdAndEpoch,
  partitions: readonly Pick<OpenTransaction, 'topic' | 'partition'>[],
  deadline: Deadline,
): Promise<void> {
  const transaction = new Transaction(cluster, producerEpoch(transactionalId, idAndEpoch))
  const entries = partitions.map(({ topic, partition }) => ({ topic, partition, records: [] }))
  await transaction.send(entries, deadline)
  await transaction.end(false, deadline)
}

function keyOf({
  topic,
  partition,
  firstOffset,
}: Pick<OpenTransaction, 'topic' | 'partition' | 'firstOffset'>): string {
  return `${topic}-${partition}@${firstOffset}`
}
