/**
 * The requests that leading a role owes Kafka, one after the other and with nothing around them: what the library's times are compared with.
 *
 * Records, codecs and sockets are the library's. Coordinator and leader are known and connected beforehand, so each step is one round trip. It
 * decides nothing: no rule of succession is asked, no response is judged, and no lost response is made good.
 */
import { systemRuntime } from '../../src/base/runtime.js'
import type { Incarnation } from '../../src/format/headers.js'
import type { Role } from '../../src/format/names.js'
import { parseMemberId, parseRole } from '../../src/format/names.js'
import { FencingToken } from '../../src/format/token.js'
import type { Node } from '../../src/kafka/requests/api-table.js'
import type { ClusterConnection } from '../../src/kafka/requests/connection.js'
import type { ProducerIdAndEpoch } from '../../src/kafka/requests/epoch-bump.js'
import type { FetchedBatch, ProducedRecord } from '../../src/kafka/requests/record-types.js'
import { openKafkaConnection } from '../../src/kafka/wire/connection.js'
import { leaseRecord, leaseTombstone, registrationRecord } from '../../src/topics/coordination-records.js'
import { kafkaAt } from '../../test/support/kafkajs.js'

/** A role's token with the sequence number of its next record. */
export interface BareTerm {
  readonly role: Role
  readonly idAndEpoch: ProducerIdAndEpoch
  sequence: number
}

const timeoutMs = 10_000
/** Asked again at once: COORDINATOR_LOAD_IN_PROGRESS of a broker that has just started, and CONCURRENT_TRANSACTIONS. */
const passing: ReadonlySet<number | undefined> = new Set([14, 51])
const plain: ProducerIdAndEpoch = { producerId: -1n, producerEpoch: -1 }

/** A member that sends bare requests, for roles of a topic with one partition. `meet` a role before anything else. */
export class BareMember {
  readonly #connection: ClusterConnection
  /** The broker that leads the partition. */
  readonly #leader: Node
  readonly #topic: string
  readonly #coordinators = new Map<string, Node>()
  readonly #memberId = parseMemberId('bare')
  readonly #incarnation: Incarnation = { id: new Uint8Array(16), birth: 0n, registeredAt: 0n }
  /** While the member tails the log: the next offset to read, and the Fetch in flight. */
  #tailing: { readonly position: bigint; readonly fetched: Promise<void> } | undefined

  private constructor(connection: ClusterConnection, leader: Node, topic: string) {
    this.#connection = connection
    this.#leader = leader
    this.#topic = topic
  }

  static async open(brokers: readonly string[], topic: string): Promise<BareMember> {
    const kafka = kafkaAt(brokers)
    const connection = openKafkaConnection({ kafka, runtime: systemRuntime })
    const known = await connection.request('seed', 'work', { api: 'Metadata', topics: [topic] }, soon())
    const leader = known.brokers.find(({ id }) => id === known.topics[0]?.partitions[0]?.leaderId)
    if (leader === undefined) throw new Error(`the partition of topic '${topic}' has no leader`)
    return new BareMember(connection, leader, topic)
  }

  close(): void {
    this.#connection.close()
  }

  /** Finds the role's coordinator, and connects to it. */
  async meet(role: string): Promise<void> {
    await this.findCoordinator(role)
    await this.lookup(role)
  }

  async findCoordinator(role: string): Promise<void> {
    const found = await this.#connection.request(
      'seed',
      'work',
      { api: 'FindCoordinator', keyType: 'transaction', key: role },
      soon(),
    )
    if (found.errorCode !== 0) throw refused('FindCoordinator', found.errorCode)
    this.#coordinators.set(role, found.node)
  }

  /** Joins the queue of the role. */
  async register(role: string): Promise<void> {
    const author = { role: parseRole(role), memberId: this.#memberId, incarnation: this.#incarnation }
    await this.#produce(null, plain, -1, registrationRecord(author, systemRuntime))
  }

  /** Asks whether somebody else has just taken the role; resolves when the coordinator has finished the last transaction. */
  async lookup(role: string): Promise<void> {
    for (;;) {
      const { transactions } = await this.#connection.request(
        this.#coordinatorOf(role),
        'work',
        { api: 'DescribeTransactions', transactionalIds: [role] },
        soon(),
      )
      if (transactions[0]?.state.startsWith('Prepare') !== true) return
    }
  }

  /** Takes the role from whoever has it; with `expected`, only from the holder of that producer id and epoch. */
  async bump(role: string, expected: ProducerIdAndEpoch = plain): Promise<BareTerm> {
    const request = { api: 'InitProducerId', transactionalId: role, transactionTimeoutMs: 60_000 } as const
    for (;;) {
      const response = await this.#connection.request(
        this.#coordinatorOf(role),
        'work',
        { ...request, ...idAndEpochOf(expected) },
        soon(),
      )
      if (response.errorCode === 0) return { role: parseRole(role), idAndEpoch: idAndEpochOf(response), sequence: 0 }
      if (!passing.has(response.errorCode)) throw refused('InitProducerId', response.errorCode)
    }
  }

  /** Commits a lease of `leaseMs`: the first one, or a renewal. Resolves with the instant at which the broker had its record. */
  async lease(term: BareTerm, leaseMs: number): Promise<number> {
    const author = { role: term.role, memberId: this.#memberId, incarnation: this.#incarnation }
    const token = FencingToken.of(term.idAndEpoch.producerId, term.idAndEpoch.producerEpoch)
    return await this.#commit(term, leaseRecord(author, { token, term: undefined, leaseMs }, systemRuntime))
  }

  /** Leaves the role vacant. */
  async vacate(term: BareTerm): Promise<void> {
    await this.#commit(term, leaseTombstone(term.role, this.#incarnation, systemRuntime))
  }

  /** Commits `length` records of the user's in one batch. */
  async write(term: BareTerm, value: Uint8Array, length = 1): Promise<void> {
    const record = { key: null, value, headers: [], timestamp: BigInt(Date.now()) }
    await this.#commit(term, ...Array<ProducedRecord>(length).fill(record))
  }

  /** The end of the log. */
  async end(): Promise<bigint> {
    const partitions = [{ partition: 0, currentLeaderEpoch: -1, at: 'latest' }] as const
    const request = { api: 'ListOffsets', topic: this.#topic, partitions } as const
    const [response] = (await this.#connection.request(this.#leader, 'work', request, soon())).partitions
    if (response?.errorCode !== 0) throw refused('ListOffsets', response?.errorCode)
    return response.offset
  }

  /** Waits at the end of the log, from `position` on, until the next commit marker is there. */
  async untilCommitted(position: bigint): Promise<void> {
    for (let offset = position; ; ) {
      const { batches, next } = await this.#fetch(offset)
      if (batches.some(({ control }) => control === 'commit')) return
      offset = next
    }
  }

  /** Reads the log from now on, and each own record before the next step. */
  tail(): void {
    const from = (position: bigint): void => {
      const fetched = this.#fetch(position).then(({ next }) => from(next))
      // `close` ends the last Fetch.
      fetched.catch(() => undefined)
      this.#tailing = { position, fetched }
    }
    if (this.#tailing === undefined) from(0n)
  }

  async #fetch(offset: bigint): Promise<{ readonly batches: readonly FetchedBatch[]; readonly next: bigint }> {
    const sizes = { maxWaitMs: 5_000, minBytes: 1, maxBytes: 1_000_000, partitionMaxBytes: 1_000_000 }
    const partitions = [{ partition: 0, currentLeaderEpoch: -1, offset, lastFetchedEpoch: -1 }]
    const request = { api: 'Fetch', ...sizes, topic: this.#topic, partitions } as const
    const response = await this.#connection.request(this.#leader, 'poll', request, soon())
    const batches = response.partitions[0]?.batches ?? []
    const last = batches.at(-1)
    return { batches, next: last === undefined ? offset : last.lastOffset + 1n }
  }

  #coordinatorOf(role: string): Node {
    const coordinator = this.#coordinators.get(role)
    if (coordinator === undefined) throw new Error(`this member has not met '${role}'`)
    return coordinator
  }

  /** The three requests of a transaction. */
  async #commit(term: BareTerm, ...records: ProducedRecord[]): Promise<number> {
    const identity = { transactionalId: term.role, ...term.idAndEpoch }
    const topics = [{ topic: this.#topic, partitions: [0] }]
    const coordinator = this.#coordinatorOf(term.role)
    for (;;) {
      const request = { api: 'AddPartitionsToTxn', ...identity, topics } as const
      const added = await this.#connection.request(coordinator, 'work', request, soon())
      const errorCode = added.topics[0]?.partitions[0]?.errorCode
      if (errorCode === 0) break
      if (!passing.has(errorCode)) throw refused('AddPartitionsToTxn', errorCode)
    }
    await this.#produce(term.role, term.idAndEpoch, term.sequence, ...records)
    term.sequence += records.length
    const producedAt = performance.now()
    const ended = await this.#connection.request(
      coordinator,
      'work',
      { api: 'EndTxn', ...identity, committed: true },
      soon(),
    )
    if (ended.errorCode !== 0) throw refused('EndTxn', ended.errorCode)
    return producedAt
  }

  async #produce(
    transactionalId: string | null,
    idAndEpoch: ProducerIdAndEpoch,
    baseSequence: number,
    ...records: ProducedRecord[]
  ): Promise<void> {
    const batch = { ...idAndEpoch, baseSequence, transactional: transactionalId !== null, records }
    const topics = [{ topic: this.#topic, partitions: [{ partition: 0, batch }] }]
    const request = { api: 'Produce', transactionalId, timeoutMs, topics } as const
    const response = await this.#connection.request(this.#leader, 'work', request, soon())
    const produced = response.topics[0]?.partitions[0]
    if (produced?.errorCode !== 0) throw refused('Produce', produced?.errorCode)
    while (this.#tailing !== undefined && this.#tailing.position <= produced.baseOffset) await this.#tailing.fetched
  }
}

function soon(): { readonly expiresAt: number } {
  return { expiresAt: performance.now() + timeoutMs }
}

function idAndEpochOf({ producerId, producerEpoch }: ProducerIdAndEpoch): ProducerIdAndEpoch {
  return { producerId, producerEpoch }
}

function refused(api: string, errorCode: number | undefined): Error {
  return new Error(`${api} returned ${errorCode}`)
}
