/**
 * Encodes a batch of the log for a Fetch response: uncompressed, with its checksum, and with the offset gaps that
 * compaction left.
 *
 * A control batch has one record, which says whether the transaction was committed or aborted. A batch that compaction
 * emptied has none.
 */
import { crc32c } from '../../kafka/wire/bytes/crc32c.js'
import { contentLength, headerLength, noStamp, RecordBuffer } from '../../kafka/wire/bytes/record-buffer.js'
import { Writer } from '../../kafka/wire/bytes/writer.js'
import type { StoredBatch, StoredRecord } from '../memory/served.js'
import { attributeBits, batchLayout } from './batch-layout.js'

const controlVersion = 0
const abortType = 0
const commitType = 1
/** A change of leader: the control record ends no transaction. */
const otherType = 2
const coordinatorEpoch = 0

export function encodeStored(batch: StoredBatch): Buffer {
  const records = batch.control === undefined ? batch.records : [controlRecord(batch)]
  const writer = new Writer(512)
  const unknownLength = 0
  const unknownChecksum = 0
  writer.int64(batch.baseOffset).int32(unknownLength).int32(batch.partitionLeaderEpoch)
  writer.int8(batchLayout.magic).int32(unknownChecksum)
  writer.int16(attributesOf(batch)).int32(Number(batch.lastOffset - batch.baseOffset))
  writer.int64(batch.baseTimestamp).int64(batch.maxTimestamp)
  writer.int64(batch.producerId).int16(batch.producerEpoch).int32(batch.baseSequence)
  writer.int32(records.length)
  const buffer = new RecordBuffer(Buffer.allocUnsafe(512), batch.baseTimestamp)
  for (const record of records) {
    buffer.append(record, noStamp, contentLength(record, noStamp), Number(record.offset - batch.baseOffset))
  }
  writer.raw(buffer.memory.subarray(headerLength, buffer.length))
  buffer.recycle()
  writer.int32At(batchLayout.lengthAt, writer.length - batchLayout.offsetAndLength)
  const bytes = writer.bytes()
  bytes.writeUInt32BE(crc32c(bytes.subarray(batchLayout.checkedFrom)), batchLayout.checksumAt)
  return bytes
}

function attributesOf({ logAppendTime, transactional, control }: StoredBatch): number {
  return (
    (logAppendTime ? attributeBits.logAppendTime : 0) |
    (transactional ? attributeBits.transactional : 0) |
    (control === undefined ? 0 : attributeBits.control)
  )
}

function controlRecord({ baseOffset, baseTimestamp, control }: StoredBatch): StoredRecord {
  const type = control === 'commit' ? commitType : control === 'abort' ? abortType : otherType
  const key = new Writer(4).int16(controlVersion).int16(type).bytes()
  const value = new Writer(6).int16(controlVersion).int32(coordinatorEpoch).bytes()
  return { offset: baseOffset, timestamp: baseTimestamp, key, value, headers: [] }
}
