/**
 * Twelve processes that start for a free role at the same moment, on a real broker.
 *
 * Who led is judged by the raw log and by what the coordinator says, never by the processes' own word alone.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { roleInLog, tokensInOrder } from '../../support/coordination-topic.js'
import { rounds, tell } from '../../support/form.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { Member, monotonicNow } from '../../support/live-member.js'
import type { CoordinatorView } from '../../support/lookup.js'
import { describeRoles } from '../../support/lookup.js'
import { headerText, readCommittedLog } from '../../support/raw-log.js'
import { makeTopics } from '../../support/topics.js'

const processes = 12
const count = rounds(5, 20)

describeWithKafka('twelve processes on a free role', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  const topic = freshName('coordination')
  const commands = freshName('commands')
  const members: Member[] = []
  let observer: CoordinationClient

  beforeAll(async () => {
    const bootstrap = cluster().bootstrap
    const kafka = kafkaAt(bootstrap)
    await makeTopics(bootstrap, [{ topic: commands, numPartitions: 1 }])
    observer = new CoordinationClient({ kafka, topic, memberId: 'observer' })
    const setup = { brokers: bootstrap, topic, leaseMs: 30_000, memberId: 'unused' }
    await Promise.all(Array.from({ length: processes }, async () => members.push(await Member.start(setup))))
  })

  afterAll(async () => {
    await observer?.close()
    await Promise.all(members.map((member) => member.discard()))
  })

  test(
    `${count} rounds: one leads at a time, few epoch bumps, terms rise`,
    async () => {
      const { bootstrap } = cluster()
      const role = freshName('race')
      const led: { token: string; term: bigint }[] = []
      const bumps: number[] = []
      const firstLedMs: number[] = []
      for (let round = 0; round < count; round++) {
        const before = await describeRoles(bootstrap, role)
        await Promise.all(members.map((member, index) => member.call({ do: 'reopen', memberId: `m${index}-${round}` })))

        const startedAt = monotonicNow()
        const campaigns = members.map((member) => member.campaign(role, commands))
        // Whoever is registered has its first evaluation behind it or holds back by the lease that it can read.
        await everybodyWaits(observer, role)
        const holder = (await observer.describe(role)).holder
        const leader = campaigns.find((_campaign, index) => `m${index}-${round}` === holder)
        if (leader === undefined) throw new Error(`'${holder}' is none of this round's members`)
        await Promise.all(campaigns.filter((campaign) => campaign !== leader).map((campaign) => campaign.stop()))
        bumps.push(bumpsBetween(before, await describeRoles(bootstrap, role)))

        expect(await leader.stop()).toBe('resigned')
        const wins = (await Promise.all(campaigns.map(({ term }) => term))).filter((term) => term !== undefined)
        firstLedMs.push(Math.min(...wins.map(({ at }) => at)) - startedAt)
        led.push(...wins.map(({ token, term }) => ({ token, term: BigInt(term) })))
      }

      const inLog = await roleInLog(bootstrap, topic, role)
      const order = tokensInOrder(inLog)
      const tokens = order.map(({ token }) => token)
      const terms = order.map(({ term }) => term)
      expect(new Set(tokens).size, 'each token has one unbroken stretch of the log').toBe(tokens.length)
      expect(terms).toEqual([...terms].sort((a, b) => Number(a - b)))
      expect(new Set(terms).size).toBe(terms.length)
      expect(order.length).toBeGreaterThanOrEqual(count)
      expect(order).toEqual(led.sort((a, b) => Number(a.term - b.term)))
      for (const bump of bumps) {
        expect(bump, 'the first').toBeGreaterThanOrEqual(1)
        expect(bump, 'at most three more').toBeLessThanOrEqual(4)
      }

      const written = await readCommittedLog(bootstrap, commands)
      const writtenTerms = written
        .filter(({ outcome }) => outcome === 'committed')
        .map((record) => BigInt(headerText(record, 'mandate-term') ?? '-1'))
      expect(writtenTerms.length).toBeGreaterThanOrEqual(count)
      expect(writtenTerms).toEqual([...writtenTerms].sort((a, b) => Number(a - b)))
      expect(new Set(writtenTerms)).toEqual(new Set(terms))

      tell(
        `${count} rounds of ${processes}: ${order.length} terms, epoch bumps a round ${[...bumps].sort((a, b) => a - b).join(' ')}, ` +
          `first leads after ${firstLedMs.map((ms) => ms.toFixed(0)).join(' ')} ms`,
      )
    },
    600_000 + count * 20_000,
  )

  test('every process ends by itself with exit code 0', async () => {
    await Promise.all(members.map((member) => member.end()))
  })
})

/** Resolves when somebody leads and everybody else is in the roster. */
async function everybodyWaits(observer: CoordinationClient, role: string): Promise<void> {
  for (;;) {
    const { state, roster } = await observer.describe(role)
    if (state === 'held' && roster.length === processes - 1) return
    await delay(20)
  }
}

/** Each bump adds 1 to the epoch of a transactional id, which begins at 0. */
function bumpsBetween(before: CoordinatorView, after: CoordinatorView): number {
  if (!after.found) throw new Error('the coordinator knows no producer of the role')
  if (!before.found) return after.producerEpoch + 1
  if (before.producerId !== after.producerId)
    throw new Error('the producer id was rotated: epoch bumps cannot be counted')
  return after.producerEpoch - before.producerEpoch
}
