/** A large response is decoded in place if its reader keeps no record. */
import { expect, test } from 'vitest'
import type { ApiRequest, ApiResponse } from '../../../src/kafka/requests/api-table.js'
import type { RecordSelection } from '../../../src/kafka/requests/record-types.js'
import { MalformedError, Reader } from '../../../src/kafka/wire/bytes/reader.js'
import { encodeBatch } from '../../../src/kafka/wire/bytes/record-batch.js'
import { LargeFrames } from '../../../src/kafka/wire/large-frames.js'
import { fetch } from '../../../src/kafka/wire/protocol/fetch.js'
import { decodePayload } from '../../../src/kafka/wire/protocol/frame.js'

type Partition = ApiResponse<'Fetch'>['partitions'][number]

const parts = { header: 'kept' }
const producer = { transactional: false, producerId: -1n, producerEpoch: -1, baseSequence: 0 }

/** A response of Fetch 11, behind its size, with one large record whose value repeats `letter`. */
function frameOf(letter: string): Buffer {
  const record = { key: null, value: Buffer.alloc(100_000, letter), headers: [], timestamp: 0n }
  const batch = encodeBatch({ ...producer, records: [record] })
  // The other fields are 0, and the topic's name is empty.
  const [topicsAt, partitionsAt, recordsAt] = [14, 20, 62]
  const frame = Buffer.concat([Buffer.alloc(recordsAt + 4), batch])
  frame.writeInt32BE(1, topicsAt)
  frame.writeInt32BE(1, partitionsAt)
  frame.writeInt32BE(batch.length, recordsAt)
  frame.writeInt32BE(frame.length - 4)
  return frame
}

/** Returns a function that passes a frame through one link. */
function linkFor(needs: RecordSelection | undefined): (frame: Buffer) => Partition {
  const request = { partitions: [{ partition: 0, needs }] } as unknown as ApiRequest<'Fetch'>
  const partitions: Partition[] = []
  const frames = new LargeFrames((frame) =>
    partitions.push(...decodePayload(fetch, 11, frame, request).response.partitions),
  )
  return (frame) => {
    frames.take(frame, true)
    return partitions.pop() as Partition
  }
}

const letterIn = ({ batches }: Partition): string => String.fromCharCode(batches[0]?.records[0]?.value?.[0] ?? 0)

test.each([[parts], [[0n]], [undefined]])('records stay intact while later frames arrive (needs %o)', (needs) => {
  const receive = linkFor(needs)
  expect(['a', 'b', 'c'].map(frameOf).map(receive).map(letterIn)).toEqual(['a', 'b', 'c'])
})

test('the next frame reuses a released buffer', () => {
  const receive = linkFor(parts)
  const first = receive(frameOf('a'))
  first.giveBack?.()
  receive(frameOf('b'))
  expect(letterIn(first)).toBe('b')
})

test('a wrong checksum is found', () => {
  const frame = frameOf('a')
  frame.writeUInt8(255, 50_000)
  expect(() => linkFor(parts)(frame)).toThrow(/wrong checksum/)
})

test('a view never reaches beyond its buffer into shared memory', () => {
  const part = Buffer.from('secret-part-secret').subarray(7, 11)
  expect(String(new Reader(part).view(4))).toBe('part')
  expect(() => new Reader(part).view(5)).toThrow(MalformedError)
  expect(String(new Reader(part, 0, 9).view(9))).toBe('part')
})
