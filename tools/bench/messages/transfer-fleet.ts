/** Transfers in mandate: members whose shards read the topic, and send each debit to its account. */
import { mkdirSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { type Account, defaultStage, sumOf } from '../durable/accounts.js'
import { fill } from '../durable/stored.js'
import type { Bench } from '../measure.js'
import { Remote } from '../remote.js'
import { bankOn, storedBalances } from './bank.js'
import type { Cost, Feed, Ledger } from './feed.js'
import type { Commands, Setup } from './transfer-member.js'

export interface Variant extends Pick<Setup, 'isService' | 'usesFeed'> {
  readonly members: number
  readonly state: Account
}

type Members = readonly Remote<Commands>[]

/** Each poll costs the members CPU time. So the next one waits until a fleet of this speed could be done. */
const mostTransfersPerMs = 30
const timeoutMs = 120_000

export async function inMandate(bench: Bench, feed: Feed, variant: Variant): Promise<Ledger> {
  const stage = await defaultStage(bench, 'partition')
  await fill({ stage, accounts: feed.accounts }, false, variant.state)
  const setup: Setup = { stage, feed, isService: variant.isService, usesFeed: variant.usesFeed }
  const members = Array.from({ length: variant.members }, () => new Remote<Commands>('messages/transfer-member', setup))
  await Promise.all(members.map((member) => member.ask('join')))
  await untilShared(members, stage.partitions)
  await Promise.all(members.map((member) => member.ask('feed')))
  const profiles = process.env.MANDATE_BENCH_PROFILES
  return {
    opening: 1,
    // Each process has to compile its code, on its share of the transfers.
    warmUpRounds: 2 + members.length,
    warmedUp: async () => profiles && (await Promise.all(members.map((member) => member.ask('startProfile')))),
    credited: (count) => untilCredited(members, count),
    used: (cost) => totalOf(members, cost),
    async balances() {
      const reader = await bankOn(stage)
      await using _client = reader.client
      return await storedBalances(reader)
    },
    async close() {
      if (profiles) {
        mkdirSync(profiles, { recursive: true })
        await Promise.all(members.map((member) => member.ask('saveProfile', profiles)))
      }
      await Promise.all(members.map((member) => member[Symbol.asyncDispose]()))
    },
  }
}

async function totalOf(members: Members, figure: 'credits' | 'pending' | Cost): Promise<number> {
  return sumOf(await Promise.all(members.map((member) => member.ask(figure))))
}

async function untilShared(members: Members, partitions: number): Promise<void> {
  // A saturated member has half the weight.
  const least = Math.floor(partitions / (2 * members.length - 1))
  for (const givenUpAt = performance.now() + timeoutMs; ; await delay(250)) {
    const owned = (await members[0]?.ask('shares')) ?? []
    if (owned.length === members.length && sumOf(owned) === partitions && Math.min(...owned) >= least) return
    if (performance.now() > givenUpAt) throw new Error(`After ${timeoutMs} ms the members own [${owned}]`)
  }
}

async function untilCredited(members: Members, count: number): Promise<void> {
  for (const givenUpAt = performance.now() + timeoutMs; ; ) {
    const left = count - (await totalOf(members, 'credits'))
    if (left <= 0 && (await totalOf(members, 'pending')) === 0) return
    if (performance.now() > givenUpAt) throw new Error(`After ${timeoutMs} ms, ${left} credits are still missing`)
    await delay(Math.max(5 * members.length, left / mostTransfersPerMs))
  }
}
