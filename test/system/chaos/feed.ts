/** Keeps writing the input of a workload. The checker takes the input from the log, so a lost or doubled record does no harm. */
import { setTimeout as delay } from 'node:timers/promises'
import { type Kafka, Partitioners, type TopicMessages } from 'kafkajs'
import type { Journal } from './journal.js'

export interface Input {
  readonly pauseMs: number
  readonly next: () => TopicMessages[]
}

export function feed(kafka: Kafka, note: Journal, { pauseMs, next }: Input): AsyncDisposable {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  let isOver = false
  const feeding = (async () => {
    for (; !isOver; await delay(pauseMs)) {
      await producer
        .connect()
        .then(() => producer.sendBatch({ topicMessages: next() }))
        .catch((error: unknown) => note({ event: 'logged', message: `no input was written: ${error}` }))
    }
    await producer.disconnect()
  })()
  return {
    [Symbol.asyncDispose]: () => {
      isOver = true
      return feeding
    },
  }
}
