/**
 * What other clients send, by hand on a socket: each API in the versions that the contract asks for.
 *
 * It shares nothing with the codecs of `src/kafka/wire`, save the record batch that it produces; records that it fetches it leaves unread.
 */
import type { Node } from '../../../src/kafka/requests/api-table.js'
import { encodeBatch } from '../../../src/kafka/wire/bytes/record-batch.js'
import type { GroupMember, GroupState, ServedRequest, ServedResponse } from '../../../src/testing/memory/served.js'
import { apiKeys, isFlexible, WireConnection, type WireReader, WireWriter } from '../../support/wire.js'
import type { OtherApi, OtherClient } from './target.js'

interface HandCodec<A extends OtherApi> {
  readonly write: (body: Body, request: ServedRequest<A>, version: number) => void
  readonly read: (body: Body, request: ServedRequest<A>, version: number) => ServedResponse<A>
}

/** A body in either of Kafka's encodings: one that is written or one that is read. */
class Body {
  readonly writer: WireWriter = new WireWriter()
  readonly #reader: WireReader | undefined
  readonly #isFlexible: boolean

  constructor(isFlexibleBody: boolean, reader?: WireReader) {
    this.#isFlexible = isFlexibleBody
    this.#reader = reader
  }

  get reader(): WireReader {
    if (this.#reader === undefined) throw new Error('This body is written, not read')
    return this.#reader
  }

  putString(value: string | null): this {
    if (this.#isFlexible) this.writer.compactString(value)
    else this.writer.string(value)
    return this
  }
  putArray<T>(items: readonly T[], write: (item: T) => void): this {
    if (this.#isFlexible) this.writer.unsignedVarint(items.length + 1)
    else this.writer.int32(items.length)
    for (const item of items) write(item)
    return this
  }
  putBytes(value: Uint8Array): this {
    if (this.#isFlexible) this.writer.unsignedVarint(value.length + 1)
    else this.writer.int32(value.length)
    this.writer.bytes(value)
    return this
  }
  putTags(): this {
    if (this.#isFlexible) this.writer.tags()
    return this
  }
  string(): string | null {
    return this.#isFlexible ? this.reader.compactString() : this.reader.string()
  }
  name(): string {
    return this.string() ?? ''
  }
  array<T>(read: () => T): T[] {
    const length = this.#isFlexible ? this.reader.unsignedVarint() - 1 : this.reader.int32()
    return Array.from({ length: Math.max(0, length) }, () => read())
  }
  /** What is told of each partition of each topic. */
  topics<T>(read: () => T): { topic: string; partitions: T[] }[] {
    return this.array(() => {
      const topic = this.name()
      const partitions = this.array(read)
      this.tags()
      return { topic, partitions }
    })
  }
  bytes(): Buffer {
    const length = this.#isFlexible ? this.reader.unsignedVarint() - 1 : this.reader.int32()
    return length > 0 ? this.reader.bytes(length) : Buffer.alloc(0)
  }
  tags(): void {
    if (this.#isFlexible) this.reader.tags()
  }
}

const codecs: { readonly [A in OtherApi]: HandCodec<A> } = {
  InitProducerId: {
    write: (body, { transactionalId, transactionTimeoutMs, producerId, producerEpoch }, version) => {
      body.putString(transactionalId).writer.int32(transactionTimeoutMs)
      if (version >= 3) body.writer.int64(producerId).int16(producerEpoch)
      body.putTags()
    },
    read: ({ reader }) => {
      reader.int32()
      return { errorCode: reader.int16(), producerId: reader.int64(), producerEpoch: reader.int16() }
    },
  },
  AddPartitionsToTxn: {
    write: (body, { transactionalId, producerId, producerEpoch, topics }) => {
      body.putString(transactionalId).writer.int64(producerId).int16(producerEpoch)
      body.putArray(topics, ({ topic, partitions }) => {
        body.putString(topic).putArray(partitions, (partition) => body.writer.int32(partition))
        body.putTags()
      })
      body.putTags()
    },
    read: readTopicCodes,
  },
  EndTxn: {
    write: (body, { transactionalId, producerId, producerEpoch, committed }) => {
      body.putString(transactionalId).writer.int64(producerId).int16(producerEpoch).boolean(committed)
      body.putTags()
    },
    read: ({ reader }, _, version) => {
      reader.int32()
      const errorCode = reader.int16()
      return version >= 5
        ? { errorCode, producerId: reader.int64(), producerEpoch: reader.int16() }
        : { errorCode, producerId: -1n, producerEpoch: -1 }
    },
  },
  Produce: {
    write: (body, { transactionalId, acks, timeoutMs, topics }) => {
      body.putString(transactionalId).writer.int16(acks).int32(timeoutMs)
      body.putArray(topics, ({ topic, partitions }) => {
        body.putString(topic).putArray(partitions, ({ partition, batch }) => {
          body.writer.int32(partition)
          body.putBytes(encodeBatch(batch)).putTags()
        })
        body.putTags()
      })
      body.putTags()
    },
    read: (body, _, version) => {
      const topics = body.topics(() => {
        const responded = {
          partition: body.reader.int32(),
          errorCode: body.reader.int16(),
          baseOffset: body.reader.int64(),
        }
        body.reader.int64()
        body.reader.int64()
        if (version < 8) return { ...responded, errorMessage: null, recordErrors: [] }
        const recordErrors = body.array(() => {
          const error = { batchIndex: body.reader.int32(), message: body.string() }
          body.tags()
          return error
        })
        const errorMessage = body.string()
        body.tags()
        return { ...responded, errorMessage, recordErrors }
      })
      return { topics }
    },
  },
  Fetch: {
    write: (body, { isolation, maxWaitMs, minBytes, maxBytes, topics }) => {
      const noSession = 0
      const wholeFetch = -1
      body.writer.int32(-1).int32(maxWaitMs).int32(minBytes).int32(maxBytes).int8(isolation)
      body.writer.int32(noSession).int32(wholeFetch)
      body.putArray(topics, ({ topic, partitions }) => {
        body.putString(topic).putArray(partitions, (wanted) => {
          body.writer.int32(wanted.partition).int32(wanted.currentLeaderEpoch).int64(wanted.offset)
          body.writer.int32(wanted.lastFetchedEpoch).int64(-1n).int32(wanted.maxBytes)
          body.putTags()
        })
        body.putTags()
      })
      body.putArray([], () => {})
      body.putString('').putTags()
    },
    read: (body) => {
      const { reader } = body
      reader.int32()
      const errorCode = reader.int16()
      reader.int32()
      const topics = body.topics(() => {
        const responded = {
          partition: reader.int32(),
          errorCode: reader.int16(),
          highWatermark: reader.int64(),
          lastStableOffset: reader.int64(),
          logStartOffset: reader.int64(),
        }
        const abortedTransactions = body.array(() => {
          const aborted = { producerId: reader.int64(), firstOffset: reader.int64() }
          body.tags()
          return aborted
        })
        reader.int32()
        body.bytes()
        body.tags()
        return { ...responded, abortedTransactions, batches: [] }
      })
      return { errorCode, topics }
    },
  },
  ListOffsets: {
    write: (body, { isolation, topics }) => {
      const latest = -1n
      const earliest = -2n
      body.writer.int32(-1).int8(isolation)
      body.putArray(topics, ({ topic, partitions }) => {
        body.putString(topic).putArray(partitions, ({ partition, currentLeaderEpoch, at }) => {
          const timestamp = at === 'latest' ? latest : at === 'earliest' ? earliest : at
          body.writer.int32(partition).int32(currentLeaderEpoch).int64(timestamp)
          body.putTags()
        })
        body.putTags()
      })
      body.putTags()
    },
    read: (body) => {
      const { reader } = body
      reader.int32()
      const topics = body.topics(() => {
        const responded = {
          partition: reader.int32(),
          errorCode: reader.int16(),
          timestamp: reader.int64(),
          offset: reader.int64(),
          leaderEpoch: reader.int32(),
        }
        body.tags()
        return responded
      })
      return { topics }
    },
  },
  OffsetFetch: {
    write: (body, { groupId }) => {
      const everyTopic = -1
      body.putString(groupId).writer.int32(everyTopic)
    },
    read: (body) => {
      const { reader } = body
      reader.int32()
      const offsets = body.array(() => {
        const topic = body.name()
        return body.array(() => {
          const partition = reader.int32()
          const offset = reader.int64()
          reader.int32()
          const metadata = body.string()
          reader.int16()
          return { topic, partition, offset, metadata }
        })
      })
      return { errorCode: reader.int16(), offsets: offsets.flat() }
    },
  },
  JoinGroup: {
    write: (body, { groupId, sessionTimeoutMs, rebalanceTimeoutMs, memberId, protocolType, protocols }) => {
      body.putString(groupId).writer.int32(sessionTimeoutMs).int32(rebalanceTimeoutMs)
      body.putString(memberId).putString(protocolType)
      body.putArray(protocols, ({ name, metadata }) => body.putString(name).putBytes(metadata))
    },
    read: (body) => {
      body.reader.int32()
      return {
        errorCode: body.reader.int16(),
        generationId: body.reader.int32(),
        protocolName: body.name(),
        leaderId: body.name(),
        memberId: body.name(),
        members: body.array(() => ({ memberId: body.name(), metadata: body.bytes() })),
      }
    },
  },
  SyncGroup: {
    write: (body, { assignments, ...member }) => {
      putMember(body, member)
      body.putArray(assignments, ({ memberId, assignment }) => body.putString(memberId).putBytes(assignment))
    },
    read: (body) => {
      body.reader.int32()
      return { errorCode: body.reader.int16(), assignment: body.bytes() }
    },
  },
  Heartbeat: { write: putMember, read: readCode },
  LeaveGroup: {
    write: (body, { groupId, memberId }) => {
      body.putString(groupId).putString(memberId)
    },
    read: readCode,
  },
  OffsetCommit: {
    write: (body, { topics, ...member }) => {
      putMember(body, member)
      putOffsets(body, topics)
    },
    read: readTopicCodes,
  },
  TxnOffsetCommit: {
    write: (body, { transactionalId, groupId, producerId, producerEpoch, generationId, memberId, topics }) => {
      body.putString(transactionalId).putString(groupId).writer.int64(producerId).int16(producerEpoch)
      body.writer.int32(generationId ?? -1)
      body.putString(memberId ?? '').putString(null)
      putOffsets(body, topics)
      body.putTags()
    },
    read: readTopicCodes,
  },
  DescribeGroups: {
    write: (body, { groupId }) => {
      body.putArray([groupId], (name) => body.putString(name))
    },
    read: (body) => {
      body.reader.int32()
      const [described] = body.array(() => {
        const errorCode = body.reader.int16()
        body.name()
        return {
          errorCode,
          state: body.name() as GroupState,
          protocolType: body.name(),
          protocolName: body.name(),
          members: body.array(() => {
            const [memberId, clientId] = [body.name(), body.name()]
            body.name()
            return { memberId, clientId, metadata: body.bytes(), assignment: body.bytes() }
          }),
        }
      })
      if (described === undefined) throw new Error('DescribeGroups described nothing')
      return described
    },
  },
  DeleteTopics: {
    write: (body, { topic }) => {
      const timeoutMs = 10_000
      body.putArray([topic], (name) => body.putString(name)).writer.int32(timeoutMs)
      body.putTags()
    },
    read: (body) => {
      body.reader.int32()
      const [errorCode = -1] = body.array(() => {
        body.name()
        const responded = body.reader.int16()
        body.tags()
        return responded
      })
      return { errorCode }
    },
  },
  DeleteRecords: {
    write: (body, { topic, partition, offset }) => {
      const timeoutMs = 10_000
      body.putArray([topic], (name) => {
        body.putString(name).putArray([partition], (index) => {
          body.writer.int32(index).int64(offset)
          body.putTags()
        })
        body.putTags()
      })
      body.writer.int32(timeoutMs)
      body.putTags()
    },
    read: (body) => {
      const { reader } = body
      reader.int32()
      const [responded] = body.array(() => {
        body.name()
        return body.array(() => {
          reader.int32()
          return { lowWatermark: reader.int64(), errorCode: reader.int16() }
        })[0]
      })
      return responded ?? { lowWatermark: -1n, errorCode: -1 }
    },
  },
  AlterConfigs: {
    write: (body, { topic, configs, validateOnly }) => {
      const topicResource = 2
      body.putArray([topic], (name) => {
        body.writer.int8(topicResource)
        body.putString(name).putArray([...configs], ([key, value]) => body.putString(key).putString(value))
      })
      body.writer.boolean(validateOnly)
    },
    read: (body) => {
      body.reader.int32()
      const [responded] = body.array(() => {
        const read = { errorCode: body.reader.int16(), errorMessage: body.string() }
        body.reader.int8()
        body.name()
        return read
      })
      return responded ?? { errorCode: -1, errorMessage: null }
    },
  },
  ListGroups: {
    write: () => {},
    read: (body) => {
      body.reader.int32()
      const errorCode = body.reader.int16()
      const groups = body.array(() => ({ groupId: body.name(), protocolType: body.name() }))
      return { errorCode, groups }
    },
  },
  DeleteGroups: {
    write: (body, { groupId }) => {
      body.putArray([groupId], (name) => body.putString(name))
    },
    read: (body) => {
      body.reader.int32()
      const [errorCode = -1] = body.array(() => {
        body.name()
        return body.reader.int16()
      })
      return { errorCode }
    },
  },
}

function putMember(body: Body, { groupId, generationId, memberId }: GroupMember): void {
  body.putString(groupId).writer.int32(generationId)
  body.putString(memberId)
}

/** In the versions of OffsetCommit and TxnOffsetCommit that carry the epoch of the leader. */
function putOffsets(body: Body, topics: ServedRequest<'OffsetCommit'>['topics']): void {
  const noLeaderEpoch = -1
  body.putArray(topics, ({ topic, partitions }) => {
    body.putString(topic).putArray(partitions, ({ partition, offset, leaderEpoch = noLeaderEpoch, metadata }) => {
      body.writer.int32(partition).int64(offset).int32(leaderEpoch)
      body.putString(metadata).putTags()
    })
    body.putTags()
  })
}

function readCode({ reader }: Body): { readonly errorCode: number } {
  reader.int32()
  return { errorCode: reader.int16() }
}

function readTopicCodes(body: Body): ServedResponse<'OffsetCommit'> {
  body.reader.int32()
  const topics = body.topics(() => {
    const responded = { partition: body.reader.int32(), errorCode: body.reader.int16() }
    body.tags()
    return responded
  })
  return { topics }
}

/** Keeps one connection to each broker that it asked. */
export class SocketClient implements OtherClient {
  readonly #connections = new Map<number, Promise<WireConnection>>()

  async ask<A extends OtherApi>(
    { id, host, port }: Node,
    request: ServedRequest<A> & { readonly api: A },
    version: number,
  ): Promise<ServedResponse<A>> {
    const opening = this.#connections.get(id) ?? this.#open(id, `${host}:${port}`)
    const codec = codecs[request.api] as unknown as HandCodec<A>
    const isFlexibleBody = isFlexible(apiKeys[request.api], version)
    const body = new Body(isFlexibleBody)
    codec.write(body, request, version)
    const connection = await opening
    const response = await connection.request(request.api, version, body.writer.toBuffer())
    return codec.read(new Body(isFlexibleBody, response), request, version)
  }

  /** A broker that was stopped is dialled anew by the next request. */
  #open(nodeId: number, address: string): Promise<WireConnection> {
    const opening = WireConnection.open(address)
    this.#connections.set(nodeId, opening)
    const forget = (): void => {
      if (this.#connections.get(nodeId) === opening) this.#connections.delete(nodeId)
    }
    opening.then(({ closed }) => closed).then(forget, forget)
    return opening
  }

  close(): void {
    for (const opening of this.#connections.values()) void opening.then((connection) => connection.close())
  }
}
