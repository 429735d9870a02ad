/** `mandate roles` beside 200 jobs on a real broker, for a principal that may read their runs and one that may not. */
import { AclPermissionTypes } from 'kafkajs'
import { expect, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { aborted } from '../support/aborted.js'
import { eventually } from '../support/eventually.js'
import { numbers } from '../support/input-topic.js'
import { describeWithOwnKafka } from '../support/kafka-suites.js'
import { silentLogger } from '../support/logger.js'
import { grantOf, rightsOf } from '../system/security/documented-acls.js'
import { mandate } from './mandate.js'
import { withAdmin } from './proofs.js'

const secured = {
  nodes: 1,
  transactionVersion: 2,
  saslUsers: { observer: 'secret' },
  overrides: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  },
} as const

describeWithOwnKafka('the list of 200 jobs', secured, (cluster) => {
  test('points to the three that need a look, and needs no right to the notes', async () => {
    const { bootstrap, nodes } = cluster()
    await using client = new CoordinationClient({
      kafka: { brokers: bootstrap },
      logger: silentLogger,
      leaseMs: 120_000,
    })
    const sound = numbers(197).map((number) => `job-${number}`)
    for (const job of [...sound, 'paused']) void client.schedule(job, '@yearly', async () => undefined)
    void client.schedule('fails', '@yearly', () => Promise.reject(new Error('down')))
    void client.schedule('hangs', '@every 1s', async ({ signal }) => void (await aborted(signal)))
    for (const job of [...sound, 'paused', 'fails']) await eventually(async () => (await client.runs(job)).length > 0)
    const brokers = ['--brokers', bootstrap.join()]
    expect(await mandate(['pause', 'paused', ...brokers])).toMatchObject({ code: 0 })
    expect(await mandate(['trigger', 'fails', '--until', 'end', ...brokers])).toMatchObject({ code: 13 })
    await eventually(async () => (await client.runs('hangs'))[1]?.isOverdue)

    const { stdout } = await mandate(['roles', '-o', 'table', '--timeout-ms', '60000', ...brokers])
    const [, troubled = ''] = stdout.split('These jobs need a look')
    const states = [...troubled.matchAll(/^([a-z]+) +(\w+)/gm)].map(([, job, state]) => `${job} ${state}`)
    expect(states).toEqual(['fails failing', 'hangs overdue', 'paused paused'])

    const names = { role: 'fails', fleet: '', group: '', input: '', output: 'unused' }
    const user = { principal: 'User:observer', host: '*', permissionType: AclPermissionTypes.ALLOW }
    const acl = rightsOf('observer').map((right) => ({ ...grantOf(right, names), ...user }))
    await withAdmin(bootstrap, async (admin) => {
      await admin.createAcls({ acl })
      for (const entry of acl) await eventually(async () => (await admin.describeAcls(entry)).resources.length > 0)
    })
    const environment = {
      KAFKA_BROKERS: `127.0.0.1:${nodes[0]?.saslPort}`,
      KAFKA_SASL_MECHANISM: 'PLAIN',
      KAFKA_SASL_USERNAME: 'observer',
      KAFKA_SASL_PASSWORD: 'secret',
    }
    const listed = await mandate(['roles', '-o', 'json'], { environment })
    expect([listed.code, JSON.parse(listed.stdout).roles.length]).toEqual([0, 200])
    expect(listed.stderr.match(/does not show the states of jobs/g)).toHaveLength(1)
  })
})
