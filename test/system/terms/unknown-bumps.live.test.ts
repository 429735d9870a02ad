/**
 * Epoch bumps and seals whose response is lost, or that are lost and arrive late: the role is led soon, no token is handed out twice, and what
 * arrives late costs at most one needless end of a term, never a write.
 */
import { beforeAll, describe, expect, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { registeredMembers, roleInLog } from '../../support/coordination-topic.js'
import { tell } from '../../support/form.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { HandMade, idAndEpochIn, untilIdle } from '../../support/hand-made.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds } from '../../support/kinds.js'
import { guardedTopic, oneRecord } from '../../support/live-member.js'
import { describeRoles, lookWhenFinished } from '../../support/lookup.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { untilWaiting } from '../../support/roster.js'
import { expectTruth, Leader, recorded, told } from './doubt.js'

const leaseMs = 60_000
/** Many tests wait for it. A response that is late where no fault was laid would cost a bump more than they count. */
const requestTimeoutMs = 3_000
/** Ten times the aims: three seconds from the timeout of a plain epoch bump, and one from the end of a term. */
const longestAfterBumpMs = 10 * 3_000
const longestWithoutLeaderMs = 10 * 1_000

describe.each(kinds())('$name', ({ kind }) => {
  describeWithKafka('an epoch bump in doubt', kind, (cluster) => {
    const topic = freshName('coordination')
    const settings = { topic, leaseMs, requestTimeoutMs }

    beforeAll(async () => {
      const client = new CoordinationClient({ kafka: kafkaAt(cluster().bootstrap), topic, partitions: 1 })
      // A fresh broker has no producer ids yet and refuses the first epoch bump; here the first one has to be applied.
      await client.acquire(freshName('warm'))
      await client.close()
    })

    test.concurrent.each(['dropAnswer', 'cutAnswer', 'drop', 'cut'] as const)(
      'the first epoch bump fails by %s: the member still leads soon',
      async (fault) => {
        const { bootstrap } = cluster()
        const role = freshName('mint')
        const proxy = await startFrameProxy(bootstrap)
        const rule = proxy.rule({ api: 'InitProducerId' }, { do: fault })
        const leader = new Leader({ bootstrap: proxy.bootstrap, role, memberId: 'leader', ...settings })
        try {
          await rule.hit()
          const lostAt = performance.now()
          const leadership = await leader.term(1)
          const waitedMs = performance.now() - lostAt - (fault.startsWith('cut') ? 0 : requestTimeoutMs)
          tell(
            `${kind.transactionVersion}: first epoch bump, ${fault}: led ${waitedMs.toFixed(0)} ms after its timeout`,
          )
          expect(waitedMs).toBeLessThan(longestAfterBumpMs)
          await leadership.renew()
          // After an epoch bump of which the log does not tell, a term takes two.
          const bumps = fault === 'dropAnswer' || fault === 'cutAnswer' ? 3 : 1
          expect((await describeRoles(bootstrap, role)).producerEpoch).toBe(bumps - 1)
          expect(leader.terms.length).toBe(1)
        } finally {
          await leader.close()
          await proxy.close()
        }
      },
    )

    test.concurrent.each(['no transaction', 'a transaction'] as const)(
      'the first epoch bump arrives late, with %s open: it ends the term, and the fenced writes are not committed',
      async (during) => {
        const { bootstrap } = cluster()
        const role = freshName('mint')
        const guarded = await guardedTopic(bootstrap)
        const proxy = await startFrameProxy(bootstrap)
        const rule = proxy.rule({ api: 'InitProducerId' }, { do: 'hold' })
        const leader = new Leader({ bootstrap: proxy.bootstrap, role, memberId: 'leader', ...settings })
        try {
          const first = await leader.term(1)
          const [held] = rule.treated
          const release = async (): Promise<void> => {
            held?.release()
            await held?.responded
          }
          if (during === 'no transaction') {
            await lookWhenFinished(bootstrap, role)
            await release()
          }
          const later = await told(
            first.transact(async (transaction) => {
              await transaction.send(oneRecord(guarded, 'before'))
              if (during === 'a transaction') await release()
              await transaction.send(oneRecord(guarded, 'after'))
            }),
          )
          expect(later.told).toBe('failed')
          expect(later.error).toMatchObject({ code: 'FENCED' })
          const second = await leader.term(2)
          tell(
            `${kind.transactionVersion}: first epoch bump, late in ${during}: 1 term ended; nobody led for ${leader.gaps[0]?.toFixed(0)} ms`,
          )
          expect(leader.gaps[0]).toBeLessThan(longestAfterBumpMs)
          expect(second.term).toBeGreaterThan(first.term)
          await second.send(oneRecord(guarded, 'last'))
          const log = await readCommittedLog(bootstrap, guarded)
          expectTruth(log, 'before', 'failed')
          expectTruth(log, 'after', 'failed')
          expectTruth(log, 'last', 'done')
          expect(leader.terms.length).toBe(2)
        } finally {
          await leader.close()
          await proxy.close()
        }
      },
    )

    test.concurrent.each(['dropAnswer', 'cutAnswer', 'drop', 'cut'] as const)(
      'the second epoch bump fails by %s: the retry bumps the epoch only once',
      async (fault) => {
        const { bootstrap } = cluster()
        const role = freshName('mint')
        await usedBefore(bootstrap, role)
        const proxy = await startFrameProxy(bootstrap)
        const rule = proxy.rule({ api: 'InitProducerId', skip: 1 }, { do: fault })
        const leader = new Leader({ bootstrap: proxy.bootstrap, role, memberId: 'leader', ...settings })
        try {
          const leadership = await leader.term(1)
          expect(rule.treated.length).toBe(1)
          // Said again it gets the same response: a compare-and-swap is done once.
          expect(leadership.token.producerEpoch).toBe(2)
          await leadership.renew()
          expect((await describeRoles(bootstrap, role)).producerEpoch).toBe(2)
        } finally {
          await leader.close()
          await proxy.close()
        }
      },
    )

    test.concurrent.each([
      { during: 'no transaction', ends: false },
      { during: 'a transaction', ends: true },
    ])(
      'the second epoch bump arrives late, with $during open: it ends the term only during a transaction',
      async ({ during, ends }) => {
        const { bootstrap } = cluster()
        const role = freshName('mint')
        const guarded = await guardedTopic(bootstrap)
        await usedBefore(bootstrap, role)
        const proxy = await startFrameProxy(bootstrap)
        const rule = proxy.rule({ api: 'InitProducerId', skip: 1 }, { do: 'hold' })
        const leader = new Leader({ bootstrap: proxy.bootstrap, role, memberId: 'leader', ...settings })
        try {
          const first = await leader.term(1)
          const [held] = rule.treated
          const release = async (): Promise<void> => {
            held?.release()
            await held?.responded
          }
          if (during === 'no transaction') {
            await lookWhenFinished(bootstrap, role)
            await release()
          }
          const later = await told(
            first.transact(async (transaction) => {
              await transaction.send(oneRecord(guarded, 'before'))
              if (during === 'a transaction') await release()
              await transaction.send(oneRecord(guarded, 'after'))
            }),
          )
          // The broker compares the epoch between transactions only: over an open one, any expected epoch of the producer id aborts it.
          expect(later.told).toBe(ends ? 'failed' : 'done')
          await (await leader.current()).send(oneRecord(guarded, 'last'))
          const log = await readCommittedLog(bootstrap, guarded)
          expectTruth(log, 'before', later.told)
          expectTruth(log, 'after', later.told)
          expectTruth(log, 'last', 'done')
          tell(
            `second epoch bump, late in ${during}: ${leader.terms.length - 1} terms ended; nobody led for ${leader.gaps.map((gap) => gap.toFixed(0)).join()} ms`,
          )
          expect(leader.terms.length).toBe(ends ? 2 : 1)
          for (const gap of leader.gaps) expect(gap).toBeLessThan(longestAfterBumpMs)
        } finally {
          await leader.close()
          await proxy.close()
        }
      },
    )

    test.concurrent('the second epoch bump arrives late, during the first lease transaction: the member contends again', async () => {
      const { bootstrap } = cluster()
      const role = freshName('mint')
      await usedBefore(bootstrap, role)
      const proxy = await startFrameProxy(bootstrap)
      const bump = proxy.rule({ api: 'InitProducerId', skip: 1 }, { do: 'hold' })
      const commit = proxy.rule({ api: 'EndTxn' }, { do: 'hold' })
      const leader = new Leader({ bootstrap: proxy.bootstrap, role, memberId: 'leader', ...settings })
      try {
        await commit.hit()
        const [held] = bump.treated
        held?.release()
        await held?.responded
        commit.release()
        const leadership = await leader.term(1)
        await leadership.renew()
        const { leases } = await roleInLog(bootstrap, topic, role)
        expect(new Set(leases.map(({ token }) => token))).toEqual(new Set([leadership.token.toString()]))
      } finally {
        await leader.close()
        await proxy.close()
      }
    })

    test.concurrent.each(['dropAnswer', 'cutAnswer', 'drop', 'cut'] as const)(
      'the seal fails by %s: the retry bumps the epoch only once, and the standby leads',
      async (fault) => {
        const { bootstrap } = cluster()
        const role = freshName('seal')
        const proxy = await startFrameProxy(bootstrap)
        const kafka = kafkaAt(proxy.bootstrap)
        const holder = new CoordinationClient({ kafka, memberId: 'holder', partitions: 1, ...settings })
        let standby: Leader | undefined
        try {
          const leadership = await holder.acquire(role)
          standby = new Leader({ bootstrap, role, memberId: 'standby', ...settings })
          await untilWaiting(holder, role)
          const rule = proxy.rule({ api: 'InitProducerId' }, { do: fault })
          expect(await leadership.resign()).toBe('resigned')
          const resignedAt = performance.now()
          expect(rule.treated.length).toBe(1)
          const successor = await standby.term(1)
          tell(
            `${kind.transactionVersion}: seal, ${fault}: led ${(performance.now() - resignedAt).toFixed(0)} ms after resign()`,
          )
          expect(performance.now() - resignedAt).toBeLessThan(longestWithoutLeaderMs)
          // The seal counts once, however often it was said.
          expect(successor.token.producerEpoch).toBe(2)
          await successor.renew()
          expect(registeredMembers(await roleInLog(bootstrap, topic, role))).toEqual(['standby'])
        } finally {
          await standby?.close()
          await holder.close()
          await proxy.close()
        }
      },
    )

    test.concurrent.each([
      { during: 'no transaction', ends: false },
      { during: 'a transaction', ends: true },
    ])(
      'the seal arrives late, with $during open: it ends the next term only during a transaction',
      async ({ during, ends }) => {
        const { bootstrap } = cluster()
        const role = freshName('seal')
        const guarded = await guardedTopic(bootstrap)
        const proxy = await startFrameProxy(bootstrap)
        const kafka = kafkaAt(proxy.bootstrap)
        const holder = new CoordinationClient({ kafka, memberId: 'holder', partitions: 1, ...settings })
        let standby: Leader | undefined
        try {
          const leadership = await holder.acquire(role)
          standby = new Leader({ bootstrap, role, memberId: 'standby', ...settings })
          await untilWaiting(holder, role)
          const rule = proxy.rule({ api: 'InitProducerId' }, { do: 'hold' })
          expect(await leadership.resign()).toBe('resigned')
          const successor = await standby.term(1)
          const [held] = rule.treated
          const release = async (): Promise<void> => {
            held?.release()
            await held?.responded
          }
          if (during === 'no transaction') {
            await lookWhenFinished(bootstrap, role)
            await release()
          }
          const later = await told(
            successor.transact(async (transaction) => {
              await transaction.send(oneRecord(guarded, 'before'))
              if (during === 'a transaction') await release()
              await transaction.send(oneRecord(guarded, 'after'))
            }),
          )
          expect(later.told).toBe(ends ? 'failed' : 'done')
          await (await standby.current()).send(oneRecord(guarded, 'last'))
          const log = await readCommittedLog(bootstrap, guarded)
          expectTruth(log, 'before', later.told)
          expectTruth(log, 'after', later.told)
          expectTruth(log, 'last', 'done')
          const gaps = standby.gaps.map((gap) => gap.toFixed(0)).join()
          tell(
            `${kind.transactionVersion}: seal, late in ${during}: ${standby.terms.length - 1} terms ended; nobody led for ${gaps} ms`,
          )
          expect(standby.terms.length).toBe(ends ? 2 : 1)
          for (const gap of standby.gaps) expect(gap).toBeLessThan(longestAfterBumpMs)
        } finally {
          await standby?.close()
          await holder.close()
          await proxy.close()
        }
      },
    )

    test.concurrent('the seal succeeds although a late AddPartitionsToTxn opened a transaction', async () => {
      const { bootstrap } = cluster()
      const role = freshName('seal')
      const guarded = await guardedTopic(bootstrap)
      const proxy = await startFrameProxy(bootstrap)
      const kafka = kafkaAt(proxy.bootstrap)
      const holder = new CoordinationClient({ kafka, memberId: 'holder', partitions: 1, ...settings })
      try {
        const leadership = await holder.acquire(role)
        const rule = proxy.rule({ api: 'AddPartitionsToTxn' }, { do: 'hold' })
        await leadership.send(oneRecord(guarded, 'done'))
        const [held] = rule.treated
        await lookWhenFinished(bootstrap, role)
        held?.release()
        await held?.responded
        expect((await describeRoles(bootstrap, role)).state).toBe('Ongoing')
        expect(await leadership.resign()).toBe('resigned')
        expectTruth(await readCommittedLog(bootstrap, guarded), 'done', 'done')
        expect((await holder.describe(role)).state).toBe('vacant')
      } finally {
        await holder.close()
        await proxy.close()
      }
    })

    test.concurrent('the seal gets no response: the lease expires, and `resign` returns already-ended', async () => {
      const { bootstrap } = cluster()
      const role = freshName('seal')
      const proxy = await startFrameProxy(bootstrap)
      const kafka = kafkaAt(proxy.bootstrap)
      const short = { ...settings, leaseMs: 3 * requestTimeoutMs }
      const holder = new CoordinationClient({ kafka, memberId: 'holder', partitions: 1, ...short })
      try {
        const leadership = await holder.acquire(role)
        const rule = proxy.rule(
          {
            api: 'InitProducerId',
            when: (request) => idAndEpochIn(request)?.producerId !== -1n,
            times: Number.POSITIVE_INFINITY,
          },
          { do: 'dropAnswer' },
        )
        expect(await leadership.resign()).toBe('already-ended')
        expect(leadership.signal.reason).toMatchObject({ code: 'LEASE_EXPIRED' })
        expect(rule.treated.length).toBeGreaterThan(1)
        // Applied the first time: the token was dead all along.
        expect((await describeRoles(bootstrap, role)).producerEpoch).toBe(1)
      } finally {
        await holder.close()
        await proxy.close()
      }
    })

    test.concurrent('the member looks up the token before every retry of a plain epoch bump', async () => {
      const { bootstrap } = cluster()
      const role = freshName('mint')
      const proxy = await startFrameProxy(bootstrap)
      const requests = recorded(proxy)
      proxy.rule({ api: 'InitProducerId', times: 2 }, { do: 'cut' })
      const leader = new Leader({ bootstrap: proxy.bootstrap, role, memberId: 'leader', ...settings })
      try {
        await leader.term(1)
        const relevant = requests.filter(
          (request) =>
            request.api === 'DescribeTransactions' ||
            (request.api === 'InitProducerId' && idAndEpochIn(request)?.producerId === -1n),
        )
        const bumps = relevant.flatMap(({ api }, index) => (api === 'InitProducerId' ? [relevant[index - 1]?.api] : []))
        expect(bumps).toEqual(['DescribeTransactions', 'DescribeTransactions', 'DescribeTransactions'])
      } finally {
        await leader.close()
        await proxy.close()
      }
    })
  })
})

/** Somebody has committed a transaction of the role and left no lease: the next term takes two epoch bumps. */
async function usedBefore(bootstrap: readonly string[], role: string): Promise<void> {
  const stranger = await HandMade.open(bootstrap, role)
  try {
    const idAndEpoch = await untilIdle(() => stranger.bump())
    const guarded = await guardedTopic(bootstrap)
    expect(await untilIdle(() => stranger.addPartition(idAndEpoch, guarded))).toBe(0)
    expect(await stranger.endTransaction(idAndEpoch, true)).toMatchObject({ errorCode: 0 })
    await lookWhenFinished(bootstrap, role)
  } finally {
    stranger.close()
  }
}
