/** Frames of lz4 and zstd that are decompressed together give what their libraries have compressed, or an error. */
import { createHook } from 'node:async_hooks'
import { randomBytes } from 'node:crypto'
import zlib from 'node:zlib'
import fc from 'fast-check'
import lz4 from 'lz4-napi'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { codecNames, decompressTogether } from '../../../src/kafka/wire/bytes/decompression.js'
import { MalformedError } from '../../../src/kafka/wire/bytes/reader.js'

/** Noise keeps the contents within the ratio of a run. Its repeats make matches of any length. */
const anyContent = fc
  .array(fc.tuple(fc.uint8Array({ minLength: 1, maxLength: 600, size: 'max' }), fc.integer({ min: 1, max: 4 })), {
    minLength: 1,
    maxLength: 3,
  })
  .map((parts) => Buffer.concat(parts.map(([noise, times]) => Buffer.alloc(noise.length * times, noise))))

const orders = Array.from({ length: 1_000 }, (_, n) => Buffer.from(`order ${n} `.repeat(20)))

function withLastBitFlipped(frames: readonly Buffer[], at: number): readonly Buffer[] {
  return frames.map((frame, index) =>
    index === at ? Buffer.from(frame).fill(frame.readUInt8(frame.length - 1) ^ 1, frame.length - 1) : frame,
  )
}

describe('lz4', () => {
  const codec = codecNames.indexOf('lz4')
  const java = (content: Buffer) => lz4.compressFrameSync(content)
  const checked = (content: Buffer) => lz4.compressFrameSync(content, { contentChecksum: true })
  /** Its header allows blocks of 4 MiB. */
  const franzGo = (content: Buffer) => checked(content).fill(Buffer.of(0x64, 0x70, 0xb9), 4, 7)
  const anyFrames = fc.array(fc.tuple(anyContent, fc.constantFrom(java, checked, franzGo)), { minLength: 1 })

  test('frames of any clients give their contents, and each wrong checksum is found', async () => {
    const property = fc.asyncProperty(anyFrames, async (written) => {
      const frames = written.map(([content, pack]) => pack(content))
      const plain = await decompressTogether(codec, frames)
      expect(plain.equals(Buffer.concat(written.map(([content]) => content)))).toBe(true)
      for (const [at, [, pack]] of written.entries()) {
        if (pack === java) continue
        await expect(decompressTogether(codec, withLastBitFlipped(frames, at))).rejects.toThrow(/checksum/i)
      }
    })
    await fc.assert(property, { seed: 1, numRuns: 60 })
  })

  test('a damaged frame with a checksum is refused, or still gives its content', async () => {
    const property = fc.asyncProperty(anyContent, fc.nat(), fc.nat(255), async (content, at, byte) => {
      const frame = franzGo(content)
      frame[at % frame.length] = byte
      const result = await decompressTogether(codec, [franzGo(content), frame]).catch((error: unknown) => error)
      expect(result instanceof MalformedError || Buffer.concat([content, content]).equals(result as Buffer)).toBe(true)
    })
    await fc.assert(property, { seed: 2, numRuns: 300 })
  })

  test('an empty frame hides no wrong checksum behind it', async () => {
    const frames = withLastBitFlipped([Buffer.alloc(0), Buffer.from('order')].map(checked), 1)
    await expect(decompressTogether(codec, frames)).rejects.toThrow(MalformedError)
  })

  test.each([
    ['Java', java, 1],
    ['franz-go', franzGo, 2],
  ])('1,000 frames of %s take few calls', async (_, pack, calls) => {
    const decoders = { lz4: vi.fn(lz4.decompressFrameSync) }
    const plain = await decompressTogether(codec, orders.map(pack), decoders)
    expect(plain.equals(Buffer.concat(orders))).toBe(true)
    expect(decoders.lz4).toHaveBeenCalledTimes(calls)
  })
})

const { zstdCompressSync } = zlib as { zstdCompressSync?: (content: Buffer, options: object) => Buffer }

// Node.js 20 has no zstd of its own, so the library does not use this code there.
if (zstdCompressSync !== undefined)
  describe("Node's zstd", () => {
    const codec = codecNames.indexOf('zstd')
    const checksumFlag = 201
    const pack = (content: Buffer) => zstdCompressSync(content, { params: { [checksumFlag]: 1 } })

    test('frames give their contents, and a wrong checksum is found', async () => {
      const contents = fc.array(anyContent, { minLength: 1, maxLength: 80, size: 'max' })
      const property = fc.asyncProperty(contents, fc.nat(), async (contents, pick) => {
        const frames = contents.map(pack)
        expect((await decompressTogether(codec, frames)).equals(Buffer.concat(contents))).toBe(true)
        const damaged = withLastBitFlipped(frames, pick % frames.length)
        await expect(decompressTogether(codec, damaged)).rejects.toThrow(/checksum/)
      })
      await fc.assert(property, { seed: 3, numRuns: 25 })
    })

    test.each([65_535, 65_536, 65_537, 131_072])('%i bytes arrive whole', async (length) => {
      const content = randomBytes(length)
      const plain = await decompressTogether(codec, [content.subarray(0, 99), content.subarray(99)].map(pack))
      expect(plain.equals(content)).toBe(true)
    })

    test('frames that expand too much are refused, and so are other bytes behind them', async () => {
      const frame = pack(Buffer.from('order'))
      await expect(decompressTogether(codec, [frame, pack(Buffer.alloc(2 ** 24))])).rejects.toThrow('more than')
      await expect(decompressTogether(codec, [frame, Buffer.from('not a frame')])).rejects.toThrow(MalformedError)
    })

    test('1,000 frames take one engine', async () => {
      const frames = orders.map(pack)
      const engines = new Set<number>()
      const hook = createHook({ init: (id, type) => void (type === 'ZLIB' && engines.add(id)) }).enable()
      onTestFinished(() => void hook.disable())
      expect((await decompressTogether(codec, frames)).equals(Buffer.concat(orders))).toBe(true)
      expect(engines.size).toBe(1)
    })
  })
