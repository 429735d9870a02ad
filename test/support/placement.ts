/**
 * Which broker leads a partition or coordinates a role, asked with raw requests, and how leaders are moved by hand.
 *
 * Suites that harm one broker choose their roles by it. It shares nothing with src.
 */

import { setTimeout as delay } from 'node:timers/promises'
import type { Kafka } from 'kafkajs'
import type { KafkaCluster } from '../../tools/brokers/cluster.js'
import { internalPartitions } from '../../tools/brokers/ready.js'
import { resolveKind } from '../../tools/brokers/versions.js'
import { holdsWithin } from './holds-within.js'
import { kafkaAt } from './kafkajs.js'
import { makeTopics } from './topics.js'
import { WireConnection, WireWriter } from './wire.js'

/** The topic whose partition leaders are the transaction coordinators. */
export const transactionState = '__transaction_state'

/** Leaders of a topic's partitions by broker id, in partition order; -1 for one without a leader. Asks the first broker that responds. */
export async function leadersOf(bootstrap: readonly string[], topic: string): Promise<readonly number[]> {
  // The first wait is short, to get past a frozen broker. A busy one responds late, and learns of a new topic late.
  for (const waitMs of [1_000, 2_000, 4_000, 8_000, 16_000]) {
    for (const address of bootstrap) {
      const leaders = await withinMs(waitMs, askLeaders(address, topic)).catch(() => undefined)
      if (leaders !== undefined) return leaders
    }
    await delay(waitMs)
  }
  throw new Error(`no broker told who leads '${topic}'`)
}

/** The id of the node that is the active controller. */
export async function activeController({ bootstrap, kind }: KafkaCluster): Promise<number> {
  // Under KRaft, Metadata names a random broker as the controller.
  if (!kind.zooKeeper) return await quorumLeader(bootstrap[0] ?? '')
  return (await namedController(bootstrap[0] ?? ''))?.id ?? -1
}

/** The broker that Metadata calls the controller. */
async function namedController(address: string): Promise<{ id: number; address: string } | undefined> {
  const connection = await WireConnection.open(address)
  try {
    const [noTopics, createTopic] = [0, false]
    const body = new WireWriter().int32(noTopics).boolean(createTopic)
    const response = await connection.request('Metadata', 4, body.toBuffer())
    response.int32()
    const brokers = response.array((reader) => {
      const broker = { id: reader.int32(), address: `${reader.string()}:${reader.int32()}` }
      reader.string()
      return broker
    })
    response.string()
    const controllerId = response.int32()
    return brokers.find(({ id }) => id === controllerId)
  } finally {
    connection.close()
  }
}

/** With ZooKeeper only the controller elects leaders. Under KRaft every broker forwards the request. */
async function electorBehind(address: string): Promise<string> {
  if (!resolveKind({ nodes: 3, transactionVersion: 0 }).zooKeeper) return address
  return (await namedController(address))?.address ?? address
}

async function quorumLeader(address: string): Promise<number> {
  const connection = await WireConnection.open(address)
  try {
    const body = new WireWriter()
      .compactArray(['__cluster_metadata'], (writer, topic) => {
        writer.compactString(topic).compactArray([0], (inner, partition) => inner.int32(partition).tags())
        writer.tags()
      })
      .tags()
    const response = await connection.request('DescribeQuorum', 0, body.toBuffer())
    const errorCode = response.int16()
    if (errorCode !== 0) throw new Error(`DescribeQuorum responded with ${errorCode}`)
    const leaders = response.compactArray((topic) => {
      topic.compactString()
      return topic.compactArray((partition) => {
        partition.int32()
        partition.int16()
        return partition.int32()
      })
    })
    return leaders.flat()[0] ?? -1
  } finally {
    connection.close()
  }
}

/** The partition of `__transaction_state` that a transactional id lies on. */
export function coordinatorPartition(transactionalId: string): number {
  let hash = 0
  for (let at = 0; at < transactionalId.length; at++) hash = (hash * 31 + transactionalId.charCodeAt(at)) | 0
  // Kafka's Utils.abs; clearing the sign bit gives another partition for every odd negative hash.
  return (hash === -(2 ** 31) ? 0 : Math.abs(hash)) % internalPartitions
}

/** Makes each partition's first replica its leader, where it is in sync. */
export async function electPreferred(address: string, topic: string, partitions: readonly number[]): Promise<void> {
  const preferred = 0
  const connection = await WireConnection.open(await electorBehind(address))
  try {
    const body = new WireWriter()
      .int8(preferred)
      .array([topic], (writer, name) => {
        writer.string(name).array(partitions, (inner, partition) => inner.int32(partition))
      })
      .int32(10_000)
    const response = await connection.request('ElectLeaders', 1, body.toBuffer())
    response.int32()
    const errorCode = response.int16()
    if (errorCode !== 0) throw new Error(`ElectLeaders of '${topic}' responded with ${errorCode}`)
  } finally {
    connection.close()
  }
}

/** Gives `count` partitions of the topic, from `first` on, the replicas `replicas(partition)`, the first of them the one to lead. */
export async function reorderReplicas(
  bootstrap: readonly string[],
  topic: string,
  count: number,
  replicas: (partition: number) => number[],
  first: number = 0,
): Promise<void> {
  const admin = kafkaAt(bootstrap).admin()
  await admin.connect()
  try {
    const partitionAssignment = Array.from({ length: count }, (_, index) => ({
      partition: first + index,
      replicas: replicas(first + index),
    }))
    await admin.alterPartitionReassignments({ topics: [{ topic, partitionAssignment }] })
  } finally {
    await admin.disconnect()
  }
}

/** Makes a topic whose partitions have the given replicas, first the one to lead; resolves when every broker knows of it. */
export async function placedTopic(
  bootstrap: readonly string[],
  topic: string,
  replicas: readonly (readonly number[])[],
  configuration: Readonly<Record<string, string>> = {},
): Promise<void> {
  const replicaAssignment = replicas.map((ids, partition) => ({ partition, replicas: [...ids] }))
  const configEntries = Object.entries(configuration).map(([name, value]) => ({ name, value }))
  await makeTopics(bootstrap, [{ topic, replicaAssignment, configEntries }])
}

async function askLeaders(address: string, topic: string): Promise<readonly number[] | undefined> {
  const connection = await WireConnection.open(address)
  try {
    const createTopic = false
    const body = new WireWriter().array([topic], (writer, name) => writer.string(name)).boolean(createTopic)
    const response = await connection.request('Metadata', 4, body.toBuffer())
    response.int32()
    const live = new Set(
      response.array((reader) => {
        const id = reader.int32()
        reader.string()
        reader.int32()
        reader.string()
        return id
      }),
    )
    response.string()
    response.int32()
    const [found] = response.array((reader) => {
      const errorCode = reader.int16()
      reader.string()
      reader.boolean()
      const partitions = reader.array((inner) => {
        inner.int16()
        const partition = inner.int32()
        const leader = inner.int32()
        inner.array((replica) => replica.int32())
        inner.array((replica) => replica.int32())
        return { partition, leader: live.has(leader) ? leader : -1 }
      })
      return { errorCode, partitions }
    })
    if (found === undefined || found.errorCode !== 0) return undefined
    return [...found.partitions].sort((a, b) => a.partition - b.partition).map(({ leader }) => leader)
  } finally {
    connection.close()
  }
}

function withinMs<T>(ms: number, promise: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`no response within ${ms} ms`)), ms)
    promise.then(resolve, reject).finally(() => clearTimeout(timer))
  })
}

export async function untilInSync(kafka: Kafka): Promise<void> {
  const admin = kafka.admin()
  const isInSync = await holdsWithin(120_000, async () => {
    const metadata = await admin.fetchTopicMetadata().catch(() => undefined)
    return (
      metadata?.topics.every(({ partitions }) =>
        partitions.every(({ isr, replicas }) => isr.length === replicas.length),
      ) === true
    )
  })
  await admin.disconnect()
  if (!isInSync) throw new Error('The replicas did not catch up')
}

/** Gives a broker that was away its partitions and its coordinators back. */
export async function electAllPreferred(kafka: Kafka, address: string): Promise<void> {
  const admin = kafka.admin()
  const { topics } = await admin.fetchTopicMetadata()
  await admin.disconnect()
  for (const { name, partitions } of topics) await electPreferred(address, name, [...partitions.keys()])
}
