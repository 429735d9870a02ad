/**
 * What the check demands of another implementation: the set of each vector, and the other answers that pass without
 * `--strict`. golden-vectors/README.md has the same two tables. Pure.
 */
import { groupOf, type Row } from './rows.js'

export const vectorSets = ['format', 'rules', 'extras'] as const

export type Demand =
  | { readonly set: 'format' | 'rules' }
  | {
      readonly set: 'extras'
      readonly topic: string
      /** What follows for a shared role if a port differs in these vectors or leaves them out. */
      readonly effect: string
    }

interface Sorting {
  readonly matches: (row: Row) => boolean
  readonly demand: Demand
}

/** The first entry that matches a published vector sorts it. Every other vector belongs to the format. */
const sortings: readonly Sorting[] = [
  {
    matches: (row) => isIn(row, 'headers'),
    demand: {
      set: 'extras',
      topic: 'record headers',
      effect: 'A shared role is not affected if the port does not write these headers.',
    },
  },
  {
    matches: (row) => isIn(row, 'tokens') && row[1] === 'refused',
    demand: {
      set: 'extras',
      topic: 'refused texts of tokens',
      effect: 'A shared role is not affected, because no record holds a token as text.',
    },
  },
  {
    matches: hasValueOfLengthZero,
    demand: {
      set: 'extras',
      topic: 'values of length zero',
      effect: 'A shared role is not affected if every writer deletes with a null value, as this library does.',
    },
  },
  { matches: (row) => isIn(row, 'folds') || isIn(row, 'decisions'), demand: { set: 'rules' } },
]

/** In these rules a live lease names the member, which lacks its token. A port whose rule takes no token holds. */
const ownLeaseRules = ['own-live-lease', 'own-id-other-token']

/** The column `part` of a refusal: the word `refused`, or a decoder and a field, such as `key.role`. */
const refusingPart = /^(?:refused|[a-z-]+\.[a-z_]+)$/

export function demandOf(published: Row): Demand {
  return sortings.find(({ matches }) => matches(published))?.demand ?? { set: 'format' }
}

/** The other right answer that `printed` sets out to give, if it does. The caller still compares every column. */
export function otherAnswerOf(published: Row, printed: Row): Row | undefined {
  if (isIn(published, 'malformed') || isIn(published, 'fleet-malformed')) {
    const [part = '', offset = '', reason = ''] = printed.slice(3)
    return refusingPart.test(part) ? [...published.slice(0, 3), part, offset, reason] : undefined
  }
  if (!isIn(published, 'decisions') || !ownLeaseRules.includes(published[1] ?? '')) return undefined
  const deadline = published[4]?.split(',').at(-1) ?? ''
  return printed[8] === 'hold' ? [...published.slice(0, 8), 'hold', deadline] : undefined
}

function hasValueOfLengthZero(row: Row): boolean {
  if (isIn(row, 'tombstones')) return row[1] === ''
  return isIn(row, 'folds') && (row[3] ?? '').split(';').some((record) => record.endsWith(','))
}

function isIn([name = '']: Row, file: string): boolean {
  return groupOf(name) === file
}
