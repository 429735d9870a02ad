/**
 * One client with very many roles: what leading, tailing and standing by for them costs, that no renewal starves, and how long it takes
 * until another process leads all of them when the first is killed.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, describe, expect, test } from 'vitest'
import { decodeKey } from '../../../src/format/key.js'
import type { ClientOptions } from '../../../src/index.js'
import {
  CoordinationClient,
  encodeKey,
  encodeRegistration,
  FencingToken,
  parseMemberId,
  parseRole,
  rolePartition,
} from '../../../src/index.js'
import { Child } from '../../support/child.js'
import { isLongForm, rounds, tell } from '../../support/form.js'
import { type FrameProxy, startFrameProxy } from '../../support/frame-proxy.js'
import { HandWriter, leaseRecord, makeTopic } from '../../support/hand-writer.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds } from '../../support/kinds.js'
import { guardedTopic } from '../../support/live-member.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { WireConnection, WireWriter } from '../../support/wire.js'
import type { Cost, ManyRolesSetup } from './programs/many-roles.js'

/** The channels `poll`, `work` and `mint`, the seed's, and `probe`, which opens once a step has taken a second. */
const maxSockets = 5
/** By default, `work` has up to 16 connections for roles that renew at the same time. */
const connectionLimits = [
  ['one write connection', { maxWriteConnections: 1 }, maxSockets],
  ['the default connections', {}, maxSockets + 15],
] as const
const partitions = 16
/** Renewed every second, and long enough that a busy machine ends no term: what starves shows by `longestUnrenewedMs`. */
const oftenRenewed = { leaseMs: 12_000, renewIntervalMs: 1_000, requestTimeoutMs: 12_000 }
const longestUnrenewedMs = 2_000

const undo: (() => Promise<unknown>)[] = []
afterEach(async () => {
  for (const step of undo.splice(0).reverse()) await step()
})

function start(setup: ManyRolesSetup): Child {
  const child = Child.start('test/system/terms/programs/many-roles.js', { arguments: [JSON.stringify(setup)] })
  undo.push(() => child.kill())
  return child
}

function openClient(bootstrap: readonly string[], options: Omit<ClientOptions, 'kafka'>): CoordinationClient {
  const client = new CoordinationClient({ kafka: kafkaAt(bootstrap), ...options })
  undo.push(() => client.close({ timeoutMs: 5_000 }))
  return client
}

async function costOf(child: Child): Promise<Cost> {
  child.send({})
  return (await child.next('cost')).cost as Cost
}

/** Every transactional id that the broker knows and that begins so. */
async function transactionalIds(broker: string, prefix: string): Promise<readonly string[]> {
  const connection = await WireConnection.open(broker)
  try {
    const none: readonly string[] = []
    const body = new WireWriter().compactArray(none, (writer, state) => writer.compactString(state))
    body.compactArray(none, (writer, id) => writer.int64(BigInt(id))).tags()
    const response = await connection.request('ListTransactions', 0, body.toBuffer())
    response.int32()
    expect(response.int16()).toBe(0)
    response.compactArray((state) => state.compactString())
    const ids = response.compactArray((transaction) => {
      const id = String(transaction.compactString())
      transaction.int64()
      transaction.compactString()
      transaction.tags()
      return id
    })
    return ids.filter((id) => id.startsWith(prefix))
  } finally {
    connection.close()
  }
}

/**
 * The largest share of the lease records of an interval that fell into one tenth of a second. The smaller one of the last two intervals:
 * whatever stands still bunches the renewals of one, and what bunches them by itself those of both.
 */
async function largestShare(bootstrap: readonly string[], topic: string, intervalMs: number): Promise<number> {
  const records = await readCommittedLog(bootstrap, topic)
  const renewedAt = records
    .filter(({ key, value }) => key !== null && value !== null && decodeKey(key).kind === 'lease')
    .map(({ timestamp }) => Number(timestamp))
  const end = Math.max(...renewedAt)
  const shareUntil = (last: number): number => {
    const interval = renewedAt.filter((at) => at > last - intervalMs && at <= last)
    const windows = new Map<number, number>()
    for (const at of interval) windows.set(Math.floor(at / 100), (windows.get(Math.floor(at / 100)) ?? 0) + 1)
    return Math.max(...windows.values()) / interval.length
  }
  return Math.min(shareUntil(end), shareUntil(end - intervalMs))
}

describe.each(kinds())('$name', ({ name, kind }) => {
  describeWithKafka('one client', kind, (cluster) => {
    test.each(connectionLimits)('leads very many roles on %s, and so does its successor', async (_, limit, sockets) => {
      const { bootstrap } = cluster()
      const count = rounds(100, 1_000)
      // A request may take as long as a lease: on a busy machine one of the usual 5 s ends terms that nothing else is wrong with.
      const timing = isLongForm
        ? { leaseMs: 30_000, renewIntervalMs: 10_000, staggerMs: 1_000, requestTimeoutMs: 30_000 }
        : { leaseMs: 12_000, renewIntervalMs: 4_000, staggerMs: 1_000, requestTimeoutMs: 12_000 }
      const topic = freshName('coordination')
      const prefix = freshName('many')
      const roles = Array.from({ length: count }, (_, index) => `${prefix}.${index}`)
      const setup = { brokers: bootstrap, topic, roles, ...timing, ...limit }
      const first = start({ ...setup, memberId: 'first' })
      const acquired = (await first.next('all')).cost as Cost
      const second = start({ ...setup, memberId: 'second' })
      const observer = openClient(bootstrap, { topic, memberId: 'observer' })
      const waiting = async (): Promise<number> =>
        (await observer.roles()).filter(({ roster }) => roster.length === 1).length
      while ((await waiting()) < count);

      await costOf(first)
      // Two whole intervals of renewals are what is measured.
      await delay(2 * timing.renewIntervalMs)
      const leading = await costOf(first)
      const share = await largestShare(bootstrap, topic, timing.renewIntervalMs)
      expect(leading.lost).toEqual({})
      expect(leading).toMatchObject({ led: count, isHealthy: true })
      expect(leading.longestConfirmedMsAgo).toBeLessThan(timing.leaseMs / 2)
      expect(leading.sockets).toBeLessThanOrEqual(sockets)
      // By chance a hundred come together more often than a thousand.
      expect(share, 'in no tenth of a second').toBeLessThan(isLongForm ? 0.1 : 0.25)
      expect(await transactionalIds(bootstrap[0] ?? '', prefix)).toHaveLength(count)

      await costOf(second)
      const killedAt = performance.now()
      await first.kill()
      const took = (await second.next('all')).cost as Cost
      const allLedMs = performance.now() - killedAt
      const tokens = (child: Child): ReadonlyMap<unknown, FencingToken> =>
        new Map(
          child.events
            .filter(({ event }) => event === 'led')
            .map(({ role, token }) => [role, FencingToken.parse(String(token))]),
        )
      const [before, after] = [tokens(first), tokens(second)]
      const bumps = roles.map((role) => {
        const [from, to] = [before.get(role), after.get(role)]
        expect(to?.producerId).toBe(from?.producerId)
        return (to?.producerEpoch ?? 0) - (from?.producerEpoch ?? 0)
      })
      tell(
        `${name}: ${count} roles led after ${acquired.elapsedMs.toFixed(0)} ms; leading them: ${((100 * leading.cpuMs) / leading.elapsedMs).toFixed(1)} % of a core, ` +
          `${leading.sockets} sockets, ${(leading.heapBytes / 1e6).toFixed(0)} MB, event loop p99 ${leading.loopDelayP99Ms.toFixed(0)} ms, ${(100 * share).toFixed(1)} % of the renewals in a tenth of a second at most`,
      )
      tell(
        `${name}: all ${count} led again ${allLedMs.toFixed(0)} ms after kill -9 with a lease of ${timing.leaseMs} ms, event loop p99 ${took.loopDelayP99Ms.toFixed(0)} ms, ${took.loopDelayMaxMs.toFixed(0)} ms at most; ` +
          `epochs a role rose by 1 in ${bumps.filter((bump) => bump === 1).length} and by 3 in ${bumps.filter((bump) => bump === 3).length}`,
      )
      // Where the first was killed in mid-renewal, the abort raises the epoch too, and a second epoch bump is needed.
      expect(bumps.filter((bump) => bump !== 1 && bump !== 3)).toEqual([])
      expect(took.led).toBe(count)
      expect(allLedMs, 'not one stagger after the other').toBeLessThan(timing.leaseMs + rounds(40_000, 100_000))
      expect(took.loopDelayP99Ms).toBeLessThan(200)
      second.endInput()
      expect(await second.ended).toEqual({ code: 0, signal: null })
    })

    test('lists and watches thousands of roles', async () => {
      const { bootstrap } = cluster()
      const count = rounds(2_000, 10_000)
      const topic = freshName('coordination')
      const observer = openClient(bootstrap, { topic, memberId: 'observer', partitions })
      expect(await observer.roles()).toEqual([])
      const roles = Array.from({ length: count }, () => freshName('followed'))
      const producer = kafkaAt(bootstrap).producer()
      await producer.connect()
      const member = parseMemberId('somebody')
      const value = Buffer.from(encodeRegistration({ member, registeredAt: BigInt(Date.now()) }))
      const messages = roles.map((role) => ({
        key: Buffer.from(encodeKey({ kind: 'registration', role: parseRole(role), member })),
        value,
        partition: rolePartition(parseRole(role), partitions),
      }))
      for (let from = 0; from < count; from += 1_000) {
        await producer.send({ topic, messages: messages.slice(from, from + 1_000) })
      }
      await producer.disconnect()
      const fresh = openClient(bootstrap, { topic, memberId: 'fresh' })
      const startedAt = performance.now()
      expect((await fresh.roles()).map(({ role }) => role).sort()).toEqual([...roles].sort())
      const listedMs = performance.now() - startedAt
      const seen = new Set<string>()
      for await (const { role, state } of openClient(bootstrap, { topic, memberId: 'watcher' }).watch()) {
        expect(state).toBe('vacant')
        seen.add(role)
        if (seen.size === count) break
      }
      const watchedMs = performance.now() - startedAt - listedMs
      tell(
        `${name}: ${count} roles listed by a fresh client in ${listedMs.toFixed(0)} ms, watched in ${watchedMs.toFixed(0)} ms`,
      )
      expect(listedMs).toBeLessThan(10_000)
      expect(watchedMs).toBeLessThan(10_000)
    })

    test('renews all its leases while one of its roles writes without a pause', async () => {
      const { bootstrap } = cluster()
      const count = rounds(20, 50)
      const commands = await guardedTopic(bootstrap)
      const client = openClient(bootstrap, { topic: freshName('coordination'), memberId: 'busy', ...oftenRenewed })
      const leaderships = await Promise.all(Array.from({ length: count }, () => client.acquire(freshName('renewed'))))
      const [writing] = leaderships
      const until = performance.now() + rounds(6_000, 20_000)
      let written = 0
      let slowestWriteMs = 0
      const value = 'v'.repeat(10_000)
      const write = async (): Promise<void> => {
        while (performance.now() < until) {
          const from = performance.now()
          await writing?.send({ topic: commands, messages: [{ value }] })
          slowestWriteMs = Math.max(slowestWriteMs, performance.now() - from)
          written += 1
        }
      }
      let longest = 0
      const probe = async (): Promise<void> => {
        while (performance.now() < until) {
          const health = client.health()
          expect(health.isHealthy, JSON.stringify(health.roles.filter(({ isHealthy }) => !isHealthy))).toBe(true)
          longest = Math.max(longest, ...health.roles.map(({ confirmedMsAgo = 0 }) => confirmedMsAgo))
          await delay(50)
        }
      }
      await Promise.all([probe(), ...Array.from({ length: 64 }, write)])
      tell(
        `${name}: ${written} writes of 10 kB beside ${count} leases, the slowest ${slowestWriteMs.toFixed(0)} ms, the longest without a renewal ${longest.toFixed(0)} ms`,
      )
      expect(leaderships.filter(({ signal }) => signal.aborted)).toEqual([])
      expect(longest, 'a renewal waits as a write does').toBeLessThan(longestUnrenewedMs + slowestWriteMs)
    })

    test('renews all its leases while it reads the long history of another partition', async () => {
      const { bootstrap } = cluster()
      const kafka = kafkaAt(bootstrap)
      const topic = await makeTopic(kafka, {}, 2)
      const roleIn = (partition: number): string => {
        for (;;) {
          const role = freshName('history')
          if (rolePartition(parseRole(role), 2) === partition) return role
        }
      }
      const past = roleIn(0)
      const hand = await HandWriter.open(bootstrap, past)
      undo.push(async () => hand.close())
      const renewal = leaseRecord(past, hand.idAndEpoch, { lengthMs: 60_000n })
      const batches = rounds(10_000, 100_000)
      for (let left = batches; left > 0; left -= 5_000) {
        await hand.transaction(
          topic,
          Array.from({ length: Math.min(left, 5_000) }, () => [renewal]),
        )
      }
      const client = openClient(bootstrap, { topic, memberId: 'busy', ...oftenRenewed })
      const leaderships = await Promise.all(Array.from({ length: 50 }, () => client.acquire(roleIn(1))))
      const startedAt = performance.now()
      let isRead = false
      const reading = client.describe(past, { timeoutMs: 120_000 }).finally(() => {
        isRead = true
      })
      let longest = 0
      while (!isRead) {
        longest = Math.max(longest, ...client.health().roles.map(({ confirmedMsAgo = 0 }) => confirmedMsAgo))
        await delay(5)
      }
      expect((await reading).holder).toBe('hand')
      tell(
        `${name}: ${batches} batches of another partition read in ${(performance.now() - startedAt).toFixed(0)} ms beside 50 leases, the longest without a renewal ${longest.toFixed(0)} ms`,
      )
      expect(leaderships.filter(({ signal }) => signal.aborted)).toEqual([])
      // Reading would starve all of them alike, as a machine does that stands still: there is room for some of that.
      expect(longest).toBeLessThan(oftenRenewed.leaseMs / 2)
    })
  })

  describeWithKafka('standing by', kind, (cluster) => {
    test.each([1, rounds(100, 1_000)])('idly for %d roles costs next to nothing', async (count) => {
      const { bootstrap } = cluster()
      const topic = freshName('coordination')
      const roles = Array.from({ length: count }, () => freshName('idle'))
      // Nobody renews while it is measured.
      const timing = { leaseMs: 300_000, renewIntervalMs: 200_000, staggerMs: 1_000 }
      const holder = openClient(bootstrap, { topic, memberId: 'holder', ...timing })
      await Promise.all(roles.map((role) => holder.acquire(role)))
      const proxy = await startFrameProxy(bootstrap)
      undo.push(() => proxy.close())
      const standby = start({ brokers: proxy.bootstrap, topic, memberId: 'standby', roles, ...timing })
      const waiting = async (): Promise<number> =>
        (await holder.roles()).filter(({ roster }) => roster.length === 1).length
      while ((await waiting()) < count);
      await delay(2_000)
      await costOf(standby)
      const before = requestsOf(proxy)
      await delay(rounds(10_000, 30_000))
      const idle = await costOf(standby)
      const requests = requestsOf(proxy) - before
      const seconds = idle.elapsedMs / 1_000
      tell(
        `${name}: standing by for ${count}: ${((100 * idle.cpuMs) / idle.elapsedMs).toFixed(2)} % of a core, ${(requests / seconds).toFixed(2)} requests a second, ` +
          `${idle.sockets} sockets, ${(idle.timersSet / seconds).toFixed(1)} timers set a second`,
      )
      expect(idle.sockets, 'with that of the signs of life').toBeLessThanOrEqual(maxSockets + 1)
      expect(requests / seconds).toBeLessThan(2)
      // kafkajs sets one a millisecond where it is left alone.
      expect(idle.timersSet / seconds).toBeLessThan(20)
      expect(idle.cpuMs / idle.elapsedMs).toBeLessThan(0.05)
    })
  })
})

function requestsOf(proxy: FrameProxy): number {
  return (
    ['Fetch', 'ListOffsets', 'Metadata', 'ApiVersions', 'FindCoordinator', 'DescribeTransactions', 'Produce'] as const
  )
    .map((api) => proxy.count(api))
    .reduce((sum, count) => sum + count)
}
