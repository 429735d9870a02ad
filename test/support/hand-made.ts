/**
 * Sends single requests of a transactional producer, in any order: as a deposed leader or another client would, and in orders that the
 * library itself avoids.
 *
 * It checks and repeats nothing: each call responds with the broker's error code. For clusters of one broker.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { encodeBatch } from '../../src/kafka/wire/bytes/record-batch.js'
import { WireConnection, WireReader, WireWriter } from './wire.js'

/** A producer id with its epoch; -1 and -1 where there is none. */
export interface ProducerIdAndEpoch {
  readonly producerId: bigint
  readonly producerEpoch: number
}

export interface HandMadeRecord {
  readonly key: Uint8Array | string | null
  readonly value: Uint8Array | string | null
  readonly headers?: readonly (readonly [name: string, value: Uint8Array | null])[]
}

export const noIdAndEpoch: ProducerIdAndEpoch = { producerId: -1n, producerEpoch: -1 }

/** `4242:7` as a producer id and epoch. */
export function idAndEpochOf(token: string): ProducerIdAndEpoch {
  const [producerId = '', producerEpoch = ''] = token.split(':')
  return { producerId: BigInt(producerId), producerEpoch: Number(producerEpoch) }
}

/**
 * CONCURRENT_TRANSACTIONS; COORDINATOR_LOAD_IN_PROGRESS, while a fresh broker fetches its first block of producer ids; and
 * NOT_LEADER_OR_FOLLOWER of a topic that was made just now.
 */
const passingCodes: ReadonlySet<number> = new Set([51, 14, 6])

/** A connection to the only broker of a cluster. Each request names the producer that it claims to come from. Close it after use. */
export class HandMade {
  readonly #connection: WireConnection
  readonly #transactionalId: string

  private constructor(connection: WireConnection, transactionalId: string) {
    this.#connection = connection
    this.#transactionalId = transactionalId
  }

  static async open(bootstrap: readonly string[], transactionalId: string): Promise<HandMade> {
    const [broker] = bootstrap
    if (broker === undefined) throw new Error('no broker to ask')
    return new HandMade(await WireConnection.open(broker), transactionalId)
  }

  close(): void {
    this.#connection.close()
  }

  /** InitProducerId v4: plain, or with the producer id and epoch that are expected to be current. */
  async bump(
    expected: ProducerIdAndEpoch = noIdAndEpoch,
    timeoutMs: number = 60_000,
  ): Promise<ProducerIdAndEpoch & { readonly errorCode: number }> {
    const body = new WireWriter().compactString(this.#transactionalId).int32(timeoutMs)
    body.int64(expected.producerId).int16(expected.producerEpoch).tags()
    const response = await this.#connection.request('InitProducerId', 4, body.toBuffer())
    response.int32()
    return { errorCode: response.int16(), producerId: response.int64(), producerEpoch: response.int16() }
  }

  /** AddPartitionsToTxn v3 of partition 0 of a topic. */
  async addPartition(idAndEpoch: ProducerIdAndEpoch, topic: string, partition: number = 0): Promise<number> {
    const body = new WireWriter()
      .compactString(this.#transactionalId)
      .int64(idAndEpoch.producerId)
      .int16(idAndEpoch.producerEpoch)
    body.compactArray([topic], (writer, name) =>
      writer
        .compactString(name)
        .compactArray([partition], (inner, index) => inner.int32(index))
        .tags(),
    )
    const response = await this.#connection.request('AddPartitionsToTxn', 3, body.tags().toBuffer())
    response.int32()
    const [codes] = response.compactArray((reader) => {
      reader.compactString()
      const ofTopic = reader.compactArray((inner) => {
        inner.int32()
        const code = inner.int16()
        inner.tags()
        return code
      })
      reader.tags()
      return ofTopic
    })
    return codes?.[0] ?? -1
  }

  /** Produce v9 of one batch to a partition; without a producer id and epoch it is written plainly. */
  async produce(
    idAndEpoch: ProducerIdAndEpoch,
    topic: string,
    records: readonly HandMadeRecord[],
    options: {
      readonly baseSequence?: number
      readonly partition?: number
      readonly transactional?: boolean
      /** Milliseconds since 1970; default now. */
      readonly timestamp?: bigint
    } = {},
  ): Promise<{ readonly errorCode: number; readonly baseOffset: bigint }> {
    const isPlain = idAndEpoch.producerId < 0n
    const {
      baseSequence = isPlain ? -1 : 0,
      partition = 0,
      transactional = !isPlain,
      timestamp = BigInt(Date.now()),
    } = options
    const batch = encodeBatch({
      ...idAndEpoch,
      baseSequence,
      transactional,
      records: records.map(({ key, value, headers = [] }) => ({
        key: bytesOf(key),
        value: bytesOf(value),
        headers,
        timestamp,
      })),
    })
    const body = new WireWriter()
      .compactString(transactional ? this.#transactionalId : null)
      .int16(-1)
      .int32(30_000)
    body.compactArray([topic], (writer, name) =>
      writer
        .compactString(name)
        .compactArray([partition], (inner, index) =>
          inner
            .int32(index)
            .unsignedVarint(batch.length + 1)
            .bytes(batch)
            .tags(),
        )
        .tags(),
    )
    const response = await this.#connection.request('Produce', 9, body.tags().toBuffer())
    const [responses] = response.compactArray((reader) => {
      reader.compactString()
      return reader.compactArray((inner) => {
        inner.int32()
        const told = { errorCode: inner.int16(), baseOffset: inner.int64() }
        inner.bytes(16)
        inner.compactArray((recordError) => {
          recordError.int32()
          recordError.compactString()
          recordError.tags()
        })
        inner.compactString()
        inner.tags()
        return told
      })
    })
    return responses?.[0] ?? { errorCode: -1, baseOffset: -1n }
  }

  /** EndTxn. Version 5 and above responds with the producer id and epoch that are valid from then on, as clients of transaction version 2 use it. */
  async endTransaction(
    idAndEpoch: ProducerIdAndEpoch,
    committed: boolean,
    version: 3 | 5 = 3,
  ): Promise<ProducerIdAndEpoch & { readonly errorCode: number }> {
    const body = new WireWriter()
      .compactString(this.#transactionalId)
      .int64(idAndEpoch.producerId)
      .int16(idAndEpoch.producerEpoch)
    const response = await this.#connection.request('EndTxn', version, body.boolean(committed).tags().toBuffer())
    response.int32()
    const errorCode = response.int16()
    return version === 3
      ? { errorCode, ...noIdAndEpoch }
      : { errorCode, producerId: response.int64(), producerEpoch: response.int16() }
  }

  /** WriteTxnMarkers v1, as only a coordinator sends it: a marker in a partition of the topic, whatever the coordinator knows. */
  async writeMarker(
    idAndEpoch: ProducerIdAndEpoch,
    topic: string,
    committed: boolean,
    coordinatorEpoch: number = 0,
    partition: number = 0,
  ): Promise<number> {
    const body = new WireWriter().compactArray([topic], (writer, name) => {
      writer.int64(idAndEpoch.producerId).int16(idAndEpoch.producerEpoch).boolean(committed)
      writer.compactArray([name], (inner) =>
        inner
          .compactString(name)
          .compactArray([partition], (index, number) => index.int32(number))
          .tags(),
      )
      writer.int32(coordinatorEpoch).tags()
    })
    const response = await this.#connection.request('WriteTxnMarkers', 1, body.tags().toBuffer())
    const [codes] = response.compactArray((reader) => {
      reader.int64()
      const ofTopics = reader.compactArray((inner) => {
        inner.compactString()
        const ofPartitions = inner.compactArray((index) => {
          index.int32()
          const code = index.int16()
          index.tags()
          return code
        })
        inner.tags()
        return ofPartitions
      })
      reader.tags()
      return ofTopics.flat()
    })
    return codes?.[0] ?? -1
  }
}

/** Repeats `ask` until its code is none of those that pass by themselves. */
export async function untilIdle<T extends number | { readonly errorCode: number }>(ask: () => Promise<T>): Promise<T> {
  for (;;) {
    const response = await ask()
    if (!passingCodes.has(typeof response === 'number' ? response : response.errorCode)) return response
    await delay(1)
  }
}

/** How many strings stand in front of the producer id and epoch in each request that names them. */
const stringsBeforeId: Readonly<Record<string, number>> = {
  InitProducerId: 1,
  AddPartitionsToTxn: 1,
  AddOffsetsToTxn: 1,
  EndTxn: 1,
  TxnOffsetCommit: 2,
}

/** The producer id and epoch that a request names, in the versions that the library sends; undefined for an API that names neither. */
export function idAndEpochIn({
  api,
  body,
}: {
  readonly api: string | undefined
  readonly body: Buffer
}): ProducerIdAndEpoch | undefined {
  const strings = stringsBeforeId[api ?? '']
  if (strings === undefined) return undefined
  const reader = new WireReader(body)
  for (let index = 0; index < strings; index += 1) reader.compactString()
  if (api === 'InitProducerId') reader.int32() // Transaction timeout.
  return { producerId: reader.int64(), producerEpoch: reader.int16() }
}

function bytesOf(value: Uint8Array | string | null): Uint8Array | null {
  return typeof value === 'string' ? Buffer.from(value) : value
}
