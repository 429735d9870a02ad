/** What operators do to a fleet with Kafka's own tools: they give too few permissions, and they delete rows. */

import { AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } from 'kafkajs'
import { expect, test } from 'vitest'
import { isCoordinationError } from '../../src/base/errors.js'
import { Fleet } from '../../src/fleet/index.js'
import { encodeFleetKey } from '../../src/format/fleet/key.js'
import { parseEntityName } from '../../src/format/fleet/names.js'
import { parseMemberId } from '../../src/format/names.js'
import { CoordinationClient } from '../../src/index.js'
import type { KafkaClusterOptions } from '../../tools/brokers/cluster.js'
import { storable, takesSlashInAcls } from '../support/acl-names.js'
import { eventually } from '../support/eventually.js'
import { describeWithOwnKafka } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { readCommittedLog } from '../support/raw-log.js'
import { makeTopics } from '../support/topics.js'
import { unmeasuredRuntime } from '../support/unmeasured-runtime.js'
import { fleet } from './fleet-member.js'
import { Pipeline } from './shards/pipeline.js'

const withRights: KafkaClusterOptions = {
  nodes: 1,
  transactionVersion: 2,
  saslUsers: { reader: 's', app: 's' },
  overrides: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  },
}

describeWithOwnKafka('a fleet on a cluster with ACLs', withRights, (cluster) => {
  test('takes a member only with permission to write under all ids of the fleet, and keeps rows that a tool deletes', async () => {
    const { bootstrap, nodes } = cluster()
    const operator = kafkaAt(bootstrap)
    const sasl = { mechanism: 'plain', username: 'app', password: 's' } as const
    const client = new CoordinationClient({
      runtime: unmeasuredRuntime,
      kafka: kafkaAt([`127.0.0.1:${nodes[0]?.saslPort}`], { sasl }),
      memberId: 'one',
    })
    const admin = operator.admin()
    const tool = operator.producer()
    await Promise.all([admin.connect(), tool.connect()])
    const allow = (resourceType: AclResourceTypes, resourceName: string, resourcePatternType: ResourcePatternTypes) =>
      admin.createAcls({
        acl: [
          storable({
            resourceType,
            resourceName,
            resourcePatternType,
            principal: 'User:app',
            host: '*',
            operation: AclOperationTypes.ALL,
            permissionType: AclPermissionTypes.ALLOW,
          }),
        ],
      })
    try {
      await makeTopics(bootstrap, [{ topic: 'orders', numPartitions: 1 }])
      await allow(AclResourceTypes.TOPIC, '*', ResourcePatternTypes.LITERAL)
      const one = new Fleet({ client, name: fleet })
      if (takesSlashInAcls) {
        await allow(AclResourceTypes.TRANSACTIONAL_ID, `${fleet}/one`, ResourcePatternTypes.LITERAL)
        const resource = `all transactional ids that begin with '${fleet}/'`
        await expect(one.join()).rejects.toMatchObject({ code: 'UNAUTHORIZED', resource })
      } else await expect(one.join()).rejects.toMatchObject({ code: 'UNAUTHORIZED' })

      await allow(AclResourceTypes.TRANSACTIONAL_ID, `${fleet}/`, ResourcePatternTypes.PREFIXED)
      // The controller responds before the broker goes by the new permission.
      while (!one.health().isReady) {
        await one.join().catch((error: unknown) => {
          if (!isCoordinationError(error, 'UNAUTHORIZED')) throw error
        })
      }
      const handle = await one.open('acme')

      const topic = '__coordination_fleet'
      const keys = [
        encodeFleetKey({ kind: 'entity', fleet, entity: parseEntityName(fleet, 'acme') }),
        encodeFleetKey({ kind: 'member', fleet, member: parseMemberId('one') }),
      ].map((key) => Buffer.from(key))
      const rows = async () => (await readCommittedLog(bootstrap, topic)).filter(({ key }) => key !== null)
      const partition = (await rows())[0]?.partition ?? 0
      await tool.send({ topic, messages: keys.map((key) => ({ key, value: null, partition })) })
      const isKept = async (): Promise<boolean> => {
        const log = await rows()
        return keys.every((key) => log.findLast((row) => row.key?.equals(key))?.value !== null)
      }
      while (!(await isKept()));
      await handle.send({ topic: 'orders', messages: [{ value: 'goes on' }] })
    } finally {
      await client.close()
      await Promise.all([admin.disconnect(), tool.disconnect()])
    }
  })

  test('lets a shard name each permission that it lacks, and read with the documented ones', async () => {
    const { bootstrap, nodes } = cluster()
    await using pipeline = await Pipeline.open(bootstrap, 1)
    const { TOPIC, GROUP, TRANSACTIONAL_ID } = AclResourceTypes
    const { READ, WRITE, ALL } = AclOperationTypes
    const grant = {
      principal: 'User:reader',
      host: '*',
      permissionType: AclPermissionTypes.ALLOW,
      resourcePatternType: ResourcePatternTypes.PREFIXED,
    }
    const allow = async (operation: AclOperationTypes, resourceType: AclResourceTypes, resourceName: string) => {
      const acl = storable({ ...grant, operation, resourceType, resourceName })
      await pipeline.admin.createAcls({ acl: [acl] })
      await eventually(async () => (await pipeline.admin.describeAcls(acl)).resources.length > 0)
    }
    await allow(ALL, TOPIC, '__coordination')
    await allow(WRITE, TRANSACTIONAL_ID, `${pipeline.groupId}/`)
    await allow(WRITE, TOPIC, pipeline.output)
    await pipeline.write(['0'])
    const sasl = { mechanism: 'plain', username: 'reader', password: 's' } as const
    pipeline.lead(undefined, { brokers: [`127.0.0.1:${nodes[0]?.saslPort}`], sasl })
    await pipeline.warned(/topic '.*\.in'.*TOPIC_AUTHORIZATION_FAILED/)
    await allow(READ, TOPIC, pipeline.input)
    await pipeline.warned(/Read on group .* is not allowed/)
    await allow(READ, GROUP, pipeline.groupId)
    await eventually(async () => (await pipeline.copied()).length > 0)
    expect(await pipeline.copied()).toEqual(['0'])
  })
})
