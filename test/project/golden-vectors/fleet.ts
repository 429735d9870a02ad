/** The published vectors of the fleet's format. What each column means stands in golden-vectors/fleet.md. */
import { readVectorsFile } from './vectors.js'

/** The text of their file. */
export const fleetVectors: string = readVectorsFile('fleet-v0', 'vectors.tsv')

/** One vector: its name without the kind, and its columns without the check. */
export interface FleetVector {
  readonly id: string
  readonly columns: readonly string[]
}

/** The vectors of one kind, such as `members`. Throws where there is none. */
export function fleetVectorsOf(kind: string): readonly FleetVector[] {
  const vectors = fleetVectors
    .split('\n')
    .filter((line) => line.startsWith(`${kind}/`))
    .map((line) => line.split('\t'))
    .map(([name = '', ...columns]) => ({ id: name.slice(kind.length + 1), columns: columns.slice(0, -1) }))
  if (vectors.length === 0) throw new Error(`There are no vectors of the kind ${kind}`)
  return vectors
}
