/**
 * Read, transform and write through one process, with the offsets in the same transaction. Each round is a pass over the same backlog in one partition.
 * A subject fails unless its transactions have the size in the title.
 */
import { randomBytes, randomUUID } from 'node:crypto'
import type { EachBatchPayload, RetryOptions } from 'kafkajs'
import { deferred } from '../../src/base/deferred.js'
import type { Shard } from '../../src/fleet/index.js'
import { aborted } from '../../test/support/aborted.js'
import { startMeasuredJava } from '../../test/support/java.js'
import { kafkaAt } from '../../test/support/kafkajs.js'
import { deleteTopics, makeTopics } from '../../test/support/topics.js'
import type { Bench, Measure, Subject } from './measure.js'
import { loadFleet, loadLibrary } from './measure.js'
import { placeOn } from './place.js'
import { missingJava, quickRetries } from './writes.js'

interface Setup extends Bench {
  readonly input: string
  readonly output: string
  readonly transactionalId: string
}

/** Timed from the first batch, so that joining a group does not count. */
interface Pass {
  records: number
  transactions: number
  ms: number
}

interface Copier {
  pass(): Promise<Pass>
  close(): Promise<unknown>
}

const inputRecords = 30_000
/** The default of every client here is to fetch 1 MiB of a partition. */
const transactionRecords = 1_000
const longestPassMs = 1_000
/** Long enough for the JVM, which compiles later than V8. */
const warmUpMs = 4_000

function transform({ value }: { readonly value: Buffer | null }): { readonly value: Buffer | null } {
  value?.writeInt8(1)
  return { value }
}

/** The function runs one transaction, and tells whether the pass is over. */
function beginPass(): [Pass, (records: number, transact: () => Promise<unknown>) => Promise<boolean>] {
  const pass = { records: 0, transactions: 0, ms: 0 }
  let startedAt: number | undefined
  const count = async (records: number, transact: () => Promise<unknown>): Promise<boolean> => {
    startedAt ??= performance.now()
    await transact()
    pass.records += records
    pass.transactions += 1
    pass.ms = performance.now() - startedAt
    return pass.records >= inputRecords || pass.ms > longestPassMs
  }
  return [pass, count]
}

function subject(name: string, open: (setup: Setup) => Promise<Copier>): Subject {
  return {
    name,
    async open(bench) {
      const { topic: output, transactionalId } = await placeOn(bench.brokers)
      const input = `${output}-in`
      await fill(bench, input)
      const copier = await open({ ...bench, input, output, transactionalId })
      for (let ms = 0; ms < warmUpMs; ) ms += (await copier.pass()).ms
      return {
        async round() {
          const { records, transactions, ms } = await copier.pass()
          if (records !== transactions * transactionRecords)
            throw new Error(`${records} records took ${transactions} transactions`)
          return [(records / ms) * 1_000]
        },
        async close() {
          await copier.close()
          await deleteTopics(bench.brokers, [input, output])
        },
      }
    },
  }
}

async function fill({ brokers }: Bench, topic: string): Promise<void> {
  await makeTopics(brokers, [{ topic }])
  const producer = kafkaAt(brokers).producer()
  await producer.connect()
  const messages = Array.from({ length: 100 }, () => ({ value: randomBytes(1_000) }))
  for (let sent = 0; sent < inputRecords; sent += messages.length) await producer.send({ topic, messages })
  await producer.disconnect()
}

async function mandate({ brokers, library, input, output }: Setup, stampRecords = true): Promise<Copier> {
  const [{ CoordinationClient }, { Fleet }] = await Promise.all([loadLibrary(library), loadFleet(library)])
  const client = new CoordinationClient({ kafka: kafkaAt(brokers), stampRecords })
  const owned = deferred<Shard>()
  new Fleet({ client, name: output })
    .lead('copies', 1, (shard) => {
      owned.resolve(shard)
      return aborted(shard.signal)
    })
    .catch(owned.reject)
  const shard = await owned.promise
  return {
    async pass() {
      const [pass, count] = beginPass()
      const options = { groupId: randomUUID(), maxMessages: transactionRecords }
      for await (const { messages, offsets } of shard.read(input, options)) {
        if (
          await count(messages.length, () =>
            shard.send({ topic: output, messages: messages.map(transform) }, { offsets }),
          )
        )
          break
      }
      return pass
    },
    close: () => client.close(),
  }
}

async function kafkajs({ brokers, input, output, transactionalId }: Setup, retry: RetryOptions): Promise<Copier> {
  const kafka = kafkaAt(brokers, { retry })
  const producer = kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const transact = async (consumerGroupId: string, batch: EachBatchPayload['batch']): Promise<void> => {
    const transaction = await producer.transaction()
    await transaction.send({ topic: output, messages: batch.messages.map(transform) })
    const partitions = [{ partition: 0, offset: String(BigInt(batch.lastOffset()) + 1n) }]
    await transaction.sendOffsets({ consumerGroupId, topics: [{ topic: input, partitions }] })
    await transaction.commit()
  }
  return {
    async pass() {
      const [pass, count] = beginPass()
      const groupId = randomUUID()
      const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 50 })
      const over = deferred<void>()
      consumer.on(consumer.events.CRASH, ({ payload }) => over.reject(payload.error))
      await consumer.subscribe({ topic: input, fromBeginning: true })
      await consumer.run({
        autoCommit: false,
        async eachBatch(payload) {
          if (!(await count(payload.batch.messages.length, () => transact(groupId, payload.batch)))) return
          payload.pause()
          over.resolve()
        },
      })
      await over.promise
      await consumer.disconnect()
      return pass
    },
    close: () => producer.disconnect(),
  }
}

async function java(setup: Setup): Promise<Copier> {
  const child = await startMeasuredJava('tools/bench/TransactionalCopier', {
    ...setup,
    bootstrap: setup.brokers.join(),
    inputRecords,
    transactionRecords,
  })
  return {
    pass: async () => (await child.ask({})).value as Pass,
    close() {
      child.endInput()
      return child.ended
    },
  }
}

export const shardThroughput: Measure = {
  name: 'shard-throughput',
  title: 'Read, transform and write records of 1,000 bytes, 1,000 a transaction',
  unit: 'records/s',
  better: 'higher',
  rounds: 10,
  subjects: [
    { ...subject('Java client, retries after 1 ms', java), missing: missingJava },
    { ...subject('mandate', mandate), usesLibrary: true },
    subject('mandate, stampRecords: false', (setup) => mandate(setup, false)),
    subject('stock kafkajs, retries after 1 ms', (setup) => kafkajs(setup, quickRetries)),
    subject('stock kafkajs, default retries', (setup) => kafkajs(setup, {})),
  ],
}
