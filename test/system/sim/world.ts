/**
 * The world of one seed: a cluster in memory, processes with whole clients in them, and everything that can happen to both.
 *
 * It does what it is told and judges nothing.
 */

import { parseRole } from '../../../src/format/names.js'
import { rolePartition } from '../../../src/format/partition.js'
import type { ApiName } from '../../../src/kafka/requests/api-table.js'
import { ManualClock } from '../../../src/testing/clock.js'
import { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import type { ServedName, ServedOutcome, ServedRequest, ServingCluster } from '../../../src/testing/memory/served.js'
import type { TransactionalState } from '../../../src/testing/memory/transactional-id.js'
import { seededRandom } from '../../../src/testing/seeded-random.js'
import { SimulatedProcess } from '../../support/simulated-process.js'
import { BrokerClocks } from './broker-clocks.js'
import { Counts } from './counts.js'
import { History } from './history.js'
import { LogCopy } from './log-copy.js'
import { MemberLife } from './member-life.js'
import { coordinationTopic, groupId, guardedTopic } from './names.js'
import { PortMember } from './port-member.js'
import type { Setting } from './setting.js'
import { settingOf } from './setting.js'
import { SimulatedNetwork } from './simulated-network.js'

/** How long a fault may keep a life from its first registration. */
const longestStartMs = 10_000

export const stepMs = 500

const paces = {
  quick: { write: 0.4, marker: 0.6, complete: 0.4, replication: 0.8, load: 20 },
  slow: { write: 3, marker: 8, complete: 30, replication: 6, load: 400 },
  uneven: { write: 2, marker: 120, complete: 300, replication: 40, load: 1_500 },
} as const

/** How a world differs from the one whose members all call `lead`. */
export interface Variant {
  readonly setting?: Partial<Setting>
  /** The choices for how far the brokers' clocks lie apart. */
  readonly clockSpreadsMs?: readonly number[]
  /** What a new process does. */
  readonly begin?: (life: MemberLife) => void
}

export class World {
  readonly setting: Setting
  readonly random: () => number
  readonly clock: ManualClock
  readonly cluster: MemoryCluster
  readonly brokerClocks: BrokerClocks
  readonly history: History = new History()
  readonly counts: Counts = new Counts()
  readonly logs: LogCopy
  readonly lives: MemberLife[] = []
  readonly ports: PortMember[] = []
  readonly #awaited: { readonly api: ApiName; readonly sent: (life: MemberLife) => void }[] = []
  readonly #timedOut = new Set<string>()
  readonly #begin: (life: MemberLife) => void
  #born = 0
  #offset = 0

  constructor(seed: number, variant: Variant = {}) {
    this.#begin = variant.begin ?? ((life) => life.begin())
    this.random = seededRandom(seed)
    this.setting = { ...settingOf(seed, this.random), ...variant.setting }
    const { brokers, transactionVersion, pace, deleteRetentionMs } = this.setting
    this.clock = new ManualClock({ seed: seed ^ 0x5bd1e995 })
    const { write, marker, complete, replication, load } = paces[pace]
    const upTo = (most: number) => () => this.random() * most
    this.cluster = new MemoryCluster({
      runtime: this.clock,
      brokers,
      transactionVersion,
      internalPartitions: 4,
      timings: {
        stateWriteMs: upTo(write),
        markerMs: upTo(marker),
        completeMs: upTo(complete),
        replicationMs: upTo(replication),
        loadMs: upTo(load),
        sessionTimeoutMs: () => 3_000,
        timeoutScanMs: () => 1_000,
      },
    })
    this.brokerClocks = new BrokerClocks(this.cluster, seed, variant.clockSpreadsMs)
    this.cluster.createTopic(coordinationTopic, {
      partitions: this.setting.coordinationPartitions,
      configs: {
        'cleanup.policy': 'compact',
        'compression.type': 'uncompressed',
        'message.timestamp.type': 'LogAppendTime',
        'min.insync.replicas': brokers === 3 ? '2' : '1',
        'delete.retention.ms': String(deleteRetentionMs),
      },
    })
    this.cluster.createTopic(guardedTopic, {
      partitions: this.setting.guardedPartitions,
      configs: {
        'min.insync.replicas': brokers === 3 ? '2' : '1',
        'max.message.bytes': `${this.setting.maxMessageBytes}`,
      },
    })
    this.cluster.createTopic('inputs')
    this.logs = new LogCopy(this.cluster, this.brokerClocks, [
      { topic: coordinationTopic, partitions: this.setting.coordinationPartitions },
      { topic: guardedTopic, partitions: this.setting.guardedPartitions },
    ])
  }

  partitionOf(role: string): number {
    return rolePartition(parseRole(role), this.setting.coordinationPartitions)
  }

  /** Lives whose process still exists. */
  get living(): readonly MemberLife[] {
    return this.lives.filter(({ process }) => !process.isDead)
  }

  /** Those of them that contend. */
  get members(): readonly MemberLife[] {
    return this.living.filter(({ roles }) => roles.length > 0)
  }

  /** Every broker hands out ids of a block of its own from now on, lower ones here and there than others. */
  async warmUp(): Promise<void> {
    for (let id = 0; id < 4 * this.setting.brokers; id += 1) await this.clock.settle(this.cluster.mint(`other-${id}`))
  }

  /** Lets time pass, and checks after each step that no role has two holders. */
  async advance(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= stepMs) {
      await this.clock.advance(Math.min(stepMs, left))
      this.logs.gather()
      this.expectOneHolder()
    }
  }

  /** A new process with a client in it. */
  bear(memberId: string, roles: readonly string[] = this.setting.roles): MemberLife {
    this.#born += 1
    const name = `${memberId}/${this.#born}`
    const process = new SimulatedProcess(name, this.clock, {
      seed: (this.setting.seed * 1_000 + this.#born) | 0,
      wallOffsetMs: Math.round((this.random() - 0.5) * 20_000),
    })
    const network = new SimulatedNetwork({
      clock: this.clock,
      cluster: this.cluster,
      process,
      random: this.random,
      counts: this.counts,
      weather: { latencyMs: [0.1, 1.5], breaks: 0, late: 0, lateMs: 4_000, pollMs: 0, fleetPollMs: 0 },
    })
    const life = new MemberLife({
      clock: this.clock,
      cluster: this.#observed,
      process,
      network,
      history: this.history,
      counts: this.counts,
      memberId,
      roles,
      guardedTopic,
      guardedPartitions: this.setting.guardedPartitions - 1,
      coordinationTopic,
      groupId,
      leaseMs: this.setting.leaseMs,
      requestTimeoutMs: this.setting.requestTimeoutMs,
      fetchesOneBatch: this.setting.fetchesOneBatch,
      exitNotice: this.setting.hasExits === true && roles.length > 0,
      onLed: (led, role) => this.#expectNoOther(led, role),
      onSuperseded: (life, role) => this.#expectLater(life, role),
      onRequest: (sender, api) => {
        const index = this.#awaited.findIndex((one) => one.api === api)
        if (index >= 0) this.#awaited.splice(index, 1)[0]?.sent(sender)
      },
      idAndEpochOf: (role) => {
        const known = this.cluster.transactionalId(role)
        return known === undefined ? undefined : `${known.producerId}:${known.producerEpoch}`
      },
      nextOffset: () => {
        this.#offset += 1
        return this.#offset
      },
    })
    this.lives.push(life)
    this.tell(`${name} is born`)
    this.#begin(life)
    return life
  }

  /** A member of another port joins the contest for a role. */
  join(role: string): PortMember {
    const port = new PortMember(this, role, `port-${this.ports.length + 1}`)
    this.ports.push(port)
    void port.run()
    return port
  }

  coordinatorOf(role: string): number {
    return this.cluster.coordinatorOf(role)
  }

  /** Calls `sent` in the tick in which any member sends the next request of an API, unless the returned function was called before. */
  atNextRequest(api: ApiName, sent: (life: MemberLife) => void): () => void {
    const awaited = { api, sent }
    this.#awaited.push(awaited)
    return () => {
      const index = this.#awaited.indexOf(awaited)
      if (index >= 0) this.#awaited.splice(index, 1)
    }
  }

  /** Whoever led before the newest term of a role has no time left, whenever it is asked. */
  expectOneHolder(): void {
    for (const role of this.setting.roles) {
      const newest = this.history.tenures.findLast((tenure) => tenure.role === role)
      const led = this.lives.find(({ process }) => process.name === newest?.life)
      if (led !== undefined) this.#expectNoOther(led, role)
    }
  }

  /** Something happens that ends a term whatever its lease says. */
  trackForce(): void {
    this.history.forced.push(this.clock.wallNow())
  }

  trackBump(role: string, { producerId, producerEpoch }: { producerId: bigint; producerEpoch: number }): void {
    this.trackForce()
    this.#trackBump(role, `${producerId}:${producerEpoch}`)
  }

  /** By the time that somebody leads by the rules, the clock of whoever led before has told it to stop. */
  #expectNoOther(led: MemberLife, role: string): void {
    const recently = this.clock.wallNow() - 3 * this.setting.leaseMs
    if (this.history.forced.some((at) => at > recently)) return
    for (const life of this.living) {
      if (life === led || life.memberId === led.memberId) continue
      // A later life with its id takes the role back without waiting for it, and may give it away.
      if (
        this.lives.some(
          (later) => later.memberId === life.memberId && this.lives.indexOf(later) > this.lives.indexOf(life),
        )
      )
        continue
      // A suspended machine's clock stands still, and so does its work: when it wakes it asks first.
      if (life.process.isSuspended) continue
      const leftMs = life.leadership(role)?.remainingMs() ?? 0
      if (leftMs > 0 && this.#bumpWasHeldUp(led, life, role)) this.counts.note('state: deposed by a mint held up')
      else if (leftMs > 0) {
        const names = `${led.process.name} leads ${role} while ${life.process.name}`
        this.history.violations.push(`${names} takes itself for its leader for ${leftMs.toFixed(0)} ms more`)
      }
    }
  }

  /** An epoch bump that the network held up deposes whoever won meanwhile, and no rule can help it (I10, fresh knowledge). */
  #bumpWasHeldUp(led: MemberLife, deposed: MemberLife, role: string): boolean {
    const { sentBumps, tenures } = this.history
    const bump = sentBumps.findLast((one) => one.role === role && one.life === led.process.name && one.isPlain)
    const tenure = tenures.findLast((one) => one.role === role && one.life === deposed.process.name)
    return bump !== undefined && tenure !== undefined && bump.at < tenure.from
  }

  /** Only a later life stops one: by when it began to contend, which a fault may hold up. */
  #expectLater(superseded: MemberLife, role: string): void {
    const { memberId, bornAt, process } = superseded
    const isReplaced = this.lives.some(
      (life) => life !== superseded && life.memberId === memberId && life.bornAt > bornAt - longestStartMs,
    )
    if (!isReplaced) this.history.violations.push(`${process.name} stops for ${role}, and nobody came after it`)
  }

  kill(life: MemberLife): void {
    this.tell(`${life.process.name} is killed`)
    life.process.kill()
  }

  tell(line: string): void {
    this.history.tell(this.clock.monotonicNow(), line)
  }

  #trackBump(role: string, token: string): void {
    const { bumped } = this.history
    if (bumped.some((one) => one.role === role && one.token === token)) return
    const ends = Array.from(
      { length: this.setting.guardedPartitions },
      (_, partition) => this.cluster.position(guardedTopic, partition).endOffset,
    )
    this.tell(`minted ${role} ${token}`)
    const { highWatermark: readBelow } = this.cluster.position(coordinationTopic, this.partitionOf(role))
    bumped.push({ role, token, at: this.clock.wallNow(), ends, readBelow })
  }

  /**
   * Records the epochs issued since the last request: by the coordinator's word and not by the response, which may be held up while others bump.
   * An epoch that was not used yet has no transaction.
   */
  #trackBumps(): void {
    for (const role of this.setting.roles) {
      const known = this.cluster.transactionalId(role)
      if (known === undefined) continue
      const { producerIds } = this.history
      const lastId = producerIds.findLast((one) => one.role === role)?.id
      if (lastId !== known.producerId) producerIds.push({ role, id: known.producerId, at: this.clock.wallNow() })
      if (lastId !== undefined && known.producerId < lastId) this.counts.note('state: smaller producer id')
      if (known.state === 'Empty' && known.producerEpoch >= 0) {
        this.#trackBump(role, `${known.producerId}:${known.producerEpoch}`)
      }
      this.#trackTimeout(role, known)
    }
  }

  /** A coordinator ends what is past its timeout by raising the epoch; so does an InitProducerId, which somebody must have sent. */
  #trackTimeout(role: string, known: TransactionalState): void {
    const { state, producerId, producerEpoch, startedAtMs, timeoutMs, updatedAtMs } = known
    if (state !== 'PrepareAbort' && state !== 'CompleteAbort') return
    const overdueAt = startedAtMs + timeoutMs
    const token = `${producerId}:${producerEpoch - 1}`
    if (updatedAtMs <= overdueAt || this.#timedOut.has(token)) return
    const { tenures, sentBumps } = this.history
    const isOfLeader = tenures.some((tenure) => tenure.role === role && tenure.token === token)
    const isBump = sentBumps.some((bump) => bump.role === role && bump.at > startedAtMs && bump.at <= updatedAtMs)
    if (!isOfLeader || isBump) return
    this.#timedOut.add(token)
    this.tell(`a transaction of ${role} ${token} has timed out`)
    this.counts.note('state: a transaction timed out')
  }

  /** The cluster with its epoch bumps recorded. */
  readonly #observed: ServingCluster = observing(
    () => this.cluster,
    () => this.#trackBumps(),
  )
}

/** The cluster, with `observe` called before and after each request. */
function observing(cluster: () => MemoryCluster, observe: () => void): ServingCluster {
  return {
    get nodes() {
      return cluster().nodes
    },
    accepts: (nodeId) => cluster().accepts(nodeId),
    onBrokers: (listener) => cluster().onBrokers(listener),
    serve: async <A extends ServedName>(
      nodeId: number,
      request: ServedRequest<A>,
      context: { readonly version: number; readonly clientId: string | null },
    ): Promise<ServedOutcome<A>> => {
      observe()
      const outcome = await cluster().serve(nodeId, request, context)
      observe()
      return outcome
    },
  }
}
