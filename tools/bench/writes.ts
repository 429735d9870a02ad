/**
 * Fenced writes beside the transactions of other clients: one record at a time, and many in flight.
 *
 * The library decides itself how many waiting writes share a transaction. The other clients put all records that are in flight into one.
 */
import { AsyncResource } from 'node:async_hooks'
import { randomBytes } from 'node:crypto'
import type { RetryOptions } from 'kafkajs'
import { deferred } from '../../src/base/deferred.js'
import type { CoordinationClient, GuardedMessage, Leadership } from '../../src/index.js'
import { startMeasuredJava } from '../../test/support/java.js'
import { kafkaAt } from '../../test/support/kafkajs.js'
import { brokersAvailability } from '../brokers/requirements.js'
import { warmCluster } from './cluster.js'
import { BareMember } from './floor.js'
import { type Bench, loadLibrary, type Measure, type OpenSubject, type Subject } from './measure.js'
import { type Place, placeOn } from './place.js'
import { allocatedBytes } from './usage.js'

/** Records that are written together, again and again. */
export interface Load {
  readonly inFlight: number
  readonly bytes: number
  /** Whether each record has a key, in a topic with `keyedPartitions`. */
  readonly isKeyed?: boolean
  /** Whether the Java client writes three headers like the library's stamp. */
  readonly hasHeaders?: boolean
  /** Whether single writes give a rate too. A median of their times would hide that some wait long. */
  readonly isRate?: boolean
  /** If set, a round has so many writes, and its sample is the kB that one of them allocates. Only for single sends. */
  readonly countedWrites?: number
}

/** Writes for about `ms`. Resolves with the time that each transaction took, in ms. */
type Writer = (ms: number) => Promise<readonly number[]>

const warmUpMs = 1_500
const roundMs = 300
/** V8 and the JVM go on compiling for the first thousands of transactions. */
const rounds = { warmUpRounds: 30, rounds: 11 }
/** Below the 1 MiB that brokers and clients take by default. */
const batchBytes = 900_000
const keyedPartitions = 12
const keys = Array.from({ length: 1_000 }, (_, index) => `customer-${index}`)

const placeFor = (brokers: Bench['brokers'], { isKeyed }: Load): Promise<Place> =>
  placeOn(brokers, isKeyed ? keyedPartitions : undefined)

/** Repeats a transaction, one after the other. */
export function repeating(transact: () => Promise<unknown>): Writer {
  return async (ms) => {
    const times: number[] = []
    const end = performance.now() + ms
    for (let startedAt = performance.now(); startedAt < end; ) {
      await transact()
      const endedAt = performance.now()
      times.push(endedAt - startedAt)
      startedAt = endedAt
    }
    return times
  }
}

/** A warm subject whose transactions hold all records in flight. Its samples are times of single writes, else records per second. */
export async function inTransactions(load: Load, write: Writer, close: () => Promise<void>): Promise<OpenSubject> {
  await write(warmUpMs)
  return {
    async round() {
      const times = await write(roundMs)
      return load.inFlight === 1 && !load.isRate ? times : [rate(load.inFlight * times.length, sum(times))]
    },
    close,
  }
}

/** A warm subject that sends each record in flight by a call of its own. */
export async function inSingleWrites(
  load: Load,
  write: () => Promise<unknown>,
  close: () => Promise<void>,
): Promise<OpenSubject> {
  const { inFlight, countedWrites } = load
  if (countedWrites !== undefined)
    return { round: async () => [await kBOfWrite(write, countedWrites, inFlight)], close }
  const writeOne = repeating(write)
  if (load.inFlight === 1) return await inTransactions(load, writeOne, close)
  const round = async (ms: number): Promise<readonly number[]> => {
    const startedAt = performance.now()
    const writers = await Promise.all(Array.from({ length: load.inFlight }, () => writeOne(ms)))
    return [rate(sum(writers.map(({ length }) => length)), performance.now() - startedAt)]
  }
  await round(warmUpMs)
  return { round: () => round(roundMs), close }
}

async function kBOfWrite(write: () => Promise<unknown>, writes: number, inFlight: number): Promise<number> {
  const before = allocatedBytes()
  const writeShare = async (): Promise<void> => {
    for (let done = 0; done < writes / inFlight; done++) await write()
  }
  await Promise.all(Array.from({ length: inFlight }, writeShare))
  return (allocatedBytes() - before) / writes / 1_000
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0)
const rate = (records: number, ms: number): number => (records / ms) * 1_000

/** Runs the subject in the asynchronous context of `lead`'s function, as a user's code runs. Its `close` closes the client. */
async function whileLeading(
  client: CoordinationClient,
  role: string,
  open: (leadership: Leadership, close: () => Promise<void>) => Promise<OpenSubject>,
): Promise<OpenSubject> {
  const [opened, closing] = [deferred<OpenSubject>(), deferred<void>()]
  const close = async (): Promise<void> => {
    closing.resolve()
    await led
    await client.close()
  }
  const led = client.lead(role, async (leadership) => {
    const { round } = await open(leadership, close)
    opened.resolve({ round: AsyncResource.bind(round), close })
    await closing.promise
    await leadership.resign()
  })
  led.catch(opened.reject)
  return await opened.promise
}

function mandate(load: Load, variant?: 'stampRecords: false' | 'one send with all records'): Subject {
  return {
    name: variant === undefined ? 'mandate' : `mandate, ${variant}`,
    usesLibrary: variant === undefined,
    async open({ brokers, library }) {
      const { topic, transactionalId: role } = await placeFor(brokers, load)
      const { CoordinationClient } = await loadLibrary(library)
      const client = new CoordinationClient({
        kafka: kafkaAt(brokers),
        stampRecords: variant !== 'stampRecords: false',
      })
      const message = { value: randomBytes(load.bytes) }
      const isOneSend = variant === 'one send with all records'
      const messages = Array.from({ length: isOneSend ? load.inFlight : 1 }, () => message)
      let round = 0
      const keyed = (): GuardedMessage[] => [{ key: keys[round++ % keys.length], value: message.value }]
      return await whileLeading(client, role, (leadership, close) => {
        const write = (): Promise<unknown> => leadership.send({ topic, messages: load.isKeyed ? keyed() : messages })
        return isOneSend ? inTransactions(load, repeating(write), close) : inSingleWrites(load, write, close)
      })
    },
  }
}

function kafkajs(load: Load, retries: string, retry: RetryOptions): Subject {
  return {
    name: `stock kafkajs, ${retries}`,
    async open({ brokers }) {
      const { topic, transactionalId } = await placeOn(brokers)
      const producer = kafkaAt(brokers, { retry }).producer({
        transactionalId,
        idempotent: true,
        maxInFlightRequests: 1,
      })
      await producer.connect()
      const message = { value: randomBytes(load.bytes) }
      const batches = batchesOf(load).map((length) => ({ topic, messages: Array.from({ length }, () => message) }))
      const transact = async (): Promise<void> => {
        const transaction = await producer.transaction()
        for (const batch of batches) await transaction.send(batch)
        await transaction.commit()
      }
      return await inTransactions(load, repeating(transact), () => producer.disconnect())
    },
  }
}

/** How many records to put into each batch of a transaction. */
function batchesOf({ inFlight, bytes }: Load): readonly number[] {
  const most = Math.floor(batchBytes / (bytes + 20))
  const count = Math.ceil(inFlight / most)
  return Array.from({ length: count }, (_, index) => Math.min(most, inFlight - index * most))
}

export function missingJava(): string | undefined {
  const availability = brokersAvailability()
  return availability.available ? undefined : availability.missing
}

function javaClient(load: Load): Subject {
  return {
    name: `Java client${load.hasHeaders ? ', three headers' : ''}`,
    missing: missingJava,
    async open({ brokers }) {
      const { topic, transactionalId } = await placeFor(brokers, load)
      const stamp = { 'mandate-role': transactionalId, 'mandate-term': '12', 'mandate-token': '12:0' }
      const extras = { headers: load.hasHeaders ? stamp : {}, keys: load.isKeyed ? keys : [] }
      const setup = { bootstrap: brokers.join(), topic, transactionalId, ...load, batchBytes, ...extras }
      const child = await startMeasuredJava('tools/bench/TransactionalWriter', setup)
      const write: Writer = async (ms) => {
        const { value } = await child.ask({ ms })
        if (Array.isArray(value)) return value
        throw new Error(`TransactionalWriter returned ${JSON.stringify(value)}`)
      }
      return await inTransactions(load, write, async () => {
        child.endInput()
        await child.ended
      })
    },
  }
}

/** The three requests of a transaction, on one warm connection. */
function requestsAlone(load: Load): Subject {
  return {
    name: 'the requests alone: AddPartitionsToTxn, Produce, EndTxn',
    async open({ brokers }) {
      const { topic, transactionalId } = await placeOn(brokers)
      const member = await BareMember.open(brokers, topic)
      await member.meet(transactionalId)
      const term = await member.bump(transactionalId)
      const value = randomBytes(load.bytes)
      return await inTransactions(
        load,
        repeating(() => member.write(term, value, load.inFlight)),
        async () => member.close(),
      )
    },
  }
}

/** kafkajs asks again after 300 ms by default, and each transaction is refused once while the one before is being finished. */
export const quickRetries: RetryOptions = { initialRetryTime: 1, retries: 20 }

const clients = (load: Load): readonly Subject[] => [
  javaClient(load),
  mandate(load),
  kafkajs(load, 'retries after 1 ms', quickRetries),
  kafkajs(load, 'default retries', {}),
]

function manyInFlight(inFlight: number, bytes: number): Measure {
  const load = { inFlight, bytes }
  return {
    name: `write-${inFlight}-${bytes}b`,
    title: `Fenced writes of ${bytes.toLocaleString('en')} bytes, ${inFlight.toLocaleString('en')} in flight`,
    unit: 'records/s',
    better: 'higher',
    ...rounds,
    subjects: [
      ...clients(load),
      // Only mandate writes headers by default.
      javaClient({ ...load, hasHeaders: true }),
      ...(bytes < 1_000 ? [requestsAlone(load)] : [mandate(load, 'stampRecords: false')]),
      mandate(load, 'one send with all records'),
    ],
  }
}

function withKeys(bytes: number): Measure {
  const load = { inFlight: 512, bytes, isKeyed: true }
  const plain = manyInFlight(load.inFlight, bytes)
  const title = `${plain.title}, with keys over ${keyedPartitions} partitions`
  return { ...plain, name: `${plain.name}-keys`, title, subjects: [javaClient(load), mandate(load)] }
}

/** The machine's load does not change these figures, so they show small changes. */
function allocations(name: string, inFlight: number, countedWrites: number): Measure {
  const title = `Allocations for a fenced write of 200 bytes, ${inFlight} in flight`
  const subjects = [mandate({ inFlight, bytes: 200, countedWrites })]
  return { name, title, unit: 'kB', better: 'lower', warmUpRounds: 6, rounds: 5, subjects }
}

const single: Load = { inFlight: 1, bytes: 200 }

export const writeMeasures: readonly Measure[] = [
  {
    name: 'write-one',
    title: 'Fenced writes of 200 bytes, one at a time',
    unit: 'ms',
    better: 'lower',
    ...rounds,
    subjects: [requestsAlone(single), ...clients(single)],
  },
  {
    name: 'write-one-default-broker',
    title: "Fenced writes of 200 bytes, one at a time, with the broker's default retry delay",
    unit: 'records/s',
    better: 'higher',
    ...rounds,
    ownCluster: (_bench, signal) => warmCluster({ nodes: 1, hasDefaultRetries: true }, signal),
    subjects: [javaClient({ ...single, isRate: true }), mandate({ ...single, isRate: true })],
  },
  manyInFlight(512, 200),
  manyInFlight(512, 1_000),
  withKeys(1_000),
  allocations('write-one-bytes', 1, 1_000),
  allocations('write-512-bytes', 512, 51_200),
]
