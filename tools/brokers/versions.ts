/**
 * Which Kafka a cluster runs, and what that version has.
 *
 * The only place that reads `MANDATE_KAFKA_VERSION` and `MANDATE_KAFKA_ZOOKEEPER`. They choose brokers only: the judges and
 * members in Java keep the client of `defaultKafkaVersion`, which talks to every broker.
 */
import { defaultKafkaVersion } from './artifacts.js'

export type TransactionVersion = 0 | 2

/** What sets one cluster apart from another. */
export interface KafkaKind {
  readonly nodes: 1 | 3
  /** The finalized level of the feature `transaction.version` (KIP-890). Before 4.0 there is none, and 2 runs as 0. */
  readonly transactionVersion: TransactionVersion
  /** Default: `chosenKafkaVersion`. */
  readonly kafkaVersion?: string
  /** ZooKeeper in place of KRaft. Default: before 3.3, and before 4.0 with `MANDATE_KAFKA_ZOOKEEPER=1`. */
  readonly zooKeeper?: boolean
}

export const oldestKafkaVersion = '3.0.2'
export const newestKafkaVersion = '4.4.0'

/** The version of every cluster that asks for none. */
export const chosenKafkaVersion: string = process.env.MANDATE_KAFKA_VERSION || defaultKafkaVersion

/** Whether `version` is older than a release such as '3.6'. */
export function isKafkaBefore(release: `${number}.${number}`, version: string = chosenKafkaVersion): boolean {
  const minor = (text: string): string => text.split('.', 2).join('.')
  return minor(version).localeCompare(release, 'en', { numeric: true }) < 0
}

/** What a cluster of `kind` really runs. Throws an `Error` that names the way out if there is no such Kafka. */
export function resolveKind(kind: KafkaKind): Required<KafkaKind> {
  const { nodes, kafkaVersion = chosenKafkaVersion } = kind
  if (!/^\d+\.\d+\.\d+$/.test(kafkaVersion) || isKafkaBefore('3.0', kafkaVersion)) {
    throw new Error(`Kafka "${kafkaVersion}" cannot be started; give 3.0.0 or a later version, with all three numbers`)
  }
  const [lacksKRaft, hasZooKeeper] = [isKafkaBefore('3.3', kafkaVersion), isKafkaBefore('4.0', kafkaVersion)]
  // A suite that pins Kafka 4 still runs when the variable asks for ZooKeeper.
  const isPinnedToKRaft = !hasZooKeeper && kafkaVersion !== chosenKafkaVersion
  const zooKeeper = kind.zooKeeper ?? (lacksKRaft || (asksForZooKeeper() && !isPinnedToKRaft))
  if (zooKeeper && !hasZooKeeper) throw new Error(`Kafka ${kafkaVersion} has no ZooKeeper; give a version before 4.0`)
  if (!zooKeeper && lacksKRaft) throw new Error(`Kafka ${kafkaVersion} needs ZooKeeper; KRaft is ready from 3.3`)
  return { nodes, transactionVersion: hasZooKeeper ? 0 : kind.transactionVersion, kafkaVersion, zooKeeper }
}

function asksForZooKeeper(): boolean {
  const value = process.env.MANDATE_KAFKA_ZOOKEEPER || '0'
  if (value !== '0' && value !== '1') throw new Error(`MANDATE_KAFKA_ZOOKEEPER takes 0 or 1, not "${value}"`)
  return value === '1'
}
