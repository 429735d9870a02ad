/** TxnOffsetCommit 0 to 3: commits a group's offsets in a transaction. */
import { noThrottle, type RelayedCodec } from '../server-codec.js'
import { readOffsetsToCommit, writeTopicErrors } from './shared-fields.js'

export const txnOffsetCommit: RelayedCodec<'TxnOffsetCommit'> = {
  name: 'TxnOffsetCommit',
  apiKey: 28,
  minVersion: 0,
  maxVersion: 3,
  flexibleFrom: 3,
  decodeRequest: (fields, version) => {
    const transactionalId = fields.string()
    const groupId = fields.string()
    const producerId = fields.int64()
    const producerEpoch = fields.int16()
    const member = version >= 3 ? { generationId: fields.int32(), memberId: fields.string() } : {}
    if (version >= 3) fields.nullableString() // Instance of a static member: there are none here.
    const topics = readOffsetsToCommit(fields, version >= 2)
    return { api: 'TxnOffsetCommit', transactionalId, groupId, producerId, producerEpoch, ...member, topics }
  },
  encodeResponse: (fields, { topics }) => {
    fields.int32(noThrottle)
    writeTopicErrors(fields, topics)
  },
}
