/**
 * Races of the election, staged on a real broker with a network that misbehaves, a stopped process and requests made by
 * hand.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { beforeAll, describe, expect, test } from 'vitest'
import type { ClientOptions, Leadership } from '../../../src/index.js'
import {
  CoordinationClient,
  encodeKey,
  encodeLease,
  FencingToken,
  parseMemberId,
  parseRole,
} from '../../../src/index.js'
import { registeredMembers, roleInLog } from '../../support/coordination-topic.js'
import { isLongForm, rounds, tell } from '../../support/form.js'
import type { FrameProxy, ProxiedRequest } from '../../support/frame-proxy.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import type { ProducerIdAndEpoch } from '../../support/hand-made.js'
import { HandMade, untilIdle } from '../../support/hand-made.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds } from '../../support/kinds.js'
import { discardMembersAfterEach, guardedTopic, Member, oneRecord } from '../../support/live-member.js'
import { describeRoles, lookWhenFinished } from '../../support/lookup.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { untilWaiting } from '../../support/roster.js'
import { outcomesOf } from './doubt.js'

/** Long: nobody here challenges because a lease expired, unless the test says so. */
const leaseMs = 60_000

describe.each(kinds())('$name', ({ kind }) => {
  describeWithKafka('races of the election', kind, (cluster) => {
    const topic = freshName('coordination')
    discardMembersAfterEach()

    beforeAll(async () => {
      const client = clientOf('maker')
      await client.acquire(freshName('warm'))
      await client.close()
    })

    function clientOf(
      memberId: string,
      options: Partial<ClientOptions> = {},
      bootstrap: readonly string[] = cluster().bootstrap,
    ): CoordinationClient {
      return new CoordinationClient({ kafka: kafkaAt(bootstrap), memberId, topic, partitions: 1, leaseMs, ...options })
    }

    async function expectLeads(leadership: Leadership): Promise<void> {
      await leadership.renew()
      const { producerId, producerEpoch } = await describeRoles(cluster().bootstrap, leadership.role)
      expect(`${producerId}:${producerEpoch}`).toBe(leadership.token.toString())
    }

    test('a process that is paused during resign() does not fence its successor when it wakes', async () => {
      const { bootstrap } = cluster()
      const role = freshName('seal')
      const guarded = await guardedTopic(bootstrap)
      const proxy = await startFrameProxy(bootstrap)
      const standby = clientOf('standby')
      try {
        // No renewal comes before the send: it would be the one whose commit is held.
        const timing = { leaseMs: 6_000, renewIntervalMs: 5_000 }
        const holder = await Member.start({ brokers: proxy.bootstrap, memberId: 'holder', topic, ...timing })
        await holder.acquire(role)
        const bumps = proxy.count('InitProducerId')
        const commit = proxy.rule({ api: 'EndTxn', times: Number.POSITIVE_INFINITY }, { do: 'holdAnswer' })
        const sending = holder.ask({ do: 'send', role, record: oneRecord(guarded, 'applied') })
        await (await commit.hit()).responded
        const resigning = holder.call({ do: 'resign', role })
        // The resignation waits for the send; both are in the process when it is stopped.
        await holder.call({ do: 'remainingMs', role })
        holder.child.stop()
        const successor = await standby.acquire(role)
        commit.remove()
        commit.release()
        holder.child.continue()
        expect(await resigning).toBe('already-ended')
        const { error } = await sending
        if (error !== undefined) expect(error.code).toBe('COMMIT_UNKNOWN')
        expect(outcomesOf(await readCommittedLog(bootstrap, guarded), 'applied')).toEqual(['committed'])
        expect(proxy.count('InitProducerId')).toBe(bumps)
        await expectLeads(successor)
        expect((await standby.describe(role)).token).toEqual(successor.token)
        await holder.end()
      } finally {
        await standby.close()
        await proxy.close()
      }
    })

    test('a standby that was stopped while the role changed hands wakes up and bumps no epoch', async () => {
      const { bootstrap } = cluster()
      const count = rounds(2, 20)
      for (let round = 1; round <= count; round += 1) {
        const role = freshName('woken')
        const proxy = await startFrameProxy(bootstrap)
        const [holder, second] = [clientOf('holder'), clientOf('second', { staggerMs: 300 })]
        try {
          const held = await holder.acquire(role)
          const sleeper = await Member.start({
            brokers: proxy.bootstrap,
            memberId: 'sleeper',
            topic,
            leaseMs,
            staggerMs: 300,
          })
          const waking = sleeper.acquire(role)
          await untilWaiting(holder, role, ['sleeper'])
          const acquired = second.acquire(role)
          await untilWaiting(holder, role, ['sleeper', 'second'])
          sleeper.child.stop()
          // The tombstone goes into its socket, and lies there.
          expect(await held.resign()).toBe('resigned')
          const leadership = await acquired
          sleeper.child.continue()
          expect(await sleeper.call({ do: 'describe', role })).toMatchObject({ holder: 'second' })
          await expectLeads(leadership)
          expect(proxy.count('InitProducerId'), 'it bumped no epoch').toBe(0)
          // It is awake, and would: at its challenge time it does.
          expect(await leadership.resign()).toBe('resigned')
          const { term } = await waking
          expect(BigInt(term)).toBeGreaterThan(leadership.term)
          expect(proxy.count('InitProducerId')).toBe(1)
          await sleeper.end()
        } finally {
          await Promise.all([holder.close(), second.close()])
          await proxy.close()
        }
      }
      tell(`${count} standbys woke up behind a change of hands; none deposed`)
    })

    test.concurrent('a member that reads its own registration before the Produce response does not take it for a rival', async () => {
      const { bootstrap } = cluster()
      const role = freshName('registration')
      const proxy = await startFrameProxy(bootstrap)
      const client = clientOf('only', { requestTimeoutMs: 20_000 }, proxy.bootstrap)
      try {
        const rule = proxy.rule({ api: 'Produce' }, { do: 'holdAnswer' })
        const followed = fetched(proxy, role)
        const acquired = client.acquire(role)
        await followed
        rule.release()
        await expectLeads(await acquired)
      } finally {
        await client.close()
        await proxy.close()
      }
    })

    test.concurrent('a registration is retried with the same incarnation after a lost response', async () => {
      const { bootstrap } = cluster()
      const role = freshName('registration')
      const proxy = await startFrameProxy(bootstrap)
      const client = clientOf('only', {}, proxy.bootstrap)
      try {
        proxy.rule({ api: 'Produce' }, { do: 'dropAnswer' })
        await expectLeads(await client.acquire(role))
        const { registrations } = await roleInLog(bootstrap, topic, role)
        const incarnations = registrations.map(({ raw }) =>
          raw.headers.map(([, value]) => value?.toString('hex')).join(),
        )
        expect(incarnations.length).toBe(2)
        expect(new Set(incarnations).size).toBe(1)
      } finally {
        await client.close()
        await proxy.close()
      }
    })

    test.concurrent.each(['registration', 'tombstone'] as const)(
      'a late %s of an earlier process supersedes nobody: the later one registers again, and leads when it is first in the queue',
      async (late) => {
        const { bootstrap } = cluster()
        const role = freshName('zombie')
        const proxy = await startFrameProxy(bootstrap)
        const [holder, earlier, later] = [clientOf('holder'), clientOf('same', {}, proxy.bootstrap), clientOf('same')]
        try {
          const held = await holder.acquire(role)
          const rule = proxy.rule(
            { api: 'Produce', when: (request) => !request.mentions('~alive-'), skip: late === 'registration' ? 0 : 1 },
            { do: 'hold' },
          )
          earlier.acquire(role).catch(() => undefined)
          await untilWaiting(holder, role, ['same'])
          await earlier.close()
          const request = await rule.hit()
          const registrationCount = async (): Promise<number> =>
            (await roleInLog(bootstrap, topic, role)).registrations.length
          const before = (await registrationCount()) + 1
          const acquired = later.acquire(role)
          acquired.catch(() => undefined)
          // The roster does not tell: the earlier one may stand in it under the same id.
          while ((await registrationCount()) < before) await delay(10)
          request.release()
          await request.responded
          // The late one, and the registration that answers it.
          for (let count = before; count !== before + 2; count = await registrationCount()) {
            expect(count).toBeLessThan(before + 2)
          }
          expect(await held.resign()).toBe('resigned')
          await expectLeads(await acquired)
          expect(registeredMembers(await roleInLog(bootstrap, topic, role))).toEqual(['same'])
        } finally {
          await Promise.all([holder.close(), earlier.close(), later.close()])
          await proxy.close()
        }
      },
    )

    test.concurrent('a callback that hangs just before a renewal is due has its transaction aborted, and the lease survives', async () => {
      const { bootstrap } = cluster()
      const role = freshName('hang')
      const guarded = await guardedTopic(bootstrap)
      const client = clientOf('leader', { leaseMs: 12_000, renewIntervalMs: 1_000 })
      const hang = new AbortController()
      try {
        const leadership = await client.acquire(role)
        await leadership.renew()
        await delay(900)
        const startedAt = performance.now()
        const hanging = leadership.transact(async (transaction) => {
          await transaction.send(oneRecord(guarded, 'hangs'))
          await delay(20_000, undefined, { signal: hang.signal }).catch(() => undefined)
        })
        await expect(hanging).rejects.toMatchObject({ code: 'TRANSACTION_ABORTED' })
        tell(
          `aborted after ${(performance.now() - startedAt).toFixed(0)} ms with ${leadership.remainingMs().toFixed(0)} ms left`,
        )
        await leadership.renew()
        await leadership.send(oneRecord(guarded, 'after'))
        expect(leadership.signal.aborted).toBe(false)
        const log = await readCommittedLog(bootstrap, guarded)
        expect(log.map(({ value, outcome }) => [String(value), outcome])).toEqual([
          ['hangs', 'aborted'],
          ['after', 'committed'],
        ])
      } finally {
        hang.abort()
        await client.close()
      }
    })

    test.concurrent.each([0, 2])(
      'an uncommitted lease takes effect on a commit marker whose epoch is higher by %i',
      async (above) => {
        const { bootstrap } = cluster()
        const role = freshName('hanging')
        const producer = await HandMade.open(bootstrap, role)
        const client = clientOf('observer')
        try {
          const { errorCode, ...idAndEpoch } = await untilIdle(() => producer.bump())
          expect(errorCode).toBe(0)
          expect(await untilIdle(() => producer.addPartition(idAndEpoch, topic))).toBe(0)
          expect((await producer.produce(idAndEpoch, topic, [leaseOf(role, idAndEpoch)])).errorCode).toBe(0)
          const marker = { ...idAndEpoch, producerEpoch: idAndEpoch.producerEpoch + above }
          expect(await producer.writeMarker(marker, topic, true)).toBe(0)
          const { state, holder } = await client.describe(role)
          expect(holder).toBe('hand')
          // Before Kafka 3.8, or if the probes are slow, the lease is not dated.
          expect(['held', 'unproven']).toContain(state)
        } finally {
          producer.close()
          await client.close()
        }
      },
    )

    const slowRoles = isLongForm || kind.transactionVersion === 2 ? ['a role'] : []
    test.concurrent.each(slowRoles)('%s is acquired and handed over although each request takes 300 ms', async () => {
      const { bootstrap } = cluster()
      const role = freshName('slow')
      const guarded = await guardedTopic(bootstrap)
      const proxy = await startFrameProxy(bootstrap)
      const slowness = proxy.rule(
        { times: Number.POSITIVE_INFINITY, when: ({ api }) => api !== 'Fetch' },
        { do: 'delay', ms: 300 },
      )
      const slow = { leaseMs: 15_000, requestTimeoutMs: 5_000 }
      const [first, second] = [clientOf('first', slow, proxy.bootstrap), clientOf('second', slow, proxy.bootstrap)]
      try {
        const startedAt = performance.now()
        const leadership = await first.acquire(role)
        const ledAt = performance.now()
        await leadership.send(oneRecord(guarded, 'slow'))
        const acquired = second.acquire(role)
        await untilWaiting(first, role, ['second'])
        const resignsAt = performance.now()
        expect(await leadership.resign()).toBe('resigned')
        const next = await acquired
        tell(
          `led after ${(ledAt - startedAt).toFixed(0)} ms, handed over in ${(performance.now() - resignsAt).toFixed(0)} ms`,
        )
        slowness.remove()
        expect(next.term).toBeGreaterThan(leadership.term)
        expect(outcomesOf(await readCommittedLog(bootstrap, guarded), 'slow')).toEqual(['committed'])
      } finally {
        await Promise.all([first.close(), second.close()])
        await proxy.close()
      }
    })

    test.concurrent('a late DescribeTransactions response causes no epoch bump based on a stale end offset', async () => {
      const { bootstrap } = cluster()
      const role = freshName('stale-end')
      const proxy = await startFrameProxy(bootstrap)
      const [late, prompt] = [clientOf('late', { requestTimeoutMs: 20_000 }, proxy.bootstrap), clientOf('prompt')]
      try {
        const rule = proxy.rule({ api: 'DescribeTransactions' }, { do: 'holdAnswer' })
        // The log tells it nothing meanwhile.
        const acquired = late.acquire(role)
        const lookup = await rule.hit()
        await lookup.responded
        const blind = proxy.rule({ api: 'Fetch', times: Number.POSITIVE_INFINITY }, { do: 'holdAnswer' })
        const leadership = await prompt.acquire(role, { staggerMs: 100 })
        // Until look and end are both too old (I10, fresh knowledge); sooner, what it may cost is one needless take-over.
        await delay(1_000)
        lookup.release()
        blind.remove()
        blind.release()
        await untilWaiting(late, role, ['late'])
        await expectLeads(leadership)
        expect(proxy.count('InitProducerId')).toBe(0)
        expect(await leadership.resign()).toBe('resigned')
        await expectLeads(await acquired)
        expect(proxy.count('InitProducerId')).toBe(1)
      } finally {
        await Promise.all([late.close(), prompt.close()])
        await proxy.close()
      }
    })

    test.concurrent('an epoch bump waits for no other request of its process', async () => {
      const { bootstrap } = cluster()
      const [led, wanted] = [freshName('led'), freshName('wanted')]
      const guarded = await guardedTopic(bootstrap)
      const proxy = await startFrameProxy(bootstrap)
      const [holder, client] = [clientOf('holder'), clientOf('busy', { requestTimeoutMs: 20_000 }, proxy.bootstrap)]
      try {
        // Looks are slow, so that one of four seconds is not too old, and there is time to block the other socket.
        proxy.rule({ api: 'DescribeTransactions', times: Number.POSITIVE_INFINITY }, { do: 'delay', ms: 2_000 })
        const held = await holder.acquire(wanted)
        const leadership = await client.acquire(led)
        const acquired = client.acquire(wanted)
        await untilWaiting(holder, wanted, ['busy'])
        await lookWhenFinished(bootstrap, led)
        const [described, bumped] = [proxy.seen('DescribeTransactions'), proxy.seen('InitProducerId')]
        const block = proxy.rule({ api: 'Produce', when: (request) => !request.mentions('~alive-') }, { do: 'hold' })
        expect(await held.resign()).toBe('resigned')
        await described
        const sending = leadership.send(oneRecord(guarded, 'held up'))
        await block.hit()
        await (await bumped).responded
        expect(
          outcomesOf(await readCommittedLog(bootstrap, guarded), 'held up'),
          'the epoch was bumped meanwhile',
        ).toEqual([])
        block.release()
        await sending
        await expectLeads(await acquired)
      } finally {
        await Promise.all([holder.close(), client.close()])
        await proxy.close()
      }
    })
  })
})

/** Resolves when a Fetch has brought the proxy's client a record that names the role. */
function fetched(proxy: FrameProxy, role: string): Promise<void> {
  return new Promise((resolve) => {
    const watch = (request: ProxiedRequest): boolean => {
      if (request.api === 'Fetch') {
        request.responded.then(
          (body) => body.includes(role) && resolve(),
          () => undefined,
        )
      }
      return false
    }
    proxy.rule({ when: watch, times: Number.POSITIVE_INFINITY }, { do: 'drop' })
  })
}

/** A lease as a member without our headers writes it: an hour long, under the producer id and epoch. */
function leaseOf(
  role: string,
  { producerId, producerEpoch }: ProducerIdAndEpoch,
): { readonly key: Uint8Array; readonly value: Uint8Array } {
  const now = BigInt(Date.now())
  return {
    key: encodeKey({ kind: 'lease', role: parseRole(role) }),
    value: encodeLease({
      member: parseMemberId('hand'),
      token: FencingToken.of(producerId, producerEpoch),
      grantedAt: now,
      deadline: now + 600_000n,
    }),
  }
}
