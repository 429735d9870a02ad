/**
 * The places for the waiting calls of one definition, in a caller and in an owner alike.
 *
 * Every queue has a bound for the process, and one entity gets only a share of it. Each share is a multiple of the places
 * that are still free, so stuck entities, and the partitions of a dead member, always leave some for the others.
 */
import type { CallRequest } from '../format/fleet/call.js'

const maxPlaces = 30_000
const entityShare = 0.5
const partitionShare = 4
/** The first places are not counted by entity, so the ordinary call costs no entry in a map. */
const commonPlaces = 1_000
/** A call takes a further place for so many characters of its input. */
const charactersPerPlace = 32 * 1024

type PlacedCall = Pick<CallRequest, 'entity' | 'input'>

/** The names under which a call is counted. */
export type Place = readonly string[]

const commonPlace: Place = []

export class Places {
  taken = 0
  readonly #counts = new Map<string, number>()
  readonly #partitionOf: (entity: string) => string

  /** The name of a partition must be that of no entity. */
  constructor(partitionOf: (entity: string) => string) {
    this.#partitionOf = partitionOf
  }

  /** Undefined if the call's entity or partition has its share. */
  take(call: PlacedCall): Place | undefined {
    let place = commonPlace
    if (this.taken >= commonPlaces) {
      const [free, partition] = [maxPlaces - this.taken, this.#partitionOf(call.entity)]
      if ((this.#counts.get(call.entity) ?? 0) >= entityShare * free) return undefined
      if ((this.#counts.get(partition) ?? 0) >= partitionShare * free) return undefined
      place = [call.entity, partition]
    }
    this.#count(place, weightOf(call))
    return place
  }

  release(call: PlacedCall, place: Place): void {
    this.#count(place, -weightOf(call))
  }

  #count(place: Place, change: number): void {
    this.taken += change
    for (const name of place) {
      const count = (this.#counts.get(name) ?? 0) + change
      if (count > 0) this.#counts.set(name, count)
      else this.#counts.delete(name)
    }
  }
}

function weightOf({ input = '' }: PlacedCall): number {
  return 1 + Math.floor(input.length / charactersPerPlace)
}
