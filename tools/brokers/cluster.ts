/**
 * Starts a real Kafka of one or three nodes, combined KRaft nodes or brokers beside one ZooKeeper, on free loopback ports
 * and in data folders of its own, and kills, pauses, resumes, stops and restarts single nodes.
 *
 * Whatever it starts ends at `stop()` or with this process. It uses no shell and never repeats a failed start.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { withSignal } from '../../src/base/linked-signal.js'
import { freePorts } from '../../test/support/free-ports.js'
import { type KafkaArtifacts, kafkaArtifacts } from './artifacts.js'
import { startDelayingProxy } from './delaying-proxy.js'
import { internalPartitions, untilBrokersKnown, untilCoordinatorsReady } from './ready.js'
import { ServerProcess } from './server-process.js'
import { isKafkaBefore, type KafkaKind, resolveKind } from './versions.js'
import { ZooKeeperProcess } from './zookeeper.js'

export type { KafkaKind, TransactionVersion } from './versions.js'

export interface KafkaClusterOptions extends KafkaKind {
  /** Broker settings by Kafka's names, over the harness's own. Give those of KRaft: see `forZooKeeper`. */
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
  /** Whether the brokers keep the JVM's default compilers, collector and heap, for measuring. Default: they start quickly instead. */
  readonly hasJvmDefaults?: boolean
  /** Whole ms that a proxy in this process adds to each round trip between two brokers. Clients and controllers are not delayed. */
  readonly delayMs?: number | undefined
  /** 16 bytes in URL-safe base64, for KRaft. Default: one id for all clusters. */
  readonly clusterId?: string
  /** The data folder of a stopped node, as a `.tar.gz`. The node starts on an unpacked copy. For one node of KRaft. */
  readonly packedData?: string | undefined
  /**
   * Starts only the first node, which is then the only controller, and leaves Kafka's own topics uncreated. `start` of a
   * further node resolves once the cluster has the brokers for those topics.
   */
  readonly startsFirstOnly?: boolean
  /** Gives the start up. */
  readonly signal?: AbortSignal
}

/** One node of a running cluster. Its port stays the same through restarts. */
export interface KafkaNode {
  readonly id: number
  readonly port: number
  /** Port of the SASL listener; undefined without `saslUsers`. */
  readonly saslPort: number | undefined
  /** Its `log.dirs`. */
  readonly dataFolder: string
  /** Of the running process, or of the last one. */
  readonly pid: number
  /** All that it has logged. */
  log(): string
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
  /** What it really runs. */
  readonly kind: Required<KafkaKind>
  /** `host:port` of every node, in the order of their ids, which begin with 1. */
  readonly bootstrap: readonly string[]
  readonly nodes: readonly KafkaNode[]
  /** Kills every node and removes its data. */
  stop(): Promise<void>
}

/**
 * Starts a cluster and resolves when it can be used (see ready.ts). Rejects, with the tail of the broker's log, when a node
 * ends or does not get ready; then nothing is left running.
 */
export async function startCluster(options: KafkaClusterOptions): Promise<KafkaCluster> {
  const needsZooKeeper = options.saslUsers !== undefined && isKafkaBefore('3.5', options.kafkaVersion)
  // KRaft has no SCRAM before 3.5.
  const kind = resolveKind(needsZooKeeper ? { ...options, zooKeeper: true } : options)
  const artifacts = await kafkaArtifacts(kind.kafkaVersion)
  const folder = mkdtempSync(join(tmpdir(), `mandate-kafka-${process.pid}-`))
  const ports = await freePorts(options.nodes * 3)
  const replicationPorts = options.delayMs === undefined ? [] : await freePorts(options.nodes * 2)
  const ids = Array.from({ length: options.nodes }, (_, index) => index + 1)
  const portsOf = (index: number): BrokerPorts => {
    const [port = 0, controller = 0, sasl = 0] = ports.slice(index * 3)
    const [own, proxy] = replicationPorts.slice(index * 2)
    const replication = own === undefined || proxy === undefined ? undefined : { own, proxy }
    return { port, controller, sasl: options.saslUsers === undefined ? undefined : sasl, replication }
  }
  const started = options.startsFirstOnly ? ids.slice(0, 1) : ids
  const voters = started.map((id, index) => `${id}@127.0.0.1:${portsOf(index).controller}`).join(',')
  const zooKeeper = kind.zooKeeper
    ? new ZooKeeperProcess(portsOf(0).controller, join(folder, 'zookeeper'), artifacts)
    : undefined
  const feature = isKafkaBefore('4.0', kind.kafkaVersion)
    ? []
    : ['--feature', `transaction.version=${kind.transactionVersion}`]
  const nodes = ids.map((id, index) => {
    const combined = {
      ...commonSettings(options, voters),
      ...nodeSettings(id, portsOf(index), join(folder, `${id}`, 'data'), options),
      ...saslSettings(options),
      ...options.overrides,
    }
    const settings = started.includes(id) ? combined : withoutController(combined)
    return new BrokerProcess({
      id,
      ports: portsOf(index),
      folder: join(folder, `${id}`),
      artifacts,
      jvmArguments: options.jvmArguments ?? [],
      hasJvmDefaults: options.hasJvmDefaults ?? false,
      settings: zooKeeper === undefined ? settings : forZooKeeper(settings, zooKeeper.port),
      formatArguments: ['-t', options.clusterId ?? defaultClusterId, ...feature, ...scramUsers(options.saslUsers)],
      packedData: options.packedData,
      zooKeeper,
    })
  })
  const bootstrap = nodes.map((node) => `127.0.0.1:${node.port}`)
  const closeProxies: (() => Promise<void>)[] = []
  const stop = async (): Promise<void> => {
    await Promise.all(closeProxies.map((close) => close()))
    await Promise.all([...nodes, zooKeeper].map(async (server) => await server?.kill()))
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
  }
  const launch = async (): Promise<void> => {
    await zooKeeper?.launch(options.saslUsers)
    options.signal?.throwIfAborted()
    await Promise.all(
      nodes
        .filter(({ id }) => started.includes(id))
        .map((node) => node.launch((signal) => untilBrokersKnown(`127.0.0.1:${node.port}`, started, signal))),
    )
    if (options.startsFirstOnly) return
    await Promise.all(
      nodes.map((node) => node.watch((signal) => untilCoordinatorsReady(`127.0.0.1:${node.port}`, signal))),
    )
  }
  try {
    for (const [index, brokerId] of ids.entries()) {
      const { replication } = portsOf(index)
      if (replication === undefined) continue
      const proxy = {
        port: replication.proxy,
        brokerPort: replication.own,
        brokerId,
        roundTripMs: options.delayMs ?? 0,
      }
      closeProxies.push(await startDelayingProxy(proxy))
    }
    await withSignal(launch(), options.signal)
  } catch (error) {
    await stop()
    throw error
  }
  return { kind, bootstrap, nodes, stop }
}

function withoutController(settings: Readonly<Record<string, string>>): Record<string, string> {
  return { ...settings, 'process.roles': 'broker', listeners: settings.listeners?.replace(/,CONTROLLER:.*/, '') ?? '' }
}

/** The settings of a KRaft node, translated for a broker beside ZooKeeper. */
function forZooKeeper(settings: Readonly<Record<string, string>>, port: number): Record<string, string> {
  const { 'node.id': id = '', listeners = '', 'authorizer.class.name': authorizer } = settings
  const ofKRaft = /^(node\.id|process\.roles|controller\.(quorum|listener)\.)/
  return {
    'zookeeper.connect': `127.0.0.1:${port}`,
    'zookeeper.connection.timeout.ms': '120000',
    // KRaft's default, so that a silent broker is dropped as soon in both modes.
    'zookeeper.session.timeout.ms': settings['broker.session.timeout.ms'] ?? '9000',
    ...Object.fromEntries(Object.entries(settings).filter(([name]) => !ofKRaft.test(name))),
    'broker.id': id,
    listeners: listeners.replace(/,CONTROLLER:.*/, ''),
    ...(authorizer?.endsWith('.StandardAuthorizer') && {
      'authorizer.class.name': 'kafka.security.authorizer.AclAuthorizer',
    }),
  }
}

function commonSettings({ nodes, tlsKeystore, delayMs }: KafkaClusterOptions, voters: string): Record<string, string> {
  const minimumInSync = nodes === 1 ? '1' : '2'
  return {
    'process.roles': 'broker,controller',
    'controller.quorum.voters': voters,
    'controller.listener.names': 'CONTROLLER',
    'inter.broker.listener.name': delayMs === undefined ? 'PLAINTEXT' : 'REPLICATION',
    'listener.security.protocol.map': `CONTROLLER:PLAINTEXT,REPLICATION:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL:SASL_${tlsKeystore === undefined ? 'PLAINTEXT' : 'SSL'}`,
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
    // The cleaner clears this buffer for each partition that it cleans. The default of 128 MB is also a quarter of the heap.
    'log.cleaner.dedupe.buffer.size': '2097152',
  }
}

interface BrokerPorts {
  readonly port: number
  readonly controller: number
  readonly sasl: number | undefined
  /** The listener for other brokers, and the proxy by which they reach it. */
  readonly replication: { readonly own: number; readonly proxy: number } | undefined
}

function nodeSettings(
  id: number,
  ports: BrokerPorts,
  dataFolder: string,
  { advertisedSaslPort = ports.sasl, moreListeners = [] }: KafkaClusterOptions,
): Record<string, string> {
  const listeners = (saslPort: number | undefined, replicationPort: number | undefined): string[] => [
    `PLAINTEXT://127.0.0.1:${ports.port}`,
    ...(saslPort === undefined ? [] : [`SASL://127.0.0.1:${saslPort}`]),
    ...(replicationPort === undefined ? [] : [`REPLICATION://127.0.0.1:${replicationPort}`]),
    ...moreListeners,
  ]
  return {
    'node.id': `${id}`,
    listeners: [...listeners(ports.sasl, ports.replication?.own), `CONTROLLER://127.0.0.1:${ports.controller}`].join(
      ',',
    ),
    'advertised.listeners': listeners(advertisedSaslPort, ports.replication?.proxy).join(','),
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
    ...(tlsKeystore === undefined ? {} : keystoreSettings('sasl', tlsKeystore)),
  }
}

/** Gives a listener the key and certificate of a PEM file as text, because Kafka 3.0 wants a password for a file. */
export function keystoreSettings(listener: string, path: string): Record<string, string> {
  const pem = readFileSync(path, 'utf8').replaceAll('\n', '\\n')
  const prefix = `listener.name.${listener}.ssl.keystore`
  return { [`${prefix}.type`]: 'PEM', [`${prefix}.key`]: pem, [`${prefix}.certificate.chain`]: pem }
}

/** KRaft keeps the credentials of SCRAM in its own metadata, so they are there before the first start. */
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
  readonly hasJvmDefaults: boolean
  readonly settings: Readonly<Record<string, string>>
  /** Arguments of StorageTool beside the file of settings. */
  readonly formatArguments: readonly string[]
  readonly packedData: string | undefined
  readonly zooKeeper: ZooKeeperProcess | undefined
}

const defaultClusterId = 'bWFuZGF0ZS1jbHVzdGVyLQ'

class BrokerProcess extends ServerProcess implements KafkaNode {
  readonly id: number
  readonly port: number
  readonly saslPort: number | undefined
  readonly dataFolder: string
  readonly #options: BrokerOptions
  /** Whether the data folder is still to be formatted or unpacked. */
  #lacksData: boolean

  constructor(options: BrokerOptions) {
    const heap = options.hasJvmDefaults ? [] : ['-Xms256m', '-Xmx512m']
    super({ ...options, name: `Broker ${options.id}`, jvmArguments: [...heap, ...options.jvmArguments] })
    this.id = options.id
    this.port = options.ports.port
    this.saslPort = options.ports.sasl
    this.dataFolder = options.settings['log.dirs'] ?? ''
    this.#options = options
    this.#lacksData = options.zooKeeper === undefined
  }

  /** Starts the process, formatting or unpacking its data folder the first time, and resolves when `ready` does. */
  async launch(ready: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const { folder, settings, formatArguments, packedData } = this.#options
    const properties = join(folder, 'server.properties')
    writeFileSync(
      properties,
      Object.entries(settings)
        .map(([name, value]) => `${name}=${value}\n`)
        .join(''),
    )
    if (this.#lacksData && packedData !== undefined) {
      mkdirSync(this.dataFolder)
      execFileSync('tar', ['-xzf', packedData, '-C', this.dataFolder])
      this.#lacksData = false
    }
    const format = this.#lacksData ? ['format', '-c', properties, ...formatArguments] : []
    this.#lacksData = false
    this.spawn(['BrokerUnderWatch', properties, folder, ...format])
    await this.watch(ready)
  }

  async start(): Promise<void> {
    if (!this.isRunning) await this.#options.zooKeeper?.untilUnregistered(this.id)
    await this.launch(async (signal) => {
      await untilBrokersKnown(`127.0.0.1:${this.port}`, [this.id], signal)
      await untilCoordinatorsReady(`127.0.0.1:${this.port}`, signal)
    })
  }
}
