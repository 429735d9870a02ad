/** Reads a backlog for `memory.live.test.ts`, and reports the memory that this took. It needs `--expose-gc`. */
import { setTimeout as delay, setImmediate as yieldToEventLoop } from 'node:timers/promises'
import { deferred } from '../../../src/base/deferred.js'
import { type Batch, Fleet, type Shard } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { kafkaAt } from '../../support/kafkajs.js'

export interface MemorySetup {
  readonly brokers: readonly string[]
  readonly scene: 'loop' | 'slow loop' | 'table' | 'shards' | 'shards that keep no batch'
  readonly topic: string
  readonly partitions: number
  /** In each partition. */
  readonly records: number
}

/** Heap and buffers in MB after a garbage collection, above what the process had before it read. */
export interface MemoryUse {
  readonly peakMb: number
  readonly keptMb: number
  /** The part of `keptMb` that is the bytes of buffers. */
  readonly buffersMb: number
  /** Messages, or keys of the table. */
  readonly count: number
}

const { brokers, scene, topic, partitions, records }: MemorySetup = JSON.parse(process.argv[2] ?? '')
const kafka = kafkaAt(brokers, { connectionTimeout: 20_000 })
const client = new CoordinationClient({ kafka, leaseMs: 120_000, requestTimeoutMs: 30_000 })
const total = partitions * records

function liveMb(): number {
  if (gc === undefined) throw new Error('Start this program with --expose-gc')
  // The second collection waits for the buffers that the first one frees in the background.
  gc()
  gc()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return (heapUsed + arrayBuffers) / 1e6
}

const beforeMb = liveMb()
const buffersBefore = process.memoryUsage().arrayBuffers
let peakMb = 0
let count = 0
let table = new Map<string, Buffer>()

/** Measures at each twentieth of the backlog. Tells whether it did. */
function counted(messages: number): boolean {
  const twentieths = (): number => Math.floor((20 * count) / total)
  const before = twentieths()
  count += messages
  if (twentieths() === before) return false
  peakMb = Math.max(peakMb, liveMb() - beforeMb)
  return true
}

if (scene === 'table') {
  table = await client.table(topic)
} else if (scene.startsWith('shards')) {
  const caughtUp = deferred<void>()
  let committed = 0
  const commit = async (shard: Shard, { messages, offsets }: Batch): Promise<void> => {
    counted(messages.length)
    await shard.send([], { offsets })
    committed += messages.length
    if (committed >= total) caughtUp.resolve()
  }
  const work = async (shard: Shard): Promise<void> => {
    const batches = shard.read(topic, { groupId: `${topic}-${process.pid}` })
    // V8 keeps the variable of a `for await` while the loop waits, and with it the last batch.
    if (scene === 'shards') for await (const batch of batches) await commit(shard, batch)
    else {
      const iterator = batches[Symbol.asyncIterator]()
      for (;;) await iterator.next().then(({ value }) => commit(shard, value))
    }
  }
  new Fleet({ client, name: `${topic}-${process.pid}` }).lead('set', partitions, work).catch(caughtUp.reject)
  await caughtUp.promise
} else {
  for await (const { messages } of client.read(topic, { until: 'end' })) {
    // A reader without a bound would use the pause to fetch the rest.
    if (counted(messages.length) && scene === 'slow loop') await delay(250)
  }
}
await yieldToEventLoop()
const keptMb = liveMb() - beforeMb
const buffersMb = (process.memoryUsage().arrayBuffers - buffersBefore) / 1e6
const use: MemoryUse = { peakMb, keptMb, buffersMb, count: count + table.size }
console.log(JSON.stringify({ event: 'measured', use }))
await client.close()
