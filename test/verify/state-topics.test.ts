/** `prepareTopic` and `verify` on state topics. A member's `join` is the judge of both. */
import { describe, expect, test } from 'vitest'
import { keyPartition } from '../../src/format/partition.js'
import type { ClientOptions, PrepareTopicOptions } from '../../src/index.js'
import type { ArrivedRequest } from '../../src/testing/memory/fault-rules.js'
import { balanceOf, joined, overwrite, pod, stateTopic, wallet } from '../fleet/durable/wallets.js'
import { add, member, partitionPod, partitions } from '../fleet/partitions/pods.js'
import { clock, cluster, failure, useCluster, withOrders } from '../support/memory.js'

useCluster({ ...withOrders, brokers: 3 })

const configs = {
  'cleanup.policy': 'compact',
  'message.timestamp.type': 'LogAppendTime',
  'compression.type': 'uncompressed',
  'min.insync.replicas': '2',
  'max.compaction.lag.ms': '3600000',
}
const make = (changes: Record<string, string> = {}, replicationFactor = 3): void =>
  cluster.createTopic(stateTopic, { partitions: 2, replicationFactor, configs: { ...configs, ...changes } })
const storeCount = (count: number): Promise<void> => overwrite('/partitions', `{"version":0,"partitions":${count}}`, 0)
const prepare = (options: PrepareTopicOptions) => clock.settle(pod('installer').client.prepareTopic(options))
const joinError = (client: Partial<ClientOptions> = {}) => failure(pod('a', { client }).fleet.join())
const isAbout = (api: string) => (arrived: ArrivedRequest) =>
  arrived.request.api === api &&
  JSON.stringify(arrived.request, (_, v) => (typeof v === 'bigint' ? 0 : v)).includes(stateTopic)

async function findings(severities = ['error', 'warning']): Promise<readonly string[]> {
  const all = await clock.settle(pod('doctor').client.verify())
  return all
    .filter(({ topic, severity }) => topic === stateTopic && severities.includes(severity))
    .map(({ severity, code, found }) => `${severity} ${code}: ${found}`)
}

describe('prepareTopic', () => {
  test('makes all that a member needs which may make no topic', async () => {
    await prepare({ fleet: true })
    const command = '`mandate init --durable wallets --state-partitions 2`'
    const client = { createTopic: false }
    expect(await joinError(client)).toMatchObject({ code: 'TOPIC', message: expect.stringContaining(command) })
    cluster.deleteTopic('__coordination_fleet')
    const { stateTopics } = await prepare({ durable: ['wallets', 'wallets'], statePartitions: 2 })
    expect(stateTopics).toEqual([{ fleet: 'wallets', topic: stateTopic, partitions: 2, ownedBy: 'entity' }])
    expect((await prepare({ durable: ['wallets'] })).stateTopics).toEqual(stateTopics)
    expect(cluster.committed(stateTopic).map(({ value }) => String(value))).toEqual(['{"version":0,"partitions":2}'])
    expect(await balanceOf(await wallet(await joined('b', { client })))).toBe(100)
    expect(await findings(['error', 'warning', 'info'])).toEqual([expect.stringContaining('info topic-size')])
  })

  test('refuses a wrong setting, and names the runbook', async () => {
    make({ 'cleanup.policy': 'delete' })
    await expect(prepare({ durable: ['wallets'] })).rejects.toThrow('#a-state-topic-is-refused')
  })

  test.each<object>([
    { durable: 'wallets' },
    { durable: ['wallets', 'a b'] },
    { durable: ['a/b'] },
    { durable: ['wallets'], statePartitions: 0 },
    { durable: ['wallets'], placement: 'load' },
  ])('refuses %j before it makes a topic', async (options) => {
    const creations = cluster.rule({ api: 'CreateTopics' }, { do: 'delay', ms: 1 })
    await expect(prepare(options)).rejects.toMatchObject({ code: 'CONFIG' })
    expect(creations.treated).toEqual([])
  })
})

describe('verify', () => {
  const refuseSettings = (errorCode: number) => () => {
    make()
    cluster.rule({ when: isAbout('DescribeConfigs'), times: 100 }, { do: 'answer', errorCode })
  }
  const withRecords = (write: () => Promise<void>) => () => {
    make()
    return write()
  }

  test.each<[string, () => unknown]>([
    ['error topic-setting: cleanup.policy = compact,delete', () => make({ 'cleanup.policy': 'compact,delete' })],
    [
      'error topic-setting: message.timestamp.type = CreateTime',
      () => make({ 'message.timestamp.type': 'CreateTime' }),
    ],
    ['error topic-replication: min.insync.replicas = 4', () => make({ 'min.insync.replicas': '4' })],
    ['warning permission-missing: the settings cannot be read', refuseSettings(29)],
    ['error topic-setting: the settings cannot be read', refuseSettings(35)],
    ["error partition-count: records, but none with the key '/partitions'", withRecords(() => overwrite('a', '{}', 1))],
    ['error partition-count: 2 partitions', withRecords(() => storeCount(3))],
    ['warning partition-count: 2 partitions', withRecords(() => storeCount(1))],
  ])('reports what join refuses: %s', async (finding, arrange) => {
    await arrange()
    expect(await findings()).toEqual([expect.stringContaining(finding)])
    expect(await joinError()).toMatchObject({ message: expect.stringContaining(stateTopic) })
  })

  test('accepts an empty topic as join does, and stores no count', async () => {
    make()
    expect(await findings()).toEqual([])
    expect(cluster.committed(stateTopic)).toEqual([])
    expect(await joinError()).toBeUndefined()
  })

  test('warns of a topic that can keep erased bytes for ever, which join accepts', async () => {
    make({ 'max.compaction.lag.ms': '9223372036854775807' })
    expect(await findings()).toEqual([expect.stringMatching(/^warning topic-setting: .*max.compaction.lag.ms/)])
    expect(await joinError()).toBeUndefined()
  })

  test('warns of too few replicas only if the cluster has three brokers', async () => {
    make({ 'min.insync.replicas': '1' }, 2)
    expect(await findings()).toEqual(['warning topic-replication: replication 2'])
    cluster.stopBroker(3)
    await clock.advance(1_000)
    expect((await findings()).filter((finding) => finding.includes('topic-replication'))).toEqual([])
  })

  test('ends in time if a state topic does not respond', async () => {
    make()
    cluster.rule({ when: isAbout('ListOffsets'), times: 1_000 }, { do: 'drop' })
    expect(await findings(['info'])).toContainEqual(expect.stringContaining('not-checked: the partition count'))
  })
})

describe('a topic that is owned by partition', () => {
  const options = { durable: ['wallets'], statePartitions: partitions }
  const byPartition = { ...options, placement: 'partition' } as const
  const mark = (): Promise<void> => overwrite('/placement', '{"version":0,"placement":"partition"}', 0)
  const layoutOf = (count: number) => () => overwrite('/partitions', `{"version":1,"partitions":${count}}`, 0)
  const wrongCount = layoutOf(5)
  const disagree = "error placement: '/partitions' and '/placement' disagree"

  test('is made by the command that a member names, and accepted without the option', async () => {
    await prepare({ fleet: true })
    const client = { createTopic: false }
    const command = '`mandate init --durable wallets --placement partition --state-partitions 4`'
    expect(await failure(partitionPod('a', { client }).fleet.join())).toMatchObject({
      message: expect.stringContaining(command),
    })
    const { stateTopics } = await prepare(byPartition)
    expect(stateTopics).toEqual([{ fleet: 'wallets', topic: stateTopic, partitions, ownedBy: 'partition' }])
    expect((await prepare(options)).stateTopics).toEqual(stateTopics)
    expect(await clock.settle(add(await member('b', { client }), 'acme', 1))).toBe(101)
    const all = await clock.settle(pod('doctor').client.verify())
    expect(all.filter(({ topic }) => topic === stateTopic)).toMatchObject([
      { code: 'topic-size', ownedBy: 'partition' },
    ])
  })

  test('can take the place of a topic of the other way that holds no state', async () => {
    await prepare(options)
    const refusal = {
      code: 'TOPIC',
      setting: 'placement',
      message: expect.stringMatching(/delete the topic.* with --placement partition/),
    }
    await expect(prepare(byPartition)).rejects.toMatchObject(refusal)
    expect(await failure(partitionPod('a').fleet.join())).toMatchObject(refusal)
    cluster.deleteTopic(stateTopic)
    expect(await clock.settle(add(await member('b'), 'acme', 1))).toBe(101)
  })

  test.each([0, 3])('is no reason to delete a topic with state in partition %i', async (partition) => {
    await prepare(options)
    await overwrite('acme', '{}', partition)
    await expect(prepare(byPartition)).rejects.toThrow(/'partition' .*, or copy the state to a new fleet/)
  })

  describe.each([
    ['before', () => undefined],
    ['after', () => cluster.clean(stateTopic, 0)],
  ])('%s compaction', (_, compact) => {
    test.each<[string, string, () => Promise<void>]>([
      ['version 0', disagree, () => storeCount(partitions)],
      ['no /placement', disagree, () => overwrite('/placement', null, 0)],
      ['no /partitions', 'error partition-count: records, but none', () => overwrite('/partitions', null, 0)],
      ['another count', 'error partition-count: 4 partitions', wrongCount],
    ])('is reported with %s, until it is repaired as in the runbook', async (_, finding, damage) => {
      await prepare(byPartition)
      await overwrite('acme', '{"balance":7}', keyPartition(Buffer.from('acme'), partitions))
      await damage()
      compact()
      expect(await findings()).toEqual([expect.stringContaining(finding)])
      expect(await failure(partitionPod('a').fleet.join())).toMatchObject({ code: 'TOPIC' })
      await mark()
      await layoutOf(partitions)()
      // A wrong count that has become the first one stands until the next compaction.
      if (damage === wrongCount) compact()
      expect(await findings()).toEqual([])
      expect(await clock.settle(add(await member('b'), 'acme', 1))).toBe(8)
    })
  })

  test('is not passed if its newest records cannot be read in time', async () => {
    await prepare(byPartition)
    for (let index = 0; index < 3; index++) await overwrite('large', 'x'.repeat(200_000), 0)
    const isLaterFetch = ({ request }: ArrivedRequest): boolean =>
      request.api === 'Fetch' &&
      request.topics[0]?.topic === stateTopic &&
      request.topics[0].partitions[0]?.offset !== 0n
    cluster.rule({ when: isLaterFetch, times: 1_000 }, { do: 'drop' })
    expect(await findings(['info'])).toContainEqual(expect.stringContaining("not-checked: whether '/partitions' was"))
  })

  test('shows the repair of an entity to its owner', async () => {
    const owner = await member('a')
    const repair = (value: string) => overwrite('acme', value, keyPartition(Buffer.from('acme'), partitions))
    await repair('no JSON')
    expect(await failure(add(owner, 'acme', 1))).toMatchObject({ code: 'SCHEMA' })
    await repair('{"balance":7}')
    expect(await clock.settle(add(owner, 'acme', 1))).toBe(8)
  })
})
