/** A fleet of accounts on a real cluster. A feed opens them, and messages and timers move money between them. */
import { expect, vi } from 'vitest'
import { type DurableOptions, Fleet } from '../../../src/fleet/index.js'
import { type ClientOptions, CoordinationClient } from '../../../src/index.js'
import { rounds, tell } from '../../support/form.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { silentLogger } from '../../support/logger.js'
import { clusterAt, countedReads } from './counted-reads.js'

export const accounts: number = rounds(1_000, 200_000)
/** Every tenth account has a named timer that is not due during the test. */
export const namedTimers: number = accounts / 10
const deposit = 100
const note = 'x'.repeat(rounds(600, 60))

interface Account {
  balance: number
  note: string
}

export interface Site {
  readonly brokers: readonly string[]
  /** The coordination topic. */
  readonly topic: string
  readonly name: string
  /** The topic of deposits. */
  readonly feed: string
}

export function clientAt(
  { brokers, topic }: Site,
  kafka: ClientOptions['kafka'] = kafkaAt(brokers),
): CoordinationClient {
  return new CoordinationClient({ kafka, topic, logger: silentLogger })
}

export async function feedDeposits({ brokers, feed }: Site, count: number): Promise<void> {
  const producer = kafkaAt(brokers).producer({ idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  for (let from = 0; from < count; from += 5_000) {
    const messages = Array.from({ length: Math.min(5_000, count - from) }, (_, n) => ({ value: `a${from + n}` }))
    await producer.send({ topic: feed, messages })
  }
  await producer.disconnect()
}

/** A new process tells the first `count` accounts to pay 1 to the last ones. Returns how many stored records it has read. */
export async function sendPayments(site: Site, stateTopic: string, count: number, afterMs = 0): Promise<number> {
  const { kafka, records } = countedReads(clusterAt(site.brokers), stateTopic)
  await using client = clientAt(site, kafka)
  const fleet = new Fleet({ client, name: site.name })
  const leadership = await client.acquire(`${site.name}-teller`)
  const startedAt = performance.now()
  await leadership.send(
    Array.from({ length: count }, (_, n) =>
      fleet.message(`a${n}`, { amount: -1, to: `a${accounts - 1 - n}` }, { afterMs }),
    ),
  )
  if (count === 1)
    tell(
      `The first message to ${site.name} took ${Math.round(performance.now() - startedAt)} ms, and ${records()} records`,
    )
  return records()
}

/** Runs a member until the books show so many deposits and payments. Returns the terms of some accounts. */
export async function serve(
  site: Site,
  books?: { readonly deposits: number; readonly payments: number },
): Promise<ReadonlyMap<string, bigint>> {
  await using client = clientAt(site)
  const receive: DurableOptions<Account>['receive'] = (state, body, turn) => {
    const { amount, to } = body as { amount: number; to?: string }
    state.balance += amount
    if (to !== undefined) turn.send(fleet.message(to, { amount: -amount }))
    if (amount === deposit && turn.name.endsWith('0')) turn.setTimer('fee', { amount: -5 }, { afterMs: 86_400_000 })
  }
  const durable = { initial: () => ({ balance: 0, note }), receive }
  const fleet: Fleet<undefined, Account> = new Fleet({ client, name: site.name, durable })
  await fleet.join()
  const stop = new AbortController()
  const feeding = fleet.feed(site.feed, ({ value }) => fleet.message(String(value), { amount: deposit }), {
    signal: stop.signal,
  })
  const patient = { timeout: rounds(120_000, 600_000), interval: rounds(200, 3_000) }
  const audit = async (): Promise<void> => {
    if (books === undefined) return
    const found = { accounts: 0, money: 0, payments: 0 }
    for await (const { name, state } of fleet.stored()) {
      found.accounts += 1
      found.money += state.balance
      if (Number(name.slice(1)) >= accounts / 2) found.payments += state.balance - deposit
    }
    expect(found).toEqual({ accounts, money: books.deposits * deposit, payments: books.payments })
    expect(await fleet.backlog()).toMatchObject({ isComplete: true, pending: namedTimers })
  }
  await Promise.race([feeding, vi.waitFor(audit, patient)])
  const terms = new Map<string, bigint>()
  for (let n = 0; n < 20; n++) {
    await using account = await vi.waitFor(() => fleet.open(`a${n}`), patient)
    terms.set(account.name, account.term)
  }
  stop.abort()
  await feeding
  return terms
}
