/**
 * Measures each row of the production guide's table of failures, with the guide's program, real Kafka and a real Prometheus.
 * The table says who must take over, and which alerts must fire. The times are printed, and not judged.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } from 'kafkajs'
import { expect, test } from 'vitest'
import type { KafkaCluster } from '../../../tools/brokers/cluster.js'
import { mandate } from '../../cli/mandate.js'
import { missingPrometheus, Prometheus } from '../../metrics/prometheus.js'
import { requiring, rulesOf } from '../../metrics/rules.js'
import { describeUnless } from '../../support/describe-unless.js'
import { eventually } from '../../support/eventually.js'
import { tell } from '../../support/form.js'
import { freePort } from '../../support/free-ports.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { makeTopics } from '../../support/topics.js'
import { tableOf, textOf } from './pages.js'
import { type Replica, Service, type Step } from './production-service.js'

const page = 'docs/guides/production.md'

interface Scene {
  readonly cluster: KafkaCluster
  readonly service: Service
  readonly leader: Replica
  readonly round: number
}

/** A fault that has begun. One with `mend` lasts until that call. */
interface Fault {
  readonly at: number
  readonly mend?: () => unknown
}

interface Failure {
  readonly cause: (scene: Scene) => Fault | Promise<Fault>
  readonly rounds?: number
  readonly hasProxies?: true
}

/** More than a lease, so that a crash is not the second of two. Prometheus also sees each term. */
const restMs = 35_000
/** The guide's longest time until an alert fires. */
const alertsMs = 180_000
const [, ownRules = ''] = /^```yaml\n(groups:\n[^`]*)/m.exec(textOf(page)) ?? []

type Way = string | { readonly signal: NodeJS.Signals }

/** Takes the ways in turn. A string is a fault of `production-faults.mjs`. */
const inTurn =
  (...ways: readonly Way[]) =>
  async ({ leader, round }: Scene): Promise<Fault> => {
    const way = ways[round % ways.length] as Way
    return { at: typeof way === 'string' ? await leader.fail(way) : leader.signal(way.signal) }
  }

/** Each key is a part of its row's first cell. */
const ofProcesses: Readonly<Record<string, Failure>> = {
  // Two deploys that each stop the leader twice.
  'A deploy': { cause: inTurn({ signal: 'SIGTERM' }), rounds: 4 },
  'function throws': { cause: inTurn('throws') },
  'function returns': { cause: inTurn('returns'), rounds: 6 },
  'hangs in an `await`': { cause: inTurn('hangs') },
  'hangs, and gets SIGTERM': {
    async cause({ leader }) {
      await leader.fail('hangs')
      return { at: leader.signal('SIGTERM') }
    },
  },
  '`mandate depose': {
    async cause({ cluster, service, leader }) {
      await leader.fail('hangs')
      const at = Date.now()
      const environment = { KAFKA_BROKERS: cluster.bootstrap.join() }
      expect(await mandate(['depose', service.role, '--yes'], { environment })).toMatchObject({ code: 0 })
      return { at }
    },
  },
  'uncaught exception': {
    cause: inTurn(
      'throws in a timer',
      'leaves a rejection unhandled',
      'exits',
      { signal: 'SIGHUP' },
      { signal: 'SIGUSR2' },
    ),
  },
  SIGKILL: { cause: inTurn({ signal: 'SIGKILL' }, 'fills its heap') },
  'event loop': { cause: inTurn('blocks') },
  machine: {
    cause: ({ leader }) => ({ at: leader.signal('SIGSTOP'), mend: () => leader.signal('SIGKILL') }),
    rounds: 3,
  },
  'cut off from Kafka': {
    cause({ leader }) {
      const silence = leader.proxy?.silence('both')
      return { at: Date.now(), mend: () => silence?.lift() }
    },
    rounds: 3,
    hasProxies: true,
  },
  'All replicas': {
    async cause({ service: { replicas } }) {
      await Promise.all(replicas.map((replica) => replica.stop()))
      return { at: Date.now(), mend: () => replicas.map((replica) => replica.start()) }
    },
    rounds: 2,
  },
  'taking over from a crashed leader': {
    async cause({ service, leader, round }) {
      const { term } = service.steps.at(-1) as Step
      if (round % 2 === 0) await leader.fail('exits')
      else leader.signal('SIGKILL')
      const { replica } = await service.workAfter(term)
      await service.settled()
      return { at: await replica.fail('throws in a timer') }
    },
    rounds: 4,
  },
}

const permission: Readonly<Record<string, Failure>> = {
  permission: {
    async cause({ cluster, service }) {
      const admin = kafkaAt(cluster.bootstrap).admin()
      const denial = {
        resourceType: AclResourceTypes.TRANSACTIONAL_ID,
        resourceName: service.role,
        resourcePatternType: ResourcePatternTypes.LITERAL,
        principal: 'User:ANONYMOUS',
        host: '*',
        operation: AclOperationTypes.WRITE,
        permissionType: AclPermissionTypes.DENY,
      }
      await admin.connect()
      await admin.createAcls({ acl: [denial] })
      const mend = async (): Promise<void> => {
        await admin.deleteAcls({ filters: [denial] })
        await admin.disconnect()
      }
      return { at: Date.now(), mend }
    },
    rounds: 2,
  },
}

const outage: Readonly<Record<string, Failure>> = {
  'Kafka is down': {
    async cause({ cluster: { nodes } }) {
      await Promise.all(nodes.map((node) => node.kill()))
      return { at: Date.now(), mend: () => Promise.all(nodes.map((node) => node.start())) }
    },
    rounds: 1,
  },
}

function rowOf(key: string): { readonly successor: string; readonly alerts: readonly string[] } {
  const rows = tableOf(page, '## When a leader fails').filter(([what]) => what?.includes(key))
  expect(rows, key).toHaveLength(1)
  const [, successor = '', , alerts = ''] = rows[0] ?? []
  return { successor, alerts: [...alerts.matchAll(/`(\w+)`/g)].map(([, name = '']) => name) }
}

const seconds = (ms: number): string => (ms / 1_000).toFixed(2)

/** The alerts of one service, each with the time at which it first fired. */
async function firedFor(prometheus: Prometheus, { role, replicas }: Service): Promise<ReadonlyMap<string, number>> {
  const ports = replicas.map(({ port }) => port).join('|')
  const firing = `ALERTS{alertstate="firing",role="${role}"} or ALERTS{alertstate="firing",instance=~".*:(${ports})"}`
  const samples = await prometheus.query(`min_over_time(timestamp(group by (alertname) (${firing}))[1h:5s])`)
  return new Map(samples.map(({ labels, value }) => [`${labels.alertname}`, value * 1_000]))
}

async function measure(cluster: KafkaCluster, prometheus: Prometheus, service: Service, key: string, failure: Failure) {
  const { successor, alerts } = rowOf(key)
  const { cause, rounds = 5 } = failure
  const [faults, takeovers]: [number[], number[]] = [[], []]
  const checkAlerts = async (): Promise<void> => {
    await delay(alertsMs)
    const fired = [...(await firedFor(prometheus, service)).keys()]
    expect.soft(fired, key).toEqual(alerts.length === 0 ? [] : expect.arrayContaining([...alerts]))
  }

  for (let round = 0; round < rounds; round++) {
    await service.settled()
    await delay(restMs)
    const { at, mend } = await cause({ cluster, service, leader: (await service.settled()).replica, round })
    faults.push(at)
    const last = service.steps.findLast((step) => step.at <= at) as Step
    const isLast = round === rounds - 1
    if (successor.startsWith('nobody')) {
      await (isLast ? checkAlerts() : delay(restMs))
      expect(
        service.steps.filter(({ term }) => term > last.term),
        key,
      ).toEqual([])
      await mend?.()
      const mendedAt = Date.now()
      takeovers.push((await service.workAfter(last.term)).at - mendedAt)
    } else {
      const next = await service.workAfter(last.term)
      expect.soft(next.replica === last.replica ? 'the leader' : 'a standby', key).toBe(successor)
      takeovers.push(next.at - at)
      if (isLast) await checkAlerts()
      await mend?.()
    }
  }

  const fired = [...(await firedFor(prometheus, service))].map(([name, firedAt]) => {
    const before = faults.filter((at) => at < firedAt)
    return `${name} ${seconds(firedAt - (before.at(-1) ?? 0))} s after fault ${before.length}`
  })
  tell(`${key}: work goes on after ${takeovers.map(seconds).join(', ')} s; alerts: ${fired.join(', ') || 'none'}`)
}

/** Gives `use` one service for each of `hasProxies`, and a Prometheus that scrapes them all. */
async function withServices(
  cluster: KafkaCluster,
  hasProxies: readonly (true | undefined)[],
  use: (services: readonly Service[], prometheus: Prometheus) => Promise<unknown>,
): Promise<void> {
  await makeTopics(cluster.bootstrap, [{ topic: 'commands', replicationFactor: cluster.nodes.length }])
  const services: Service[] = []
  try {
    for (const one of hasProxies) {
      services.push(await Service.start(cluster.bootstrap, one))
      await services.at(-1)?.settled()
    }
    const rules = [rulesOf('alerts.yml'), requiring(services.map(({ role }) => role)), ownRules]
    await using prometheus = new Prometheus(await freePort(), rules)
    for (const { port } of services.flatMap(({ replicas }) => replicas)) prometheus.addTarget(port)
    await eventually(async () => (await prometheus.query('mandate_held')).length === 2 * services.length)
    await use(services, prometheus)
  } finally {
    for (const service of services) await service[Symbol.asyncDispose]()
  }
}

function measureTogether(cluster: KafkaCluster, failures: Readonly<Record<string, Failure>>): Promise<void> {
  const entries = Object.entries(failures)
  return withServices(
    cluster,
    entries.map(([, { hasProxies }]) => hasProxies),
    (services, prometheus) =>
      Promise.all(
        entries.map(([key, failure], index) => measure(cluster, prometheus, services[index] as Service, key, failure)),
      ),
  )
}

const brokerCrash = 'One of three brokers'

/** Kills each broker in turn, and starts it again when the work has gone on. */
async function measureBrokerCrashes(cluster: KafkaCluster, service: Service, prometheus: Prometheus): Promise<void> {
  const pauses: number[] = []
  for (const node of cluster.nodes) {
    await delay(restMs)
    await service.settled()
    const from = service.steps.length - 1
    await node.kill()
    await eventually(() => service.steps.length > from + 15)
    await node.start()
    const times = service.steps.slice(from).map(({ at }) => at)
    pauses.push(Math.max(...times.slice(1).map((at, index) => at - (times[index] as number))))
  }
  await delay(alertsMs)
  const terms = new Set(service.steps.map(({ term }) => term)).size
  const fired = [...(await firedFor(prometheus, service)).keys()]
  tell(
    `${brokerCrash}: steps up to ${pauses.map(seconds).join(', ')} s apart; ${terms} terms; alerts: ${fired.join(', ') || 'none'}`,
  )
  expect(fired).toEqual(rowOf(brokerCrash).alerts)
}

const timeout = 3_600_000

test('each row of the table is measured', () => {
  const keys = [...Object.keys({ ...ofProcesses, ...permission, ...outage }), brokerCrash]
  for (const key of keys) rowOf(key)
  expect(tableOf(page, '## When a leader fails')).toHaveLength(keys.length)
})

describeUnless(missingPrometheus, 'Prometheus', () => {
  const overrides = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  }
  describeWithOwnKafka(
    'one broker, transaction.version 0',
    { nodes: 1, transactionVersion: 0, overrides },
    (cluster) => {
      test('the processes fail', { timeout }, () => measureTogether(cluster(), { ...ofProcesses, ...permission }))
    },
  )

  describeWithOwnKafka('three brokers, transaction.version 2', { nodes: 3, transactionVersion: 2 }, (cluster) => {
    test('the processes fail', { timeout }, () => measureTogether(cluster(), ofProcesses))
    test('a broker crashes', { timeout }, () =>
      withServices(cluster(), [undefined], ([service], prometheus) =>
        measureBrokerCrashes(cluster(), service as Service, prometheus),
      ),
    )
    test('Kafka is down', { timeout }, () => measureTogether(cluster(), outage))
  })
})
