/**
 * The world of one seed of a fleet: a cluster in memory, and members that want the same entities.
 *
 * It does what it is told and judges nothing.
 */
import { type Deferred, deferred } from '../../../../src/base/deferred.js'
import { partitionShard } from '../../../../src/format/fleet/names.js'
import { encodeLayout, partitionsKey, placementKey, placementValue } from '../../../../src/format/fleet/state.js'
import { fleetPartitions } from '../../../../src/format/fleet/topic.js'
import { keyPartition } from '../../../../src/format/partition.js'
import { CoordinationClient } from '../../../../src/index.js'
import { ManualClock } from '../../../../src/testing/clock.js'
import { MemoryCluster } from '../../../../src/testing/memory/cluster.js'
import { MemoryConnection } from '../../../../src/testing/memory/connection.js'
import type { ServedOutcome, ServedRequest, ServingCluster } from '../../../../src/testing/memory/served.js'
import { seededRandom } from '../../../../src/testing/seeded-random.js'
import { SimulatedProcess } from '../../../support/simulated-process.js'
import { BrokerClocks } from '../broker-clocks.js'
import { Counts } from '../counts.js'
import { LogCopy } from '../log-copy.js'
import { SimulatedNetwork } from '../simulated-network.js'
import { LostRecords, withoutErasureOfTimers, withoutStateTopicId } from './altered-responses.js'
import { Calling } from './calls/calling.js'
import { ServingLife } from './calls/life.js'
import type { Version } from './codecs.js'
import { Denials } from './denials.js'
import { judgeNotices } from './exits.js'
import type { FleetHistory } from './history.js'
import { Ledger } from './ledger.js'
import { FleetLife } from './life.js'
import { Transactions } from './lifecycle/transactions.js'
import {
  coordinationTopic,
  dataTopic,
  effectsTopic,
  fleetPartition,
  fleetTopic,
  isPollOfState,
  stateTopic,
} from './names.js'
import type { Release } from './retries/history.js'
import { DispatcherLife } from './retries/life.js'
import type { Vice } from './vices.js'

const ignore = (): void => undefined

export function pickerOf(random: () => number): <T>(...choices: readonly T[]) => T {
  return <T>(...choices: readonly T[]): T => choices[Math.floor(random() * choices.length)] as T
}

export type Host = Pick<FleetLife, 'client' | 'process' | 'network'>

export type FleetKind = 'fleet' | 'durable' | 'partition' | 'messages' | 'lifecycle' | 'calls' | 'retries'

export interface FleetSetting {
  readonly seed: number
  /** The users call `update` in place of `send`. */
  readonly isDurable: boolean
  readonly brokers: 1 | 3
  readonly transactionVersion: 0 | 2
  readonly members: number
  readonly entities: number
  readonly leaseMs: number
  readonly requestTimeoutMs: number
  readonly faultMs: number
  readonly faults: number
  /** The longest time that a commit marker may take. */
  readonly markerMs: number
  /** How late the first process reads the fleet's log, until a fault changes that. Stale views make claims collide. */
  readonly lateReaderMs: number
  readonly placement: 'count' | 'here' | 'partition'
  readonly idleMs: number
  /** The longest time between two requests to one process. */
  readonly requestMs: number
  /** The longest time for which a request keeps its handle after a write. */
  readonly holdMs: number
  /** The short ones end while an update waits for a slow function, a load or a commit. */
  readonly idMs: number
  /** Each process runs one of these. */
  readonly versions: readonly Version[]
  /** 0 unless the fleet is durable. */
  readonly statePartitions: number
  /** The fleet has `start` and `finish`. */
  readonly hasHooks: boolean
  /** Members set `exitNotice`, and a process exits where it would be killed. */
  readonly hasExits: boolean
  /** The chance that a `finish` hangs, until `hangsEnd`. */
  readonly hangs?: number
  readonly cacheBytes?: number | undefined
  readonly concurrency?: number | undefined
  /** How late each process reads the state topic, until a fault changes that. */
  readonly lateIndexMs?: number
  /** The newcomer after the faults cannot read ahead. */
  readonly isNewcomerBlind?: boolean
  /** What sends messages besides updates and `receive`. */
  readonly feeder?: 'role' | 'shard'
  /** The chance that `receive` throws for good on a message. */
  readonly badLetters?: number
  /** The first process has no `receive`. */
  readonly isFirstDeaf?: boolean
  /** Until the faults are over, every second process plants old data. */
  readonly hasOldData?: boolean
  /** How far the wall clock of every second process is ahead. */
  readonly wallAheadMs?: number
  /** The state topic has gained a partition since its count was stored. */
  readonly hasGrown?: boolean
  /** After the faults, more timers fall due at once than a member may receive. */
  readonly hasFlood?: boolean
  /** Set in a hostile world, where functions have vices by chance. After the faults, many entities have this one. */
  readonly siege?: Vice | undefined
  /** Until the faults are over, processes take these numbers of migrations in turn. */
  readonly shapes?: readonly number[]
  /** Until the faults are over, the last migration of the newest shape throws. */
  readonly isNewestBroken?: boolean
  /** `receive` never returns a promise. */
  readonly isSynchronous?: boolean
  /** The number of processes that call entities and own none. */
  readonly outsiders?: number
  /** The chance that the request or the response of a call is lost or late. */
  readonly mishaps?: number
  /** Without it, members publish tokens. */
  readonly secret?: string | undefined
  /** The pauses of the retry policy, and whether it has a `giveUp`. */
  readonly pausesMs?: readonly number[]
  readonly givesUp?: boolean
  /** Until the faults are over, each process runs one of these. */
  readonly releases?: readonly Release[]
  /** Methods set a field that `down` drops. */
  readonly hasNotes?: boolean
}

/** Nothing is awaited between a due message and its write, and the term of an entity ends after each receipt. */
const synchronous: Partial<FleetSetting> = { isSynchronous: true, hasHooks: false, cacheBytes: undefined, idleMs: 0 }

/** Each odd seed has one. In the world of messages, the flood takes the place of the third. */
const sieges: readonly Vice[] = ['hangs', 'obeys', 'hangs', 'throws', 'computes', 'kills', 'overruns', 'kills']

/** What differs in a fleet that is owned by partition. Most of these worlds load an entity again just after its commit. */
function byPartition(seed: number): Partial<FleetSetting> {
  const pick = pickerOf(seededRandom(seed ^ 0x2c1b3c6d))
  const statePartitions = pick(2, 3, 4)
  return {
    placement: 'partition',
    statePartitions,
    // Each partition has an entity, so all are served if all entities are.
    entities: statePartitions * pick(1, 2, 2),
    idleMs: pick(0, 0, 5, 100, 2_000),
    requestMs: pick(600, 1_200),
    holdMs: pick(5, 50, 300, 1_000),
    hasHooks: pick(false, true),
    hangs: pick(0, 0.05, 0.3),
    cacheBytes: pick(0, undefined, undefined),
    lateIndexMs: pick(0, 50, 400),
    isNewcomerBlind: pick(false, false, false, false, true),
    siege: seed % 2 === 1 ? sieges[(seed >> 1) % sieges.length] : undefined,
  }
}

/** What differs from `byPartition` in a fleet with messages. Its callers are fewer, because messages keep it busy. */
function withMessages(seed: number): Partial<FleetSetting> {
  const pick = pickerOf(seededRandom(seed ^ 0x1f83d9ab))
  const statePartitions = pick(2, 2, 3)
  const hasFlood = seed % 16 === 5
  return {
    statePartitions,
    // The first and the last share a partition.
    entities: statePartitions + 1,
    faults: pick(4, 6, 8),
    requestMs: pick(1_500, 3_000),
    versions: ['plain'],
    feeder: pick('role', 'shard'),
    badLetters: pick(0, 0.01),
    isFirstDeaf: pick(false, false, false, true),
    hasGrown: pick(false, false, true),
    wallAheadMs: pick(0, 0, 5_000),
    hasOldData: pick(false, false, true),
    hasFlood,
    // Floods and sieges have odd seeds. They require that methods which hang hold up nobody.
    concurrency: seed % 6 === 2 ? pick(1, 1, 2) : undefined,
    ...(seed % 6 === 4 && synchronous),
  }
}

/** What differs in the world `lifecycle`. Every fourth seed is owned by entity, and so has no timers. */
function withLifecycles(seed: number): Partial<FleetSetting> {
  const pick = pickerOf(seededRandom(seed ^ 0x3c6ef372))
  const isByPartition = seed % 4 !== 0
  return {
    ...(isByPartition && { placement: 'partition', lateIndexMs: pick(0, 0, 50, 400) }),
    members: 2,
    // The first and the last share a partition.
    entities: 3,
    faultMs: 6_000,
    faults: pick(2, 3, 5),
    requestMs: pick(800, 1_500),
    holdMs: pick(10, 100, 400),
    idMs: pick(1_000, 2_000, 600_000),
    versions: ['plain'],
    hasHooks: false,
    cacheBytes: pick(0, undefined),
    hasOldData: isByPartition && pick(false, true),
    shapes: pick([0], [1, 1, 1, 1, 1, 2], [0, 0, 1, 2], [0, 1], [1, 0, 2], [1, 1, 2, 0]),
    // Only a member that is born later meets a state that it has to migrate.
    ...(seed % 5 === 0 && { shapes: [0, 0, 1, 1], isNewestBroken: true }),
    ...(isByPartition && seed % 6 === 4 && synchronous),
  }
}

/** What differs in the world `calls`. */
function withCalls(seed: number): Partial<FleetSetting> {
  const pick = pickerOf(seededRandom(seed ^ 0x510e527f))
  return {
    placement: 'partition',
    entities: pick(2, 3),
    requestMs: pick(1_000, 2_000),
    // `serve` accepts no less than four leases.
    idMs: pick(12_000, 600_000, 600_000),
    versions: ['plain'],
    hasHooks: false,
    cacheBytes: pick(0, undefined, undefined),
    lateIndexMs: pick(0, 50, 400),
    wallAheadMs: pick(0, 0, 5_000),
    outsiders: pick(1, 2),
    mishaps: pick(0.05, 0.2, 0.4),
    secret: pick(undefined, 'the secret of the simulation'),
  }
}

/** What differs from `withCalls` in the world `retries`. Each even seed can be rolled back. */
function withRetries(seed: number): Partial<FleetSetting> {
  const pick = pickerOf(seededRandom(seed ^ 0x1b05688c))
  const pausesMs = pick<readonly number[]>([], [300], [100, 400, 800], [200, 2_500], [5_000])
  const withNotes = pick<readonly Release[]>(['reversible', 'final'], ['old', 'reversible', 'reversible', 'final'])
  return {
    members: 2,
    entities: pick(3, 4),
    requestMs: pick(2_000, 3_000),
    outsiders: 0,
    mishaps: 0,
    pausesMs,
    givesUp: pausesMs.length === 0 || pick(true, true, true, false),
    releases: seed % 2 === 0 ? ['old', 'reversible'] : withNotes,
    hasNotes: seed % 2 === 1,
    concurrency: seed % 3 === 2 ? pick(1, 2) : undefined,
  }
}

/** A timer may be as late as the brokers' clocks differ, and a seed waits for all timers. */
const spreadsWithTimersMs = [0, 0, 200, 2_000, 2_000]

const livesByKind: Partial<Record<FleetKind, typeof FleetLife>> = { calls: ServingLife, retries: DispatcherLife }

/** A slow commit waits for the marker of the one before, for that one's completion, and for the client's next try. */
export function slowCommitMs({ markerMs }: FleetSetting): number {
  return 3 * markerMs
}

export class FleetWorld {
  readonly kind: FleetKind
  readonly setting: FleetSetting
  readonly random: () => number
  readonly clock: ManualClock
  readonly cluster: MemoryCluster
  readonly brokerClocks: BrokerClocks
  readonly counts: Counts = new Counts()
  readonly logs: LogCopy
  readonly lost: LostRecords = new LostRecords()
  /** Only the world `lifecycle` feeds it. */
  readonly transactions: Transactions = new Transactions()
  readonly calling: Calling = new Calling(this)
  readonly denials: Denials = new Denials(this)
  readonly entities: readonly string[]
  readonly history: FleetHistory = {
    events: 0,
    updates: [],
    writes: [],
    starts: [],
    finishes: [],
    forgets: [],
    runs: [],
    letters: [],
    receives: [],
    feeds: [],
    refusals: [],
    discards: new Set(),
    foreignWatermarks: [],
    alarms: [],
    turns: [],
    requests: [],
    transactionEnds: new Map(),
    violations: [],
  }
  readonly lives: FleetLife[] = []
  /** The requests that a broker has and has not responded to, with their senders. */
  readonly openRequests: Map<ServedRequest, SimulatedProcess> = new Map()
  readonly story: string[] = []
  /** The faults are over. */
  isWhole = false
  /** Once it is set, each new process of the world `retries` runs this release. */
  deployed: Release | undefined
  /** Half of the markers take up to this long besides. */
  lateMarkerMs = 0
  /** Every marker takes this long besides. */
  extraMarkerMs = 0
  /** While it is set, a long poll of the state topic brings about so many bytes. */
  pollBytes: number | undefined
  /** Resolved and unset when the hooks that hang may return. */
  hangsEnd: Deferred<void> | undefined = deferred()

  constructor(seed: number, kind: FleetKind, overrides: Partial<FleetSetting> = {}) {
    const isDurable = kind !== 'fleet'
    const random = seededRandom(seed)
    const pick = pickerOf(random)
    // A stream of its own, so that the world without `update` does not depend on these draws.
    const pickDurable = pickerOf(seededRandom(seed ^ 0x68e31da4))
    this.kind = kind
    this.random = random
    this.setting = {
      seed,
      isDurable,
      brokers: pick(1, isDurable ? 3 : 1, 3),
      transactionVersion: pick(0, 2, 2),
      members: pick(2, 3, 3),
      entities: pick(1, 2, 4),
      leaseMs: 3_000,
      requestTimeoutMs: pick(500, 1_000),
      faultMs: 10_000,
      faults: 2 + Math.floor(random() * 6),
      markerMs: pick(1, 20, 200),
      lateReaderMs: pick(0, 200, 400),
      placement: pick('count', 'here', 'here'),
      idleMs: pick(0, 100, 2_000),
      requestMs: pick(500, 1_000),
      holdMs: pick(10, 300, 1_000),
      idMs: pickDurable(500, 2_000, 5_000, 600_000, 600_000),
      versions: pickDurable<readonly Version[]>(['plain'], ['old', 'new'], ['new', 'old', 'plain']),
      statePartitions: isDurable ? 2 : 0,
      hasHooks: true,
      // Not drawn, so that the other seeds keep their stories.
      hasExits: seed % 7 < 2,
      ...((kind === 'partition' || kind === 'messages') && byPartition(seed)),
      ...(kind === 'messages' && withMessages(seed)),
      ...(kind === 'lifecycle' && withLifecycles(seed)),
      ...(kind === 'calls' && withCalls(seed)),
      ...(kind === 'retries' && { ...withCalls(seed), ...withRetries(seed) }),
      ...overrides,
    }
    const { brokers, transactionVersion, markerMs, entities, statePartitions, hasGrown = false } = this.setting
    const upTo = (most: number) => () => random() * most
    this.clock = new ManualClock({ seed: seed ^ 0x5bd1e995 })
    this.cluster = new MemoryCluster({
      runtime: this.clock,
      brokers,
      transactionVersion,
      internalPartitions: 4,
      timings: {
        stateWriteMs: upTo(1),
        markerMs: () =>
          this.extraMarkerMs +
          random() * (markerMs + (this.lateMarkerMs > 0 && random() < 0.5 ? this.lateMarkerMs : 0)),
        completeMs: upTo(markerMs),
        replicationMs: upTo(2),
        loadMs: upTo(100),
        sessionTimeoutMs: () => 3_000,
        timeoutScanMs: () => 1_000,
      },
    })
    const hasTimers = kind === 'messages' || kind === 'lifecycle' || kind === 'calls' || kind === 'retries'
    this.brokerClocks = new BrokerClocks(this.cluster, seed, hasTimers ? spreadsWithTimersMs : undefined)
    const configs = {
      'cleanup.policy': 'compact',
      'message.timestamp.type': 'LogAppendTime',
      'compression.type': 'uncompressed',
    }
    this.cluster.createTopic(fleetTopic, { partitions: fleetPartitions, configs })
    this.cluster.createTopic(coordinationTopic, { partitions: 2, configs })
    this.cluster.createTopic(dataTopic, { partitions: entities })
    const ofState = isDurable
      ? [
          { topic: stateTopic, partitions: statePartitions + Number(hasGrown), configs },
          { topic: effectsTopic, partitions: 1, configs: {} },
        ]
      : []
    for (const { topic, ...shape } of ofState) this.cluster.createTopic(topic, shape)
    if (hasGrown) this.#storeLayout()
    this.logs = new LogCopy(this.cluster, this.brokerClocks, [
      ...ofState,
      { topic: fleetTopic, partitions: fleetPartitions },
      { topic: dataTopic, partitions: entities },
    ])
    this.entities = Array.from({ length: entities }, (_, index) =>
      this.isByPartition ? this.nameIn(index % statePartitions, index) : `e${index}`,
    )
  }

  get isByPartition(): boolean {
    return this.setting.placement === 'partition'
  }

  get newestShape(): number {
    return Math.max(0, ...(this.setting.shapes ?? []))
  }

  /** The lives whose process was not killed. */
  get running(): readonly FleetLife[] {
    return this.lives.filter(({ process }) => !process.isDead)
  }

  /** The lives that want to be members. */
  get living(): readonly FleetLife[] {
    return this.running.filter(({ isRetired }) => !isRetired)
  }

  /** Neither the brokers nor the members agree on the time, so nothing tells a new owner how old a record is. */
  get hasNoClock(): boolean {
    const now = this.clock.wallNow()
    return this.brokerClocks.differ && this.lives.some(({ process }) => Math.abs(process.wallNow() - now) > 1)
  }

  partitionOf(entity: string): number {
    return keyPartition(Buffer.from(entity), this.setting.statePartitions)
  }

  /** The name of the row that tells the entity's owner. */
  rowOf(entity: string): string {
    return this.isByPartition ? partitionShard(this.partitionOf(entity)) : entity
  }

  ledger(): Ledger {
    this.logs.gather()
    return new Ledger(this.logs.of(fleetTopic, fleetPartition))
  }

  /** The running process of the member that the log names. */
  ownerOf(entity: string): FleetLife | undefined {
    const member = this.ledger().ownerOf(this.rowOf(entity))
    return this.living.find(({ client, process }) => client.memberId === member && process.isRunning)
  }

  compact(): void {
    this.logs.gather()
    this.cluster.clean(fleetTopic, fleetPartition)
    for (let partition = 0; partition < this.setting.statePartitions; partition++) {
      this.cluster.clean(stateTopic, partition)
    }
    this.tell('the log is compacted')
  }

  /** Appends a record to the state topic outside a transaction. Returns its offset. */
  append(partition: number, key: string, value: string): bigint {
    const timestamp = BigInt(Math.floor(this.clock.wallNow()))
    const record = { key: Buffer.from(key), value: Buffer.from(value), headers: [], timestamp }
    return this.cluster.append(stateTopic, partition, { records: [record] })
  }

  tell(line: string): void {
    this.story.push(`${this.clock.monotonicNow().toFixed(3)} ${line}`)
  }

  /** Starts a process that joins the fleet. */
  bear(memberId: string, shape: number = this.#nextShape): FleetLife {
    const { versions } = this.setting
    const born = this.lives.length
    const plantsOldData = this.setting.hasOldData === true && born % 2 === 1 && !this.isWhole
    const { client, process, network } = this.host(memberId, born, plantsOldData)
    if (born === 0) network.weather.fleetPollMs = this.setting.lateReaderMs
    network.weather.statePollMs = this.isWhole ? 0 : (this.setting.lateIndexMs ?? 0)
    const version = versions[born % versions.length] ?? 'plain'
    const Life = livesByKind[this.kind] ?? FleetLife
    const life = new Life(this, client, process, network, { version, shape, plantsOldData })
    this.lives.push(life)
    this.tell(`${life.name} is born${this.setting.isDurable ? ` with the ${version} codec and shape ${shape}` : ''}`)
    void life.live()
    return life
  }

  /** Starts a process with a client. `born` is the number of processes before it. */
  host(memberId: string, born: number, plantsOldData = false): Host {
    const { clock, random, counts } = this
    const seed = (this.setting.seed * 1_000 + born) | 0
    const wallOffsetMs = born % 2 === 1 ? (this.setting.wallAheadMs ?? 0) : 0
    const process = new SimulatedProcess(`${memberId}/${born}`, clock, { seed, wallOffsetMs })
    const weather = { latencyMs: [0.1, 1.5], breaks: 0, late: 0, lateMs: 2_000, pollMs: 0, fleetPollMs: 0 } as const
    const network = new SimulatedNetwork({
      clock,
      cluster: this.cluster,
      process,
      random,
      counts,
      weather: { ...weather },
    })
    const warn = (_fields: object, message: string): void => this.tell(`${process.name} warns: ${message}`)
    const { leaseMs, requestTimeoutMs, hasExits: exitNotice } = this.setting
    const cluster = this.#observed(memberId, process, plantsOldData)
    const client = new CoordinationClient({
      kafka: {
        connectCluster: () => new MemoryConnection({ cluster, network, runtime: process }),
      },
      runtime: process,
      logger: { debug: ignore, info: ignore, warn, error: warn },
      ...{ memberId, leaseMs, requestTimeoutMs, exitNotice },
    })
    return { client, process, network }
  }

  nameIn(partition: number, index: number): string {
    for (let suffix = 0; ; suffix++) {
      if (this.partitionOf(`e${index}.${suffix}`) === partition) return `e${index}.${suffix}`
    }
  }

  get #nextShape(): number {
    const { shapes = [0] } = this.setting
    return this.isWhole ? this.newestShape : (shapes[this.lives.length % shapes.length] ?? 0)
  }

  #storeLayout(): void {
    const layout = encodeLayout({ partitions: this.setting.statePartitions, isByPartition: true })
    this.append(0, placementKey, placementValue)
    this.append(0, partitionsKey, layout)
  }

  /** The cluster, with the open requests and the ends of transactions recorded. No log tells when a coordinator decided one. */
  #observed(memberId: string, process: SimulatedProcess, plantsOldData: boolean): ServingCluster {
    const { cluster, clock } = this
    const { transactionEnds } = this.history
    const note = (request: ServedRequest): void => {
      if (request.api !== 'EndTxn') return
      transactionEnds.set(request.producerId, [...(transactionEnds.get(request.producerId) ?? []), clock.wallNow()])
    }
    return {
      nodes: cluster.nodes,
      accepts: (nodeId) => cluster.accepts(nodeId),
      onBrokers: (listener) => cluster.onBrokers(listener),
      serve: (nodeId, request, context) => {
        const { pollBytes: maxBytes } = this
        const isCut = maxBytes !== undefined && isPollOfState(request as ServedRequest)
        const asked = isCut ? (Object.assign({}, request, { maxBytes }) as typeof request) : request
        judgeNotices(this, process, request as ServedRequest)
        const isLifecycle = this.kind === 'lifecycle'
        const takeOutcome = isLifecycle ? this.transactions.watch(request as ServedRequest) : undefined
        const sent = isLifecycle && plantsOldData ? withoutErasureOfTimers(asked) : asked
        const served = this.denials.authorize(memberId, sent as ServedRequest, (allowed) =>
          cluster.serve(nodeId, allowed, context),
        ) as Promise<ServedOutcome<typeof request.api>>
        if (takeOutcome !== undefined) served.then(takeOutcome, ignore)
        const settled = (): void => void this.openRequests.delete(request as ServedRequest)
        this.openRequests.set(request as ServedRequest, process)
        served.then(() => note(request as ServedRequest), ignore)
        served.then(settled, settled)
        if (request.api === 'Metadata' && plantsOldData && !isLifecycle) return served.then(withoutStateTopicId)
        return request.api === 'Fetch' ? this.lost.takenFrom(served) : served
      },
    }
  }
}
