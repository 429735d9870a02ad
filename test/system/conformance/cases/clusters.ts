/** Topics, configuration and coordinators: what a cluster says of itself. */
import { expect } from 'vitest'
import { freshName } from '../../../support/kafka-suites.js'
import { only } from '../client.js'
import { type ContractCase, isBefore } from './case.js'

export const clusterCases: readonly ContractCase[] = [
  {
    name: 'announces its transaction.version, and nothing where it is 0',
    body: async (client) => {
      const { errorCode, features, apis } = await client.send('seed', { api: 'ApiVersions' })
      const { transactionVersion } = client.target.facts
      expect(errorCode).toBe(0)
      expect(features.get('transaction.version')).toBe(transactionVersion === 0 ? undefined : transactionVersion)
      const endTxn = apis.find(({ apiKey }) => apiKey === 26)
      expect(endTxn?.maxVersion).toBeGreaterThanOrEqual(isBefore(client.target.facts, 3.8) ? 3 : 4)
    },
  },
  {
    name: 'names its brokers, and the partitions of a topic with leader, epoch and replicas',
    body: async (client) => {
      const { brokers: count } = client.target.facts
      const topic = await client.topic({}, { partitions: 2 })
      const missing = freshName('missing')
      const response = await client.send('seed', { api: 'Metadata', topics: [topic, missing] })
      expect(response.brokers.map(({ id }) => id).toSorted()).toEqual(
        Array.from({ length: count }, (_, index) => index + 1),
      )
      expect(response.clusterId).not.toBeNull()
      const found = response.topics.find((one) => one.topic === topic)
      expect(found).toMatchObject({ errorCode: 0 })
      expect(found?.topicId).toMatch(/^[0-9a-f]{32}$/)
      for (const partition of found?.partitions ?? []) {
        expect(partition).toMatchObject({ errorCode: 0, leaderEpoch: 0 })
        expect(partition.replicas).toContain(partition.leaderId)
        expect(partition.replicas).toHaveLength(count)
        expect(partition.inSyncReplicas.toSorted()).toEqual(partition.replicas.toSorted())
      }
      expect(found?.partitions).toHaveLength(2)
      expect(response.topics.find((one) => one.topic === missing)).toMatchObject({ errorCode: 3, partitions: [] })
      for (const name of ['not a name', '']) {
        const { topics } = await client.send('seed', { api: 'Metadata', topics: [name] })
        expect(only(topics)).toMatchObject({ errorCode: 17, partitions: [] })
      }
      expect((await client.send('seed', { api: 'Metadata', topics: [] })).topics).toEqual([])
    },
  },
  {
    name: 'tells what may be done to a topic only where it is asked',
    body: async (client) => {
      const topic = await client.topic()
      const asked = await client.send('seed', { api: 'Metadata', topics: [topic], withAuthorizedOperations: true })
      expect(only(asked.topics).authorizedOperations).toBe(3_576)
      const plain = await client.send('seed', { api: 'Metadata', topics: [topic] })
      expect(only(plain.topics)).not.toHaveProperty('authorizedOperations')
    },
  },
  {
    name: 'refuses a topic that exists with 36, a bad name with 17, no partitions with 37, too many replicas with 38',
    body: async (client) => {
      const topic = await client.topic()
      const codeOf = async (name: string, partitions: number, replicationFactor: number): Promise<number> => {
        const { errorCode, errorMessage } = await client.create(name, { partitions, replicationFactor })
        expect(errorMessage === null).toBe(errorCode === 0)
        return errorCode
      }
      expect(await codeOf(topic, 1, 1)).toBe(36)
      for (const name of ['not a name', '', '.', '..', 'x'.repeat(250)]) expect(await codeOf(name, 1, 1)).toBe(17)
      expect(await codeOf(freshName('none'), 0, 1)).toBe(37)
      expect(await codeOf(freshName('negative'), -2, 1)).toBe(37)
      expect(await codeOf(freshName('replicas'), 1, 9)).toBe(38)
      expect(await codeOf(freshName('replicas'), 1, 0)).toBe(38)
      expect(await codeOf(freshName('default'), -1, -1)).toBe(0)
      expect(await codeOf('__consumer_offsets', 1, 1)).toBe(36)
      // Older brokers respond with 29, or make the topic.
      if (!isBefore(client.target.facts, 3.9)) expect(await codeOf('__cluster_metadata', 1, 1)).toBe(42)
      // A name that differs in . and _ alone would share its metrics.
      const dotted = `${freshName('with')}.dot`
      expect(await codeOf(dotted, 1, 1)).toBe(0)
      expect(await codeOf(dotted.replace('.', '_'), 1, 1)).toBe(17)
    },
  },
  {
    name: 'refuses a configuration that it does not know, or a value that is none, with 40',
    body: async (client) => {
      const one = { partitions: 1, replicationFactor: 1 }
      const configured = (configs: Record<string, string>): Promise<unknown> =>
        client.create(freshName('configured'), { ...one, configs })
      expect(await configured({ 'no.such.config': '1' })).toMatchObject({ errorCode: 40 })
      expect(await configured({ 'cleanup.policy': 'compost' })).toMatchObject({ errorCode: 40 })
      expect(await configured({ 'segment.ms': 'soon' })).toMatchObject({ errorCode: 40 })
      expect(await configured({ 'cleanup.policy': 'compact', 'segment.ms': '1000' })).toMatchObject({ errorCode: 0 })
    },
  },
  {
    name: 'tells the configuration of a topic, the default of what was not set, and 3 for a topic that is not there',
    body: async (client) => {
      const topic = await client.topic({ 'cleanup.policy': 'compact', 'delete.retention.ms': '12345' })
      const { errorCode, configs } = await client.send('seed', { api: 'DescribeConfigs', topic })
      expect(errorCode).toBe(0)
      const told = Object.fromEntries(
        [
          'cleanup.policy',
          'delete.retention.ms',
          'max.compaction.lag.ms',
          'max.message.bytes',
          'message.timestamp.type',
          'min.cleanable.dirty.ratio',
          'min.insync.replicas',
          'retention.ms',
          'segment.bytes',
          'segment.ms',
          'unclean.leader.election.enable',
        ].map((name) => [name, configs.get(name)]),
      )
      expect(told).toEqual({
        'cleanup.policy': 'compact',
        'delete.retention.ms': '12345',
        'max.compaction.lag.ms': '9223372036854775807',
        'max.message.bytes': '1048588',
        'message.timestamp.type': 'CreateTime',
        'min.cleanable.dirty.ratio': '0.5',
        'min.insync.replicas': '1',
        'retention.ms': '604800000',
        'segment.bytes': '1073741824',
        'segment.ms': '604800000',
        'unclean.leader.election.enable': 'false',
      })
      const missing = await client.send('seed', { api: 'DescribeConfigs', topic: freshName('missing') })
      expect(missing).toMatchObject({ errorCode: 3 })
      const unnamed = await client.send('seed', { api: 'DescribeConfigs', topic: 'not a name' })
      expect(unnamed).toMatchObject({ errorCode: 17 })
      const own = await client.send('seed', { api: 'DescribeConfigs', topic: '__transaction_state' })
      expect(own.configs.get('cleanup.policy')).toBe('compact')
      expect(own.configs.get('segment.bytes')).toBe('104857600')
    },
  },
  {
    name: 'gives a topic new settings in place of all that it had, and none where one is refused or only validated',
    body: async (client) => {
      const named = await client.topic({ 'cleanup.policy': 'compact' })
      const alter = async (topic: string, retentionMs: string, validateOnly = false): Promise<number> => {
        const configs = new Map([['retention.ms', retentionMs]])
        const request = { api: 'AlterConfigs', topic, configs, validateOnly } as const
        return (await client.target.other.ask(await client.controller(), request, 1)).errorCode
      }
      const told = async (): Promise<readonly (string | null | undefined)[]> => {
        const { configs } = await client.send('seed', { api: 'DescribeConfigs', topic: named })
        return [configs.get('cleanup.policy'), configs.get('retention.ms')]
      }
      // Kafka 3.0 calls it an invalid request, and a bad name a missing topic.
      expect(isBefore(client.target.facts, 3.7) ? [40, 42] : [40]).toContain(await alter(named, 'long'))
      expect(await alter(freshName('missing'), '7000')).toBe(3)
      expect(isBefore(client.target.facts, 3.7) ? [3, 17] : [17]).toContain(await alter('not a name', '7000'))
      expect(await alter(named, '7000', true)).toBe(0)
      expect(await told()).toEqual(['compact', '604800000'])
      expect(await alter(named, '7000')).toBe(0)
      expect(await client.until(told, ([, retentionMs]) => retentionMs === '7000', 'the new settings')).toEqual([
        'delete',
        '7000',
      ])
    },
  },
  {
    name: 'tells of a broker how long a transaction may last and an id may be idle',
    body: async (client) => {
      const broker = await client.broker(1)
      const { errorCode, configs } = await client.send(broker, { api: 'DescribeBrokerConfigs', broker: broker.id })
      expect(errorCode).toBe(0)
      expect(configs.get('transaction.max.timeout.ms')).toBe('900000')
      expect(configs.get('transactional.id.expiration.ms')).toBe('604800000')
      expect(await client.send(broker, { api: 'DescribeBrokerConfigs', broker: 77 })).toMatchObject({ errorCode: 42 })
    },
  },
  {
    name: 'names the coordinators of ids and groups, one by one and together alike',
    body: async (client) => {
      const keys = [freshName('id'), freshName('id'), freshName('id')]
      for (const keyType of ['transaction', 'group'] as const) {
        const singly = await Promise.all(keys.map((key) => client.coordinator(key, keyType)))
        const { coordinators } = await client.send('seed', { api: 'FindCoordinators', keyType, keys })
        const together = keys.map((wanted) => coordinators.find(({ key }) => key === wanted))
        expect(together.map((found) => found?.node.id)).toEqual(singly.map(({ id }) => id))
        expect(together.map((found) => found?.errorCode)).toEqual([0, 0, 0])
      }
    },
  },
  {
    name: 'has no access rules where there is no authorizer: 54',
    body: async (client) => {
      const topic = await client.topic()
      const response = await client.send(await client.controller(), { api: 'DescribeAcls', topic })
      expect(response).toMatchObject({ errorCode: 54, bindings: [] })
    },
  },
  {
    name: 'makes another topic of a name that was deleted, under another topic id, from offset 0',
    body: async (client) => {
      const { other, facts } = client.target
      const topic = await client.topic()
      await client.produce(topic, ['old'])
      const idOf = async (): Promise<string | undefined> =>
        only((await client.send('seed', { api: 'Metadata', topics: [topic] })).topics).topicId
      const before = await idOf()
      const remove = { api: 'DeleteTopics', topic } as const
      expect(await other.ask(await client.controller(), remove, 4)).toEqual({ errorCode: 0 })
      expect(await other.ask(await client.controller(), remove, 4)).toEqual({ errorCode: 3 })
      const one = { partitions: 1, replicationFactor: facts.brokers }
      const made = await client.until(
        () => client.create(topic, one),
        ({ errorCode }) => errorCode !== 36,
        'the name to be free',
      )
      expect(made).toMatchObject({ errorCode: 0 })
      await client.until(idOf, (id) => id !== undefined && id !== before && !/^0+$/.test(id), 'another topic id')
      client.forgetPlaces()
      await client.until(
        async () =>
          (await client.send('seed', { api: 'Metadata', topics: [topic] })).topics[0]?.partitions[0]?.leaderId,
        (leaderId) => leaderId !== undefined && leaderId >= 0,
        'a leader',
      )
      const end = await client.settled(
        () => client.listed(topic, 'latest'),
        ({ errorCode }) => errorCode,
      )
      expect(end).toMatchObject({ errorCode: 0, offset: 0n })
    },
  },
]
