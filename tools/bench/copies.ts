/**
 * Read, transform and write through one process, with the offsets in the same transaction. Each round is a pass over the same backlog in one partition.
 * A subject fails unless its first pass commits the right records and offset.
 */
import { randomBytes, randomUUID } from 'node:crypto'
import type { KafkaMessage } from 'kafkajs'
import { deferred } from '../../src/base/deferred.js'
import type { Shard } from '../../src/fleet/index.js'
import { CoordinationClient } from '../../src/index.js'
import { aborted } from '../../test/support/aborted.js'
import { startMeasuredJava } from '../../test/support/java.js'
import { kafkaAt } from '../../test/support/kafkajs.js'
import { deleteTopics } from '../../test/support/topics.js'
import { check } from './durable/accounts.js'
import type { Bench, Measure, Subject } from './measure.js'
import { loadFleet, loadLibrary } from './measure.js'
import type { Network } from './network.js'
import { oncePerRun } from './once-per-run.js'
import { placeOn } from './place.js'
import { Remote } from './remote.js'
import { called, confluent, platformatic, type Valued } from './rivals/node-clients.js'
import { confluentConsumer, platformaticConsumer, type Source } from './rivals/node-readers.js'
import { confluentProducer, platformaticProducer, timeoutMs } from './rivals/node-writers.js'
import { missingJava, quickRetries } from './writes.js'

/** A kind of copy, and the way to the broker. */
type Shape = {
  readonly outputPartitions: number
  /** The delay that a proxy adds to each round trip. Default: there is no proxy. */
  readonly roundTripMs?: number
} & (
  | { readonly records: number }
  /** Of 1,000, 4,100 and 16,400 records in a transaction, the number at which the rivals are fastest. mandate chooses its own. */
  | { readonly bestRecords: number }
)

interface Setup extends Bench {
  readonly input: string
  readonly output: string
  readonly outputPartitions: number
  readonly transactionalId: string
  /** Undefined if the client chooses. */
  readonly transactionRecords: number | undefined
}

interface RivalSetup extends Setup {
  readonly transactionRecords: number
}

/** Timed from the first batch, so that joining a group does not count. */
interface Pass {
  records: number
  ms: number
}

interface Copier {
  /** Each pass gets a new group, and the first one the name of the output. The Java client stays in that group. */
  pass(groupId: string): Promise<Pass>
  close(): Promise<unknown>
}

const inputRecords = 100_000
/** So many records fit the largest record batch that a broker accepts by default. */
const batchRecords = 1_000
const longestPassMs = 1_000
/** Long enough for the JVM, which compiles later than V8. */
const warmUpMs = 3_000

/** A Fetch holds the records of a transaction, and at least 1 MiB. */
const fetchBytesOf = ({ transactionRecords }: RivalSetup): number =>
  Math.max(1, Math.floor(transactionRecords / 1_000)) * 1024 * 1024

/** Changes a byte of each value, and deals the records out to the output's partitions. */
function transformed({ outputPartitions }: Setup, messages: readonly Valued[]) {
  return messages.map(({ value }, index) => {
    value?.writeInt8(1)
    return { value, partition: index % outputPartitions }
  })
}

/** kafkajs and Platformatic make one record batch for each partition of a call, however large it is. */
async function inCalls<T>(
  { outputPartitions }: Setup,
  messages: readonly T[],
  send: (part: T[]) => Promise<unknown>,
): Promise<void> {
  const most = batchRecords * outputPartitions
  for (let from = 0; from < messages.length; from += most) await send(messages.slice(from, from + most))
}

/** The function runs one transaction, and tells whether the pass is over. */
function beginPass(): [Pass, (records: number, transact: () => Promise<unknown>) => Promise<boolean>] {
  const pass = { records: 0, ms: 0 }
  let startedAt: number | undefined
  const count = async (records: number, transact: () => Promise<unknown>): Promise<boolean> => {
    startedAt ??= performance.now()
    await transact()
    pass.records += records
    pass.ms = performance.now() - startedAt
    return pass.records >= inputRecords || pass.ms > longestPassMs
  }
  return [pass, count]
}

function subject(
  name: string,
  { outputPartitions, roundTripMs }: Shape,
  open: (setup: Omit<Setup, 'transactionRecords'>) => Promise<Copier>,
): Subject {
  return {
    name,
    async open(bench) {
      const input = await oncePerRun(bench, `copies ${bench.brokers.join()}`, () => fill(bench))
      const { topic: output, transactionalId } = await placeOn(bench.brokers, outputPartitions)
      const network = roundTripMs === undefined ? undefined : new Remote<Network>('network', { roundTripMs })
      const brokers = (await network?.ask('addressesOf', bench.brokers)) ?? bench.brokers
      const copier = await open({ ...bench, brokers, input, output, outputPartitions, transactionalId })
      await checkFirstPass(bench, input, output, copier)
      for (let ms = 0; ms < warmUpMs; ) ms += (await copier.pass(randomUUID())).ms
      return {
        async round() {
          const { records, ms } = await copier.pass(randomUUID())
          return [(records / ms) * 1_000]
        },
        async close() {
          await copier.close()
          await network?.[Symbol.asyncDispose]()
          await deleteTopics(bench.brokers, [output])
        },
      }
    },
  }
}

/** Each value has its offset behind its first byte. Resolves with the topic. */
async function fill({ brokers }: Bench): Promise<string> {
  const { topic } = await placeOn(brokers)
  const producer = kafkaAt(brokers).producer()
  await producer.connect()
  for (let sent = 0; sent < inputRecords; sent += 100) {
    const messages = Array.from({ length: 100 }, () => ({ value: randomBytes(1_000) }))
    for (const [index, { value }] of messages.entries()) value.writeInt32BE(sent + index, 1)
    await producer.send({ topic, messages })
  }
  await producer.disconnect()
  return topic
}

async function checkFirstPass({ brokers }: Bench, input: string, output: string, copier: Copier): Promise<void> {
  const groupId = output
  const { records } = await copier.pass(groupId)
  await using client = new CoordinationClient({ kafka: kafkaAt(brokers) })
  // The Java client begins its pass again after a failure, so a record may be there twice.
  const right = new Set<number>()
  for await (const { messages } of client.read(output, { until: 'end' }))
    for (const { value } of messages)
      if (value?.length === 1_000 && value[0] === 1 && value.readInt32BE(1) < records) right.add(value.readInt32BE(1))
  check('The number of right records in the output', right.size, records)
  const admin = kafkaAt(brokers).admin()
  await admin.connect()
  const [committed] = await admin.fetchOffsets({ groupId, topics: [input] })
  await admin.disconnect()
  check('The committed offset', committed?.partitions[0]?.offset, `${records}`)
}

async function mandate(setup: Setup): Promise<Copier> {
  const { brokers, library, input, output, transactionRecords } = setup
  const [{ CoordinationClient }, { Fleet }] = await Promise.all([loadLibrary(library), loadFleet(library)])
  const client = new CoordinationClient({ kafka: kafkaAt(brokers) })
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
        const send = () => shard.send({ topic: output, messages: transformed(setup, messages) }, { offsets })
        if (await count(messages.length, send)) break
      }
      return pass
    },
    close: () => client.close(),
  }
}

async function kafkajs(setup: RivalSetup): Promise<Copier> {
  const { brokers, input, output, transactionalId, transactionRecords } = setup
  const kafka = kafkaAt(brokers, { retry: quickRetries })
  const producer = kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const transact = async (consumerGroupId: string, batch: readonly KafkaMessage[]): Promise<void> => {
    const transaction = await producer.transaction()
    await inCalls(setup, transformed(setup, batch), (messages) => transaction.send({ topic: output, messages }))
    const partitions = [{ partition: 0, offset: String(Number(batch.at(-1)?.offset) + 1) }]
    await transaction.sendOffsets({ consumerGroupId, topics: [{ topic: input, partitions }] })
    await transaction.commit()
  }
  return {
    async pass(groupId) {
      const [pass, count] = beginPass()
      const consumer = kafka.consumer({
        groupId,
        maxWaitTimeInMs: 50,
        maxBytesPerPartition: fetchBytesOf(setup),
        maxBytes: fetchBytesOf(setup),
      })
      const over = deferred<void>()
      consumer.on(consumer.events.CRASH, ({ payload }) => over.reject(payload.error))
      await consumer.subscribe({ topic: input, fromBeginning: true })
      await consumer.run({
        autoCommit: false,
        async eachBatch({ batch, pause }) {
          for (let from = 0; from < batch.messages.length; from += transactionRecords) {
            const messages = batch.messages.slice(from, from + transactionRecords)
            if (!(await count(messages.length, () => transact(groupId, messages)))) continue
            pause()
            return over.resolve()
          }
        },
      })
      await over.promise
      await consumer.disconnect()
      return pass
    },
    close: () => producer.disconnect(),
  }
}

function sourceOf(setup: RivalSetup): Source {
  return { brokers: setup.brokers, topic: setup.input, records: inputRecords, fetchBytes: fetchBytesOf(setup) }
}

async function platformaticCopier(setup: RivalSetup): Promise<Copier> {
  const { brokers, input, output, transactionalId, transactionRecords } = setup
  const producer = platformaticProducer(brokers, transactionalId)
  const transact = async (consumer: object, batch: readonly Valued[]): Promise<void> => {
    const transaction = await producer.beginTransaction()
    await transaction.addConsumer(consumer)
    const all = transformed(setup, batch).map(({ value, partition }) => ({ topic: output, value, partition }))
    const sending = inCalls(setup, all, (messages) => transaction.send({ messages }))
    await Promise.all([transaction.addOffset(batch.at(-1)), sending])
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

async function confluentCopier(setup: RivalSetup): Promise<Copier> {
  const { brokers, input, output, transactionalId, transactionRecords } = setup
  const producer = await confluentProducer(
    brokers,
    { topic: output, transactionalId },
    Math.min(batchRecords, Math.ceil(transactionRecords / setup.outputPartitions)),
  )
  const transact = async (consumer: object, batch: readonly Valued[], offset: number): Promise<void> => {
    await called((done) => producer.beginTransaction(done))
    for (const { partition, value } of transformed(setup, batch)) producer.produce(output, partition, value)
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
        const batch = await called<readonly Valued[]>((done) =>
          consumer.consume(Math.min(transactionRecords, inputRecords - pass.records), done),
        )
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

async function java(setup: RivalSetup): Promise<Copier> {
  const child = await startMeasuredJava('tools/bench/TransactionalCopier', {
    ...setup,
    bootstrap: setup.brokers.join(),
    inputRecords,
    longestPassMs,
    fetchBytes: fetchBytesOf(setup),
  })
  return {
    pass: async () => (await child.ask({})).value as Pass,
    close() {
      child.endInput()
      return child.ended
    },
  }
}

function copyMeasure(name: string, how: string, shape: Shape): Measure {
  const [transactionRecords, rivalRecords] =
    'records' in shape ? [shape.records, shape.records] : [undefined, shape.bestRecords]
  const size = 'records' in shape ? '' : `, ${rivalRecords.toLocaleString('en')} a transaction`
  const rival = (row: string, open: (setup: RivalSetup) => Promise<Copier>): Subject =>
    subject(row + size, shape, (setup) => open({ ...setup, transactionRecords: rivalRecords }))
  const subjects = [
    { ...subject('mandate', shape, (setup) => mandate({ ...setup, transactionRecords })), usesLibrary: true },
    { ...rival('Java client', java), missing: missingJava },
    rival('stock kafkajs', kafkajs),
    { ...rival(platformatic.name, platformaticCopier), missing: platformatic.missing },
    { ...rival(confluent.name, confluentCopier), missing: confluent.missing },
  ]
  const title = `Read, transform and write records of 1,000 bytes${how}`
  return { name, title, unit: 'records/s', better: 'higher', processes: 3, rounds: 3, subjects }
}

export const copyMeasures: readonly Measure[] = [
  copyMeasure('shard-throughput', '', {
    outputPartitions: 1,
    bestRecords: 4_100,
  }),
  copyMeasure('copy-distant', ', with round trips of 5 ms', {
    outputPartitions: 1,
    roundTripMs: 5,
    bestRecords: 16_400,
  }),
  copyMeasure('copy-distant-8', ' into eight partitions, with round trips of 5 ms', {
    outputPartitions: 8,
    roundTripMs: 5,
    bestRecords: 16_400,
  }),
  copyMeasure('copy-distant-small', ', 20 a transaction, with round trips of 5 ms', {
    outputPartitions: 1,
    roundTripMs: 5,
    records: 20,
  }),
]
