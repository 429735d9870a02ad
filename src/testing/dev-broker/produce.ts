/**
 * Produce, read and written by hand.
 *
 * A batch with bad bytes is refused here, and the cluster gets the other batches. With `acks` 0 there is no response,
 * so an error ends the connection: the client has no other way to notice it.
 */

import { rangeOf } from '../../kafka/wire/protocol/messages.js'
import { readTopics, writeTopics } from '../../kafka/wire/protocol/topics.js'
import { code } from '../memory/codes.js'
import type { ServedRequest, ServedResponse } from '../memory/served.js'
import { decodeProduced } from './produced-batch.js'
import { NoResponse, noThrottle, type ServerCodec } from './server-codec.js'

export interface ProduceQuestion {
  readonly transactionalId: string | null
  readonly acks: number
  readonly timeoutMs: number
  readonly topics: readonly {
    readonly topic: string
    readonly partitions: readonly { readonly partition: number; readonly records: Buffer | null }[]
  }[]
}

type ResponseOfTopic = ServedResponse<'Produce'>['topics'][number]
type ResponseOfPartition = ResponseOfTopic['partitions'][number]
type AskedTopic = ServedRequest<'Produce'>['topics'][number]

const noAppendTime = -1n
const noOffset = -1n

export const produce: ServerCodec<ProduceQuestion, ServedResponse<'Produce'>> = {
  name: 'Produce',
  ...rangeOf('Produce', 'served'),
  decodeRequest: (fields) => {
    const transactionalId = fields.nullableString()
    const acks = fields.int16()
    const timeoutMs = fields.int32()
    const topics = readTopics(fields, (partitionFields) => {
      const partition = partitionFields.int32()
      const records = partitionFields.nullableBytes()
      partitionFields.end()
      return { partition, records }
    })
    fields.end()
    return { transactionalId, acks, timeoutMs, topics }
  },
  async serve(question, { ask }) {
    const { acks } = question
    if (acks !== -1 && acks !== 0 && acks !== 1) {
      return responseTo(question, () => refused(code.invalidRequiredAcks, `acks is ${acks}, and must be -1, 0 or 1`))
    }
    const refusals = new Map<string, ProduceRefusal>()
    const topics: AskedTopic[] = []
    const decompressed = { bytes: 0 }
    for (const { topic, partitions } of question.topics) {
      const good: AskedTopic['partitions'][number][] = []
      for (const { partition, records } of partitions) {
        const decoded = decodeProduced(records, decompressed)
        if ('batch' in decoded) good.push({ partition, batch: decoded.batch })
        else refusals.set(placeOf(topic, partition), refused(decoded.errorCode, decoded.reason))
      }
      if (good.length > 0) topics.push({ topic, partitions: good })
    }
    const { transactionalId, timeoutMs } = question
    const response =
      topics.length === 0 ? { topics: [] } : await ask({ api: 'Produce', transactionalId, acks, timeoutMs, topics })
    const accepted = new Map<string, ResponseOfPartition>()
    for (const { topic, partitions } of response.topics) {
      for (const partition of partitions) accepted.set(placeOf(topic, partition.partition), partition)
    }
    const merged = responseTo(question, (place) => {
      const found = refusals.get(place) ?? accepted.get(place)
      if (found === undefined) throw new Error(`the cluster left ${place} out of its answer`)
      return found
    })
    if (acks !== 0) return merged
    const failed = merged.topics.flatMap(({ partitions }) => partitions).find(({ errorCode }) => errorCode !== 0)
    if (failed === undefined) throw new NoResponse('silence')
    throw new NoResponse('close', `a Produce with acks 0 was refused with code ${failed.errorCode}`)
  },
  encodeResponse: (fields, { topics }, version) => {
    writeTopics(fields, topics, (partitionFields, response) => {
      partitionFields.int32(response.partition).int16(response.errorCode).int64(response.baseOffset).int64(noAppendTime)
      if (version >= 5) partitionFields.int64(noOffset) // Where the log begins.
      if (version >= 8) {
        partitionFields.array(response.recordErrors, (recordFields, { batchIndex, message }) => {
          recordFields.int32(batchIndex).string(message).end()
        })
        partitionFields.string(response.errorMessage)
      }
      partitionFields.end()
    })
    fields.int32(noThrottle).end()
  },
}

type ProduceRefusal = Omit<ResponseOfPartition, 'partition'>

function refused(errorCode: number, errorMessage: string): ProduceRefusal {
  return { errorCode, errorMessage, baseOffset: noOffset, recordErrors: [] }
}

/** Every partition that was asked for, in the order of the question. */
function responseTo(
  { topics }: ProduceQuestion,
  respond: (place: string) => ProduceRefusal,
): { readonly topics: ResponseOfTopic[] } {
  return {
    topics: topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition }) => ({ ...respond(placeOf(topic, partition)), partition })),
    })),
  }
}

function placeOf(topic: string, partition: number): string {
  return `${topic}-${partition}`
}
