/** The command line on a cluster with log-in and ACLs: every way to give the credentials, messages of refusals, and no secret in any of them. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } from 'kafkajs'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import type { KafkaClusterOptions } from '../../tools/brokers/cluster.js'
import { tableOf } from '../project/docs/pages.js'
import { eventually } from '../support/eventually.js'
import { describeWithOwnKafka } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { bumpByHand, lookWhenFinished } from '../support/lookup.js'
import { makeTopics } from '../support/topics.js'
import { mandate, startMandate } from './mandate.js'
import { each, type Proved, proofCodes, proveOn, topicsOf, withAdmin } from './proofs.js'

const password = 'hunter2"\\ x'
const login = 'org.apache.kafka.common.security.plain.PlainLoginModule'

const withRights: KafkaClusterOptions = {
  nodes: 1,
  transactionVersion: 2,
  saslUsers: { operator: 'hunter2', stranger: 's', prover: 'p', observer: 'o', revoked: 'r' },
  overrides: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS;User:operator',
  },
}

describeWithOwnKafka('the command line on a cluster with log-in', withRights, (cluster) => {
  let folder = ''
  let brokers = ''

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'mandate-cli-'))
    brokers = `127.0.0.1:${cluster().nodes[0]?.saslPort}`
    expect(await mandate(['init'], { environment: { KAFKA_BROKERS: cluster().bootstrap.join(',') } })).toMatchObject({
      code: 0,
    })
  })
  afterAll(() => rmSync(folder, { recursive: true }))

  const variables = (username: string, secret: string): Record<string, string> => ({
    KAFKA_BROKERS: brokers,
    KAFKA_SASL_MECHANISM: 'PLAIN',
    KAFKA_SASL_USERNAME: username,
    KAFKA_SASL_PASSWORD: secret,
  })

  function fileOf(name: string, lines: readonly string[]): string {
    const path = join(folder, name)
    writeFileSync(path, lines.join('\n'))
    return path
  }

  test('logs in by variables, by a file of the password, and by a file of Java or librdkafka', async () => {
    const { KAFKA_SASL_PASSWORD: secret = '', ...others } = variables('operator', 'hunter2')
    const java = fileOf('java.properties', [
      `bootstrap.servers=${brokers}`,
      'security.protocol=SASL_PLAINTEXT',
      'sasl.mechanism=PLAIN',
      `sasl.jaas.config=${login} required username="operator" password="${secret}";`,
    ])
    const librdkafka = fileOf('librdkafka.properties', [
      `bootstrap.servers=${brokers}`,
      'security.protocol=sasl_plaintext',
      'sasl.mechanisms=PLAIN',
      'sasl.username=operator',
      `sasl.password=${secret}`,
    ])
    const attempts = [
      mandate(['roles'], { environment: { ...others, KAFKA_SASL_PASSWORD: secret } }),
      mandate(['roles'], { environment: { ...others, KAFKA_SASL_PASSWORD_FILE: fileOf('secret', [secret, '']) } }),
      mandate(['roles', '--config', java]),
      mandate(['roles', '--config', librdkafka]),
    ]
    for (const { code, stderr } of await Promise.all(attempts)) expect([code, stderr]).toEqual([0, ''])
  })

  test.each(['debug', 'warn'])(
    'ends with 7 for credentials that are refused, and tells no secret at level %s',
    async (level) => {
      for (const words of [
        ['roles'],
        ['read', 'orders'],
        ['doctor'],
        ['doctor', '--prove'],
        ['run', 'orders', '--', 'true'],
      ]) {
        const [subcommand = '', ...rest] = words
        const environment = variables('operator', password)
        const { code, stdout, stderr } = await mandate([subcommand, '--log-level', level, ...rest], { environment })
        expect([subcommand, code]).toEqual([subcommand, 7])
        expect(stderr).toContain('mandate: ')
        expect(stdout + stderr).not.toContain('hunter2')
      }
    },
  )

  test('ends with 7 for a permission that is missing, and names it', async () => {
    const environment = variables('stranger', 's')
    const described = await mandate(['describe', 'orders'], { environment })
    expect(described.code).toBe(7)
    expect(described.stderr).toContain('__coordination_state')
    const run = await mandate(['run', 'orders', '--', 'true'], { environment })
    expect(run.code).toBe(7)
    const read = await mandate(['read', 'orders'], { environment })
    expect(read).toMatchObject({ code: 7, stderr: expect.stringContaining("Read on topic 'orders'") })
    const examined = await mandate(['doctor', '-o', 'ndjson'], { environment })
    expect(examined.code).toBe(11)
    expect(examined.stdout).toContain('"code":"permission-missing"')
  })

  test.each([
    ['restarting', ['--restart'], 'echo begun; exec sleep 600'],
    ['scheduled', ['--cron', '* * * * * *'], 'echo begun'],
  ])('a %s run ends with 7 when a permission is denied after its start', async (role, flags, script) => {
    const { TOPIC, TRANSACTIONAL_ID, CLUSTER } = AclResourceTypes
    const acl = (resourceType: AclResourceTypes, resourceName: string, permissionType = AclPermissionTypes.ALLOW) => ({
      resourceType,
      resourceName,
      permissionType,
      resourcePatternType: ResourcePatternTypes.LITERAL,
      principal: 'User:revoked',
      host: '*',
      operation: AclOperationTypes.ALL,
    })
    const create = (...entries: ReturnType<typeof acl>[]) =>
      withAdmin(cluster().bootstrap, (admin) => admin.createAcls({ acl: entries }))
    await create(acl(CLUSTER, 'kafka-cluster'), acl(TRANSACTIONAL_ID, '*'), acl(TOPIC, '*'))
    const options = { environment: variables('revoked', 'r') }
    await eventually(async () => (await mandate(['run', role, '--', 'true'], options)).code === 0)
    const run = startMandate(['run', role, '--lease-ms', '6000', ...flags, '--', 'sh', '-c', script], options)
    onTestFinished(() => void run.process.kill())
    await run.line(Boolean)
    await create(acl(TRANSACTIONAL_ID, role, AclPermissionTypes.DENY))
    expect(await run.finished).toMatchObject({ code: 7, stderr: expect.not.stringContaining('Waiting for the role') })
  })

  test("describe shows the coordinator's token after a stranger's epoch bump, with an observer's permissions", async () => {
    const { bootstrap } = cluster()
    const client = new CoordinationClient({ kafka: kafkaAt(bootstrap), leaseMs: 300_000 })
    onTestFinished(() => client.close({ timeoutMs: 0 }))
    const { token } = await client.acquire('bumped')
    expect((await client.describe('bumped')).coordinatorToken).toEqual(token)
    const common = {
      principal: 'User:observer',
      host: '*',
      permissionType: AclPermissionTypes.ALLOW,
      resourcePatternType: ResourcePatternTypes.LITERAL,
    }
    const acl = [
      {
        ...common,
        operation: AclOperationTypes.READ,
        resourceType: AclResourceTypes.TOPIC,
        resourceName: '__coordination_state',
      },
      {
        ...common,
        operation: AclOperationTypes.DESCRIBE,
        resourceType: AclResourceTypes.TRANSACTIONAL_ID,
        resourceName: 'bumped',
      },
    ]
    await withAdmin(bootstrap, async (admin) => {
      await admin.createAcls({ acl })
      for (const entry of acl) await eventually(async () => (await admin.describeAcls(entry)).resources.length > 0)
    })
    await bumpByHand(bootstrap, 'bumped')
    const { producerId, producerEpoch } = await lookWhenFinished(bootstrap, 'bumped')
    const coordinatorToken = `${producerId}:${producerEpoch}`
    const environment = variables('observer', 'o')
    const [json, text, listed] = await Promise.all([
      mandate(['describe', 'bumped'], { environment }),
      mandate(['describe', 'bumped', '-o', 'table'], { environment }),
      mandate(['roles'], { environment }),
    ])
    const status = { token: String(token), coordinatorToken, authority: 'superseded' }
    // `roles` also lists the roles that earlier tests have left.
    for (const { stdout } of [json, listed])
      expect(JSON.parse(stdout).roles).toContainEqual(expect.objectContaining({ role: 'bumped', ...status }))
    expect(text.stdout).toContain(`${token} (superseded), the coordinator has ${coordinatorToken}`)
    expect(await client.describe('never-led')).not.toHaveProperty('coordinatorToken')
  })

  const documented = tableOf('docs/operations/security.md', '### Permissions for proofs').flatMap(
    ([operations = '', type = '']) => operations.split(', ').map((operation) => `${operation} ${type}`),
  )

  /** Proves under `prefix`, with the documented permissions except those in `lacking`. */
  async function proveWithout(
    prefix: string,
    lacking: readonly string[],
    flags: readonly string[] = [],
  ): Promise<Proved> {
    const acl = documented
      .filter((permission) => !lacking.includes(permission))
      .map((permission) => ({
        principal: 'User:prover',
        host: '*',
        permissionType: AclPermissionTypes.ALLOW,
        operation: AclOperationTypes[permission.split(' ')[0] as keyof typeof AclOperationTypes],
        resourceType: permission.endsWith('Topic') ? AclResourceTypes.TOPIC : AclResourceTypes.TRANSACTIONAL_ID,
        resourceName: `${prefix}mandate-prove-`,
        resourcePatternType: ResourcePatternTypes.PREFIXED,
      }))
    await withAdmin(cluster().bootstrap, async (admin) => {
      await admin.createAcls({ acl })
      for (const entry of acl) await eventually(async () => (await admin.describeAcls(entry)).resources.length > 0)
    })
    const words = ['--scratch-prefix', prefix, '--timeout-ms', '120000', ...flags]
    return await proveOn([brokers], words, { environment: variables('prover', 'p') })
  }

  test('doctor --prove passes with exactly the documented permissions', async () => {
    expect(await proveWithout('all.', [])).toMatchObject({ code: 0, stderr: '' })
  })

  test('doctor --prove needs neither CREATE nor DELETE on a topic that it is given', async () => {
    const topic = 'lent.mandate-prove-topic'
    const configEntries = [{ name: 'message.timestamp.type', value: 'LogAppendTime' }]
    await makeTopics(cluster().bootstrap, [{ topic, configEntries }])
    const proved = await proveWithout('lent.', ['CREATE Topic', 'DELETE Topic'], ['--scratch-topic', topic])
    expect(proved).toMatchObject({ code: 0, stderr: '' })
  })

  const needTopic = proofCodes.filter((code) => code !== 'conditional-mint')
  test.each([
    ['WRITE TransactionalId', 'Write on transactional id', proofCodes],
    ['CREATE Topic', 'Create on topic', needTopic],
    ['WRITE Topic', 'Write on topic', needTopic],
    ['READ Topic', 'Read on topic', ['aborted-unseen', 'append-time']],
    ['DELETE Topic', 'Delete on topic', []],
  ])('doctor --prove without %s names it, and fails no proof', async (lacking, named, untried) => {
    const { code, unpassed, proofs, leftovers, scratch } = await proveWithout(`${lacking.replace(' ', '')}.`, [lacking])
    expect({ code, unpassed }).toEqual({ code: 10, unpassed: each(untried, 'untried') })
    const hindered = [...proofs.filter(({ verdict }) => verdict !== 'passed'), ...leftovers]
    expect(new Set(hindered.map(({ permission }) => permission))).toEqual(new Set([`${named} '${scratch.role}'`]))
    const isLeft = lacking === 'DELETE Topic'
    expect(leftovers.map(({ name }) => name)).toEqual(isLeft ? [scratch.topic] : [])
    await eventually(async () => (await topicsOf(cluster().bootstrap)).includes(scratch.topic) === isLeft)
  })
})
