/** The shipped alerts, in a real Prometheus that scrapes real processes on real Kafka. All cases run side by side. */
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { describeUnless } from '../support/describe-unless.js'
import { eventually } from '../support/eventually.js'
import { freePort } from '../support/free-ports.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { Program } from '../support/program.js'
import { Supervisor } from '../support/supervisor.js'
import { missingPrometheus, Prometheus } from './prometheus.js'
import type { Behaviour } from './replica.js'
import { requiring, rulesOf } from './rules.js'

interface Case {
  readonly does: Behaviour
  readonly replicas: number
  /** Undefined: no alert may fire. */
  readonly fires?: string
  /** The role is named in `required-roles.yml`. */
  readonly isRequired?: true
  /** A restarted process gets another port, and so another label `instance`. */
  readonly moves?: true
  readonly variables?: Readonly<Record<string, string>>
}

const vacant = { replicas: 2, isRequired: true, fires: 'MandateRoleVacant' } as const
const restarting = { replicas: 2, fires: 'MandateLeaderRestarting' } as const
const cases = {
  returns: { ...vacant, does: 'returns' },
  'resigns-and-returns': { ...vacant, does: 'resigns-and-returns' },
  'resigns-and-hangs': { ...vacant, does: 'resigns-and-hangs' },
  crashes: { ...restarting, does: 'crashes' },
  'crashes-and-moves': { ...restarting, does: 'crashes', moves: true, variables: { EXIT_NOTICE: 'true' } },
  'crashes-alone': { ...restarting, does: 'crashes', replicas: 1, variables: { MEMBER_ID: 'pod-0' } },
  'throws-and-exits': { ...restarting, does: 'throws-and-exits' },
  throws: { does: 'throws', replicas: 2, fires: 'MandateLeaderFailing' },
  'times-out': { does: 'times-out', replicas: 2, fires: 'MandateLeaderFailing' },
  deposed: { does: 'is-deposed', replicas: 2, fires: 'MandateLeaderFlapping' },
  job: { does: 'fails-its-runs', replicas: 2, fires: 'MandateJobFailing' },
  deploy: { does: 'works', replicas: 5, isRequired: true },
  lock: { does: 'locks', replicas: 3 },
  migration: { does: 'returns', replicas: 2 },
} satisfies Record<string, Case>
const named: readonly (readonly [string, Case])[] = Object.entries(cases)

/** Keeps a process running and scraped. */
async function startReplica(
  prometheus: Prometheus,
  brokers: readonly string[],
  role: string,
  one: Case,
): Promise<Supervisor> {
  let port = await freePort()
  return new Supervisor(
    () => {
      prometheus.addTarget(port)
      return new Program('build/test/metrics/replica.js', brokers, [one.does, role, `${port}`], one.variables)
    },
    async (isStopped) => {
      if (one.moves || isStopped) prometheus.removeTarget(port)
      if (one.moves) port = await freePort()
    },
  )
}

describeUnless(missingPrometheus, 'Prometheus', () => {
  describeWithKafka('with the shipped rules', { nodes: 1, transactionVersion: 2 }, (cluster) => {
    test('alerts on each way to do no work, and on no deploy, lock or migration', { timeout: 1_200_000 }, async () => {
      const suffix = freshName('')
      const required = named.filter(([, { isRequired }]) => isRequired).map(([name]) => name + suffix)
      await using prometheus = new Prometheus(await freePort(), [rulesOf('alerts.yml'), requiring(required)])
      const replicas = new Map<Supervisor, string>()
      await using _replicas = {
        async [Symbol.asyncDispose]() {
          await Promise.all([...replicas.keys()].map((replica) => replica.stop('SIGKILL')))
        },
      }
      const start = async (name: string, one: Case): Promise<void> => {
        replicas.set(await startReplica(prometheus, cluster().bootstrap, name + suffix, one), name)
      }
      const read = async (name: string, query: string): Promise<number> =>
        (await prometheus.query(query.replace('ROLE', `role="${name}${suffix}"`)))[0]?.value ?? 0
      for (const [name, one] of named) for (let count = 0; count < one.replicas; count++) await start(name, one)

      // The worst deploy: it always stops the leader, and Prometheus sees each term.
      const old = new Set([...replicas].filter(([, name]) => name === 'deploy').map(([replica]) => replica))
      const moves = (): Promise<number> => read('deploy', 'changes(max(mandate_term{ROLE})[20m:15s])')
      await eventually(async () => (await read('deploy', 'count(mandate_held{ROLE})')) === old.size)
      await eventually(async () => (await read('deploy', 'count_over_time(max(mandate_term{ROLE})[20m:15s])')) > 0)
      for (let moved = 1; old.size > 0; moved++) {
        await start('deploy', cases.deploy)
        const leader = await eventually(
          () => [...old].find(({ program }) => program.lines.includes('leading')) ?? false,
        )
        old.delete(leader as Supervisor)
        await (leader as Supervisor).stop('SIGTERM')
        await eventually(async () => (await moves()) === moved)
      }
      // Silence shows only when the longest wait of a rule for roles has passed.
      await delay(150_000)

      const fired = async (): Promise<Record<string, readonly string[]>> => {
        const alerts = await prometheus.query(
          'group by (role, alertname) (max_over_time(ALERTS{alertstate="firing"}[1h]))',
        )
        const of = (role: string) => alerts.filter(({ labels }) => labels.role === role)
        return Object.fromEntries(
          named.map(([name]) => [name, of(name + suffix).map(({ labels }) => `${labels.alertname}`)]),
        )
      }
      const expected = named.map(([name, { fires }]) => [name, fires ? expect.arrayContaining([fires]) : []])
      await vi.waitFor(async () => expect(await fired()).toEqual(Object.fromEntries(expected)), {
        timeout: 300_000,
        interval: 5_000,
      })

      const wins = (name: string) => read(name, 'sum(mandate_acquisitions_total{ROLE,outcome="won"})')
      const terms = {
        deploy: await moves(),
        lock: await wins('lock'),
        migration: await wins('migration'),
        job: await wins('job'),
      }
      console.log(await fired(), terms)
      expect(terms).toMatchObject({ deploy: 5, migration: 2 })
      expect(terms.lock).toBeGreaterThan(50)
      expect(terms.job).toBeGreaterThan(2)
    })
  })
})
