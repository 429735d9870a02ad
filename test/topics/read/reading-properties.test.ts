/**
 * Markers and the tailer against a small reader of their own kind, on random logs: interleaved producers, aborted and hanging
 * transactions, holes, emptied batches, orphans; served in random pieces by a broker that errs, returns nothing and takes its high
 * watermark back. A failure prints its seed.
 */
import { ok, strictEqual } from 'node:assert'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { ApiRequest, ApiResponse } from '../../../src/kafka/requests/api-table.js'
import type { FetchedBatch } from '../../../src/kafka/requests/record-types.js'
import type { OpenTransactions } from '../../../src/topics/read/markers.js'
import { oldestOpenOffset, settleBatch } from '../../../src/topics/read/markers.js'
import { Tailer } from '../../../src/topics/read/tailer.js'
import type { World } from '../../kafka/requests/support.js'
import { world } from '../../kafka/requests/support.js'
import { rounds, tell } from '../../support/form.js'
import type { SeenRequest } from '../../support/scripted-connection.js'
import { batchesOf, drafts, endOf, fatesOf, oldestOpen, settledOffsets } from './random-log.js'

const topic = 'states'

test('markers give the same records, order and oldest open offset as the reference reader', {
  timeout: 1_800_000,
}, () => {
  const numRuns = rounds(500, 20_000)
  let dropped = 0
  let late = 0
  fc.assert(
    fc.property(drafts, (all) => {
      const batches = batchesOf(all)
      const fates = fatesOf(batches)
      const open: OpenTransactions = new Map()
      const settled: bigint[] = []
      for (const [index, batch] of batches.entries()) {
        for (const record of settleBatch(open, batch, index)) {
          settled.push(record.offset)
          // Its own receipt, and its own header.
          ok(batches[record.receivedAt]?.records.some(({ offset }) => offset === record.offset))
          strictEqual(record.producerEpoch, batches[record.receivedAt]?.producerEpoch)
          if (record.receivedAt < index) late++
        }
        strictEqual(oldestOpenOffset(open), oldestOpen(fates, index + 1))
      }
      expect(settled).toEqual(settledOffsets(fates, batches.length))
      dropped += fates.filter(({ settledBy, decidedBy }) => settledBy === undefined && decidedBy !== undefined).length
    }),
    { numRuns },
  )
  tell(`${numRuns} logs; ${late} records settled by a later batch, ${dropped} markers and dropped batches`)
  expect(late).toBeGreaterThan(numRuns)
  expect(dropped).toBeGreaterThan(numRuns)
})

interface Counts {
  errors: number
  empty: number
  rereads: number
  refusedEnds: number
}

/** More than any log here takes. */
const maxFetches = 2_000

/** A broker that serves a growing log as chance has it. */
class FickleBroker {
  readonly counts: Counts = { errors: 0, empty: 0, rereads: 0, refusedEnds: 0 }
  readonly #cluster: World
  readonly #chance: () => number
  readonly #waiting = new Set<() => void>()
  #log: readonly FetchedBatch[] = []
  #fetches = 0
  /** How many of its errors are left; a broker that always errs is no broker. */
  #errorsLeft = 4

  constructor(cluster: World, chance: () => number) {
    this.#cluster = cluster
    this.#chance = chance
    cluster.connection.always('ListOffsets', ({ request }) => this.#list(request))
    cluster.connection.always('Fetch', (seen) => this.#fetch(seen))
  }

  get end(): bigint {
    return endOf(this.#log)
  }

  /** From now on it errs no more. */
  recover(): void {
    this.#errorsLeft = 0
  }

  append(batches: readonly FetchedBatch[]): void {
    this.#log = [...this.#log, ...batches]
    for (const wake of [...this.#waiting]) wake()
  }

  #list({ partitions }: ApiRequest<'ListOffsets'>): ApiResponse<'ListOffsets'> {
    const errs = this.#errs(4)
    if (errs) this.counts.refusedEnds++
    return {
      partitions: partitions.map(({ partition, at }) => ({
        partition,
        // 78: a new leader does not know its end yet.
        errorCode: errs ? 78 : 0,
        offset: errs ? -1n : at === 'latest' ? this.end : 0n,
        leaderEpoch: 4,
      })),
    }
  }

  async #fetch({ request }: SeenRequest<'Fetch'>): Promise<ApiResponse<'Fetch'>> {
    const from = request.partitions[0]?.offset ?? 0n
    if (this.#errs(5)) {
      const isOutOfRange = this.#chance() % 2 === 0
      this.counts[isOutOfRange ? 'rereads' : 'errors']++
      return this.#respond(isOutOfRange ? 1 : 6, [])
    }
    // Whoever never gets on must not stop time.
    this.#fetches++
    if (this.end <= from || this.#fetches > maxFetches) await this.#grown(request.maxWaitMs)
    if (this.#chance() % 5 === 0) {
      this.counts.empty++
      return this.#respond(0, [])
    }
    // Sometimes beginning with batches that were read before, never with a gap.
    const first = this.#log.findIndex(({ lastOffset }) => lastOffset >= from)
    if (first === -1) return this.#respond(0, [])
    const back = this.#chance() % 4 === 0 ? Math.min(first, 2) : 0
    return this.#respond(0, this.#log.slice(first - back, first + 1 + (this.#chance() % 4)))
  }

  #respond(errorCode: number, batches: readonly FetchedBatch[]): ApiResponse<'Fetch'> {
    const highWatermark = BigInt(this.#chance() % (Number(this.end) + 1))
    return { errorCode: 0, partitions: [{ partition: 0, errorCode, highWatermark, logStartOffset: 0n, batches }] }
  }

  #grown(maxMs: number): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        this.#waiting.delete(finish)
        timer.cancel()
        resolve()
      }
      const timer = this.#cluster.runtime.setTimer(maxMs, finish)
      this.#waiting.add(finish)
    })
  }

  #errs(oneIn: number): boolean {
    if (this.#errorsLeft === 0 || this.#chance() % oneIn !== 0) return false
    this.#errorsLeft--
    return true
  }
}

test('the tailer delivers the same records as the reference reader, and never reports an end too early', {
  timeout: 1_800_000,
}, async () => {
  const numRuns = rounds(500, 20_000)
  const sum: Counts = { errors: 0, empty: 0, rereads: 0, refusedEnds: 0 }
  let ends = 0
  await fc.assert(
    fc.asyncProperty(drafts, fc.nat({ max: 40 }), fc.infiniteStream(fc.nat()), async (all, early, stream) => {
      const chance = (): number => stream.next().value ?? 0
      const batches = batchesOf(all)
      const fates = fatesOf(batches)
      const cluster = world()
      const { runtime } = cluster
      const broker = new FickleBroker(cluster, chance)
      const identity = { partitionCount: 4, topicId: undefined }
      const longestSilenceMs = 900_000
      const tailer = new Tailer(cluster, { topic, identity, longestSilenceMs })
      let handed: bigint[] = []
      let handedBefore: readonly bigint[] = []
      let caughtUp = 0
      let isCaughtUp = false
      let wasCaughtUp = false
      /** Everything that is settled below the offset has been handed on. */
      const expectReadTo = (end: bigint, read: readonly bigint[]): void => {
        const wanted = settledOffsets(fates, batches.filter(({ lastOffset }) => lastOffset < end).length)
        expect(read.slice(0, wanted.length)).toEqual(wanted)
        ends++
      }
      broker.append(batches.slice(0, early))
      const endAtStart = broker.end
      tailer.tail(0, {
        started: () => {
          handedBefore = handed
          handed = []
          wasCaughtUp = isCaughtUp
          isCaughtUp = false
        },
        records: (records, settledBelow) => {
          handed.push(...records.map(({ offset }) => offset))
          // It stands behind one of the batches, and says what is open there.
          const open = batches.flatMap((_, at) => oldestOpen(fates, at + 1) ?? endOf(batches.slice(0, at + 1)))
          expect(open).toContain(settledBelow)
        },
        caughtUp: () => {
          caughtUp++
          isCaughtUp = true
          expectReadTo(endAtStart, handed)
        },
        topicChanged: (error) => {
          throw error
        },
        undecodable: (offset) => {
          throw new Error(`undecodable at ${offset}`)
        },
      })
      const asked: Promise<void>[] = []
      const ask = (): void => {
        const end = broker.end
        const deadline = { expiresAt: runtime.monotonicNow() + 600_000 }
        asked.push(
          tailer.readToEnd(0, deadline).then((reached) => {
            expect(reached.end).toBeGreaterThanOrEqual(end)
            // Another reading may have begun between the end and the tick in which its asker hears of it.
            expect(isCaughtUp || wasCaughtUp).toBe(true)
            expectReadTo(reached.end, isCaughtUp ? handed : handedBefore)
          }),
        )
      }
      let written = early
      while (written < batches.length) {
        await runtime.advance(chance() % 300)
        if (chance() % 3 === 0) ask()
        const next = written + 1 + (chance() % 6)
        broker.append(batches.slice(written, next))
        written = next
      }
      broker.recover()
      ask()
      let isDone = false
      const settlement = Promise.allSettled(asked).then((outcomes) => {
        isDone = true
        return outcomes
      })
      await runtime.advanceUntil(() => isDone, 600_000)
      for (const outcome of await settlement) if (outcome.status === 'rejected') throw outcome.reason
      expect(handed).toEqual(settledOffsets(fates, batches.length))
      expect(caughtUp).toBeGreaterThanOrEqual(1)
      tailer.close()
      for (const key of ['errors', 'empty', 'rereads', 'refusedEnds'] as const) sum[key] += broker.counts[key]
    }),
    { numRuns },
  )
  tell(`${numRuns} logs, ${ends} ends, ${JSON.stringify(sum)}`)
  for (const count of Object.values(sum)) expect(count).toBeGreaterThan(numRuns / 10)
})
