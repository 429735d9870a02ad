/**
 * Read, transform and write through one process, with the offsets in the same transaction. Each round is a pass over the same backlog in one partition.
 * A subject fails unless its transactions have the size in the title, and its first pass commits the right records and offset.
 */
import { randomBytes, randomUUID } from 'node:crypto'
import type { EachBatchPayload, RetryOptions } from 'kafkajs'
import { deferred } from '../../src/base/deferred.js'
import type { Shard } from '../../src/fleet/index.js'
import { CoordinationClient } from '../../src/index.js'
import { aborted } from '../../test/support/aborted.js'
import { startMeasuredJava } from '../../test/support/java.js'
import { kafkaAt } from '../../test/support/kafkajs.js'
import { deleteTopics, makeTopics } from '../../test/support/topics.js'
import { check } from './durable/accounts.js'
import type { Bench, Measure, Subject } from './measure.js'
import { loadFleet, loadLibrary } from './measure.js'
import { placeOn } from './place.js'
import { called, confluent, platformatic, type Valued } from './rivals/node-clients.js'
import { confluentConsumer, platformaticConsumer, type Source } from './rivals/node-readers.js'
import { confluentProducer, platformaticProducer, timeoutMs } from './rivals/node-writers.js'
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
  /** Each pass gets a new group, and the first one the name of the output. The Java client stays in that group. */
  pass(groupId: string): Promise<Pass>
  close(): Promise<unknown>
}

const inputRecords = 30_000
const transactionRecords = 1_000
/** A Fetch of this size holds the records of one transaction. */
const fetchBytes = 1024 * 1024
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
      const values = await fill(bench, input)
      const setup = { ...bench, input, output, transactionalId }
      const copier = await open(setup)
      await checkFirstPass(setup, copier, values)
      for (let ms = 0; ms < warmUpMs; ) ms += (await copier.pass(randomUUID())).ms
      return {
        async round() {
          const { records, transactions, ms } = await copier.pass(randomUUID())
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

/** Resolves with the values, in their order. */
async function fill({ brokers }: Bench, topic: string): Promise<readonly Valued[]> {
  await makeTopics(brokers, [{ topic }])
  const producer = kafkaAt(brokers).producer()
  await producer.connect()
  const messages = Array.from({ length: inputRecords }, () => ({ value: randomBytes(1_000) }))
  for (let sent = 0; sent < inputRecords; sent += 100)
    await producer.send({ topic, messages: messages.slice(sent, sent + 100) })
  await producer.disconnect()
  return messages
}

async function checkFirstPass(
  { brokers, input, output }: Setup,
  copier: Copier,
  values: readonly Valued[],
): Promise<void> {
  const groupId = output
  const { records } = await copier.pass(groupId)
  await using client = new CoordinationClient({ kafka: kafkaAt(brokers) })
  const written: Valued[] = []
  for await (const { messages } of client.read(output, { until: 'end' })) written.push(...messages)
  // The Java client begins its pass again after a failure, so only the last records count.
  const last = written.slice(-records)
  const right = values
    .slice(0, records)
    .map(transform)
    .filter(({ value }, index) => value?.equals(last[index]?.value ?? Buffer.alloc(0)))
  check('The number of right records in the output', right.length, records)
  const admin = kafkaAt(brokers).admin()
  await admin.connect()
  const [committed] = await admin.fetchOffsets({ groupId, topics: [input] })
  await admin.disconnect()
  check('The committed offset', committed?.partitions[0]?.offset, `${records}`)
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
    async pass(groupId) {
      const [pass, count] = beginPass()
      const options = { groupId, maxMessages: transactionRecords }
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
    async pass(groupId) {
      const [pass, count] = beginPass()
      const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 50, maxBytesPerPartition: fetchBytes })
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

const sourceOf = ({ brokers, input }: Setup): Source => ({ brokers, topic: input, records: inputRecords, fetchBytes })

async function platformaticCopier(setup: Setup): Promise<Copier> {
  const { brokers, input, output, transactionalId } = setup
  const producer = platformaticProducer(brokers, transactionalId)
  const transact = async (consumer: object, batch: readonly Valued[]): Promise<void> => {
    const transaction = await producer.beginTransaction()
    await transaction.addConsumer(consumer)
    const messages = batch.map((message) => ({ topic: output, value: transform(message).value }))
    await Promise.all([transaction.addOffset(batch.at(-1)), transaction.send({ messages })])
    await transaction.commit()
  }
  return {
    async pass(groupId) {
      const [pass, count] = beginPass()
      const consumer = platformaticConsumer(sourceOf(setup), groupId)
      const batches = await consumer.consume({ topics: [input], mode: 'earliest', batch: transactionRecords })
      for await (const { messages } of batches) {
        if (await count(messages.length, () => transact(consumer, messages))) break
      }
      await consumer.close(true)
      return pass
    },
    close: () => producer.close(),
  }
}

async function confluentCopier(setup: Setup): Promise<Copier> {
  const { brokers, input, output, transactionalId } = setup
  const producer = await confluentProducer(brokers, { topic: output, transactionalId }, transactionRecords)
  const transact = async (consumer: object, batch: readonly Valued[], offset: number): Promise<void> => {
    await called((done) => producer.beginTransaction(done))
    for (const message of batch) producer.produce(output, null, transform(message).value)
    const offsets = [{ topic: input, partition: 0, offset }]
    await called((done) => producer.sendOffsetsToTransaction(offsets, consumer, timeoutMs, done))
    await called((done) => producer.commitTransaction(timeoutMs, done))
  }
  return {
    async pass(groupId) {
      const [pass, count] = beginPass()
      const consumer = await confluentConsumer(sourceOf(setup), groupId)
      consumer.assign([{ topic: input, partition: 0, offset: 0 }])
      for (let isOver = false; !isOver; ) {
        const batch = await called<readonly Valued[]>((done) => consumer.consume(transactionRecords, done))
        // The input has no gaps between its offsets.
        if (batch.length > 0)
          isOver = await count(batch.length, () => transact(consumer, batch, pass.records + batch.length))
      }
      await called((done) => consumer.disconnect(done))
      return pass
    },
    close: () => called((done) => producer.disconnect(done)),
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
    { ...subject(`${platformatic.name}, retries after 1 ms`, platformaticCopier), missing: platformatic.missing },
    { ...subject(`${confluent.name}, retries after 1 ms`, confluentCopier), missing: confluent.missing },
  ],
}
