/** Converts between a line of a `vectors.tsv` and its columns. Pure. */
import { murmur2 } from '../../format/partition.js'

/** A line without its checksum. The name of the vector comes first. */
export type Row = readonly string[]

export function rowOf(line: string): Row {
  return line.split('\t').slice(0, -1)
}

export function lineOf(row: Row): string {
  const columns = row.join('\t')
  return `${columns}\t${murmur2(Buffer.from(columns))}`
}

/** The part of a vector's name before the slash. */
export function groupOf(vector: string): string {
  return vector.split('/', 1)[0] ?? ''
}
