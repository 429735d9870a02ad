/** A topic of transfers between random accounts, the rate at which a subject books them, and the check of its balances. */
import { setTimeout as delay } from 'node:timers/promises'
import { kafkaAt } from '../../../test/support/kafkajs.js'
import { makeTopics } from '../../../test/support/topics.js'
import { accountName, check, shrunk, shrunkAccounts, sumOf } from '../durable/accounts.js'
import type { Bench, OpenSubject } from '../measure.js'
import { freshName } from '../place.js'
import type { Booking } from './bank.js'

/** A record of the topic has the debited account as its key, and this as its JSON value. */
export type Transfer = Required<Booking>

export interface Feed {
  readonly topic: string
  readonly partitions: number
  readonly accounts: number
}

/** What reads the topic, and keeps the accounts. */
export interface Ledger {
  /** The balance of each account before the first transfer. */
  readonly opening: number
  /** Default 3. */
  readonly warmUpRounds?: number
  warmedUp?(): Promise<unknown>
  /** The total so far. */
  used?(cost: Cost): Promise<number>
  /** Resolves when the credits of the topic's first `count` transfers are committed. */
  credited(count: number): Promise<unknown>
  balances(): Promise<ReadonlyMap<string, number>>
  /** Work between rounds that is not timed. */
  tidy?(): Promise<unknown>
  close(): Promise<unknown>
}

/** The CPU time of all threads, or the allocations. */
export type Cost = 'cpuUs' | 'kB'

export interface FedSubject extends OpenSubject {
  /** The ledger's costs for a transfer in each round so far. */
  readonly costs: readonly Record<Cost, number>[]
}

const feedAccounts = 100_000
const roundMs = 5_000
const longestPauseMs = 100
const perRequest = 2_000

const randomBelow = (limit: number): number => Math.floor(Math.random() * limit)

/**
 * A round is one transaction of transfers, so the subject gets its whole backlog at once, and the producer is not timed.
 * The last round's rate decides the size of the next. With `sample: 'ms'` a round times single transfers instead.
 */
export async function withFeed(
  bench: Bench,
  open: (feed: Feed) => Promise<Ledger>,
  sample: 'rate' | 'ms' = 'rate',
): Promise<FedSubject> {
  const feed = { topic: freshName(), partitions: 4, accounts: shrunkAccounts(bench, feedAccounts) }
  const { topic, accounts } = feed
  await makeTopics(bench.brokers, [{ topic, numPartitions: feed.partitions }])
  const ledger = await open(feed)
  const producer = kafkaAt(bench.brokers).producer({ transactionalId: topic, idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const expected = Array<number>(accounts).fill(ledger.opening)
  const costs: Record<Cost, number>[] = []
  let [sent, rate] = [0, 1_000]

  function draw(): { readonly key: string; readonly value: string } {
    const from = randomBelow(accounts)
    const to = (from + 1 + randomBelow(accounts - 1)) % accounts
    const transfer: Transfer = { amount: 1 + randomBelow(100), to: accountName(to) }
    expected[from] = (expected[from] ?? 0) - transfer.amount
    expected[to] = (expected[to] ?? 0) + transfer.amount
    return { key: accountName(from), value: JSON.stringify(transfer) }
  }

  /** Returns the time from the commit of so many transfers until their credits are committed, in ms. */
  async function timeOf(count: number): Promise<number> {
    const transaction = await producer.transaction()
    for (let left = count; left > 0; left -= perRequest) {
      await transaction.send({ topic, messages: Array.from({ length: Math.min(left, perRequest) }, draw) })
    }
    sent += count
    const startedAt = performance.now()
    await transaction.commit()
    await ledger.credited(sent)
    return performance.now() - startedAt
  }

  async function oneByOne(count: number): Promise<readonly number[]> {
    const times: number[] = []
    for (let left = shrunk(bench, count); left > 0; left--) {
      // Without a random pause, each transfer would meet the same phase of a subject's commit interval.
      await delay(Math.random() * longestPauseMs)
      times.push(await timeOf(1))
    }
    return times
  }

  async function run(ms: number): Promise<readonly number[]> {
    const count = Math.ceil((rate * shrunk(bench, ms)) / 1_000)
    const used = async (cost: Cost): Promise<number> => ((await ledger.used?.(cost)) ?? 0) / count
    const [kB, cpuUs] = [await used('kB'), await used('cpuUs')]
    const found = (count / (await timeOf(count))) * 1_000
    costs.push({ cpuUs: (await used('cpuUs')) - cpuUs, kB: (await used('kB')) - kB })
    // A shrunk round is mostly latency, and would shrink the next one further.
    rate = Math.max(1_000, found)
    await ledger.tidy?.()
    return [found]
  }

  for (let left = shrunk(bench, ledger.warmUpRounds ?? 3); left > 0; left--)
    await (sample === 'ms' ? oneByOne(5) : run(roundMs / 2))
  costs.length = 0
  await ledger.warmedUp?.()
  return {
    costs,
    round: () => (sample === 'ms' ? oneByOne(50) : run(roundMs)),
    async close() {
      const balances = await ledger.balances()
      check('The sum of the money', sumOf([...balances.values()]), accounts * ledger.opening)
      for (const [index, balance] of expected.entries()) {
        check(`The balance of ${accountName(index)}`, balances.get(accountName(index)), balance)
      }
      await Promise.all([producer.disconnect(), ledger.close()])
    },
  }
}
