/**
 * The library's views of its compacted topics, judged by Kafka's cleaner and by Java's read_committed consumer.
 *
 * The long form draws new seeds. `SEED=n` repeats one.
 */
import { randomInt } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { internalsOf, type Services } from '../../src/client/internals.js'
import { CoordinationClient } from '../../src/index.js'
import type { Deadline } from '../../src/kafka/requests/deadline.js'
import { seededRandom } from '../../src/testing/seeded-random.js'
import { scanPartition } from '../../src/topics/read/scan.js'
import { Tailer } from '../../src/topics/read/tailer.js'
import { isLongForm, rounds, tell } from '../support/form.js'
import { HandMade } from '../support/hand-made.js'
import { kafkaAt } from '../support/kafkajs.js'
import { makeTopics } from '../support/topics.js'
import { CleanedLog, names, segmentMs } from './cleaned-log.js'
import { describeWithDisk } from './disk-suites.js'
import { quickCleaner } from './generated-logs.js'
import { type OwnView, ownViews, partitionCount } from './own-views.js'
import { type PlainRecord, ReferenceReader } from './reference-reader.js'

const firstSeed = Number(process.env.SEED ?? (isLongForm ? randomInt(2 ** 30) : 1))
const seeds = Array.from({ length: process.env.SEED === undefined ? rounds(1, 3) : 1 }, (_, index) => firstSeed + index)
const logsPerView = rounds(3, partitionCount)
const passes = rounds(2, 4)
const configEntries = Object.entries({
  'cleanup.policy': 'compact',
  'segment.ms': `${segmentMs}`,
  'message.timestamp.after.max.ms': `${100 * segmentMs}`,
  'min.cleanable.dirty.ratio': '0',
  'delete.retention.ms': '0',
}).map(([name, value]) => ({ name, value }))

/** By partition and name, the serial number of the row. */
type Rows = readonly (readonly (number | undefined)[])[]

let channels = 0
const soon = ({ runtime }: Services): Deadline => ({ expiresAt: runtime.monotonicNow() + 60_000 })

async function openView(services: Services, view: OwnView, topic: string, logs: readonly CleanedLog[]) {
  await services.metadata.fetchMetadata(topic, soon(services))
  const found = services.metadata.latestLookup(topic)?.found
  if (found === undefined || found === 'absent') throw new Error(`${topic} was not found`)
  const identity = { partitionCount, topicId: found.topicId }
  const channel = `state ${channels++}` as const
  const options = {
    topic,
    identity,
    channel,
    longestSilenceMs: segmentMs,
    needs: view === ownViews.state ? { keysAndValuesOf: ['/received'] } : undefined,
  }
  const tailer = new Tailer(services.cluster, options)
  const inPartition = view.open(services, tailer)
  const lookups = logs.map((log) => ({ log, lookup: inPartition(log.partition) }))
  const rowsOf = ({ log, lookup }: (typeof lookups)[number]) =>
    Promise.all(
      names.map(async (name) =>
        view.waitsForMarkers && log.openNames.includes(name) ? -1 : await lookup(name, soon(services)),
      ),
    )
  return { read: (): Promise<Rows> => Promise.all(lookups.map(rowsOf)), [Symbol.dispose]: () => tailer.close() }
}

function newestIn(records: readonly PlainRecord[], { nameAt }: CleanedLog): Rows[number] {
  return names.map((name) => {
    const newest = records.findLast(({ offset }) => nameAt.get(Number(offset)) === name)
    return newest === undefined || newest.value === null ? undefined : Number(newest.offset)
  })
}

/** The offsets that `history` and `verify` get, as far as a committed reader comes. */
async function scanned(services: Services, log: CleanedLog): Promise<readonly number[]> {
  const offsets: number[] = []
  const stable = log.inMemory.lastStableOffset(log.inMemory.endOffset)
  const take = (records: readonly { readonly offset: bigint }[]) =>
    offsets.push(...records.map(({ offset }) => Number(offset)))
  expect((await scanPartition(services.cluster, log, take, soon(services))).problem).toBeUndefined()
  return offsets.filter((offset) => offset < stable).sort((a, b) => a - b)
}

/** The committed records with a value that the cleaner in memory leaves. When a tombstone goes depends on the time. */
function keptInMemory({ inMemory, cleanableBelow }: CleanedLog): readonly number[] {
  inMemory.clean({ below: cleanableBelow, wallMs: Date.now(), deleteRetentionMs: 0 })
  const [isAborted, stable] = [inMemory.abortedBatches(), inMemory.lastStableOffset(inMemory.endOffset)]
  const records = inMemory.batches.flatMap((batch) => (isAborted(batch) ? [] : batch.records))
  return records.filter(({ offset, value }) => offset < stable && value !== null).map(({ offset }) => Number(offset))
}

function untilCleaned(folder: string, logs: readonly CleanedLog[]): Promise<void> {
  const check = (): void => {
    const lines = readFileSync(join(folder, 'cleaner-offset-checkpoint'), 'utf8').split('\n')
    const wanted = logs.filter(({ cleanableBelow }) => cleanableBelow > 0n)
    expect(lines).toEqual(
      expect.arrayContaining(wanted.map((log) => `${log.topic} ${log.partition} ${log.cleanableBelow}`)),
    )
  }
  return vi.waitFor(check, { timeout: 120_000, interval: 100 })
}

const overrides = { ...quickCleaner, 'transaction.partition.verification.enable': 'false' }

describeWithDisk('logs with aborts, lost markers and tombstones', overrides, (cluster, folder) => {
  test.each(seeds)('no view changes when the cleaner runs, and each is what Java reads (seed %i)', async (seed) => {
    const { bootstrap } = cluster()
    await using client = new CoordinationClient({ kafka: kafkaAt(bootstrap), requestTimeoutMs: 60_000 })
    await using java = await ReferenceReader.start(bootstrap)
    const { services } = internalsOf(client)
    const counts = { commit: 0, abort: 0, removed: 0, judgedByJava: 0 }

    const judge = async (view: OwnView, topic: string, ofView: number): Promise<void> => {
      const wire = await HandMade.open(bootstrap, topic)
      onTestFinished(() => wire.close())
      const logs = Array.from({ length: logsPerView }, (_, partition) => {
        const random = seededRandom(seed + 7_919 * (ofView * partitionCount + partition))
        return new CleanedLog(wire, view, topic, partition, random)
      })
      // A marker for a partition that the broker has not made yet is refused.
      for (const log of logs) await vi.waitFor(() => scanned(services, log), { timeout: 60_000 })
      const readAnew = async (): Promise<Rows> => {
        using fresh = await openView(services, view, topic, logs)
        return await fresh.read()
      }
      using tailing = await openView(services, view, topic, logs)
      for (let pass = 1; pass <= passes; pass++) {
        for (const log of logs) {
          await log.grow(30)
          if (pass === passes || (log.partition + pass) % 3 > 0) await log.endTransactions()
        }
        // Open transactions that have just ended may have released older segments to the cleaner.
        await untilCleaned(folder, logs)
        const before = await readAnew()
        expect(await tailing.read(), `${topic} as it was tailed`).toEqual(before)
        for (const log of logs) await log.roll()
        await untilCleaned(folder, logs)
        expect(await readAnew(), `${topic} after pass ${pass}`).toEqual(before)

        const committed = await java.read(topic)
        for (const log of logs) {
          const name = `${topic}-${log.partition} after pass ${pass}`
          const records = committed.filter(({ partition }) => partition === log.partition)
          const values = records.filter(({ value }) => value !== null).map(({ offset }) => Number(offset))
          expect(
            (await scanned(services, log)).filter((offset) => !log.tombstones.has(offset)),
            name,
          ).toEqual(values)
          expect(keptInMemory(log), `${name}, in memory`).toEqual(values)
          if (pass === passes) counts.removed += log.nameAt.size - records.length
          if (log.openNames.length > 0) continue
          expect(before[log.partition], `${name}, by Java`).toEqual(newestIn(records, log))
          counts.judgedByJava += 1
        }
      }
      for (const { late } of logs) for (const control of ['commit', 'abort'] as const) counts[control] += late[control]
    }

    const views = Object.entries(ownViews).map(([name, view]) => ({ view, topic: `${name}-${seed}` }))
    await makeTopics(
      bootstrap,
      views.map(({ topic }) => ({ topic, numPartitions: partitionCount, configEntries })),
    )
    await Promise.all(views.map(({ view, topic }, index) => judge(view, topic, index)))
    tell(`seed ${seed}: ${views.length * logsPerView} logs, ${passes} passes of the cleaner, ${JSON.stringify(counts)}`)
    expect(Math.min(...Object.values(counts))).toBeGreaterThan(0)
  })
})
