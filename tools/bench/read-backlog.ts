/** Each round reads the same backlog of one partition from its start. mandate has its default settings. */
import zlib from 'node:zlib'
import { CoordinationClient } from '../../src/index.js'
import { runJava, startMeasuredJava } from '../../test/support/java.js'
import { kafkaAt } from '../../test/support/kafkajs.js'
import { makeBacklog } from './backlog.js'
import { check, shrunk } from './durable/accounts.js'
import { cpuUs } from './durable/callers.js'
import { type Bench, loadLibrary, type Measure, type Subject } from './measure.js'
import type { Network } from './network.js'
import { oncePerRun } from './once-per-run.js'
import { placeOn } from './place.js'
import { Remote } from './remote.js'
import type { Valued } from './rivals/node-clients.js'
import {
  confluentReader,
  type FetchMiB,
  kafkajsReader,
  type NodeReader,
  platformaticReader,
  type Reading,
  type Source,
} from './rivals/node-readers.js'
import { missingJava } from './writes.js'

/** Timed from the call to the last record. The client has connected before. */
interface Pass {
  readonly bytes: number
  readonly ms: number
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

interface Filled {
  readonly topic: string
  readonly records: number
}

/** A kind of backlog, and the way to it. */
interface Shape {
  /** Shapes with the same name share their topic. */
  readonly backlog: string
  readonly fill: (bench: Bench) => Promise<Filled>
  readonly tuning: keyof FetchMiB
  /** The delay that a proxy adds to each round trip between the client and a broker. Default: there is no proxy. */
  readonly roundTripMs?: number
  readonly missingForKafkajs?: (() => string | undefined) | undefined
}

const valueBytes = 200
const mebibyte = 1024 * 1024
const javaFetchMiB: FetchMiB = { near: 1, distant: 4, smallBatches: 1 }

async function timed(records: number, read: Reading['read']): Promise<Pass> {
  let [left, bytes, ms] = [records, 0, 0]
  const startedAt = performance.now()
  await read((messages: readonly Valued[]) => {
    for (const { value } of messages) bytes += value?.length ?? 0
    ms = performance.now() - startedAt
    left -= messages.length
    return left
  })
  return { bytes, ms }
}

async function mandate({ brokers, library }: Bench, { topic, records }: Filled): Promise<Reader> {
  const { CoordinationClient } = await loadLibrary(library)
  const client = new CoordinationClient({ kafka: kafkaAt(brokers) })
  return {
    pass: () =>
      timed(records, async (count) => {
        for await (const { messages } of client.read(topic, { until: 'end' })) count(messages)
      }),
    close: () => client.close(),
  }
}

async function rival(reader: NodeReader, source: Source): Promise<Reader> {
  return {
    async pass() {
      const reading = await reader.connect(source)
      const pass = await timed(source.records, reading.read)
      await reading.close()
      return pass
    },
    close: async () => {},
  }
}

async function java(
  { brokers }: Bench,
  setup: Filled & { readonly header?: string; readonly fetchBytes?: number },
): Promise<Reader<Pass & CpuPass>> {
  const child = await startMeasuredJava('tools/bench/BacklogReader', { bootstrap: brokers.join(), ...setup })
  return {
    pass: async () => (await child.ask({})).value as Pass & CpuPass,
    close() {
      child.endInput()
      return child.ended
    },
  }
}

/** All subjects read the one topic that `fill` makes. */
function backlogMeasure(name: string, title: string, shape: Shape): Measure {
  const { backlog, fill, tuning, roundTripMs, missingForKafkajs } = shape
  const subject = (row: string, open: (bench: Bench, filled: Filled) => Promise<Reader>): Subject => ({
    name: row,
    missing: missingJava,
    async open(bench) {
      const filled = await oncePerRun(bench, `${backlog} ${bench.brokers.join()}`, () => fill(bench))
      const network = roundTripMs === undefined ? undefined : new Remote<Network>('network', { roundTripMs })
      const brokers = (await network?.ask('addressesOf', bench.brokers)) ?? bench.brokers
      const reader = await open({ ...bench, brokers }, filled)
      return {
        async round() {
          const { bytes, ms } = await reader.pass()
          check('The number of bytes read', bytes, filled.records * valueBytes)
          return [(filled.records / ms) * 1_000]
        },
        async close() {
          await reader.close()
          await network?.[Symbol.asyncDispose]()
        },
      }
    },
  })
  const rivalSubject = (reader: NodeReader, missing?: () => string | undefined): Subject => ({
    ...subject(reader.name, ({ brokers }, filled) =>
      rival(reader, { brokers, ...filled, fetchBytes: reader.fetchMiB[tuning] * mebibyte }),
    ),
    missing: () => missingJava() ?? missing?.() ?? reader.missing(),
  })
  const subjects = [
    rivalSubject(kafkajsReader, missingForKafkajs),
    rivalSubject(platformaticReader),
    rivalSubject(confluentReader),
    subject('Java client, read_committed', (bench, filled) =>
      java(bench, { ...filled, fetchBytes: javaFetchMiB[tuning] * mebibyte }),
    ),
    { ...subject('mandate', mandate), usesLibrary: true },
  ]
  return { name, title, unit: 'records/s', better: 'higher', processes: 3, warmUpRounds: 2, rounds: 3, subjects }
}

async function largeBatches(bench: Bench): Promise<Filled> {
  const records = shrunk(bench, 1_000_000)
  const { topic } = await makeBacklog(bench.brokers, { partitions: 1, records, bytes: valueBytes })
  return { topic, records }
}

async function smallBatches(bench: Bench, codec: string): Promise<Filled> {
  const { topic } = await placeOn(bench.brokers)
  const records = 2 * shrunk(bench, 50_000)
  const setup = { bootstrap: bench.brokers.join(), topic, records, bytes: valueBytes, codec }
  await runJava('tools/bench/SmallBatchWriter', setup)
  return { topic, records }
}

const missingZstd = (): string | undefined => ('zstdDecompress' in zlib ? undefined : 'Node.js 22.15 or newer')

const large: Shape = { backlog: 'large batches', fill: largeBatches, tuning: 'near' }

export const backlogMeasures: readonly Measure[] = [
  backlogMeasure('read-backlog', 'Read a backlog of a million records of 200 bytes', large),
  backlogMeasure('read-distant', 'Read a backlog of a million records of 200 bytes, with round trips of 5 ms', {
    ...large,
    tuning: 'distant',
    roundTripMs: 5,
  }),
  ...['gzip', 'snappy', 'lz4', 'zstd'].map((codec) =>
    backlogMeasure(`read-small-${codec}`, `Read a backlog of 100,000 records of 200 bytes, 2 in each batch, ${codec}`, {
      backlog: `small batches, ${codec}`,
      fill: (bench) => smallBatches(bench, codec),
      tuning: 'smallBatches',
      missingForKafkajs: codec === 'zstd' ? missingZstd : undefined,
    }),
  ),
]

const header = 'mandate-role'
const transactionRecords = 1_000

interface Stamped extends Filled {
  /** Of all keys, values and values of `header`. */
  readonly bytes: number
}

async function writeStamped(bench: Bench): Promise<Stamped> {
  const { topic, transactionalId: role } = await placeOn(bench.brokers)
  await using client = new CoordinationClient({ kafka: kafkaAt(bench.brokers) })
  const leadership = await client.acquire(role)
  const value = Buffer.alloc(valueBytes, 'x')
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
      ...stampedSubject('Java client, read_committed', (bench, stamped) => java(bench, { ...stamped, header })),
      missing: missingJava,
    },
    { ...stampedSubject('mandate', mandateWithHeaders), usesLibrary: true },
  ],
}
