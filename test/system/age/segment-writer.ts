/** Appends segments to a partition of a broker that was shut down cleanly. */
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ProducedRecord } from '../../../src/kafka/requests/record-types.js'
import { attributesAt } from '../../../src/kafka/wire/bytes/batch-header.js'
import { encodeUnsealed, sealBatch } from '../../../src/kafka/wire/bytes/record-batch.js'
import { headerLength } from '../../../src/kafka/wire/bytes/record-buffer.js'
import { putVarint, varintLength } from '../../../src/kafka/wire/bytes/varint.js'
import { batchesIn } from '../../consumer/segments.js'

export interface Producer {
  readonly id: number
  readonly epoch: number
}

/** The fields that the broker and its cleaner put into a batch. Times are ms since 1970. */
export interface Stamp {
  readonly offset: number
  readonly appendedAt: number
  readonly deleteHorizon: number | undefined
}

const bits = { appendTime: 0x08, transactional: 0x10, control: 0x20, deleteHorizon: 0x40 }
const indexIntervalBytes = 4_096
/** A marker's record behind its timestamp: offset delta, the key (version 0, commit), the value (version, coordinator epoch), no headers. */
const commitRecord = Uint8Array.of(0, 8, 0, 0, 0, 1, 12, 0, 0, 0, 0, 0, 0, 0)

export function batchOf({ id, epoch }: Producer, record: ProducedRecord): Buffer {
  const producer = { producerId: BigInt(id), producerEpoch: epoch, baseSequence: 0 }
  return encodeUnsealed({ ...producer, transactional: true, records: [record] })
}

/** Writes log segments with their indexes. Without the indexes the broker would check each batch at its start. */
export class SegmentWriter {
  /** The end of the log before the first append. */
  readonly firstOffset: number
  readonly #folder: string
  readonly #leaderEpoch: number
  readonly #bytes: Buffer
  readonly #view: DataView
  #length = 0
  #baseOffset = 0
  #last: Stamp | undefined
  #entries: (Stamp & { readonly position: number })[] = []

  constructor(partitionFolder: string, segmentBytes: number) {
    this.#folder = partitionFolder
    this.firstOffset = batchesIn(partitionFolder).at(-1)?.nextOffset ?? 0
    const epochs = readdirSync(partitionFolder).includes('leader-epoch-checkpoint')
      ? readFileSync(join(partitionFolder, 'leader-epoch-checkpoint'), 'utf8')
      : ''
    this.#leaderEpoch = Number(/(\d+) \d+\s*$/.exec(epochs)?.[1] ?? 0)
    this.#bytes = Buffer.allocUnsafeSlow(segmentBytes)
    this.#view = new DataView(this.#bytes.buffer)
  }

  record(producer: Producer, record: ProducedRecord, stamp: Stamp): void {
    const batch = batchOf(producer, record)
    // Behind the record's length come its attributes and a timestamp delta of 0.
    const lengthBytes = batch.subarray(headerLength).findIndex((byte) => byte < 0x80) + 1
    this.#append(producer, 0, batch.subarray(headerLength + lengthBytes + 2), stamp)
  }

  marker(producer: Producer, stamp: Stamp): void {
    this.#append(producer, bits.control, commitRecord, stamp)
  }

  /** Ends the segment. The next batch begins another one. */
  roll(): void {
    const last = this.#last
    if (this.#length === 0 || last === undefined) return
    const offsets = Buffer.alloc(8 * this.#entries.length)
    for (const [index, { offset, position }] of this.#entries.entries()) {
      offsets.writeInt32BE(offset - this.#baseOffset, 8 * index)
      offsets.writeInt32BE(position, 8 * index + 4)
    }
    const times = Buffer.alloc(12)
    times.writeBigInt64BE(BigInt(last.appendedAt))
    times.writeInt32BE(last.offset - this.#baseOffset, 8)
    writeFileSync(this.#pathOf(this.#baseOffset, 'log'), this.#bytes.subarray(0, this.#length))
    writeFileSync(this.#pathOf(this.#baseOffset, 'index'), offsets)
    writeFileSync(this.#pathOf(this.#baseOffset, 'timeindex'), times)
    this.#length = 0
    this.#entries = []
  }

  close(): void {
    this.roll()
    if (this.#last === undefined) return
    // The broker replays the log from its newest snapshot of producers. Only the file's name holds that offset.
    const snapshots = readdirSync(this.#folder).filter((name) => name.endsWith('.snapshot'))
    const newest = snapshots.sort().at(-1)
    const path = this.#pathOf(this.#last.offset + 1, 'snapshot')
    if (newest !== undefined) renameSync(join(this.#folder, newest), path)
  }

  /** Appends a batch of one record. `rest` is what follows the record's timestamp. */
  #append({ id, epoch }: Producer, kind: number, rest: Uint8Array, stamp: Stamp): void {
    const { offset, appendedAt, deleteHorizon } = stamp
    const baseTimestamp = deleteHorizon ?? appendedAt
    const recordLength = 1 + varintLength(appendedAt - baseTimestamp) + rest.length
    const length = headerLength + varintLength(recordLength) + recordLength
    if (this.#length + length > this.#bytes.length || offset - this.#baseOffset >= 2 ** 31) this.roll()
    const [bytes, view, at] = [this.#bytes, this.#view, this.#length]
    if (at === 0) this.#baseOffset = offset
    if (at - (this.#entries.at(-1)?.position ?? 0) > indexIntervalBytes) this.#entries.push({ ...stamp, position: at })
    const horizonBit = deleteHorizon === undefined ? 0 : bits.deleteHorizon
    this.#putInt64(at, offset)
    view.setInt32(at + 12, this.#leaderEpoch)
    view.setInt8(at + 16, 2)
    view.setInt16(at + attributesAt, bits.appendTime | bits.transactional | kind | horizonBit)
    view.setInt32(at + 23, 0)
    this.#putInt64(at + 27, baseTimestamp)
    this.#putInt64(at + 35, appendedAt)
    this.#putInt64(at + 43, id)
    view.setInt16(at + 51, epoch)
    view.setInt32(at + 53, kind === bits.control ? -1 : 0)
    view.setInt32(at + 57, 1)
    const recordAt = putVarint(bytes, at + headerLength, recordLength)
    bytes[recordAt] = 0
    bytes.set(rest, putVarint(bytes, recordAt + 1, appendedAt - baseTimestamp))
    sealBatch(bytes.subarray(at, at + length))
    this.#length += length
    this.#last = stamp
  }

  /** Without a bigint, which would take most of the time of millions of markers. */
  #putInt64(at: number, value: number): void {
    this.#view.setUint32(at, Math.floor(value / 2 ** 32))
    this.#view.setUint32(at + 4, value % 2 ** 32)
  }

  #pathOf(offset: number, ending: string): string {
    return join(this.#folder, `${String(offset).padStart(20, '0')}.${ending}`)
  }
}
