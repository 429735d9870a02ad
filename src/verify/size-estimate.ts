/**
 * Estimates the size of a partition from a few stretches of it, and says where to read the next.
 *
 * Pure. Offsets say little about the size of a compacted log: after a month nearly all its bytes lie in the last
 * thousandth of them. So the next stretch is read where the known ones differ most.
 */
import { type FetchedBatch, shortestMarkerBytes } from '../kafka/requests/record-types.js'
import type { VerifySize } from './finding.js'

/** The batches between two offsets. `to` is the first offset behind them. */
interface Stretch {
  readonly from: bigint
  readonly to: bigint
  readonly bytes: number
  readonly markerBytes: number
}

/** The unread offsets between two stretches, or behind the last one. */
interface Gap {
  readonly from: bigint
  readonly to: bigint
  readonly before: Stretch
  readonly after: Stretch | undefined
}

export class SizeEstimate {
  readonly #first: bigint
  readonly #end: bigint
  readonly #fetches: number
  /** In the order of their offsets, and without overlap. */
  readonly #stretches: Stretch[] = []

  /** `fetches` is the number of stretches that may be read. */
  constructor(first: bigint, end: bigint, fetches: number) {
    this.#first = first
    this.#end = end
    this.#fetches = fetches
  }

  /** The offset to read at; undefined if all was read, or enough. */
  next(): bigint | undefined {
    const count = this.#stretches.length
    if (count === 0) return this.#first < this.#end ? this.#first : undefined
    const [gap] = this.#gaps().sort((a, b) => doubtOf(b) - doubtOf(a))
    if (gap === undefined || count >= this.#fetches) return undefined
    // The first stretches follow each other, so that a small partition is read whole.
    return count < this.#fetches / 4 ? gap.from : (gap.from + gap.to) / 2n
  }

  /** Takes the response to a Fetch at the offset that `next` gave. */
  add(offset: bigint, batches: readonly Pick<FetchedBatch, 'baseOffset' | 'lastOffset' | 'control' | 'bytes'>[]): void {
    const below = this.#stretches.find(({ from }) => from > offset)?.from ?? this.#end
    const firstBase = batches[0]?.baseOffset ?? offset
    const stretch = { from: firstBase < offset ? firstBase : offset, to: offset, bytes: 0, markerBytes: 0 }
    for (const { baseOffset, lastOffset, control, bytes = 0 } of batches) {
      const isBeyond = baseOffset >= below
      // A marker's bytes include those of the markers that were left out before it, which may lie on both sides of
      // `below`.
      const leftOut = control === undefined ? 0 : Math.max(0, bytes - shortestMarkerBytes)
      const counted = isBeyond ? (leftOut * Number(below - stretch.to)) / Number(baseOffset - stretch.to) : bytes
      stretch.bytes += counted
      if (control !== undefined) stretch.markerBytes += counted
      stretch.to = lastOffset < below ? lastOffset + 1n : below
      if (stretch.to === below) break
    }
    this.#stretches.push(stretch)
    this.#stretches.sort((a, b) => Number(a.from - b.from))
  }

  /** If the reading ended before `next` said so, only what was read is counted. */
  result(): Pick<VerifySize, 'bytes' | 'markerBytes' | 'accuracy'> {
    const isCutShort = this.next() !== undefined
    const gaps = isCutShort ? [] : this.#gaps()
    const total = (of: SizeMeasure): number => {
      const unread = gaps.map(
        ({ from, to, before, after = before }) =>
          (Number(to - from) * (densityOf(before, of) + densityOf(after, of))) / 2,
      )
      return Math.round([...this.#stretches.map((stretch) => stretch[of]), ...unread].reduce((a, b) => a + b, 0))
    }
    const accuracy = gaps.length > 0 ? 'estimate' : 'exact'
    return { bytes: total('bytes'), markerBytes: total('markerBytes'), accuracy: isCutShort ? 'at-least' : accuracy }
  }

  #gaps(): Gap[] {
    return this.#stretches.flatMap((before, index) => {
      const after = this.#stretches[index + 1]
      const to = after?.from ?? this.#end
      return before.to < to ? [{ from: before.to, to, before, after }] : []
    })
  }
}

type SizeMeasure = 'bytes' | 'markerBytes'

/** The bytes for each offset that the unread end of a log is suspected to have more than what lies before it. */
const tailDensity = 100

function densityOf(stretch: Stretch, of: SizeMeasure): number {
  return stretch[of] / Math.max(1, Number(stretch.to - stretch.from))
}

/** By how many bytes the estimate of a gap may be wrong. Equal neighbours leave some doubt too. */
function doubtOf({ from, to, before, after }: Gap): number {
  const left = densityOf(before, 'bytes')
  const right = after === undefined ? left + tailDensity : densityOf(after, 'bytes')
  return Number(to - from) * (Math.abs(left - right) + (left + right) / 20)
}
