/** Draws the orders of the feed, and tells the run how far the pods have got with them. The verdict does not depend on that. */
import { randomInt } from 'node:crypto'
import { type RawRecord, readCommittedLog } from '../../../support/raw-log.js'
import type { Input } from '../feed.js'
import { pick } from '../schedule.js'
import { hotWalletOf, walletsOf, walletTopics } from '../wallets/workload.js'
import { feedTopic, longestTimerMs, type Order, type Posting } from './workload.js'

const wallets = walletsOf('partition')
const hotShare = 0.1
const timerShare = 0.2

const anyWallet = (): string => (Math.random() < hotShare ? hotWalletOf(wallets) : pick(wallets, randomInt(2 ** 30)))
/** Short timers are as likely as long ones, so some are due before their transaction is committed. */
const anyDelayMs = (): number => (Math.random() < timerShare ? Math.ceil(longestTimerMs * Math.random() ** 2) : 0)

function anyOrder(): Order {
  const afterMs = { debit: anyDelayMs(), credit: anyDelayMs() }
  return { from: anyWallet(), to: anyWallet(), amount: randomInt(1, 60), afterMs }
}

export const orders: Input = {
  pauseMs: 200,
  next: () => [
    { topic: feedTopic, messages: Array.from({ length: 8 }, () => ({ value: JSON.stringify(anyOrder()) })) },
  ],
}

/** The postings that end a transfer. */
async function endsIn(bootstrap: readonly string[]): Promise<readonly RawRecord[]> {
  return (await readCommittedLog(bootstrap, walletTopics.ledger)).filter(
    ({ outcome, value }) => outcome === 'committed' && (JSON.parse(String(value)) as Posting).step !== 'debit',
  )
}

export async function hasTransferredSince(bootstrap: readonly string[], since: number): Promise<boolean> {
  return (await endsIn(bootstrap)).some(({ timestamp }) => Number(timestamp) > since)
}

export async function hasTransferredAll(bootstrap: readonly string[]): Promise<boolean> {
  return (await endsIn(bootstrap)).length >= (await readCommittedLog(bootstrap, feedTopic)).length
}
