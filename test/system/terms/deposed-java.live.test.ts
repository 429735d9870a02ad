/**
 * A leader made of Kafka's Java producer, whose epoch rises with each transaction: once deposed it can neither write nor take over the
 * token of its successor, because an acquire after it bumps the epoch twice (I3, own token).
 */
import { afterEach, beforeAll, describe, expect, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { HandMade, idAndEpochOf, untilIdle } from '../../support/hand-made.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds, knowsTransactionVersion2 } from '../../support/kinds.js'
import { guardedTopic, oneRecord } from '../../support/live-member.js'
import { describeRoles, lookWhenFinished } from '../../support/lookup.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { JavaMember } from '../interop/java-member.js'
import { outcomesOf } from './doubt.js'

const leaseMs = 1_000
const ours = { partitions: 1, leaseMs: 60_000 }
const fencedCodes = [47, 90]

describe.each(kinds())('$name', ({ kind }) => {
  describeWithKafka('a deposed Java leader', kind, (cluster) => {
    const topic = freshName('coordination')
    const running = new Set<JavaMember>()

    beforeAll(async () => {
      const client = clientOf('maker')
      await client.describe('any')
      await client.close()
    })

    afterEach(async () => {
      await Promise.all([...running].map((member) => member.discard()))
      running.clear()
    })

    function clientOf(memberId: string): CoordinationClient {
      return new CoordinationClient({ kafka: kafkaAt(cluster().bootstrap), memberId, topic, ...ours })
    }

    /** A Java member that leads: registered, a lease committed, a guarded record written. */
    async function javaLeader(role: string, guarded: string): Promise<JavaMember> {
      const java = await JavaMember.start({ bootstrap: cluster().bootstrap, role, memberId: 'java' })
      running.add(java)
      await java.call({ do: 'init' })
      await java.call({ do: 'register', topic })
      await java.call({ do: 'begin' })
      await java.call({ do: 'lease', topic, leaseMs })
      await java.call({ do: 'send', topic: guarded, key: 'k', value: 'of java' })
      await java.call({ do: 'commit' })
      return java
    }

    test.each(['commit', 'abort'] as const)('is refused for good when its successor ended with an %s', async (last) => {
      const { bootstrap } = cluster()
      const role = freshName('java')
      const guarded = await guardedTopic(bootstrap)
      const java = await javaLeader(role, guarded)
      const oldIdAndEpoch = idAndEpochOf(String(await java.call({ do: 'token' })))
      const client = clientOf('ours')
      const byHand = await HandMade.open(bootstrap, role)
      try {
        const leadership = await client.acquire(role)
        if (last === 'abort') {
          const failing = leadership.transact(async (transaction) => {
            await transaction.send(oneRecord(guarded, 'aborted'))
            throw new Error('of the callback')
          })
          await expect(failing).rejects.toThrow('of the callback')
        }
        await lookWhenFinished(bootstrap, role)
        const stands = await describeRoles(bootstrap, role)
        expect(stands.state).toBe(last === 'commit' ? 'CompleteCommit' : 'CompleteAbort')
        expect(stands.producerEpoch).toBe(leadership.token.producerEpoch)

        // By hand, as a client of transaction version 2 ends what it had begun.
        for (const committed of knowsTransactionVersion2 ? [true, false] : []) {
          const { errorCode } = await untilIdle(() => byHand.endTransaction(oldIdAndEpoch, committed, 5))
          expect(fencedCodes).toContain(errorCode)
        }
        // And as the producer does it by itself.
        await java.call({ do: 'begin' })
        const sent = await java.failureOf({ do: 'send', topic: guarded, key: 'k', value: 'stale' })
        expect(sent.name).toMatch(/InvalidProducerEpoch|ProducerFenced/)
        await java.ask({ do: 'abort' })
        const again = await java.ask({ do: 'begin' })
        if (again.error === undefined) {
          await java.failureOf({ do: 'send', topic: guarded, key: 'k', value: 'stale, again' })
          await java.failureOf({ do: 'commit' })
        }
        expect(await java.call({ do: 'token' })).not.toBe(leadership.token.toString())

        await leadership.send(oneRecord(guarded, 'of ours'))
        await leadership.renew()
        expect(leadership.signal.aborted).toBe(false)
        const log = await readCommittedLog(bootstrap, guarded)
        const visible = log.filter(({ outcome }) => outcome === 'committed').map(({ value }) => String(value))
        expect(visible).toEqual(['of java', 'of ours'])
        await java.end()
        running.delete(java)
      } finally {
        byHand.close()
        await client.close()
      }
    })

    const handed = knowsTransactionVersion2 ? ['is handed'] : []
    test.each(handed)('imitated with raw requests %s the token of a successor that bumped only once', async () => {
      const { bootstrap } = cluster()
      const [role, guarded] = [freshName('by-hand'), await guardedTopic(bootstrap)]
      const [deposed, successor] = [await HandMade.open(bootstrap, role), await HandMade.open(bootstrap, role)]
      try {
        const old = await untilIdle(() => deposed.bump())
        const token = await untilIdle(() => successor.bump())
        expect(await untilIdle(() => successor.addPartition(token, guarded))).toBe(0)
        expect((await untilIdle(() => successor.endTransaction(token, false))).errorCode).toBe(0)
        expect(await untilIdle(() => deposed.endTransaction(old, false, 5))).toEqual(token)
      } finally {
        deposed.close()
        successor.close()
      }
    })

    test.each(knowsTransactionVersion2 ? ['resigned', 'led'] : [])(
      'is not handed the next token if it aborted its first transaction after our client %s',
      async (before) => {
        const { bootstrap } = cluster()
        const [role, guarded] = [freshName('aborted'), await guardedTopic(bootstrap)]
        const client = clientOf('ours')
        const port = await HandMade.open(bootstrap, role)
        try {
          const first = await client.acquire(role)
          if (before === 'resigned') await first.resign()
          // The coordinator then shows what it shows after a timeout of our own transaction: an abort, one epoch later.
          const old = await untilIdle(() => port.bump())
          expect(await untilIdle(() => port.addPartition(old, guarded))).toBe(0)
          expect((await untilIdle(() => port.endTransaction(old, false))).errorCode).toBe(0)
          if (before === 'led') await expect(first.renew()).rejects.toMatchObject({ code: 'FENCED' })

          const leadership = await client.acquire(role)
          await lookWhenFinished(bootstrap, role)
          const late = await untilIdle(() => port.endTransaction(old, true, 5))
          expect(fencedCodes).toContain(late.errorCode)
          expect(leadership.token.producerEpoch).toBe(old.producerEpoch + 2)
          await leadership.send(oneRecord(guarded, 'of ours'))
        } finally {
          port.close()
          await client.close()
        }
      },
    )

    if (kind.transactionVersion === 2) {
      test('would get the token of a successor that bumped only once, and could commit with it', async () => {
        const { bootstrap } = cluster()
        const role = freshName('java')
        const guarded = await guardedTopic(bootstrap)
        const java = await javaLeader(role, guarded)
        const successor = await HandMade.open(bootstrap, role)
        try {
          const { errorCode, ...token } = await untilIdle(() => successor.bump())
          expect(errorCode).toBe(0)
          expect(await untilIdle(() => successor.addPartition(token, guarded))).toBe(0)
          expect((await untilIdle(() => successor.endTransaction(token, false))).errorCode).toBe(0)
          await lookWhenFinished(bootstrap, role)

          await java.call({ do: 'begin' })
          await java.failureOf({ do: 'send', topic: guarded, key: 'k', value: 'stale' })
          await java.call({ do: 'abort' })
          expect(idAndEpochOf(String(await java.call({ do: 'token' })))).toEqual(token)
          await java.call({ do: 'begin' })
          await java.call({ do: 'send', topic: guarded, key: 'k', value: 'under the token of another' })
          await java.call({ do: 'commit' })
          // The one that was given it is the one that is refused.
          expect(fencedCodes).toContain(await untilIdle(() => successor.addPartition(token, guarded)))
          const log = await readCommittedLog(bootstrap, guarded)
          expect(outcomesOf(log, 'under the token of another')).toEqual(['committed'])
          await java.end()
          running.delete(java)
        } finally {
          successor.close()
        }
      })
    }

    test('is described as the holder while it leads, and fences our leader when it bumps the epoch again', async () => {
      const { bootstrap } = cluster()
      const role = freshName('java')
      const guarded = await guardedTopic(bootstrap)
      const java = await javaLeader(role, guarded)
      const client = clientOf('ours')
      try {
        const described = await client.describe(role)
        expect(described.holder).toBe('java')
        expect(described.authority).not.toBe('superseded')
        // Java starts before our term, so that no renewal is due between its epoch bump and its lease.
        const successor = await JavaMember.start({ bootstrap, role, memberId: 'java' })
        running.add(successor)
        const leadership = await client.acquire(role)
        expect(await client.checkToken(role, leadership.token)).toBe('current')
        // It bumps the epoch again, as one that was told of nothing does: ours is fenced, at once and with the reason.
        await successor.call({ do: 'init' })
        await successor.call({ do: 'begin' })
        await successor.call({ do: 'lease', topic, leaseMs })
        await successor.call({ do: 'commit' })
        // The reason is 'external-mint' until the marker of this commit is in the log.
        await lookWhenFinished(bootstrap, role)
        await expect(leadership.send(oneRecord(guarded, 'stale'))).rejects.toMatchObject({
          code: 'FENCED',
          reason: 'takeover',
          successor: { member: 'java' },
        })
        const log = await readCommittedLog(bootstrap, guarded)
        expect(outcomesOf(log, 'stale')).not.toContain('committed')
        await Promise.all([java.end(), successor.end()])
        running.clear()
      } finally {
        await client.close()
      }
    })
  })
})
