/**
 * What observers and challengers conclude from a log and a coordinator that do not tell all: a lease of unknown age, a new leader seen half,
 * a stranger's epoch bump without a lease, a silence in which tombstones may have come and gone.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { bumpOnce } from '../../support/epoch-bumps.js'
import { rounds, tell } from '../../support/form.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { makeTopic } from '../../support/hand-writer.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds } from '../../support/kinds.js'
import { LiveClients } from '../../support/live.js'
import { silentLogger } from '../../support/logger.js'
import { bumpByHand } from '../../support/lookup.js'
import { WireConnection } from '../../support/wire.js'
import { who } from './who.js'

const longLease = { leaseMs: 30_000, renewIntervalMs: 10_000, staggerMs: 500 }
const shortLease = { leaseMs: 3_000, renewIntervalMs: 1_000, staggerMs: 500 }
/** How long a stranger's epoch has to stand before a member bumps it. */
const strangerStandsMs = 1_000

describe.each(kinds())('on $name', ({ name: kindName, kind }) => {
  describeWithKafka('an observer', kind, (cluster) => {
    test('that starts late and passes waitMs reports the holder, and the lease as unproven until it is renewed', async () => {
      await using clients = new LiveClients(cluster().bootstrap, longLease)
      const topic = await makeTopic(clients.kafka)
      const role = freshName('role')
      const leadership = await clients.watched('leader', { topic }).client.acquire(role)
      const { client } = clients.watched('late', { topic })
      const first = await client.describe(role, { waitMs: 1 })
      expect(first).toMatchObject({ state: 'unproven', holder: 'leader', authority: 'current' })
      await leadership.renew()
      const second = await client.describe(role, { waitMs: 1 })
      expect(second).toMatchObject({ state: 'held', term: leadership.term, authority: 'current' })
    })

    test('never reports a current leader as superseded, or a resigned one as current, during handovers', async () => {
      await using clients = new LiveClients(cluster().bootstrap, longLease)
      const topic = await makeTopic(clients.kafka)
      const role = freshName('role')
      const members = ['a', 'b'].map((memberId) => clients.watched(memberId, { topic }).client)
      const { client } = clients.watched('observer', { topic })
      const resigned = new Set<string>()
      let leading: string | undefined
      let seen = 0
      let isOver = false
      const observing = (async () => {
        while (!isOver) {
          const before = new Set(resigned)
          const leader = leading
          const { token, authority } = await client.describe(role)
          if (token === undefined) continue
          seen += 1
          if (before.has(token.toString())) expect(authority).not.toBe('current')
          if (leader === leading && token.toString() === leader) expect(authority).not.toBe('superseded')
        }
      })()
      const handOvers = rounds(10, 100)
      for (let round = 0; round < handOvers; round++) {
        const leadership = await members[round % 2]?.acquire(role)
        if (leadership === undefined) throw new Error('no member')
        leading = leadership.token.toString()
        await leadership.renew()
        expect(who(await client.describe(role))).toMatchObject({ token: leading, authority: 'current' })
        leading = undefined
        expect(await leadership.resign()).toBe('resigned')
        resigned.add(leadership.token.toString())
        expect(await client.checkToken(role, leadership.token)).toBe('superseded')
      }
      isOver = true
      await observing
      tell(`${kindName}: ${handOvers} hand-overs, ${seen} descriptions of a holder meanwhile`)
      expect(seen).toBeGreaterThan(0)
    })

    test('that was cut off for too long reads the log again, and sees that the leader resigned', async () => {
      const clients = new LiveClients(cluster().bootstrap, longLease)
      const proxy = await startFrameProxy(cluster().bootstrap)
      try {
        // A quarter of this is the longest silence after which tombstones are still there for sure.
        const topic = await makeTopic(clients.kafka, { 'delete.retention.ms': '4000' })
        const role = freshName('role')
        const leader = clients.watched('leader', { topic }).client
        const leadership = await leader.acquire(role)
        const through = kafkaAt(proxy.bootstrap)
        let rereads = 0
        const debug = (fields: object): void => {
          const { event, state } = fields as { event?: string; state?: string }
          if (event === 'reread' && state === 'started') rereads += 1
        }
        const logger = { ...silentLogger, debug }
        const { client } = clients.watched('silenced', { topic, kafka: through, logger })
        expect(await client.describe(role)).toMatchObject({ holder: 'leader', term: leadership.term })
        expect(rereads, 'the first read').toBeGreaterThan(0)
        const silence = proxy.silence('both')
        const before = rereads
        expect(await leadership.resign()).toBe('resigned')
        const silentUntil = performance.now() + 2_500
        while (performance.now() < silentUntil) await leader.describe(role)
        silence.lift()
        expect(await client.describe(role)).toMatchObject({ state: 'vacant', roster: [] })
        while (rereads === before) await client.describe(role)
        expect(await client.describe(role)).toMatchObject({ state: 'vacant', roster: [] })
      } finally {
        await clients.close()
        await proxy.close()
      }
    })
  })

  describeWithKafka("a stranger's epoch bump without a lease", kind, (cluster) => {
    test('delays an acquire by about a second', async () => {
      const { bootstrap } = cluster()
      await using clients = new LiveClients(bootstrap, shortLease)
      const topic = await makeTopic(clients.kafka)
      const role = freshName('role')
      // The control: where nobody bumped the epoch, nothing is waited for.
      const freeAt = performance.now()
      await clients.watched('control', { topic }).client.acquire(freshName('role'))
      const freeMs = performance.now() - freeAt
      await bumpByHand(bootstrap, role)
      const startedAt = performance.now()
      await clients.watched('member', { topic }).client.acquire(role)
      const tookMs = performance.now() - startedAt
      tell(`${kindName}: a free role took ${freeMs.toFixed(0)} ms, a stranger's ${tookMs.toFixed(0)} ms`)
      expect(tookMs).toBeGreaterThanOrEqual(strangerStandsMs)
      expect(tookMs).toBeLessThan(10 * strangerStandsMs)
    })

    test('that is repeated endlessly delays an acquire by only about one lease', async () => {
      const { bootstrap } = cluster()
      const clients = new LiveClients(bootstrap, shortLease)
      // A bump takes one request, where the member has to read and to look: after a standstill of this process the stranger is first.
      const stranger = await WireConnection.open(bootstrap[0] ?? '')
      try {
        const topic = await makeTopic(clients.kafka)
        const role = freshName('role')
        let isOver = false
        let bumps = 0
        await bumpOnce(stranger, role)
        const bumping = (async () => {
          while (!isOver) {
            await bumpOnce(stranger, role)
            bumps += 1
            await delay(300)
          }
        })()
        const startedAt = performance.now()
        const acquired = clients.watched('member', { topic }).client.acquire(role)
        const leadership = await acquired.finally(() => {
          isOver = true
        })
        const tookMs = performance.now() - startedAt
        await bumping
        tell(
          `${kindName}: past ${bumps} epoch bumps of a stranger after ${tookMs.toFixed(0)} ms, a lease being 3000 ms`,
        )
        expect(tookMs).toBeGreaterThanOrEqual(shortLease.leaseMs - 500)
        expect(tookMs).toBeLessThan(10 * (shortLease.leaseMs + strangerStandsMs))
        expect(leadership.term).toBeGreaterThan(0n)
      } finally {
        stranger.close()
        await clients.close()
      }
    })
  })
})
