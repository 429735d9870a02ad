/**
 * The permits for the waiting calls of one definition, in a caller and in an owner alike.
 *
 * Every queue has a bound for the process, and one entity gets only a share of it. Each share is a multiple of the
 * permits that are still free, so stuck entities, and the partitions of a dead member, always leave some for the
 * others.
 *
 * While Kafka stalls, the calls also have a bound in bytes. An entity counts towards it with at most its share.
 */
import { addCount } from '../base/maps.js'
import { bytesPerCall, type Stall } from '../client/internals.js'
import type { CallRequest } from '../format/fleet/call.js'

const maxPermits = 30_000
const entityShare = 0.5
const partitionShare = 4
/** The first permits are not counted by entity, so the ordinary call costs no entry in a map. */
const commonPermits = 1_000
/** A call takes a further permit for so many characters of its input. */
const charactersPerPermit = 32 * 1024

/** Of `Stall.maxBytes`, for one entity and for the common permits. */
const byteShare = 1 / 4

type CountedCall = Pick<CallRequest, 'entity' | 'input'>

/** The names under which a call is counted. */
export type Permit = readonly string[]

const commonPermit: Permit = []
/** A common permit whose bytes are counted by entity. */
const sizedPermit: Permit = []

export class Permits {
  taken = 0
  readonly #counts = new Map<string, number>()
  readonly #partitionOf: (entity: string) => string
  readonly #stall: Stall
  #bytes = 0
  /** The part of `#bytes` by which entities exceed their shares. */
  #excessBytes = 0
  readonly #bytesByEntity = new Map<string, number>()

  /** The name of a partition must be that of no entity. */
  constructor(partitionOf: (entity: string) => string, stall: Stall) {
    this.#partitionOf = partitionOf
    this.#stall = stall
  }

  /** Whether a further call is refused, because Kafka stalls. `fleet` knows of stalls in which no commit waits. */
  isFullInStall(entity: string, fleet: { readonly cutOffMs: number }): boolean {
    if (!this.#exceedsBytes(entity)) return false
    const stalledMs = Math.max(fleet.cutOffMs, this.#stall.msFor(this.#hasShare(entity)))
    return this.#stall.refusesCall(stalledMs, this.#bytes)
  }

  /** Whether a further call should wait in its caller's process, because the heap of this one is filling. */
  isHeapFull(entity: string): boolean {
    return this.#exceedsBytes(entity) && this.#stall.isHeapFilledBy(this.#bytes)
  }

  /** Undefined if the call's entity or partition has its share. */
  take(call: CountedCall): Permit | undefined {
    let permit = this.#bytes + bytesOf(call) > this.#shareBytes ? sizedPermit : commonPermit
    if (this.taken >= commonPermits) {
      const [free, partition] = [maxPermits - this.taken, this.#partitionOf(call.entity)]
      if ((this.#counts.get(call.entity) ?? 0) >= entityShare * free) return undefined
      if ((this.#counts.get(partition) ?? 0) >= partitionShare * free) return undefined
      permit = [call.entity, partition]
    }
    this.#count(call, permit, 1)
    return permit
  }

  release(call: CountedCall, permit: Permit): void {
    this.#count(call, permit, -1)
  }

  get #shareBytes(): number {
    return Math.ceil(byteShare * this.#stall.maxBytes)
  }

  #hasShare(entity: string): boolean {
    return (this.#bytesByEntity.get(entity) ?? 0) >= this.#shareBytes
  }

  #exceedsBytes(entity: string): boolean {
    return (
      this.#bytes >= this.#stall.maxBytes &&
      (this.#bytes - this.#excessBytes >= this.#stall.maxBytes || this.#hasShare(entity))
    )
  }

  #count(call: CountedCall, permit: Permit, sign: 1 | -1): void {
    const weight = sign * weightOf(call)
    const bytes = sign * bytesOf(call)
    this.taken += weight
    this.#bytes += bytes
    if (permit === commonPermit) return
    for (const name of permit) addCount(this.#counts, name, weight)
    const excess = (this.#bytesByEntity.get(call.entity) ?? 0) - this.#shareBytes
    this.#excessBytes += Math.max(0, excess + bytes) - Math.max(0, excess)
    addCount(this.#bytesByEntity, call.entity, bytes)
  }
}

function bytesOf({ input = '' }: CountedCall): number {
  return bytesPerCall + input.length
}

function weightOf({ input = '' }: CountedCall): number {
  return 1 + Math.floor(input.length / charactersPerPermit)
}
