/** A broker with tiered storage and ACLs, and a reader that has only the documented permissions. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { AclPermissionTypes, type Admin, ConfigResourceTypes, type KafkaConfig } from 'kafkajs'
import { afterAll, beforeAll } from 'vitest'
import { type KafkaCluster, startCluster } from '../../tools/brokers/cluster.js'
import { tieredStorage, tieredTopic } from '../../tools/brokers/tiered-storage.js'
import { chosenKafkaVersion, isKafkaBefore } from '../../tools/brokers/versions.js'
import { eventually } from '../support/eventually.js'
import { isLongForm } from '../support/form.js'
import { describeWithBrokers } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { kafkaHas } from '../support/kinds.js'
import { grantOf, rightsOf } from '../system/security/documented-acls.js'
import { quickCleaner } from './generated-logs.js'
import { batchesIn } from './segments.js'

export interface TieredKind {
  readonly kafkaVersion: string
  /** The quota for remote reads. */
  readonly bytesPerSecond?: number
}

const password = 'reader-password'

/** Kafka has the quota from 3.9 on. 3.7 is the last release that limits a remote read by the wait of its Fetch. */
export function tieredKinds(bytesPerSecond: number): readonly TieredKind[] {
  if (isLongForm) return [{ kafkaVersion: '4.4.0', bytesPerSecond }, { kafkaVersion: '3.7.2' }]
  if (!kafkaHas('tiered storage of a whole log', '3.7')) return []
  return [{ kafkaVersion: chosenKafkaVersion, ...(!isKafkaBefore('3.9') && { bytesPerSecond }) }]
}

/** `folder` is the broker's `log.dirs`. */
export function describeWithTiers(
  name: string,
  { kafkaVersion, bytesPerSecond }: TieredKind,
  suite: (cluster: () => KafkaCluster, folder: string) => void,
): void {
  const quota = bytesPerSecond === undefined ? '' : ' with a quota'
  describeWithBrokers(`${name}, on the tiered storage of Kafka ${kafkaVersion}${quota}`, () => {
    const root = mkdtempSync(join(tmpdir(), 'mandate-tiers-'))
    const folder = join(root, 'local')
    let cluster: KafkaCluster
    beforeAll(async () => {
      const overrides = {
        ...(await tieredStorage(kafkaVersion, root)),
        ...quickCleaner,
        ...(bytesPerSecond !== undefined && {
          'remote.log.manager.fetch.max.bytes.per.second': `${bytesPerSecond}`,
          'remote.log.manager.fetch.quota.window.num': '2',
        }),
        'log.dirs': folder,
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:ANONYMOUS',
      }
      const saslUsers = { reader: password }
      cluster = await startCluster({ nodes: 1, transactionVersion: 2, kafkaVersion, overrides, saslUsers })
    })
    afterAll(async () => {
      await cluster?.stop()
      rmSync(root, { recursive: true, force: true })
    })
    suite(() => cluster, folder)
  })
}

/** Grants what the manual lists for a reader of the topics. */
export async function asReader(cluster: KafkaCluster, topics: readonly string[]): Promise<KafkaConfig> {
  const toReader = { principal: 'User:reader', host: '*', permissionType: AclPermissionTypes.ALLOW }
  const acl = topics.flatMap((input) =>
    rightsOf('reader').map((right) => ({
      ...grantOf(right, { input, output: '', role: '', fleet: '', group: '' }),
      ...toReader,
    })),
  )
  await withAdmin(cluster, async (admin) => {
    await admin.createAcls({ acl })
    // The controller responds before it has told the broker.
    for (const entry of acl) await eventually(async () => (await admin.describeAcls(entry)).resources.length > 0)
  })
  const brokers = [`127.0.0.1:${cluster.nodes[0]?.saslPort}`]
  return { brokers, sasl: { mechanism: 'plain', username: 'reader', password } }
}

/** Resolves when the broker's disk has no batch of the partitions. Kafka moves the active segment too from 3.7 on. */
export async function moveToTier(
  cluster: KafkaCluster,
  folder: string,
  topic: string,
  partitions: readonly number[],
): Promise<void> {
  const configEntries = Object.entries(tieredTopic).map(([name, value]) => ({ name, value }))
  const resources = [{ type: ConfigResourceTypes.TOPIC, name: topic, configEntries }]
  await withAdmin(cluster, (admin) => admin.alterConfigs({ validateOnly: false, resources }))
  await eventually(() => partitions.every((partition) => batchesIn(join(folder, `${topic}-${partition}`)).length === 0))
}

async function withAdmin(cluster: KafkaCluster, use: (admin: Admin) => Promise<unknown>): Promise<void> {
  const admin = kafkaAt(cluster.bootstrap).admin()
  try {
    await use(admin)
  } finally {
    await admin.disconnect()
  }
}
