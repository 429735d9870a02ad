/** The limits that the guarantees state for a stale replica. One broker misses two aborts and some tombstones. */
import { expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { LeaseStore } from '../../../src/leases/index.js'
import type { KafkaNode } from '../../../tools/brokers/cluster.js'
import { aborted } from '../../support/aborted.js'
import { eventually } from '../../support/eventually.js'
import { readByJava } from '../../support/java.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { LiveClients } from '../../support/live.js'
import { transactionState } from '../../support/placement.js'
import type { Entry } from '../../support/raw-log.js'
import {
  entriesOn,
  goneFrom,
  makeLeader,
  recordsOn,
  restoreRetention,
  returnAsLeader,
  rowsOn,
  shortenRetention,
  untilCleaned,
} from '../../support/stale-replica.js'
import { makeTopics } from '../../support/topics.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'
import { pick } from '../chaos/schedule.js'

const [coordination, fleetTopic] = ['__coordination_state', '__coordination_fleet']
const withOpen = ['prices', 'stuck']
const topics = [coordination, fleetTopic, ...withOpen]
const name = 'rooms'
const overrides = { 'log.cleaner.backoff.ms': '200' }
const record = (topic: string, key: string, value = '') => ({ topic, messages: [{ key, value }] })
const valuesOf = (records: readonly { key: unknown; value: unknown }[], key: string): string[] =>
  records.filter((one) => String(one.key) === key).map(({ value }) => String(value))

describeWithOwnKafka('a stale replica that leads', { nodes: 3, transactionVersion: 2, overrides }, (kafka) => {
  test('commits aborted records, lets a transaction hang, and revives rows', async () => {
    const cluster = kafka()
    const { bootstrap } = cluster
    const [good, away] = [pick(cluster.nodes, 0), pick(cluster.nodes, 2)]
    await using clients = new LiveClients(bootstrap, { runtime: unmeasuredRuntime, partitions: 1, leaseMs: 300_000 })
    const configEntries = [{ name: 'cleanup.policy', value: 'compact' }]
    await makeTopics(
      bootstrap,
      ['prices', 'stuck'].map((topic) => ({ topic, numPartitions: 1, configEntries })),
    )
    const join = async (memberId: string) => {
      const fleet = new Fleet({ client: clients.newClient({ memberId }), name, placement: 'here' })
      await fleet.join()
      return fleet
    }

    await clients.newClient().prepareTopic({ fleet: true })
    await makeLeader(cluster, good, [transactionState, ...topics])

    const owner = await join('owner')
    const leaver = await join('leaver')
    const operator = clients.newClient({ memberId: 'operator' })
    const resigning = await operator.acquire('resigned')
    const store = new LeaseStore({ client: operator })
    await store.acquire('work', 0, 'first', 3_600_000)

    const held = new AbortController()
    const deposed = await Promise.all(['prices', 'stuck'].map((role) => clients.newClient().acquire(role)))
    const writes = deposed.map((leadership) =>
      leadership
        .transact(async (transaction) => {
          await transaction.send(record(leadership.role, 'late', 'of the deposed leader'))
          await aborted(held.signal)
        })
        .then(
          () => 'committed',
          () => 'rejected',
        ),
    )
    const openIn = (topic: string) => recordsOn(away, topic).filter(({ outcome }) => outcome === 'open')
    await eventually(() => withOpen.every((topic) => openIn(topic).length > 0))
    await away.stop()

    for (const { role } of deposed) await operator.depose(role)
    held.abort()
    expect(await Promise.all(writes)).toEqual(['rejected', 'rejected'])
    const successor = await operator.acquire('prices')
    await successor.send(record('prices', 'other', 'of the successor'))
    await Promise.all([leaver.leave(), resigning.resign(), store.release('work', 0, 'first')])
    await shortenRetention(cluster, topics)
    let round = 0
    const busy = await operator.acquire('busy')
    const producers = new Set(withOpen.flatMap(openIn).map(({ producerId }) => producerId))
    const isMissedAbort = (entry: Entry): boolean =>
      entry.kind === 'marker' && entry.outcome === 'aborted' && producers.has(entry.producerId)
    const hasCleaned = (other: KafkaNode, topic: string): boolean => {
      const deleted = rowsOn(away, topic).filter(({ key, value }) => /resigned|leaver|first/.test(`${key}${value}`))
      const hasAbort = withOpen.includes(topic) && entriesOn(other, topic).flat().some(isMissedAbort)
      return !hasAbort && goneFrom(other, topic, deleted).length === deleted.length
    }
    await untilCleaned(
      cluster,
      away,
      (other) => topics.every((topic) => hasCleaned(other, topic)),
      () =>
        Promise.all([
          busy.send([record('prices', 'busy'), record('stuck', 'busy')]),
          busy.renew(),
          store.acquire('work', ++round, 'busy', 60_000),
          owner.setWeight('owner', 1),
        ]),
    )
    await restoreRetention(cluster, topics)
    await returnAsLeader(cluster, away, topics)

    const lateWrites = async () => valuesOf(await readByJava(bootstrap, ['prices']), 'late')
    expect(await lateWrites()).toEqual(['of the deposed leader'])
    expect(openIn('stuck')).toHaveLength(1)

    const late = clients.newClient()
    expect(await late.describe('resigned')).toMatchObject({ holder: 'operator', authority: 'superseded' })
    expect(await late.tryAcquire('resigned')).toBeUndefined()
    expect(await new LeaseStore({ client: late }).acquire('work', 0, 'second', 60_000)).toBeUndefined()

    const newcomer = await join('newcomer')
    const seenBy = async (fleet: Fleet) => (await fleet.members()).map(({ memberId }) => memberId)
    expect(await seenBy(newcomer)).toContain('leaver')

    await makeLeader(cluster, good, topics)
    expect(await lateWrites()).toEqual([])
    expect(await seenBy(newcomer)).toContain('leaver')
    expect(await seenBy(owner)).not.toContain('leaver')
  })
})
