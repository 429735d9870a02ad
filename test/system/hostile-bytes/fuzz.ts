/** Feeds a decoder mutations of its samples, and judges what it throws and allocates. */
import { getHeapStatistics } from 'node:v8'
import { seededRandom } from '../../../src/testing/seeded-random.js'
import { mutate } from './mutate.js'

export interface Decoder {
  readonly name: string
  /** Sound input. */
  readonly samples: readonly Buffer[]
  /** May be async. Gives undefined where the decoder refuses without an error. */
  readonly decode: (bytes: Buffer) => unknown
  readonly isOwnError?: (error: unknown) => boolean
  /** Makes lengths and checksums right again, so that damage reaches the code behind them. */
  readonly seal?: (bytes: Buffer) => Buffer
  /** Memory that a documented limit allows for an input of any size. */
  readonly limitBytes?: number
  /** A slow decoder gets only this share of the mutations. */
  readonly share?: number
  /** Input of about `size` bytes, by the name of its shape. Absent where the format has no part that grows. */
  readonly shapes?: Readonly<Record<string, (size: number) => Buffer>>
}

export interface Tally {
  accepted: number
  refused: number
  readonly faults: string[]
}

/** V8 also compiles on the heap, at moments of its own choice. */
const spareBytes = 8 * 2 ** 20
const bytesPerInputByte = 200
const maxFaults = 3

export function usedBytes(): number {
  const { used_heap_size, external_memory } = getHeapStatistics()
  return used_heap_size + external_memory
}

/** The decoded value, or undefined for a refusal. Rejects with any error that is not the decoder's own. */
export async function attempt({ decode, isOwnError }: Decoder, bytes: Buffer): Promise<unknown> {
  try {
    return await decode(bytes)
  } catch (error) {
    if (isOwnError?.(error)) return undefined
    throw error
  }
}

export async function fuzz(decoder: Decoder, seed: number, mutations: number): Promise<Tally> {
  const { samples, seal, limitBytes = 0, share = 1 } = decoder
  const random = seededRandom(seed)
  const tally: Tally = { accepted: 0, refused: 0, faults: [] }
  for (const [index, sample] of samples.entries()) {
    if ((await attempt(decoder, sample)) === undefined) tally.faults.push(`sample ${index} is refused`)
  }
  for (let index = 0; index < mutations * share && tally.faults.length < maxFaults; index++) {
    const damaged = mutate(samples[index % samples.length] as Buffer, random)
    const bytes = seal !== undefined && random() < 0.9 ? seal(damaged) : damaged
    const before = usedBytes()
    try {
      tally[(await attempt(decoder, bytes)) === undefined ? 'refused' : 'accepted'] += 1
      // A collection in between can hide an allocation, but never makes one up.
      const taken = usedBytes() - before
      if (taken > spareBytes + limitBytes + bytesPerInputByte * bytes.length) throw new Error(`took ${taken} bytes`)
    } catch (error) {
      tally.faults.push(`${String(error)}; mutation ${index} of SEED=${seed}: ${bytes.toString('hex', 0, 200)}`)
    }
  }
  return tally
}

/** Text of about `size` bytes, from parts that may differ by their number. */
export function repeated(size: number, part: (number: string) => string): string {
  const numbered = (index: number): string => part(String(index).padStart(6, '0'))
  return Array.from({ length: size / numbered(0).length }, (_, index) => numbered(index)).join('')
}
