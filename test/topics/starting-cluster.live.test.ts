/** A client that meets a new cluster before all its brokers have started creates no topic with too few replicas. */
import { AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } from 'kafkajs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type ClientOptions, CoordinationClient } from '../../src/index.js'
import type { KafkaCluster } from '../../tools/brokers/cluster.js'
import { describeWithOwnKafka } from '../support/kafka-suites.js'
import { warningsTo } from '../support/logger.js'
import { withAdmin } from '../system/age/aged-topics.js'

const patiently = { timeout: 180_000, interval: 200 }
const starting = {
  transactionVersion: 2,
  startsFirstOnly: true,
  saslUsers: { installer: 'secret' },
  overrides: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
    // Kafka's default, which says nothing about the cluster's size.
    'default.replication.factor': '1',
  },
} as const

function clientOf(
  { bootstrap }: KafkaCluster,
  topic: string,
  options: Partial<ClientOptions> = {},
): CoordinationClient {
  const kafka = { brokers: bootstrap.slice(0, 1) }
  const client = new CoordinationClient({ kafka, topic, partitions: 1, logger: warningsTo([]), ...options })
  onTestFinished(() => client.close({ timeoutMs: 1_000 }))
  return client
}

/** Grants rights on the topics whose names begin with `own`, and on nothing else. Returns how to log in with them. */
async function installerOf({ bootstrap, nodes }: KafkaCluster): Promise<Pick<ClientOptions, 'kafka'>> {
  const acl = {
    resourceType: AclResourceTypes.TOPIC,
    resourceName: 'own',
    resourcePatternType: ResourcePatternTypes.PREFIXED,
    principal: 'User:installer',
    host: '*',
    operation: AclOperationTypes.ALL,
    permissionType: AclPermissionTypes.ALLOW,
  }
  await withAdmin(bootstrap.slice(0, 1), async (admin) => {
    await admin.createAcls({ acl: [acl] })
    await vi.waitFor(async () => expect((await admin.describeAcls(acl)).resources).toHaveLength(1), patiently)
  })
  const sasl = { mechanism: 'plain', username: 'installer', password: 'secret' } as const
  return { kafka: { brokers: [`127.0.0.1:${nodes[0]?.saslPort}`], sasl } }
}

/** The replicas of each topic but Kafka's own. */
function replicasIn({ bootstrap }: KafkaCluster): Promise<Record<string, number | undefined>> {
  return withAdmin(bootstrap.slice(0, 1), async (admin) => {
    const { topics } = await admin.fetchTopicMetadata()
    const ours = topics.filter(({ name }) => !name.startsWith('__'))
    return Object.fromEntries(ours.map(({ name, partitions }) => [name, partitions[0]?.replicas.length]))
  })
}

const unknownSize = { code: 'TOPIC', message: expect.stringContaining('set the option replicationFactor') }

describeWithOwnKafka('three brokers that start one by one', { ...starting, nodes: 3 }, (cluster) => {
  test('give the topics three replicas', { timeout: 400_000 }, async () => {
    const installer = await installerOf(cluster())
    const expectNoTopic = async (brokers: number): Promise<void> => {
      await expect(clientOf(cluster(), 'state', { requestTimeoutMs: 2_000 }).prepareTopic()).rejects.toMatchObject({
        code: 'TRANSPORT',
        message: expect.stringMatching(`\\(${brokers} so far\\).*transaction.state.log.replication.factor=1`),
      })
      await expect(clientOf(cluster(), 'own', installer).prepareTopic()).rejects.toMatchObject(unknownSize)
      expect(await replicasIn(cluster())).toEqual({})
    }
    const leading = clientOf(cluster(), 'state').acquire('orders')
    await expectNoTopic(1)
    const second = cluster().nodes[1]?.start()
    await withAdmin(cluster().bootstrap.slice(0, 1), (admin) =>
      vi.waitFor(async () => expect((await admin.describeCluster()).brokers).toHaveLength(2), patiently),
    )
    await expectNoTopic(2)
    await Promise.all([second, cluster().nodes[2]?.start(), leading])
    await clientOf(cluster(), 'own', installer).prepareTopic()
    expect(await replicasIn(cluster())).toEqual({ state: 3, own: 3 })
  })
})

describeWithOwnKafka('a new single broker', { ...starting, nodes: 1 }, (cluster) => {
  test('gives the topics one replica, if the client can tell its size or is told it', async () => {
    await clientOf(cluster(), 'state').acquire('orders')
    const installer = await installerOf(cluster())
    await expect(clientOf(cluster(), 'own', installer).prepareTopic()).rejects.toMatchObject(unknownSize)
    await clientOf(cluster(), 'own', { ...installer, replicationFactor: 1 }).prepareTopic()
    await clientOf(cluster(), 'own', installer).prepareTopic({ notes: true })
    expect(await replicasIn(cluster())).toEqual({ state: 1, own: 1, own_notes: 1 })
  })
})
