/**
 * A topic and a transactional id on the same broker. On three brokers a transaction takes longer if its coordinator has to reach another one, so
 * chance would decide between the subjects.
 */
import { randomBytes } from 'node:crypto'
import { leadersOf } from '../../test/support/placement.js'
import { makeTopics } from '../../test/support/topics.js'
import { WireConnection } from '../../test/support/wire.js'
import { findCoordinator } from '../brokers/ready.js'

export interface Place {
  readonly topic: string
  /** Also a valid name of a role. */
  readonly transactionalId: string
}

/** Makes a topic that nobody else uses, and finds a transactional id for its first partition. */
export async function placeOn(brokers: readonly string[], numPartitions = 1): Promise<Place> {
  const topic = freshName()
  await makeTopics(brokers, [{ topic, numPartitions }])
  const [leader] = await leadersOf(brokers, topic)
  return { topic, transactionalId: await nameCoordinatedBy(brokers, leader) }
}

/** A fresh name that makes, behind `prefix`, a transactional id of this broker. */
export async function nameCoordinatedBy(
  brokers: readonly string[],
  broker: number | undefined,
  prefix = '',
): Promise<string> {
  const connection = await WireConnection.open(brokers[0] ?? '')
  try {
    for (;;) {
      const name = freshName()
      const { errorCode, nodeId } = await findCoordinator(connection, 1, prefix + name)
      if (errorCode !== 0) throw new Error(`FindCoordinator returned ${errorCode}`)
      if (nodeId === broker) return name
    }
  } finally {
    connection.close()
  }
}

/** Makes a coordination topic with one partition, unless it is there. */
export async function compactedTopic(brokers: readonly string[], topic: string = freshName()): Promise<string> {
  await makeTopics(brokers, [
    { topic, numPartitions: 1, configEntries: [{ name: 'cleanup.policy', value: 'compact' }] },
  ])
  return topic
}

export function freshName(): string {
  return `bench-${randomBytes(6).toString('hex')}`
}
