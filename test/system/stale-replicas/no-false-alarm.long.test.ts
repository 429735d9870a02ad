/**
 * A soak in which every replica stays sound: the cleaner runs all the time, members are replaced and killed, and brokers
 * restart within the retention. `SOAK_MINUTES` gives its length.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { exportFleet } from '../../../src/fleet/backup/export.js'
import { Fleet } from '../../../src/fleet/index.js'
import type { ChildEvent } from '../../support/child.js'
import { tell } from '../../support/form.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { LiveClients } from '../../support/live.js'
import { untilInSync } from '../../support/placement.js'
import { makeLeader, recordsOn } from '../../support/stale-replica.js'
import { configureTopics } from '../../support/topics.js'
import { pick } from '../chaos/schedule.js'
import { startTeller } from './tellers.js'

const soakMs = Number(process.env.SOAK_MINUTES ?? 2) * 60_000
/** Long enough for the restart of a broker, and short enough for tombstones to expire during the soak. */
const retentionMs = Math.min(soakMs / 2, 120_000)
const fleets = { shared: 'here', sole: 'partition' } as const
const topics = Object.keys(fleets).map((fleet) => `__coordination_fleet-${fleet}`)
const overrides = { 'log.cleaner.backoff.ms': '1000' }
const [memberPauseMs, brokerPauseMs] = [12_000, 30_000]

describeWithOwnKafka('sound replicas', { nodes: 3, transactionVersion: 2, overrides }, (kafka) => {
  test('are never accused', { timeout: soakMs + 600_000 }, async () => {
    const cluster = kafka()
    await using clients = new LiveClients(cluster.bootstrap, { partitions: 1 })
    const { client, warnings } = clients.watched('operator')
    await client.prepareTopic({ fleet: true, durable: ['shared'], statePartitions: 2 })
    await client.prepareTopic({ durable: ['sole'], statePartitions: 2, placement: 'partition' })
    const settings = {
      'delete.retention.ms': String(retentionMs),
      'segment.ms': '2000',
      'min.cleanable.dirty.ratio': '0',
    }
    await configureTopics(clients.kafka, topics, settings)

    const start = () => startTeller({ brokers: cluster.bootstrap, fleets, partitions: 2, stepMs: 250 })
    const tellers = await Promise.all([start(), start()])
    const endsAt = performance.now() + soakMs
    const counts = { stops: 0, kills: 0, reads: 0, brokerRestarts: 0, longestAbsenceMs: 0 }
    const events: ChildEvent[] = []
    const readErrors: string[] = []
    const written = new Set<string>()
    const canariesOn = (index: number): readonly string[] =>
      topics.flatMap((topic) =>
        recordsOn(pick(cluster.nodes, index), topic)
          .filter(({ key }) => String(key).startsWith('/canary/'))
          .map(({ key, partition }) => `${topic}-${partition}${key}`),
      )
    const repeat = async (pauseMs: number, step: (round: number) => Promise<void>): Promise<void> => {
      for (let round = 0; performance.now() + pauseMs < endsAt; round++) await delay(pauseMs).then(() => step(round))
    }
    const read = async (name: string): Promise<void> => {
      for await (const _ of new Fleet({ client, name }).stored());
      await exportFleet(internalsOf(client), name, { isLive: true, timeoutMs: 60_000, write: () => Promise.resolve() })
      counts.reads += 1
    }

    try {
      await Promise.all([
        delay(soakMs),
        repeat(memberPauseMs, async (round) => {
          const { child } = pick(tellers, round % 2)
          const isKill = round % 3 === 1
          expect(await child.kill(isKill ? 'SIGKILL' : 'SIGTERM'), child.stderr).toMatchObject({
            code: isKill ? null : 0,
          })
          counts[isKill ? 'kills' : 'stops'] += 1
          events.push(...child.events.splice(0))
          tellers[round % 2] = await start()
        }),
        repeat(memberPauseMs, async (round) => {
          for (const canary of canariesOn(round % 3)) written.add(canary)
          for (const name of Object.keys(fleets)) await read(name).catch((error) => readErrors.push(String(error)))
        }),
        repeat(brokerPauseMs, async (round) => {
          const node = pick(cluster.nodes, round % 3)
          const leftAt = performance.now()
          await (round % 2 === 0 ? node.stop() : node.kill())
          await node.start()
          await untilInSync(clients.kafka)
          counts.longestAbsenceMs = Math.max(counts.longestAbsenceMs, Math.round(performance.now() - leftAt))
          counts.brokerRestarts += 1
          await makeLeader(cluster, node, topics)
        }),
      ])
      for (const name of Object.keys(fleets)) await read(name)
    } finally {
      for (const { child } of tellers) await child.kill().then(() => events.push(...child.events))
    }

    const done = (name: string): number => events.filter(({ event, code }) => event === name && !code).length
    const messages = [...events.map(({ message }) => String(message)), ...warnings, ...readErrors]
    const alarms = messages.filter((message) => /stale replica|is stale/.test(message))
    // Neither the canary nor its tombstone is left.
    const expired = cluster.nodes.map((_, index) => {
      const left = new Set(canariesOn(index))
      return [...written].filter((canary) => !left.has(canary)).length
    })
    const totals = { ...counts, updates: done('add'), erasures: done('forget'), canaries: written.size, expired }
    tell(JSON.stringify({ ...totals, failedReads: readErrors.length, alarms: alarms.length }))
    expect(counts.longestAbsenceMs, 'an absence that keeps the replica sound').toBeLessThan(retentionMs)
    expect(alarms).toEqual([])
    expect(Math.min(...Object.values(totals).flat()), 'the least of the counts above').toBeGreaterThan(0)
    // A quarter of what four busy partitions get.
    expect(written.size).toBeGreaterThan(soakMs / 10_000)
  })
})
