/** Renewals of the lease store, beside a fenced write of as many records, which reads nothing back. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { CoordinationClient } from '../../src/index.js'
import { kafkaAt } from '../../test/support/kafkajs.js'
import type { Bench, Measure, Subject } from './measure.js'
import { loadLibrary } from './measure.js'
import type { Place } from './place.js'
import { placeOn } from './place.js'

type Prepare = (client: CoordinationClient, place: Place, bench: Bench) => Promise<() => Promise<unknown>>

const entryOf = ({ library }: Bench): string => join(library, 'dist', 'leases', 'index.js')
const ttlMs = 3_600_000

function timed(name: string, repetitions: number, prepare: Prepare): Subject {
  return {
    name,
    usesLibrary: true,
    missing: (bench) => (existsSync(entryOf(bench)) ? undefined : 'this build has no lease store'),
    async open(bench) {
      const library = await loadLibrary(bench.library)
      const place = await placeOn(bench.brokers)
      const kafka = kafkaAt(bench.brokers)
      const client = new library.CoordinationClient({ kafka, topic: `${place.topic}-state`, requestTimeoutMs: 30_000 })
      const call = await prepare(client, place, bench)
      async function round(): Promise<readonly number[]> {
        const samples: number[] = []
        while (samples.length < repetitions) {
          const startedAt = performance.now()
          await call()
          samples.push(performance.now() - startedAt)
        }
        return samples
      }
      await round()
      return { round, close: () => client.close() }
    },
  }
}

function renewals(count: number, repetitions: number): Subject {
  return timed(`mandate, renew of ${count.toLocaleString('en-US')}`, repetitions, async (client, _place, bench) => {
    const { LeaseStore }: typeof import('../../src/leases/index.js') = await import(pathToFileURL(entryOf(bench)).href)
    const store = new LeaseStore({ client })
    const partitions = [...Array(count).keys()]
    await Promise.all(partitions.map((partition) => store.acquire('billing', partition, 'node-1', ttlMs)))
    return async () => {
      const { length } = await store.renew('billing', partitions, 'node-1', ttlMs)
      if (length !== count) throw new Error(`${length} of ${count} leases were renewed`)
    }
  })
}

const guardedWrite = timed('mandate, fenced write of 1,000 records', 10, async (client, { topic, transactionalId }) => {
  const leadership = await client.acquire(transactionalId)
  const messages = Array.from({ length: 1_000 }, (_, index) => ({
    key: `partition-${index}`,
    value: Buffer.alloc(36),
  }))
  return () => leadership.send({ topic, messages })
})

export const leaseMeasures: readonly Measure[] = [
  {
    name: 'renew-leases',
    title: 'One renewal of many leases',
    unit: 'ms',
    better: 'lower',
    rounds: 5,
    subjects: [guardedWrite, renewals(1, 10), renewals(1_000, 10), renewals(10_000, 2)],
  },
]
