/** What a program meets outside of Kafka: the source of its items, a database, and an API that takes time. */
import type { GuardedRecord } from '../../../src/index.js'
import type { ManualClock } from '../../../src/testing/clock.js'
import { type Draw, luckOf, troublesOf } from './draw.js'
import { costMsOf, type Item, type Work } from './work.js'
import type { Pod } from './world.js'

const tooLarge = Buffer.alloc(1_100_000)

export class ApiError extends Error {}

export class Outside {
  readonly work: Work
  /** The first item that is not done, for a program that keeps its cursor in a database. */
  databaseCursor = 0
  /** Aborted while the API is down. */
  api = new AbortController()
  /** The items whose results Kafka refuses, each with the reason. */
  readonly refused = new Map<number, string>()
  /** The items that the program has tried to write, or has skipped. */
  readonly reached = new Set<number>()
  /** The items whose failed call the program has only logged. */
  readonly dropped = new Set<number>()
  /** By lane, the process that has last begun to work on it. */
  readonly holders = new Map<number, Pod>()
  /** The process that has last begun any work. */
  lastWorker: Pod | undefined
  readonly #draw: Draw
  readonly #clock: ManualClock
  readonly #luckSeed: number
  readonly #isFlaky: boolean
  /** By item. */
  readonly #attempts = new Map<number, number>()
  /** How many items have arrived. */
  #arrived = 0

  constructor(draw: Draw, work: Work, clock: ManualClock, luckSeed: number) {
    this.#draw = draw
    this.work = work
    this.#clock = clock
    this.#luckSeed = luckSeed
    this.#isFlaky = troublesOf(draw, 'api').includes('api:flaky')
    for (const trouble of troublesOf(draw, 'refused')) {
      this.refused.set(Math.floor(work.items.length * (0.2 + 0.4 * luckOf(luckSeed, trouble))), trouble)
    }
  }

  /** Lets the items arrive that are due by then, and returns them. */
  arriveUntil(ms: number): readonly Item[] {
    const from = this.#arrived
    while ((this.work.items[this.#arrived]?.dueMs ?? Number.POSITIVE_INFINITY) <= ms) this.#arrived += 1
    return this.work.items.slice(from, this.#arrived)
  }

  /** The ids of arrived items from `cursor` on. */
  page(cursor: number, size = this.work.pageSize): number[] {
    return Array.from({ length: Math.min(size, this.#arrived - cursor) }, (_, index) => cursor + index)
  }

  trackDropped(id: number): void {
    this.reached.add(id)
    this.dropped.add(id)
  }

  trackBegun(pod: Pod, lane: number): void {
    this.holders.set(lane, pod)
    this.lastWorker = pod
  }

  /** The handler's work on one step. It ends at the first call that fails, and when the API goes down. */
  async call(pod: Pod, ids: readonly number[]): Promise<void> {
    const { signal } = this.api
    const calls = []
    let hasFailed = false
    for (const id of ids) {
      const attempt = (this.#attempts.get(id) ?? 0) + 1
      this.#attempts.set(id, attempt)
      calls.push({ id, luck: luckOf(this.#luckSeed, `${id} ${attempt}`) })
      hasFailed = signal.aborted || (this.#isFlaky && luckOf(this.#luckSeed, `${id} ${attempt} fails`) < 0.01)
      if (hasFailed) break
    }
    const ms = costMsOf(this.#draw, calls)
    if (ms > 0) await pod.sleep(ms, signal.aborted ? undefined : signal)
    if (hasFailed || signal.aborted) throw new ApiError('The API has failed')
  }

  /** The records that say that these items are done, or are dead letters. */
  recordsOf(ids: readonly number[], topic: 'results' | 'dead-letters'): GuardedRecord[] {
    for (const id of ids) this.reached.add(id)
    const bad = topic === 'results' ? ids.filter((id) => this.refused.has(id)) : []
    const good = ids.filter((id) => !bad.includes(id)).map((id) => ({ key: String(id), value: 'done' }))
    return [...(good.length > 0 ? [{ topic, messages: good }] : []), ...bad.map((id) => this.#refusedRecord(id))]
  }

  #refusedRecord(id: number): GuardedRecord {
    const reason = this.refused.get(id)
    const message = {
      key: reason === 'refused:keyless' ? null : String(id),
      value: reason === 'refused:large' ? tooLarge : 'done',
      ...(reason === 'refused:future' && { timestamp: String(Math.floor(this.#clock.wallNow()) + 7_200_000) }),
    }
    return { topic: reason === 'refused:topic' ? 'missing' : 'results', messages: [message] }
  }
}
