/**
 * Coordination records written by hand in the frozen format, in transactions or without: the leases and registrations of a member that
 * is not ours, true or forged.
 *
 * It repeats only what a busy coordinator refuses for the moment, and hands every other code up.
 */
import { setTimeout as delay } from 'node:timers/promises'
import type { Kafka } from 'kafkajs'
import { systemRuntime } from '../../src/base/runtime.js'
import { encodeIncarnation, encodeTerm, incarnationHeader, termHeader } from '../../src/format/headers.js'
import { encodeKey, encodeLease, encodeRegistration, FencingToken, parseMemberId, parseRole } from '../../src/index.js'
import type { FetchedBatch } from '../../src/kafka/requests/record-types.js'
import { openKafkaConnection } from '../../src/kafka/wire/connection.js'
import type { HandMadeRecord, ProducerIdAndEpoch } from './hand-made.js'
import { HandMade, noIdAndEpoch, untilIdle } from './hand-made.js'
import { freshName } from './kafka-suites.js'

/** What a lease record says, wherever it is not the default. */
export interface LeaseClaim {
  readonly member?: string
  readonly lengthMs?: bigint
  readonly term?: bigint
}

/** A lease of `role` that claims `idAndEpoch`. */
export function leaseRecord(role: string, idAndEpoch: ProducerIdAndEpoch, claim: LeaseClaim = {}): HandMadeRecord {
  const grantedAt = BigInt(Date.now())
  const { member = 'hand', lengthMs = 1_000n, term } = claim
  const token = FencingToken.parse(`${idAndEpoch.producerId}:${idAndEpoch.producerEpoch}`)
  const value = encodeLease({ member: parseMemberId(member), token, grantedAt, deadline: grantedAt + lengthMs })
  return { key: leaseKey(role), value, headers: term === undefined ? [] : [[termHeader, encodeTerm(term)]] }
}

export function leaseKey(role: string): Uint8Array {
  return encodeKey({ kind: 'lease', role: parseRole(role) })
}

export function registrationKey(role: string, member: string): Uint8Array {
  return encodeKey({ kind: 'registration', role: parseRole(role), member: parseMemberId(member) })
}

/** A registration of `member`; of no incarnation, as of another implementation, unless a birth is given. */
export function registrationRecord(role: string, member: string, birth?: bigint): HandMadeRecord {
  const registeredAt = BigInt(Date.now())
  const value = encodeRegistration({ member: parseMemberId(member), registeredAt })
  const key = registrationKey(role, member)
  if (birth === undefined) return { key, value }
  return {
    key,
    value,
    headers: [[incarnationHeader, encodeIncarnation({ id: new Uint8Array(16), birth, registeredAt })]],
  }
}

/** A producer of one transactional id that has bumped its epoch, and writes to partition 0 of topics. Close it. */
export class HandWriter {
  readonly wire: HandMade
  readonly idAndEpoch: ProducerIdAndEpoch
  readonly #sequences = new Map<string, number>()

  private constructor(wire: HandMade, idAndEpoch: ProducerIdAndEpoch) {
    this.wire = wire
    this.idAndEpoch = idAndEpoch
  }

  /** Bumps the id's epoch, which fences whoever used it. */
  static async open(bootstrap: readonly string[], transactionalId: string): Promise<HandWriter> {
    const wire = await HandMade.open(bootstrap, transactionalId)
    const { errorCode, ...idAndEpoch } = await untilIdle(() => wire.bump())
    if (errorCode !== 0) throw new Error(`InitProducerId of '${transactionalId}' responded with ${errorCode}`)
    return new HandWriter(wire, idAndEpoch)
  }

  /** One transaction with one Produce for each list of records, committed or aborted. Returns the base offsets. */
  async transaction(
    topic: string,
    batches: readonly (readonly HandMadeRecord[])[],
    outcome: 'commit' | 'abort' = 'commit',
  ): Promise<readonly bigint[]> {
    expectNoError('AddPartitionsToTxn', await untilIdle(() => this.wire.addPartition(this.idAndEpoch, topic)))
    const responses = await Promise.all(
      batches.map((records) => {
        const baseSequence = this.#sequences.get(topic) ?? 0
        this.#sequences.set(topic, baseSequence + records.length)
        return this.wire.produce(this.idAndEpoch, topic, records, { baseSequence })
      }),
    )
    for (const { errorCode } of responses) expectNoError('Produce', errorCode)
    expectNoError('EndTxn', (await this.wire.endTransaction(this.idAndEpoch, outcome === 'commit')).errorCode)
    return responses.map(({ baseOffset }) => baseOffset)
  }

  close(): void {
    this.wire.close()
  }
}

/** Writes records to partition 0 without a transaction and returns the base offset. */
export async function writePlainly(
  bootstrap: readonly string[],
  topic: string,
  records: readonly HandMadeRecord[],
): Promise<bigint> {
  const wire = await HandMade.open(bootstrap, 'none')
  try {
    const { errorCode, baseOffset } = await wire.produce(noIdAndEpoch, topic, records)
    expectNoError('Produce', errorCode)
    return baseOffset
  } finally {
    wire.close()
  }
}

/** Makes a compacted topic that can stand for the coordination topic, and waits until its leader knows of it. */
export async function makeTopic(
  kafka: Kafka,
  settings: Readonly<Record<string, string>> = {},
  numPartitions: number = 1,
): Promise<string> {
  const topic = freshName('coordination')
  const all = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime', ...settings }
  const configEntries = Object.entries(all).map(([name, value]) => ({ name, value }))
  const admin = kafka.admin()
  await admin.connect()
  try {
    await admin.createTopics({ topics: [{ topic, numPartitions, configEntries }], waitForLeaders: false })
  } finally {
    await admin.disconnect()
  }
  // Metadata names a leader before that broker takes requests for the partition.
  while ((await batchesOf(kafka, topic)).logStart < 0n) await delay(20)
  return topic
}

/** Every batch of partition 0 of a topic as it lies in the log, and where the log starts; -1 where it has no leader yet. */
export async function batchesOf(
  kafka: unknown,
  topic: string,
): Promise<{ readonly logStart: bigint; readonly batches: readonly FetchedBatch[] }> {
  const connection = openKafkaConnection({ kafka, runtime: systemRuntime })
  const options = { expiresAt: systemRuntime.monotonicNow() + 30_000 }
  try {
    const metadata = await connection.request('seed', 'work', { api: 'Metadata', topics: [topic] }, options)
    const leaderId = metadata.topics[0]?.partitions[0]?.leaderId
    const node = metadata.brokers.find(({ id }) => id === leaderId)
    if (node === undefined) return { logStart: -1n, batches: [] }
    const offset = async (at: 'earliest' | 'latest'): Promise<bigint> => {
      const partitions = [{ partition: 0, currentLeaderEpoch: -1, at }]
      const response = await connection.request(node, 'work', { api: 'ListOffsets', topic, partitions }, options)
      return response.partitions[0]?.offset ?? -1n
    }
    const logStart = await offset('earliest')
    // The leader may get the partition between two questions, and nothing can be fetched from -1.
    if (logStart < 0n) return { logStart, batches: [] }
    const end = await offset('latest')
    const batches: FetchedBatch[] = []
    for (let position = logStart; position < end; ) {
      const response = await connection.request(
        node,
        'work',
        {
          api: 'Fetch',
          maxWaitMs: 100,
          minBytes: 1,
          maxBytes: 8_000_000,
          partitionMaxBytes: 8_000_000,
          topic,
          partitions: [{ partition: 0, currentLeaderEpoch: -1, offset: position, lastFetchedEpoch: -1 }],
        },
        options,
      )
      for (const batch of response.partitions[0]?.batches ?? []) {
        if (batch.lastOffset < position) continue
        batches.push(batch)
        position = batch.lastOffset + 1n
      }
    }
    return { logStart, batches }
  } finally {
    connection.close()
  }
}

function expectNoError(api: string, errorCode: number): void {
  if (errorCode !== 0) throw new Error(`${api} responded with ${errorCode}`)
}
