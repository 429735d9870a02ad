/** An operator's shell beside two replicas of `run --cron`, on a real broker. Each user has only its documented ACLs. */
import { setTimeout as delay } from 'node:timers/promises'
import { AclPermissionTypes } from 'kafkajs'
import { beforeAll, expect, test } from 'vitest'
import { eventually } from '../support/eventually.js'
import { tell } from '../support/form.js'
import { describeWithOwnKafka } from '../support/kafka-suites.js'
import { grantOf, rightsOf } from '../system/security/documented-acls.js'
import { CronJob } from './cron-replicas.js'
import { mandate } from './mandate.js'
import { withAdmin } from './proofs.js'

const kinds = { replica: 'job', operator: 'job operator', observer: 'job observer' }
type User = keyof typeof kinds

const secured = {
  nodes: 1,
  transactionVersion: 2,
  saslUsers: { replica: 'secret', operator: 'secret', observer: 'secret' },
  overrides: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  },
} as const

describeWithOwnKafka('orders from the shell', secured, (cluster) => {
  const logInOf = (user: User) => ({
    KAFKA_BROKERS: `127.0.0.1:${cluster().nodes[0]?.saslPort}`,
    KAFKA_SASL_MECHANISM: 'PLAIN',
    KAFKA_SASL_USERNAME: user,
    KAFKA_SASL_PASSWORD: 'secret',
  })
  const as = (user: User, ...words: readonly string[]) => mandate(words, { environment: logInOf(user) })

  beforeAll(async () => {
    expect(await mandate(['init', '--notes', '--brokers', cluster().bootstrap.join()])).toMatchObject({ code: 0 })
  })

  /** Resolves when the first run has failed. */
  async function twoReplicas(cron: string): Promise<CronJob> {
    const job = new CronJob(cron, logInOf('replica'))
    const names = { role: job.role, fleet: '', group: '', input: '', output: 'unused' }
    const acl = Object.entries(kinds).flatMap(([user, kind]) =>
      rightsOf(kind).map((right) => ({
        ...grantOf(right, names),
        principal: `User:${user}`,
        host: '*',
        permissionType: AclPermissionTypes.ALLOW,
      })),
    )
    await withAdmin(cluster().bootstrap, async (admin) => {
      await admin.createAcls({ acl })
      for (const entry of acl) await eventually(async () => (await admin.describeAcls(entry)).resources.length > 0)
    })
    for (const member of ['a', 'b']) job.start(member)
    await job.until(({ runs }) => runs?.some(({ outcome }) => outcome === 'failed'))
    return job
  }

  test('a failed run says why, and only the operator can repeat it', async () => {
    const job = await twoReplicas('*/5 * * * * *')
    const { role } = job
    const dueAt = job.starts()[0]?.dueAt
    expect((await as('observer', 'describe', role, '-o', 'table')).stdout).toContain('failed: exit code 3')
    for (const user of ['observer', 'replica'] as const) {
      for (const verb of ['trigger', 'pause', 'resume']) {
        const refusal = { code: 7, stdout: '', stderr: expect.stringContaining(`'${role}:operator'`) }
        expect(await as(user, verb, role)).toMatchObject(refusal)
      }
    }
    const doctor = async (): Promise<unknown> => {
      const { stdout } = await mandate(['doctor', '-o', 'json', '--brokers', cluster().bootstrap.join()])
      return JSON.parse(stdout).findings.map(({ code, role }: Record<string, unknown>) => [code, role])
    }
    const [findings, { term }] = [await doctor(), await job.until(({ leader }) => leader !== undefined)]

    const typedAt = performance.now()
    const { code, stdout } = await as('operator', 'trigger', role, '--due', 'failed', '--id', 'ticket-7')
    await eventually(() => job.starts().some(({ attempt }) => attempt === 2))
    tell(`The failed run was repeated within ${Math.round(performance.now() - typedAt)} ms of the start of trigger`)
    expect([code, JSON.parse(stdout)]).toMatchObject([0, { outcome: 'begun', dueAt, attempt: 2 }])

    const isRepeated = ({ triggerId, outcome }: { triggerId?: string; outcome: string }) =>
      triggerId === 'ticket-7' && outcome === 'done'
    expect(await job.until(({ runs }) => runs?.some(isRepeated))).toMatchObject({ term })
    expect(await as('operator', 'trigger', role, '--due', 'failed', '--id', 'ticket-7')).toMatchObject({ code: 0 })
    expect(await as('operator', 'trigger', role, '--due', 'failed')).toMatchObject({ code: 12 })
    expect(job.starts().filter((start) => start.dueAt === dueAt)).toMatchObject([{ attempt: 1 }, { attempt: 2 }])
    expect(await doctor()).toEqual(findings)
  })

  test('a pause outlasts kill -9, a deploy and a restart of the broker', { timeout: 600_000 }, async () => {
    const job = await twoReplicas('* * * * * *')
    expect(await as('operator', 'pause', job.role)).toMatchObject({ code: 0 })
    const pausedAt = Date.now()
    /** Resolves with the leader, once it is one of `members` and has let two due times pass. */
    async function pausedUnder(...members: readonly string[]): Promise<string | undefined> {
      const { leader } = await job.until(
        ({ leader = '', runs }) => members.includes(leader) && runs?.[0]?.paused === 'confirmed',
      )
      await delay(2_000)
      return leader
    }

    const killed = await pausedUnder('a', 'b')
    await job.stop(killed, 'SIGKILL')
    const survivor = await pausedUnder(killed === 'a' ? 'b' : 'a')

    for (const member of ['c', 'd']) job.start(member)
    await job.stop(survivor, 'SIGTERM')
    await pausedUnder('c', 'd')

    const [broker] = cluster().nodes
    await broker?.kill()
    await broker?.start()
    await eventually(async () => (await as('observer', 'describe', job.role, '--wait-ms', '15000')).code === 0)
    await pausedUnder('c', 'd')

    const resumedAt = Date.now()
    expect(await as('operator', 'resume', job.role, '--wait-ms', '120000')).toMatchObject({ code: 0 })
    const { runs = [] } = await job.until(({ runs }) =>
      runs?.some((run) => run.outcome === 'done' && run.dueAt > resumedAt),
    )
    expect(job.starts().filter(({ dueAt }) => dueAt > pausedAt && dueAt < resumedAt)).toEqual([])
    const [stretch, ...more] = runs.filter(({ reason }) => reason === 'paused')
    expect([stretch?.outcome, more]).toEqual(['skipped', []])
    expect(stretch?.dueAt).toBeLessThanOrEqual(pausedAt + 1_000)
    expect(stretch?.lastDueAt).toBeGreaterThanOrEqual(resumedAt - 1_000)
  })
})
