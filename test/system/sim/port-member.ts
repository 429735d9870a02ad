/**
 * A member of another port, by the shared rules: it reads perfectly, challenges by its own wall clock, and ends its transactions by EndTxn 5
 * where the cluster runs transaction.version 2, which raises the epoch, and asks so again late, after it was deposed. What it is handed then it uses, as those clients do.
 *
 * It speaks to the brokers directly, with a latency; it is a disturbance, not a subject.
 */

import { encodeKey } from '../../../src/format/key.js'
import { encodeLease } from '../../../src/format/lease.js'
import { parseMemberId, parseRole } from '../../../src/format/names.js'
import { encodeRegistration } from '../../../src/format/registration.js'
import { FencingToken } from '../../../src/format/token.js'
import type { ProducedRecord } from '../../../src/kafka/requests/record-types.js'
import type { ManualClock } from '../../../src/testing/clock.js'
import type { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import { code } from '../../../src/testing/memory/codes.js'
import type { ServedName, ServedRequest, ServedResponse } from '../../../src/testing/memory/served.js'
import type { Counts } from './counts.js'
import { coordinationTopic, guardedTopic } from './names.js'
import { newestLease } from './raw-lease.js'
import type { Setting } from './setting.js'

/** What a port needs of the world it lives in. */
export interface PortWorld {
  readonly clock: ManualClock
  readonly cluster: MemoryCluster
  readonly counts: Counts
  readonly setting: Setting
  readonly random: () => number
  partitionOf(role: string): number
  coordinatorOf(role: string): number
  trackBump(role: string, idAndEpoch: ProducerIdAndEpoch): void
}

interface ProducerIdAndEpoch {
  readonly producerId: bigint
  readonly producerEpoch: number
}

const renewMs = 1_000
const staggerMs = 500
const retryMs = 5
const momentsToAbort = 10
const bumpingEndTxn = 5
const pinned = { EndTxn: 4, InitProducerId: 4, AddPartitionsToTxn: 3, Produce: 9 } as const

export class PortMember {
  readonly #world: PortWorld
  readonly #role: string
  readonly #memberId: string
  #isOver = false
  #sequences = new Map<string, number>()
  #written = 0

  constructor(world: PortWorld, role: string, memberId: string) {
    this.#world = world
    this.#role = role
    this.#memberId = memberId
  }

  end(): void {
    this.#isOver = true
  }

  async run(): Promise<void> {
    await this.#plain(this.#registration())
    while (!this.#isOver) {
      await this.#sleep(100)
      if (this.#mayChallenge()) await this.#lead()
    }
  }

  #mayChallenge(): boolean {
    const lease = newestLease(
      this.#world.cluster.batches(coordinationTopic, this.#world.partitionOf(this.#role)),
      this.#role,
    )
    return lease === undefined || this.#world.clock.wallNow() > lease.deadline + 2 * staggerMs
  }

  async #lead(): Promise<void> {
    const { counts, random, setting } = this.#world
    const bumped = await this.#bump()
    if (bumped === undefined) return
    this.#sequences = new Map()
    counts.note('state: a port led')
    let idAndEpoch = bumped
    while (!this.#isOver) {
      const lease = this.#lease(bumped, setting.leaseMs)
      const added = await this.#add(idAndEpoch)
      if (added === 'fenced') break
      if (added === 'busy') {
        await this.#sleep(retryMs)
        continue
      }
      await this.#produce(idAndEpoch, coordinationTopic, this.#world.partitionOf(this.#role), lease)
      await this.#guard(idAndEpoch)
      if (setting.portsStumble) {
        await this.#ask({ api: 'EndTxn', transactionalId: this.#role, ...idAndEpoch, committed: false }, pinned.EndTxn)
        // Without this pause, its own late abort would raise the epoch before anybody took over.
        const isCurrent = (): boolean =>
          this.#world.cluster.transactionalId(this.#role)?.producerEpoch === bumped.producerEpoch
        while (!this.#isOver && isCurrent()) await this.#sleep(100)
        break
      }
      // A long pause in the middle of a transaction: its end comes when others may lead.
      if (random() < 0.25) await this.#sleep(random() * 3 * setting.leaseMs)
      const ended = await this.#ask(
        { api: 'EndTxn', transactionalId: this.#role, ...idAndEpoch, committed: random() < 0.8 },
        setting.transactionVersion === 2 ? bumpingEndTxn : pinned.EndTxn,
      )
      if (ended?.errorCode !== code.none) break
      if (setting.transactionVersion === 2) {
        idAndEpoch = { producerId: ended.producerId, producerEpoch: ended.producerEpoch }
        this.#sequences = new Map()
      }
      // A long pause between two transactions: whoever takes over then is one epoch above.
      await this.#sleep(random() < 0.25 ? random() * 3 * setting.leaseMs : renewMs)
    }
    const adopted = await this.#abortLate(idAndEpoch)
    if (adopted === undefined) return
    counts.note('state: a port adopted an epoch')
    this.#sequences = new Map()
    for (let added = await this.#add(adopted); added !== 'ok'; added = await this.#add(adopted)) {
      if (added === 'fenced') return
      await this.#sleep(retryMs)
    }
    await this.#guard(adopted)
    await this.#ask({ api: 'EndTxn', transactionalId: this.#role, ...adopted, committed: true }, bumpingEndTxn)
  }

  /**
   * A stock client aborts once more before it gives up, and goes on with the epoch that it is handed. What matters is what its successor did
   * last at that moment, so this one comes at several: a seed has few such clients.
   */
  async #abortLate(idAndEpoch: ProducerIdAndEpoch): Promise<ProducerIdAndEpoch | undefined> {
    for (let moment = 0; moment < momentsToAbort; moment += 1) {
      const committed = this.#world.setting.portsStumble && moment % 2 === 1
      const request = { api: 'EndTxn', transactionalId: this.#role, ...idAndEpoch, committed } as const
      const late = await this.#ask(request, bumpingEndTxn)
      if (late?.errorCode === code.none) return { producerId: late.producerId, producerEpoch: late.producerEpoch }
      await this.#sleep(this.#world.random() * 1_000)
    }
    return undefined
  }

  async #bump(): Promise<ProducerIdAndEpoch | undefined> {
    for (let tries = 0; tries < 20 && !this.#isOver; tries += 1) {
      const response = await this.#ask(
        {
          api: 'InitProducerId',
          transactionalId: this.#role,
          transactionTimeoutMs: 3_000,
          producerId: -1n,
          producerEpoch: -1,
        },
        pinned.InitProducerId,
      )
      if (response?.errorCode === code.none) {
        this.#world.trackBump(this.#role, response)
        return { producerId: response.producerId, producerEpoch: response.producerEpoch }
      }
      await this.#sleep(retryMs)
    }
    return undefined
  }

  async #add(idAndEpoch: ProducerIdAndEpoch): Promise<'ok' | 'busy' | 'fenced'> {
    const topics = [
      { topic: coordinationTopic, partitions: [this.#world.partitionOf(this.#role)] },
      { topic: guardedTopic, partitions: [this.#world.setting.guardedPartitions - 1] },
    ]
    const response = await this.#ask(
      { api: 'AddPartitionsToTxn', transactionalId: this.#role, ...idAndEpoch, topics },
      pinned.AddPartitionsToTxn,
    )
    const errorCode = response?.topics[0]?.partitions[0]?.errorCode
    if (errorCode === code.none) return 'ok'
    return errorCode === code.producerFenced || errorCode === code.invalidProducerIdMapping ? 'fenced' : 'busy'
  }

  async #produce(
    idAndEpoch: ProducerIdAndEpoch,
    topic: string,
    partition: number,
    record: ProducedRecord,
  ): Promise<void> {
    const name = `${topic} ${partition}`
    const baseSequence = this.#sequences.get(name) ?? 0
    this.#sequences.set(name, baseSequence + 1)
    const batch = { ...idAndEpoch, baseSequence, transactional: true, records: [record] }
    await this.#ask(
      {
        api: 'Produce',
        transactionalId: this.#role,
        acks: -1,
        timeoutMs: 1_000,
        topics: [{ topic, partitions: [{ partition, batch }] }],
      },
      pinned.Produce,
      this.#world.cluster.position(topic, partition).leaderId,
    )
  }

  async #plain(record: ProducedRecord): Promise<void> {
    const topic = coordinationTopic
    const partition = this.#world.partitionOf(this.#role)
    const batch = { producerId: -1n, producerEpoch: -1, baseSequence: -1, transactional: false, records: [record] }
    await this.#ask(
      {
        api: 'Produce',
        transactionalId: null,
        acks: -1,
        timeoutMs: 1_000,
        topics: [{ topic, partitions: [{ partition, batch }] }],
      },
      pinned.Produce,
      this.#world.cluster.position(topic, partition).leaderId,
    )
  }

  #registration(): ProducedRecord {
    const now = this.#now()
    const member = parseMemberId(this.#memberId)
    const key = encodeKey({ kind: 'registration', role: parseRole(this.#role), member })
    return { key, value: encodeRegistration({ member, registeredAt: now }), headers: [], timestamp: now }
  }

  #lease(bumped: ProducerIdAndEpoch, leaseMs: number): ProducedRecord {
    const now = this.#now()
    const token = FencingToken.of(bumped.producerId, bumped.producerEpoch)
    const member = parseMemberId(this.#memberId)
    const value = encodeLease({ member, token, grantedAt: now, deadline: now + BigInt(leaseMs) })
    return { key: encodeKey({ kind: 'lease', role: parseRole(this.#role) }), value, headers: [], timestamp: now }
  }

  async #guard(idAndEpoch: ProducerIdAndEpoch): Promise<void> {
    this.#written += 1
    const value = Buffer.from(`${this.#memberId}#${this.#written}`)
    const record = { key: null, value, headers: [], timestamp: this.#now() }
    await this.#produce(idAndEpoch, guardedTopic, this.#world.setting.guardedPartitions - 1, record)
  }

  #now(): bigint {
    return BigInt(Math.trunc(this.#world.clock.wallNow()))
  }

  async #ask<A extends ServedName>(
    request: ServedRequest<A>,
    version: number,
    nodeId: number = this.#world.coordinatorOf(this.#role),
  ): Promise<ServedResponse<A> | undefined> {
    await this.#sleep(0.2 + this.#world.random())
    const outcome = await this.#world.cluster.serve(nodeId, request, { version, clientId: null })
    return outcome.kind === 'response' ? outcome.response : undefined
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#world.clock.setTimer(ms, resolve)
    })
  }
}
