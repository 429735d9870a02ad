/** The lease store as the manual describes it, on a broker with ACLs: the permissions that it needs, and the loop of its first section as it stands there. */

import { writeFileSync } from 'node:fs'
import { AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } from 'kafkajs'
import ts from 'typescript'
import { expect, onTestFinished, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { LeaseStore } from '../../src/leases/index.js'
import type { KafkaClusterOptions } from '../../tools/brokers/cluster.js'
import { textOf } from '../project/docs/pages.js'
import { storable } from '../support/acl-names.js'
import { Child } from '../support/child.js'
import { eventually } from '../support/eventually.js'
import { isLongForm } from '../support/form.js'
import { startFrameProxy } from '../support/frame-proxy.js'
import { describeWithOwnKafka } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { projectPath } from '../support/project-root.js'

const withRights: KafkaClusterOptions = {
  nodes: 1,
  transactionVersion: 2,
  saslUsers: { app: 's' },
  overrides: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  },
}

const ttlMs = 600_000

function storeOn(brokers: readonly string[], memberId: string, requestTimeoutMs?: number): LeaseStore {
  const login = memberId === 'app' ? ({ sasl: { mechanism: 'plain', username: 'app', password: 's' } } as const) : {}
  const client = new CoordinationClient({ kafka: kafkaAt(brokers, login), memberId, requestTimeoutMs })
  onTestFinished(() => client.close({ timeoutMs: 100 }))
  return new LeaseStore({ client })
}

describeWithOwnKafka('the lease store of the manual', withRights, (cluster) => {
  test('needs the documented permissions, and names each that is missing', async () => {
    const { bootstrap, nodes } = cluster()
    const admin = kafkaAt(bootstrap).admin()
    const proxy = await startFrameProxy(bootstrap)
    onTestFinished(async () => void (await Promise.all([admin.disconnect(), proxy.close()])))
    await admin.connect()
    const toApp = { principal: 'User:app', host: '*', permissionType: AclPermissionTypes.ALLOW }
    const topic = {
      resourceType: AclResourceTypes.TOPIC,
      resourceName: '__coordination_fleet',
      resourcePatternType: ResourcePatternTypes.LITERAL,
    }
    const ids = {
      resourceType: AclResourceTypes.TRANSACTIONAL_ID,
      resourceName: '/leases/',
      resourcePatternType: ResourcePatternTypes.PREFIXED,
    }
    const allow = (operation: AclOperationTypes, resource: typeof topic) =>
      admin.createAcls({ acl: [storable({ ...toApp, ...resource, operation })] })
    const refuses = (call: () => Promise<unknown>, name: string) =>
      eventually(() =>
        expect(call()).rejects.toMatchObject({ code: 'UNAUTHORIZED', resource: expect.stringContaining(name) }),
      )

    // Its transactions outlast the test, unless somebody aborts them.
    const other = storeOn(proxy.bootstrap, 'other', 400_000)
    await other.acquire('g', 0, 'other', ttlMs)
    // A row that has expired in a quiet log makes a new reader try to write.
    await other.heartbeat('g', 'dead', '', 500)
    await eventually(async () => expect(await other.members('g')).toEqual([]))

    const app = storeOn([`127.0.0.1:${nodes[0]?.saslPort}`], 'app')
    const acquire = () => app.acquire('g', 1, 'app', ttlMs)
    await refuses(() => app.owners('g'), topic.resourceName)
    await allow(AclOperationTypes.READ, topic)
    expect(await eventually(() => app.owners('g'))).toMatchObject([{ owner: 'other' }])
    await refuses(acquire, '/leases/app')
    await allow(AclOperationTypes.WRITE, ids)
    await refuses(acquire, topic.resourceName)
    await allow(AclOperationTypes.WRITE, topic)

    const commit = proxy.rule({ api: 'EndTxn' }, { do: 'hold' })
    const late = other.acquire('g', 1, 'other', ttlMs)
    await commit.hit()
    expect(await eventually(acquire)).toMatchObject({ owner: 'app' })
    commit.release()
    expect(await late).toBeUndefined()
  })

  test('runs all partitions, and hands them on', async () => {
    const [, source = ''] = /^```ts\n([\s\S]*?)^```$/m.exec(textOf('docs/guides/leases.md')) ?? []
    const loop = projectPath('build', 'test', 'leases', 'documented-loop.mjs')
    writeFileSync(loop, ts.transpile(source, { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ES2022 }))
    function start(node: string): Child {
      const environment = { KAFKA_BROKERS: cluster().bootstrap.join(','), KAFKAJS_LOG_LEVEL: 'nothing' }
      const child = Child.start('test/leases/programs/framework.js', { arguments: [loop, node], environment })
      onTestFinished(async () => void (await child.kill()))
      return child
    }
    const runs = (child: Child, count: number) => eventually(() => expect(child.events.at(-1)?.count).toBe(count))

    const a = start('a')
    await runs(a, 64)
    // Each step of these takes a round of 10 s, and the crash a ttl of 30 s.
    if (isLongForm) {
      const crashing = start('c')
      await Promise.all([runs(a, 32), runs(crashing, 32)])
      await crashing.kill()
      await runs(a, 64)
    }
    a.endInput()
    expect(await a.ended).toEqual({ code: 0, signal: null })
    const b = start('b')
    await runs(b, 64)
    const epochs = ({ events }: Child): number[] =>
      events.flatMap(({ event, epoch }) => (event === 'started' ? [Number(epoch)] : []))
    expect(Math.min(...epochs(b))).toBeGreaterThan(Math.max(...epochs(a)))
  })
})
