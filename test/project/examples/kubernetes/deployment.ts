/**
 * Plays a manifest on processes of this machine, as the kubelet, the Deployment's controller and the Service would.
 *
 * The short form runs the hook, `minReadySeconds` and the periods of probes ten times as fast. Timeouts and the grace
 * period keep their length, so that a slow machine passes.
 */
import { networkInterfaces } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { expect } from 'vitest'
import { eventually } from '../../../support/eventually.js'
import { isLongForm } from '../../../support/form.js'
import { freePorts } from '../../../support/free-ports.js'
import { ownLoopback } from '../../../support/own-loopback.js'
import { Program } from '../../../support/program.js'
import { type Container, type Manifest, manifestOf, type Probe, proxyLagSeconds } from './manifests.js'

type Variables = Readonly<Record<string, string>>

const msPerSecond = isLongForm ? 1_000 : 100
const hasIPv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === '::1'))

export class Pod {
  readonly name: string
  readonly url: string
  /** The probes that have reached their `failureThreshold` after they had passed. */
  readonly failedProbes: string[] = []
  program: Program
  isReady = false
  isEndpoint = true
  readonly #container: Container
  readonly #graceMs: number
  readonly #start: () => Program
  #probing = new AbortController()

  constructor({ spec }: Manifest['Deployment']['template'], name: string, url: string, variables: Variables) {
    this.name = name
    this.url = url
    this.#container = spec.containers[0]
    this.#graceMs = spec.terminationGracePeriodSeconds * 1_000
    const [node, file, ...args] = this.#container.command
    expect(node).toBe('node')
    this.#start = () => new Program(`examples/kubernetes/${file}`, undefined, args, variables)
    this.program = this.#start()
    void this.#probe(this.#probing.signal)
  }

  /** The status of a GET, or 0 without a response. */
  async statusOf(path: string, timeoutMs = 60_000): Promise<number> {
    try {
      const response = await fetch(this.url + path, { signal: AbortSignal.timeout(timeoutMs) })
      await response.arrayBuffer()
      return response.status
    } catch {
      return 0
    }
  }

  async untilReady(): Promise<void> {
    const { program } = this
    await Promise.race([eventually(() => this.isReady), program.ended])
    expect(this.isReady, program.output).toBe(true)
  }

  /** Resolves when the pod has responded to its liveness probe, and then as often as makes any probe fail. */
  async untilProbed(): Promise<void> {
    const { livenessProbe, readinessProbe } = this.#container
    await eventually(() => this.#passes(livenessProbe))
    const seconds = [livenessProbe, readinessProbe].map((probe) => (probe.failureThreshold + 1) * probe.periodSeconds)
    await delay(Math.max(...seconds) * msPerSecond)
  }

  /** Kills the container. The pod keeps its name and its address. */
  async crashAndRestart(): Promise<void> {
    await this.kill()
    this.#probing = new AbortController()
    this.program = this.#start()
    void this.#probe(this.#probing.signal)
    await this.untilReady()
  }

  /** Runs the hook, sends SIGTERM, and expects the exit code 0 within the grace period. */
  async delete(): Promise<void> {
    this.#probing.abort()
    const graceEnd = setTimeout(() => this.program.signal('SIGKILL'), this.#graceMs)
    const removed = delay(proxyLagSeconds * msPerSecond).then(() => {
      this.isEndpoint = false
    })
    await delay((this.#container.lifecycle?.preStop.sleep.seconds ?? 0) * msPerSecond)
    this.program.signal('SIGTERM')
    const [code] = await Promise.all([this.program.ended, removed])
    clearTimeout(graceEnd)
    expect(code, this.program.output).toBe(0)
  }

  async kill(): Promise<void> {
    this.#probing.abort()
    this.isReady = false
    await this.program.end()
  }

  async #passes({ httpGet, timeoutSeconds }: Probe): Promise<boolean> {
    const status = await this.statusOf(httpGet.path, timeoutSeconds * 1_000)
    return status >= 200 && status < 400
  }

  async #probe(signal: AbortSignal): Promise<void> {
    const { startupProbe, livenessProbe, readinessProbe } = this.#container
    while (!signal.aborted && !(await this.#passes(startupProbe))) await delay(startupProbe.periodSeconds * msPerSecond)
    void this.#repeat(livenessProbe, signal, (isUp) => {
      if (!isUp) this.failedProbes.push('liveness')
    })
    void this.#repeat(readinessProbe, signal, (isUp) => {
      if (this.isReady && !isUp) this.failedProbes.push('readiness')
      this.isReady = isUp
    })
  }

  async #repeat(probe: Probe, signal: AbortSignal, report: (isUp: boolean) => void): Promise<void> {
    for (let failures = 0; !signal.aborted; await delay(probe.periodSeconds * msPerSecond)) {
      failures = (await this.#passes(probe)) ? 0 : failures + 1
      if (!signal.aborted && (failures === 0 || failures >= probe.failureThreshold)) report(failures === 0)
    }
  }
}

export class Deployment implements AsyncDisposable {
  /** Every pod that was created, the deleted ones too. */
  readonly pods: Pod[] = []
  readonly #spec: Manifest['Deployment']
  readonly #values: Variables
  #created = 0

  /** `values` replace those of the manifest. They set no variable that the manifest lacks. */
  constructor(name: string, values: Variables & { readonly KAFKA_BROKERS: string }) {
    this.#spec = manifestOf(name).Deployment
    this.#values = values
    const names = this.#spec.template.spec.containers[0].env.map((variable) => variable.name)
    expect(names).toEqual(expect.arrayContaining(Object.keys(values)))
  }

  /** The pods to which the Service sends requests. */
  get endpoints(): readonly Pod[] {
    return this.pods.filter(({ isReady, isEndpoint }) => isReady && isEndpoint)
  }

  async start(): Promise<void> {
    const pods = await Promise.all(Array.from({ length: this.#spec.replicas }, () => this.createPod()))
    await Promise.all(pods.map((pod) => pod.untilReady()))
  }

  /** Every second pod has an IPv6 address, if this machine has one. */
  async createPod(labels: Variables = {}): Promise<Pod> {
    const { template } = this.#spec
    const number = this.#created++
    const name = `${template.metadata.labels.app}-${number}`
    const ip = hasIPv6 && number % 2 === 1 ? '::1' : ownLoopback()
    const [port = '', callPort = ''] = (await freePorts(2)).map(String)
    const fields = new Map([
      ['metadata.name', name],
      ['status.podIP', ip],
    ])
    for (const [label, value] of Object.entries({ ...template.metadata.labels, ...labels }))
      fields.set(`metadata.labels['${label}']`, value)
    const values: Variables = { ...this.#values, PORT: port, CALL_PORT: callPort }
    const variables = template.spec.containers[0].env.map(({ name: variable, value, valueFrom }) => {
      const text = values[variable] ?? value ?? fields.get(valueFrom?.fieldRef?.fieldPath ?? '')
      if (text === undefined) throw new Error(`The manifest gives ${variable} no value`)
      return [variable, text]
    })
    const pod = new Pod(template, name, `http://${ip === '::1' ? '[::1]' : ip}:${port}`, Object.fromEntries(variables))
    this.pods.push(pod)
    return pod
  }

  /** Replaces every pod. As Kubernetes does, it creates the next pod while the last one is still terminating. */
  async roll(labels: Variables = {}): Promise<void> {
    expect(this.#spec.strategy.rollingUpdate).toEqual({ maxSurge: 1, maxUnavailable: 0 })
    const deletions: Promise<unknown>[] = []
    for (const old of this.endpoints) {
      await (await this.createPod(labels)).untilReady()
      await delay(this.#spec.minReadySeconds * msPerSecond)
      deletions.push(old.delete().catch((error: unknown) => error))
    }
    expect((await Promise.all(deletions)).filter((error) => error !== undefined)).toEqual([])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.pods.map((pod) => pod.kill()))
  }
}
