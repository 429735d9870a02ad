/** One of three real brokers is down: new topics still get three replicas, and members and `verify` say how long it may stay away. */
import { expect, test, vi } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { describeWithOwnKafka } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { warningsTo } from '../support/logger.js'
import { changeSettings, withAdmin } from '../system/age/aged-topics.js'

const topic = '__coordination_state'
const ours = [topic, '__coordination_fleet', '__coordination_notes', '__coordination_fleet-wallets']
const patiently = { timeout: 180_000, interval: 500 }

describeWithOwnKafka('a broker that is away', { nodes: 3, transactionVersion: 2 }, (cluster) => {
  test('does not reduce the replicas of new topics, and is reported until it is back', async () => {
    const away = cluster().nodes[2]
    const brokers = cluster().bootstrap.slice(0, 2)
    await away?.stop()
    await withAdmin(brokers, (admin) =>
      vi.waitFor(async () => expect((await admin.describeCluster()).brokers).toHaveLength(2), patiently),
    )

    const warnings: string[] = []
    const options = { kafka: kafkaAt(brokers), logger: warningsTo(warnings), requestTimeoutMs: 30_000 }
    await using maker = new CoordinationClient({ ...options, partitions: 2, deleteRetentionMs: 7_200_000 })
    await maker.prepareTopic({ notes: true, durable: ['wallets'], statePartitions: 2, timeoutMs: 180_000 })
    await withAdmin(brokers, async (admin) => {
      const { topics } = await admin.fetchTopicMetadata({ topics: ours })
      const factors = topics.flatMap(({ partitions }) => partitions.map(({ replicas }) => replicas.length))
      expect(new Set(factors)).toEqual(new Set([3]))
      const configNames = ['min.insync.replicas', 'delete.retention.ms']
      const asked = ours.map((name) => ({ type: 2, name, configNames }))
      const { resources } = await admin.describeConfigs({ resources: asked, includeSynonyms: false })
      expect(resources.map(({ configEntries }) => configEntries.map((one) => one.configValue).sort())).toEqual(
        ours.map(() => ['2', '7200000']),
      )
    })

    const findings = await maker.verify({ timeoutMs: 120_000 })
    const finding = findings.find((one) => one.code === 'partition-unavailable' && one.topic === topic)
    expect(finding?.remedy).toMatch(/broker 3 is out of sync.* for 2 h.*stale-replicas/)

    await changeSettings(brokers, [topic], { 'delete.retention.ms': '30000' })
    await using member = new CoordinationClient(options)
    await member.acquire('orders')
    const told = (): string => warnings.filter((message) => message.startsWith('Broker 3')).join('\n')
    await vi.waitFor(() => expect(told()).toMatch(/may be out of sync for 30 s[\s\S]*longer than 30 s/), patiently)
    await away?.start()
    await vi.waitFor(() => expect(told()).toContain('no longer out of sync'), patiently)
    expect(told().split('\n').length).toBeLessThanOrEqual(4)
  })
})
