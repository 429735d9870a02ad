/** Programs import this too, so it must not import vitest. */
import { Kafka, type KafkaConfig, logLevel, type Message, type Producer } from 'kafkajs'

/** A kafkajs `Kafka` that logs nothing. */
export function kafkaAt(brokers: readonly string[], config: Partial<KafkaConfig> = {}): Kafka {
  return new Kafka({ brokers: [...brokers], logLevel: logLevel.NOTHING, ...config })
}

/**
 * Sends the messages of each partition on their own. If a send spans several brokers and one of them fails, even an
 * idempotent producer of kafkajs can store records twice, or lose them.
 */
export async function sendByPartition(
  sender: Pick<Producer, 'send'>,
  topic: string,
  messages: readonly (Message & { readonly partition: number })[],
): Promise<void> {
  const partitions = [...new Set(messages.map(({ partition }) => partition))]
  await Promise.all(
    partitions.map((one) => sender.send({ topic, messages: messages.filter(({ partition }) => partition === one) })),
  )
}
