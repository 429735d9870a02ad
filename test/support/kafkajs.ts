/** Programs import this too, so it must not import vitest. */
import { Kafka, type KafkaConfig, logLevel } from 'kafkajs'

/** A kafkajs `Kafka` that logs nothing. */
export function kafkaAt(brokers: readonly string[], config: Partial<KafkaConfig> = {}): Kafka {
  return new Kafka({ brokers: [...brokers], logLevel: logLevel.NOTHING, ...config })
}
