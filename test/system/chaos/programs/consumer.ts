/** A role that reads with a stock kafkajs consumer, and commits each result with `sendOffsets`. */
import { setTimeout as delay } from 'node:timers/promises'
import type { EachBatchPayload } from 'kafkajs'
import { withSignal } from '../../../../src/base/linked-signal.js'
import type { Leadership } from '../../../../src/index.js'
import { kafkaAt } from '../../../support/kafkajs.js'
import { note, task } from './setup.js'
import type { Send } from './write.js'
import { write } from './write.js'

const timeoutMs = 10_000
const retryMs = 1_000
const kafka = kafkaAt(task.brokers, { requestTimeout: 2 * timeoutMs })

export async function consume(leadership: Leadership): Promise<void> {
  const { role, signal } = leadership
  // kafkajs asks for no stable offset, so after a rebalance it may repeat a batch of this term. A new term trusts the group's offset.
  let next = 0
  const eachBatch = async ({ batch }: EachBatchPayload): Promise<void> => {
    const messages = batch.messages.filter(({ offset }) => Number(offset) >= next)
    if (messages.length === 0) return
    next = Number(batch.lastOffset()) + 1
    const partitions = [{ partition: 0, offset: String(next) }]
    const send: Send = (record) =>
      leadership.transact(async (transaction) => {
        await transaction.sendOffsets({ consumerGroupId: role, topics: [{ topic: role, partitions }] })
        return await transaction.send(record)
      })
    while (!signal.aborted && !(await write(role, send, messages))) await delay(retryMs)
  }
  while (!signal.aborted) {
    // The term's end does not wait for kafkajs to disconnect.
    await withSignal(runConsumer(role, eachBatch, signal), signal).catch(async (error: unknown) => {
      if (signal.aborted) return
      note({ event: 'logged', message: `kafkajs failed for ${role}: ${error}` })
      await delay(retryMs)
    })
  }
}

async function runConsumer(
  role: string,
  eachBatch: (payload: EachBatchPayload) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const consumer = kafka.consumer({
    groupId: role,
    sessionTimeout: timeoutMs,
    rebalanceTimeout: timeoutMs,
    maxWaitTimeInMs: retryMs,
    retry: { retries: 2, restartOnFailure: async () => false },
  })
  const crashed = new Promise<Error>((resolve) =>
    consumer.on(consumer.events.CRASH, ({ payload }) => resolve(payload.error)),
  )
  try {
    await consumer.connect()
    await consumer.subscribe({ topic: role, fromBeginning: true })
    await consumer.run({ autoCommit: false, eachBatch })
    throw await withSignal(crashed, signal)
  } finally {
    await consumer.disconnect()
  }
}
