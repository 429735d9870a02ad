/**
 * The manifests' variables, probes and hooks on real processes and real Kafka. The callers' responses judge the fleet,
 * and the raw log of copies judges the role.
 */
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { eventually } from '../../../support/eventually.js'
import { isLongForm, tell } from '../../../support/form.js'
import { type FrameProxy, startFrameProxy } from '../../../support/frame-proxy.js'
import { describeWithKafka, freshName } from '../../../support/kafka-suites.js'
import { kafkaAt } from '../../../support/kafkajs.js'
import { readCommittedLog } from '../../../support/raw-log.js'
import { makeTopics } from '../../../support/topics.js'
import { Deployment, type Pod } from './deployment.js'

/** No test outlasts this lease, so work that comes back has not waited for it. */
const endlessLease = { LEASE_MS: '900000' }
const shortLease = isLongForm ? {} : { LEASE_MS: '3000' }

/** Callers of the Service. Each raises a counter of its own, and retries with the same key. */
class Callers implements AsyncDisposable {
  /** How often each status came. 0 stands for a failed connection. */
  readonly statuses = new Map<number, number>()
  readonly #counts: number[][] = Array.from({ length: 12 }, () => [])
  readonly #stopping = new AbortController()
  readonly #loops: readonly Promise<void>[]
  #turn = 0

  constructor(deployment: Deployment) {
    this.#loops = this.#counts.map((counts, index) => this.#call(deployment, `counter-${index}`, counts))
  }

  /** Resolves when every counter has taken a new request. No count may be lost or doubled. */
  async untilAllServed(): Promise<void> {
    const wanted = this.#counts.map(({ length }) => length + 2)
    await eventually(() => this.#counts.every(({ length }, index) => length >= (wanted[index] ?? 0)))
    for (const counts of this.#counts) expect(counts).toEqual(counts.map((_, index) => index + 1))
  }

  async #call(deployment: Deployment, name: string, counts: number[]): Promise<void> {
    for (const { signal } = this.#stopping; !signal.aborted; await delay(100)) {
      const { endpoints } = deployment
      const pod = endpoints[this.#turn++ % endpoints.length]
      const status = pod === undefined ? 0 : await this.#post(pod, name, counts).catch(() => 0)
      this.statuses.set(status, (this.statuses.get(status) ?? 0) + 1)
    }
  }

  async #post({ url }: Pod, name: string, counts: number[]): Promise<number> {
    const headers = { 'idempotency-key': `key-${counts.length}` }
    // `fetch` leaves a listener on its signal, so each request gets its own.
    const signal = AbortSignal.any([this.#stopping.signal])
    const response = await fetch(`${url}/counters/${name}`, { method: 'POST', headers, signal })
    const body = await response.text()
    if (response.ok) counts.push(JSON.parse(body).count)
    return response.status
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort()
    await Promise.all(this.#loops)
  }
}

/** Freezes Kafka until every pod is unhealthy, and starts two more pods meanwhile. One of those is deleted at once. */
async function freezeKafka(proxy: FrameProxy, deployment: Deployment, meanwhile?: () => Promise<void>): Promise<void> {
  const running = deployment.endpoints
  const silence = proxy.silence('both')
  const [late, unwanted] = [await deployment.createPod(), await deployment.createPod()]
  for (const pod of running) await eventually(async () => (await pod.statusOf('/healthy')) === 503)
  await Promise.all(deployment.pods.map((pod) => pod.untilProbed()))
  expect(deployment.endpoints.map(({ name }) => name)).toEqual(running.map(({ name }) => name))
  await meanwhile?.()
  await unwanted.delete()
  silence.lift()
  await late.untilReady()
  expect(deployment.pods.flatMap(({ failedProbes }) => failedProbes)).toEqual([])
}

describeWithKafka('the manifests', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  async function proxied(): Promise<FrameProxy & AsyncDisposable> {
    const proxy = await startFrameProxy(cluster().bootstrap)
    return Object.assign(proxy, { [Symbol.asyncDispose]: () => proxy.close() })
  }

  function fleetAt(brokers: readonly string[], values: Record<string, string>): Deployment {
    const own = { FLEET: freshName('counters'), SECRET: randomUUID() }
    return new Deployment('fleet', { KAFKA_BROKERS: brokers.join(), ...own, ...values })
  }

  /** The role's pods, and a producer that feeds their input. */
  async function roleAt(brokers: readonly string[], values: Record<string, string>) {
    const { bootstrap } = cluster()
    const names = { ROLE: freshName('copier'), FROM_TOPIC: freshName('orders'), TO_TOPIC: freshName('copies') }
    await makeTopics(
      bootstrap,
      [names.FROM_TOPIC, names.TO_TOPIC].map((topic) => ({ topic, numPartitions: 1, replicationFactor: 1 })),
    )
    const producer = kafkaAt(bootstrap).producer()
    await producer.connect()
    const stopping = new AbortController()
    const feeding = (async () => {
      for (let n = 0; !stopping.signal.aborted; await delay(100))
        await producer.send({ topic: names.FROM_TOPIC, messages: [{ value: String(n++) }] })
    })()
    const valuesOf = async (topic: string): Promise<readonly string[]> =>
      (await readCommittedLog(bootstrap, topic))
        .filter(({ outcome }) => outcome === 'committed' || outcome === 'plain')
        .map(({ value }) => String(value))
    const deployment = new Deployment('role', { KAFKA_BROKERS: brokers.join(), ...names, ...values })
    return {
      deployment,
      async untilCopied(): Promise<void> {
        const wanted = (await valuesOf(names.FROM_TOPIC)).length + 1
        await eventually(async () => (await valuesOf(names.TO_TOPIC)).length >= wanted)
        const copies = await valuesOf(names.TO_TOPIC)
        expect(copies).toEqual((await valuesOf(names.FROM_TOPIC)).slice(0, copies.length))
      },
      async [Symbol.asyncDispose](): Promise<void> {
        stopping.abort()
        await deployment[Symbol.asyncDispose]()
        await feeding
        await producer.disconnect()
      },
    }
  }

  test.concurrent('a fleet is replaced under load, and a killed container does not wait for its lease', async () => {
    await using deployment = fleetAt(cluster().bootstrap, { ...endlessLease, ID_MS: '3600000' })
    await deployment.start()
    await using callers = new Callers(deployment)
    await callers.untilAllServed()

    callers.statuses.clear()
    await deployment.roll({ version: 'v2' })
    await callers.untilAllServed()
    tell(`responses during the rollout, by status: ${JSON.stringify(Object.fromEntries(callers.statuses))}`)
    expect([...callers.statuses.keys()]).toEqual([200])
    for (const { url } of deployment.endpoints)
      expect(await (await fetch(`${url}/version`)).json()).toEqual({ version: 'v2' })

    const killedAt = performance.now()
    await deployment.endpoints[0]?.crashAndRestart()
    await callers.untilAllServed()
    tell(`all counters were served ${Math.round(performance.now() - killedAt)} ms after kill -9`)
    expect(deployment.pods.flatMap(({ failedProbes }) => failedProbes)).toEqual([])
  })

  test.concurrent('a fleet stays in its Service while Kafka is frozen, and a new pod waits outside', async () => {
    await using proxy = await proxied()
    await using deployment = fleetAt(proxy.bootstrap, shortLease)
    await deployment.start()
    await using callers = new Callers(deployment)
    await callers.untilAllServed()
    await freezeKafka(proxy, deployment, async () => {
      for (const pod of deployment.endpoints) expect(await pod.statusOf('/version')).toBe(200)
    })
    await callers.untilAllServed()
  })

  test.concurrent('a role is replaced under load, and a killed leader does not wait for its lease', async () => {
    await using role = await roleAt(cluster().bootstrap, endlessLease)
    const { deployment } = role
    await deployment.start()
    await role.untilCopied()
    await deployment.roll()
    await role.untilCopied()
    const leader = await eventually(() => {
      const found = deployment.endpoints.find(({ program }) => program.output.includes('leading'))
      if (found === undefined) throw new Error('No new pod leads')
      return found
    })
    expect(await (await fetch(`${leader.url}/metrics`)).text()).toMatch(/^mandate_held\{role="copier.*"\} 1$/m)
    await leader.crashAndRestart()
    await role.untilCopied()
    expect(deployment.pods.flatMap(({ failedProbes }) => failedProbes)).toEqual([])
  })

  test.concurrent('the pods of a role stay ready while Kafka is frozen, and a new pod waits', async () => {
    await using proxy = await proxied()
    await using role = await roleAt(proxy.bootstrap, shortLease)
    await role.deployment.start()
    await role.untilCopied()
    await freezeKafka(proxy, role.deployment)
    await role.untilCopied()
  })
})
