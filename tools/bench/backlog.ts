/** A topic with many records. Java's producer writes them several times as fast as kafkajs. */
import { runJava } from '../../test/support/java.js'
import { deleteTopics, makeTopics } from '../../test/support/topics.js'
import { freshName } from './place.js'

export interface BacklogShape {
  readonly partitions: number
  /** In each partition. */
  readonly records: number
  /** Of each value. */
  readonly bytes: number
  /** How many different keys each partition has; a divisor of `records`. Default: the keys are null. */
  readonly keys?: number
}

export interface Backlog {
  readonly topic: string
  remove(): Promise<void>
}

export async function makeBacklog(brokers: readonly string[], shape: BacklogShape): Promise<Backlog> {
  const topic = freshName()
  await makeTopics(brokers, [{ topic, numPartitions: shape.partitions }])
  await runJava('tools/bench/BacklogWriter', { bootstrap: brokers.join(), topic, ...shape })
  return { topic, remove: () => deleteTopics(brokers, [topic]) }
}
