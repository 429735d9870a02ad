/**
 * Starts a real Kafka of one or three combined KRaft nodes on free loopback ports and in data folders of its own, and
 * kills, pauses, resumes, stops and restarts single nodes.
 *
 * Whatever it starts ends with it: at `stop()`, when this process exits or is interrupted, and, because each broker
 * watches its standard input, even when this process is killed. It uses no shell and never repeats a failed start.
 */
import type { ChildProcess } from 'node:child_process'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { withSignal } from '../../src/base/linked-signal.js'
import { freePorts } from '../support/free-ports.js'
import type { KafkaArtifacts } from './artifacts.js'
import { defaultKafkaVersion, javaArguments, kafkaArtifacts } from './artifacts.js'
import { internalPartitions, untilBrokersKnown, untilCoordinatorsReady } from './ready.js'

export type TransactionVersion = 0 | 2

/** What sets one cluster apart from another. */
export interface KafkaKind {
  readonly nodes: 1 | 3
  /** The finalized level of the feature `transaction.version` (KIP-890). */
  readonly transactionVersion: TransactionVersion
  /** Default: `defaultKafkaVersion`. Before 4.0 only transaction version 0 exists. */
  readonly kafkaVersion?: string
}

export interface KafkaClusterOptions extends KafkaKind {
  /** Broker settings by Kafka's names, over the harness's own. */
  readonly overrides?: Readonly<Record<string, string>>
  /**
   * Users and their passwords: opens a second listener on each node, `saslPort`, that takes them by SASL (PLAIN and SCRAM-SHA-256).
   * Its settings go by `listener.name.sasl.` in `overrides`, such as `plain.connections.max.reauth.ms`.
   */
  readonly saslUsers?: Readonly<Record<string, string>>
  /** The key and certificate of `saslPort`, a PEM file with both: it speaks TLS. Default: it does not. */
  readonly tlsKeystore?: string
  /** The port by which clients are told to reach `saslPort`, such as that of a proxy. For clusters of one node. Default: its own. */
  readonly advertisedSaslPort?: number
  /** Further listeners, such as `SSL://127.0.0.1:9093`. For clusters of one node. */
  readonly moreListeners?: readonly string[]
  /** Further arguments of `java`. */
  readonly jvmArguments?: readonly string[]
  /** Gives the start up. */
  readonly signal?: AbortSignal
}

/** One node of a running cluster. Its port stays the same through restarts. */
export interface KafkaNode {
  readonly id: number
  readonly port: number
  /** Port of the SASL listener; undefined without `saslUsers`. */
  readonly saslPort: number | undefined
  /** Of the running process, or of the last one. */
  readonly pid: number
  /** SIGKILL; resolves when the process is gone. */
  kill(): Promise<void>
  /** SIGSTOP; resolves when the process stands still. */
  pause(): Promise<void>
  /** SIGCONT. */
  resume(): Promise<void>
  /** SIGTERM, a controlled shutdown; resolves when the process is gone, which is enforced after 30 s. */
  stop(): Promise<void>
  /** Starts a killed or stopped node on the data it had; resolves when it is registered again. */
  start(): Promise<void>
}

/** A running cluster. */
export interface KafkaCluster {
  readonly kind: KafkaKind
  /** `host:port` of every node, in the order of their ids, which begin with 1. */
  readonly bootstrap: readonly string[]
  readonly nodes: readonly KafkaNode[]
  /** Kills every node and removes its data. */
  stop(): Promise<void>
}

const readyMs = 480_000
const controlledShutdownMs = 30_000
const logTailLines = 40

/**
 * Starts a cluster and resolves when it can be used (see ready.ts). Rejects, with the tail of the broker's log, when a node
 * ends or is not ready within two minutes; then nothing is left running.
 */
export async function startCluster(options: KafkaClusterOptions): Promise<KafkaCluster> {
  const version = options.kafkaVersion ?? defaultKafkaVersion
  const featureExists = Number(version.split('.')[0]) >= 4
  if (options.transactionVersion !== 0 && !featureExists) {
    throw new Error(
      `Kafka ${version} has no transaction.version ${options.transactionVersion}; ask for 0, or for 4.0 or newer`,
    )
  }
  const artifacts = await kafkaArtifacts(version)
  const folder = mkdtempSync(join(tmpdir(), `mandate-kafka-${process.pid}-`))
  const ports = await freePorts(options.nodes * 3)
  const ids = Array.from({ length: options.nodes }, (_, index) => index + 1)
  const portsOf = (index: number): BrokerPorts => {
    const [port = 0, controller = 0, sasl = 0] = ports.slice(index * 3)
    return { port, controller, sasl: options.saslUsers === undefined ? undefined : sasl }
  }
  const voters = ids.map((id, index) => `${id}@127.0.0.1:${portsOf(index).controller}`).join(',')
  const feature = featureExists ? ['--feature', `transaction.version=${options.transactionVersion}`] : []
  const formatArguments = [...feature, ...scramUsers(options.saslUsers)]
  const nodes = ids.map((id, index) => {
    const settings = {
      ...commonSettings(options, voters),
      ...nodeSettings(id, portsOf(index), join(folder, `${id}`, 'data'), options),
      ...saslSettings(options),
      ...options.overrides,
    }
    return new BrokerProcess({
      id,
      ports: portsOf(index),
      folder: join(folder, `${id}`),
      artifacts,
      jvmArguments: options.jvmArguments ?? [],
      settings,
      formatArguments,
    })
  })
  const bootstrap = nodes.map((node) => `127.0.0.1:${node.port}`)
  const stop = async (): Promise<void> => {
    await Promise.all(nodes.map((node) => node.kill()))
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
  }
  const launch = async (): Promise<void> => {
    await Promise.all(
      nodes.map((node) => node.launch((signal) => untilBrokersKnown(`127.0.0.1:${node.port}`, ids, signal))),
    )
    await Promise.all(
      nodes.map((node) => node.watch((signal) => untilCoordinatorsReady(`127.0.0.1:${node.port}`, signal))),
    )
  }
  try {
    await withSignal(launch(), options.signal)
  } catch (error) {
    await stop()
    throw error
  }
  return {
    kind: { nodes: options.nodes, transactionVersion: options.transactionVersion, kafkaVersion: version },
    bootstrap,
    nodes,
    stop,
  }
}

function commonSettings({ nodes, tlsKeystore }: KafkaClusterOptions, voters: string): Record<string, string> {
  const minimumInSync = nodes === 1 ? '1' : '2'
  return {
    'process.roles': 'broker,controller',
    'controller.quorum.voters': voters,
    'controller.listener.names': 'CONTROLLER',
    'inter.broker.listener.name': 'PLAINTEXT',
    'listener.security.protocol.map': `CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL:SASL_${tlsKeystore === undefined ? 'PLAINTEXT' : 'SSL'}`,
    'default.replication.factor': `${nodes}`,
    'offsets.topic.num.partitions': `${internalPartitions}`,
    'offsets.topic.replication.factor': `${nodes}`,
    'transaction.state.log.num.partitions': `${internalPartitions}`,
    'transaction.state.log.replication.factor': `${nodes}`,
    'transaction.state.log.min.isr': minimumInSync,
    'share.coordinator.state.topic.replication.factor': `${nodes}`,
    'share.coordinator.state.topic.min.isr': minimumInSync,
    // Kafka looks every 10 s, so a transaction of a 3 s lease would outlive its timeout by three leases.
    'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
    'group.initial.rebalance.delay.ms': '0',
  }
}

interface BrokerPorts {
  readonly port: number
  readonly controller: number
  readonly sasl: number | undefined
}

function nodeSettings(
  id: number,
  ports: BrokerPorts,
  dataFolder: string,
  { advertisedSaslPort = ports.sasl, moreListeners = [] }: KafkaClusterOptions,
): Record<string, string> {
  const clients = (saslPort: number | undefined): string[] => [
    `PLAINTEXT://127.0.0.1:${ports.port}`,
    ...(saslPort === undefined ? [] : [`SASL://127.0.0.1:${saslPort}`]),
    ...moreListeners,
  ]
  return {
    'node.id': `${id}`,
    listeners: [...clients(ports.sasl), `CONTROLLER://127.0.0.1:${ports.controller}`].join(','),
    'advertised.listeners': clients(advertisedSaslPort).join(','),
    'log.dirs': dataFolder,
  }
}

const securityModules = 'org.apache.kafka.common.security'

function saslSettings({ saslUsers, tlsKeystore }: KafkaClusterOptions): Record<string, string> {
  if (saslUsers === undefined) return {}
  const entries = Object.entries(saslUsers).map(([name, password]) => `user_${name}="${password}"`)
  return {
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
    'listener.name.sasl.plain.sasl.jaas.config': `${securityModules}.plain.PlainLoginModule required ${entries.join(' ')};`,
    'listener.name.sasl.scram-sha-256.sasl.jaas.config': `${securityModules}.scram.ScramLoginModule required;`,
    'listener.name.sasl.scram-sha-512.sasl.jaas.config': `${securityModules}.scram.ScramLoginModule required;`,
    ...(tlsKeystore === undefined
      ? {}
      : { 'listener.name.sasl.ssl.keystore.type': 'PEM', 'listener.name.sasl.ssl.keystore.location': tlsKeystore }),
  }
}

/** Kafka keeps the credentials of SCRAM in its own metadata, so they are there before the first start. */
function scramUsers(users: Readonly<Record<string, string>> = {}): readonly string[] {
  return Object.entries(users).flatMap(([name, password]) =>
    [256, 512].flatMap((bits) => ['--add-scram', `SCRAM-SHA-${bits}=[name="${name}",password="${password}"]`]),
  )
}

interface BrokerOptions {
  readonly id: number
  readonly ports: BrokerPorts
  readonly folder: string
  readonly artifacts: KafkaArtifacts
  readonly jvmArguments: readonly string[]
  readonly settings: Readonly<Record<string, string>>
  /** Arguments of StorageTool beside those that name the cluster. */
  readonly formatArguments: readonly string[]
}

/** Any value does, as long as all nodes of a cluster have it: 16 bytes in URL-safe base64. */
const clusterId = 'bWFuZGF0ZS1jbHVzdGVyLQ'

class BrokerProcess implements KafkaNode {
  readonly id: number
  readonly port: number
  readonly saslPort: number | undefined
  readonly #options: BrokerOptions
  readonly #logPath: string
  #child: ChildProcess | undefined
  #gone: Promise<unknown> = Promise.resolve()
  #formatted = false

  constructor(options: BrokerOptions) {
    this.id = options.id
    this.port = options.ports.port
    this.saslPort = options.ports.sasl
    this.#options = options
    this.#logPath = join(options.folder, 'broker.log')
  }

  get pid(): number {
    return this.#child?.pid ?? 0
  }

  get #running(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null
  }

  /** Starts the process, formatting its data folder the first time, and resolves when `ready` does. */
  async launch(ready: (signal: AbortSignal) => Promise<void>): Promise<void> {
    if (this.#running) throw new Error(`Broker ${this.id} is running already (pid ${this.pid})`)
    const { folder, artifacts, jvmArguments, settings, formatArguments } = this.#options
    mkdirSync(folder, { recursive: true })
    const properties = join(folder, 'server.properties')
    writeFileSync(
      properties,
      Object.entries(settings)
        .map(([name, value]) => `${name}=${value}\n`)
        .join(''),
    )
    const format = this.#formatted ? [] : ['format', '-t', clusterId, '-c', properties, ...formatArguments]
    this.#formatted = true
    const log = openSync(this.#logPath, 'a')
    const child = spawn(
      artifacts.java,
      [
        '-Xms256m',
        '-Xmx512m',
        ...jvmArguments,
        '-Dorg.slf4j.simpleLogger.showDateTime=true',
        ...javaArguments(artifacts),
        'BrokerUnderWatch',
        properties,
        folder,
        ...format,
      ],
      { stdio: ['pipe', log, log] },
    )
    closeSync(log)
    this.#child = child
    this.#gone = once(child, 'exit').finally(() => running.delete(child))
    running.add(child)
    endWithThisProcess()
    await this.watch(ready)
  }

  /** Resolves when `ready` does; rejects with the log's tail as soon as the process ends, or after two minutes. */
  async watch(ready: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const ended = new AbortController()
    const timeout = AbortSignal.timeout(readyMs)
    void this.#gone.then(
      () => ended.abort(new Error('the process has ended')),
      (error: unknown) => ended.abort(error),
    )
    try {
      await ready(AbortSignal.any([ended.signal, timeout]))
    } catch (error) {
      throw new Error(`Broker ${this.id} did not get ready. Its log ends:\n${this.#logTail()}`, { cause: error })
    }
  }

  async start(): Promise<void> {
    await this.launch(async (signal) => {
      await untilBrokersKnown(`127.0.0.1:${this.port}`, [this.id], signal)
      await untilCoordinatorsReady(`127.0.0.1:${this.port}`, signal)
    })
  }

  async kill(): Promise<void> {
    await this.#end('SIGKILL')
  }

  async stop(): Promise<void> {
    const enforce = setTimeout(() => this.#child?.kill('SIGKILL'), controlledShutdownMs)
    try {
      await this.#end('SIGTERM')
    } finally {
      clearTimeout(enforce)
    }
  }

  async pause(): Promise<void> {
    this.#signal('SIGSTOP')
    // Until the system has stopped it, it may still answer; where there is no /proc nobody can tell.
    const stat = `/proc/${this.pid}/stat`
    while (existsSync(stat) && !readFileSync(stat, 'utf8').includes(') T ')) await delay(1)
  }

  async resume(): Promise<void> {
    this.#signal('SIGCONT')
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    if (this.#running) this.#child?.kill(signal)
    await this.#gone
  }

  #signal(signal: NodeJS.Signals): void {
    if (!this.#running) throw new Error(`Broker ${this.id} is not running, so it cannot take ${signal}`)
    this.#child?.kill(signal)
  }

  #logTail(): string {
    return readFileSync(this.#logPath, 'utf8').trimEnd().split('\n').slice(-logTailLines).join('\n')
  }
}

const running = new Set<ChildProcess>()
let armed = false

/** Ends every broker with this process, paused ones included, which cannot see the end of their input. */
function endWithThisProcess(): void {
  if (armed) return
  armed = true
  const endAll = (): void => {
    for (const child of running) child.kill('SIGKILL')
  }
  process.once('exit', endAll)
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.once(signal, () => {
      // A program with a handler of its own decides about its end; without one the signal keeps its meaning.
      if (process.listenerCount(signal) > 0) return
      endAll()
      process.kill(process.pid, signal)
    })
  }
}
