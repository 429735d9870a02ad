import fc from 'fast-check'
import { expect, test } from 'vitest'
import { LargeFrames } from '../../../src/kafka/wire/large-frames.js'

const sizeOf = (bytes: Buffer): number => (bytes.length < 4 ? Number.POSITIVE_INFINITY : 4 + bytes.readInt32BE(0))

test('frames of any size, in chunks of any size, arrive whole and in order', () => {
  const lengths = fc.array(fc.oneof(fc.integer({ min: 4, max: 99 }), fc.integer({ min: 65_000, max: 200_000 })))
  const chunkLengths = fc.array(fc.constantFrom(3, 1_000, 65_536, 300_000), { maxLength: 5 })
  let collected = 0
  fc.assert(
    fc.property(lengths, chunkLengths, (lengths, chunkLengths) => {
      const frames = lengths.map((length, index) => Buffer.alloc(length, `frame ${index}`))
      const stream = Buffer.concat(
        frames.flatMap((frame) => [Buffer.from(frame.length.toString(16).padStart(8, '0'), 'hex'), frame]),
      )
      const arrived: Buffer[] = []
      const large = new LargeFrames((frame) => {
        collected += 1
        arrived.push(Buffer.from(frame))
      })
      let buffered = Buffer.alloc(0)
      for (let at = 0, round = 0; at < stream.length; round++) {
        const chunk = stream.subarray(at, at + (chunkLengths[round % (chunkLengths.length + 1)] ?? 65_536))
        at += chunk.length
        buffered = Buffer.concat([buffered, large.take(chunk, buffered.length === 0)])
        for (let size = sizeOf(buffered); size <= buffered.length; size = sizeOf(buffered)) {
          arrived.push(buffered.subarray(4, size))
          buffered = buffered.subarray(size)
        }
      }
      expect(arrived.map((frame, index) => frames[index]?.equals(frame))).toEqual(frames.map(() => true))
    }),
  )
  expect(collected).toBeGreaterThan(0)
})
