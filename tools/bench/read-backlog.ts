/** Each round reads the same backlog of one partition from its start. Every client has its default settings. */
import { randomUUID } from 'node:crypto'
import { deferred } from '../../src/base/deferred.js'
import { CoordinationClient } from '../../src/index.js'
import { startMeasuredJava } from '../../test/support/java.js'
import { kafkaAt } from '../../test/support/kafkajs.js'
import { makeBacklog } from './backlog.js'
import { check, shrunk } from './durable/accounts.js'
import { cpuUs } from './durable/callers.js'
import { type Bench, loadLibrary, type Measure, type Subject } from './measure.js'
import { oncePerRun } from './once-per-run.js'
import { placeOn } from './place.js'
import { missingJava } from './writes.js'

/** Timed from the first batch, so that joining a group does not count. */
interface Pass {
  bytes: number
  ms: number
}

/** The CPU time is that of all threads. */
interface CpuPass {
  readonly bytes: number
  readonly cpuUs: number
}

interface Reader<Figures = Pass> {
  pass(): Promise<Figures>
  close(): Promise<unknown>
}

const shape = { partitions: 1, records: 1_000_000, bytes: 200 }
const allBytes = shape.records * shape.bytes

function beginPass(): [Pass, (messages: readonly { readonly value: Buffer | null }[]) => void] {
  const pass = { bytes: 0, ms: 0 }
  let startedAt: number | undefined
  return [
    pass,
    (messages) => {
      startedAt ??= performance.now()
      for (const { value } of messages) pass.bytes += value?.length ?? 0
      pass.ms = performance.now() - startedAt
    },
  ]
}

function subject(name: string, open: (bench: Bench, topic: string) => Promise<Reader>): Subject {
  return {
    name,
    async open(bench) {
      const backlog = await makeBacklog(bench.brokers, shape)
      const reader = await open(bench, backlog.topic)
      await reader.pass()
      return {
        async round() {
          const { bytes, ms } = await reader.pass()
          if (bytes !== allBytes) throw new Error(`It read ${bytes} bytes of ${allBytes}`)
          return [(shape.records / ms) * 1_000]
        },
        async close() {
          await reader.close()
          await backlog.remove()
        },
      }
    },
  }
}

async function mandate({ brokers, library }: Bench, topic: string): Promise<Reader> {
  const { CoordinationClient } = await loadLibrary(library)
  const client = new CoordinationClient({ kafka: kafkaAt(brokers) })
  return {
    async pass() {
      const [pass, count] = beginPass()
      for await (const { messages } of client.read(topic, { until: 'end' })) count(messages)
      return pass
    },
    close: () => client.close(),
  }
}

async function kafkajs({ brokers }: Bench, topic: string): Promise<Reader> {
  return {
    async pass() {
      const [pass, count] = beginPass()
      const consumer = kafkaAt(brokers).consumer({ groupId: randomUUID() })
      const over = deferred<void>()
      consumer.on(consumer.events.CRASH, ({ payload }) => over.reject(payload.error))
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({
        autoCommit: false,
        async eachBatch({ batch }) {
          count(batch.messages)
          if (pass.bytes >= allBytes) over.resolve()
        },
      })
      await over.promise
      await consumer.disconnect()
      return pass
    },
    close: async () => {},
  }
}

async function java({ brokers }: Bench, topic: string, setup: object = shape): Promise<Reader<Pass & CpuPass>> {
  const child = await startMeasuredJava('tools/bench/BacklogReader', { bootstrap: brokers.join(), topic, ...setup })
  return {
    pass: async () => (await child.ask({})).value as Pass & CpuPass,
    close() {
      child.endInput()
      return child.ended
    },
  }
}

export const readBacklog: Measure = {
  name: 'read-backlog',
  title: 'Read a backlog of a million records of 200 bytes',
  unit: 'records/s',
  better: 'higher',
  rounds: 5,
  subjects: [
    subject('stock kafkajs, eachBatch', kafkajs),
    subject('Java client, read_committed', java),
    { ...subject('mandate', mandate), usesLibrary: true },
  ].map((one) => ({ ...one, missing: missingJava })),
}

const header = 'mandate-role'
const transactionRecords = 1_000

interface Stamped {
  readonly topic: string
  readonly records: number
  /** Of all keys, values and values of `header`. */
  readonly bytes: number
}

async function writeStamped(bench: Bench): Promise<Stamped> {
  const { topic, transactionalId: role } = await placeOn(bench.brokers)
  await using client = new CoordinationClient({ kafka: kafkaAt(bench.brokers) })
  const leadership = await client.acquire(role)
  const value = Buffer.alloc(shape.bytes, 'x')
  const stamped = { topic, records: 0, bytes: 0 }
  for (let left = shrunk(bench, 500); left > 0; left--) {
    const keys = Array.from({ length: transactionRecords }, () => `customer-${stamped.records++}`)
    await leadership.send({ topic, messages: keys.map((key) => ({ key, value })) })
    for (const key of keys) stamped.bytes += key.length + value.length + role.length
  }
  return stamped
}

function stampedSubject(name: string, open: (bench: Bench, stamped: Stamped) => Promise<Reader<CpuPass>>): Subject {
  return {
    name,
    async open(bench) {
      const stamped = await oncePerRun(bench, 'read-headers', () => writeStamped(bench))
      const reader = await open(bench, stamped)
      const round = async (): Promise<readonly number[]> => {
        const pass = await reader.pass()
        check('The number of bytes read', pass.bytes, stamped.bytes)
        return [pass.cpuUs / stamped.records]
      }
      // The JVM's compilers use CPU time during the first passes.
      for (let left = 3; left > 0; left--) await round()
      return { round, close: async () => void (await reader.close()) }
    },
  }
}

async function mandateWithHeaders({ brokers, library }: Bench, { topic }: Stamped): Promise<Reader<CpuPass>> {
  const client = new (await loadLibrary(library)).CoordinationClient({ kafka: kafkaAt(brokers) })
  return {
    async pass() {
      const before = cpuUs()
      let bytes = 0
      for await (const { messages } of client.read(topic, { until: 'end' })) {
        for (const { key, value, headers } of messages) {
          bytes += (key?.length ?? 0) + (value?.length ?? 0) + (headers[header]?.length ?? 0)
        }
      }
      return { bytes, cpuUs: cpuUs() - before }
    },
    close: () => client.close(),
  }
}

export const readHeaders: Measure = {
  name: 'read-headers',
  title: "CPU time to read a record of 200 bytes with a key and mandate's headers",
  unit: 'µs',
  better: 'lower',
  rounds: 9,
  subjects: [
    {
      ...stampedSubject('Java client, read_committed', (bench, stamped) =>
        java(bench, stamped.topic, { ...stamped, header }),
      ),
      missing: missingJava,
    },
    { ...stampedSubject('mandate', mandateWithHeaders), usesLibrary: true },
  ],
}
