/**
 * Members that come back, on real brokers: alone after their lease expired, all together after an outage, without their registrations,
 * and with requests of an earlier process of the same id still on their way.
 */

import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, describe, expect, test } from 'vitest'
import {
  type ClientOptions,
  CoordinationClient,
  encodeKey,
  type Leadership,
  parseMemberId,
  parseRole,
} from '../../../src/index.js'
import { aborted } from '../../support/aborted.js'
import { registeredMembers, roleInLog, tokensInOrder } from '../../support/coordination-topic.js'
import { tell } from '../../support/form.js'
import { type FrameProxy, startFrameProxy } from '../../support/frame-proxy.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds } from '../../support/kinds.js'
import { discardMembersAfterEach, Member, partitionOfRole } from '../../support/live-member.js'

const leaseMs = 3_000
const staggerMs = 500
const timing = { leaseMs, renewIntervalMs: 1_000, staggerMs }
/** Nobody challenges because this expired. */
const longLease = { leaseMs: 60_000, renewIntervalMs: 20_000, staggerMs }
/** What requests may need on a busy machine. */
const slackMs = 5_000

describe.each(kinds())('after an outage: $name', ({ name, kind }) => {
  describeWithKafka('the members of a role', kind, (cluster) => {
    const topic = freshName('coordination')
    const undo: (() => Promise<unknown>)[] = []
    discardMembersAfterEach()
    afterEach(async () => {
      for (const step of undo.splice(0).reverse()) await step()
    })

    function clientOf(
      memberId: string,
      options: Partial<ClientOptions> = timing,
      bootstrap = cluster().bootstrap,
    ): CoordinationClient {
      const client = new CoordinationClient({ kafka: kafkaAt(bootstrap), topic, memberId, ...options })
      undo.push(() => client.close({ timeoutMs: 3_000 }))
      return client
    }

    async function proxied(): Promise<FrameProxy> {
      const proxy = await startFrameProxy(cluster().bootstrap)
      undo.push(() => proxy.close())
      return proxy
    }

    async function untilQueue(by: CoordinationClient, role: string, queue: readonly string[]): Promise<void> {
      for (;;) {
        const { roster } = await by.describe(role, { timeoutMs: 30_000 })
        if (roster.map(({ memberId }) => String(memberId)).join() === queue.join()) return
        await delay(10)
      }
    }

    test('recover: a lone member that crashed leads again under its id after its lease expired', async () => {
      const role = freshName('lone')
      const start = (): Promise<Member> =>
        Member.start({ brokers: cluster().bootstrap, topic, memberId: 'lone', ...timing })
      const first = await start()
      const before = await first.acquire(role)
      await first.kill()
      const onlooker = clientOf('onlooker')
      while ((await onlooker.describe(role)).state !== 'expired') await delay(50)
      const second = await start()
      const restartedAt = performance.now()
      const after = await second.acquire(role)
      expect(performance.now() - restartedAt).toBeLessThan(leaseMs + slackMs)
      expect(BigInt(after.term)).toBeGreaterThan(BigInt(before.term))
      await second.end()
    })

    test('recover: a lone member leads again after it was cut off for longer than its lease', async () => {
      const role = freshName('cut-off')
      const proxy = await proxied()
      const client = clientOf('lone', { ...timing, requestTimeoutMs: 1_000 }, proxy.bootstrap)
      const leadership = await client.acquire(role)
      const block = proxy.block()
      await aborted(leadership.signal)
      expect(leadership.signal.reason).toMatchObject({ code: expect.stringMatching(/^(LEASE_EXPIRED|TERM_ENDED)$/) })
      const again = client.acquire(role)
      await delay(staggerMs)
      block.lift()
      expect((await again).term).toBeGreaterThan(leadership.term)
    })

    test('stay in the queue when all of them were cut off for a lease and more than two staggers', async () => {
      const role = freshName('outage')
      const proxy = await proxied()
      // The leader has to last until the outage.
      const lasting = { ...timing, leaseMs: 2 * leaseMs }
      const ids = ['a', 'b', 'c', 'd']
      const [a, ...standbys] = ids.map((id) => clientOf(id, lasting, proxy.bootstrap))
      const onlooker = clientOf('onlooker')
      if (a === undefined) throw new Error('no members')
      const first = await a.acquire(role)
      const waits: Promise<Leadership>[] = []
      for (const [index, standby] of standbys.entries()) {
        waits.push(standby.acquire(role))
        await untilQueue(onlooker, role, ids.slice(1, index + 2))
      }
      const before = await roleInLog(cluster().bootstrap, topic, role)
      const block = proxy.block()
      // An outage, and not an event, is what is waited for.
      await delay(lasting.leaseMs + 5 * staggerMs)
      block.lift()
      const next = await Promise.race(waits)
      expect(next.term).toBeGreaterThan(first.term)
      // Every challenge time is long past, so all of them challenge; the look that each makes keeps them from fencing each other.
      expect(next.token.producerId).toBe(first.token.producerId)
      const bumps = next.token.producerEpoch - first.token.producerEpoch
      tell(`${name}: ${standbys.length} standbys back from an outage bumped the epoch ${bumps} times for one term`)
      expect(bumps).toBeLessThanOrEqual(2 + standbys.length)
      const after = await roleInLog(cluster().bootstrap, topic, role)
      const swept = after.registrations
        .slice(before.registrations.length)
        .filter(({ isTombstone }) => isTombstone)
        .map(({ member }) => member)
      expect(
        swept.filter((member) => member !== 'a'),
        'no standby lost its place',
      ).toEqual([])
      expect(registeredMembers(after)).toEqual(expect.arrayContaining(['b', 'c', 'd']))
      for (const wait of waits) wait.catch(() => undefined)
    })

    test('go on when somebody has deleted all their registrations', async () => {
      const role = freshName('deleted')
      const ids = ['holder', 'first', 'second']
      const [holder, first, second] = ids.map((id) => clientOf(id, longLease))
      if (holder === undefined || first === undefined || second === undefined) throw new Error('no members')
      const leadership = await holder.acquire(role)
      const firstLeads = first.acquire(role)
      await untilQueue(holder, role, ['first'])
      const secondLeads = second.acquire(role)
      await untilQueue(holder, role, ['first', 'second'])

      const producer = kafkaAt(cluster().bootstrap).producer()
      await producer.connect()
      const messages = ids.map((id) => ({
        partition: partitionOfRole(role),
        key: Buffer.from(encodeKey({ kind: 'registration', role: parseRole(role), member: parseMemberId(id) })),
        value: null,
      }))
      await producer.send({ topic, messages })
      await producer.disconnect()
      // Whoever waits registers again, in whichever order.
      for (;;) {
        const { roster } = await holder.describe(role, { timeoutMs: 30_000 })
        const waiting = roster.map(({ memberId }) => String(memberId))
        if (waiting.includes('first') && waiting.includes('second')) break
        await delay(10)
      }
      const resignedAt = performance.now()
      expect(await leadership.resign()).toBe('resigned')
      const next = await Promise.race([firstLeads, secondLeads])
      expect(await next.resign()).toBe('resigned')
      await Promise.all([firstLeads, secondLeads])
      expect(performance.now() - resignedAt, 'no lease had to run out').toBeLessThan(longLease.leaseMs / 2)
      expect(tokensInOrder(await roleInLog(cluster().bootstrap, topic, role))).toHaveLength(3)
    })

    test.each(['hold', 'holdAnswer'] as const)(
      'with one id: a delayed lease commit of the earlier process (%s) stops only that process',
      async (fault) => {
        const role = freshName('late-lease')
        const proxy = await proxied()
        const earlier = clientOf('twin', longLease, proxy.bootstrap)
        const later = clientOf('twin', longLease)
        const rule = proxy.rule({ api: 'EndTxn' }, { do: fault })
        const earlierEnds = earlier.acquire(role).then(
          (leadership) => leadership.renew(),
          (error: unknown) => Promise.reject(error),
        )
        earlierEnds.catch(() => undefined)
        await rule.hit()
        const laterLeads = later.acquire(role)
        await expect
          .poll(async () => (await roleInLog(cluster().bootstrap, topic, role)).registrations.length, {
            timeout: 120_000,
          })
          .toBe(2)
        rule.release()
        const leadership = await laterLeads
        await expect(earlierEnds).rejects.toMatchObject({
          code: expect.stringMatching(/^(SUPERSEDED|FENCED|TERM_ENDED)$/),
        })
        await leadership.renew()
        expect((await later.describe(role, { timeoutMs: 30_000 })).token).toEqual(leadership.token)
      },
    )

    test('with one id: a delayed registration of the earlier process does not stop the later one', async () => {
      const role = freshName('late-registration')
      const proxy = await proxied()
      const earlier = clientOf('twin', { ...longLease, requestTimeoutMs: 20_000 }, proxy.bootstrap)
      const later = clientOf('twin', longLease)
      const rule = proxy.rule({ api: 'Produce' }, { do: 'hold' })
      const earlierEnds = earlier.acquire(role)
      earlierEnds.catch(() => undefined)
      await rule.hit()
      const leadership = await later.acquire(role)
      rule.release()
      await expect(earlierEnds).rejects.toMatchObject({ code: 'SUPERSEDED' })
      await leadership.renew()
      const { registrations } = await roleInLog(cluster().bootstrap, topic, role)
      expect(registrations.filter(({ member }) => member === 'twin').length, 'both registered').toBeGreaterThan(1)
      expect(leadership.signal.aborted).toBe(false)
    })
  })
})
