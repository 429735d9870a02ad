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

/** The hex of `-1:-1`. No record may hold this token, so a port's type for tokens may refuse it. */
const noEpochText = '2d313a2d31'

export function demandOf(published: Row): Demand {
  return sortings.find(({ matches }) => matches(published))?.demand ?? { set: 'format' }
}

/** The right answer that `printed` sets out to give. Undefined means the published one. The caller compares them. */
export function otherAnswerOf(published: Row, printed: Row): Row | undefined {
  if (isIn(published, 'malformed') || isIn(published, 'fleet-malformed')) return otherRefusalOf(published, printed)
  if (isIn(published, 'decisions')) return otherDecisionOf(published, printed)
  if (isIn(published, 'folds')) return otherFoldOf(published, printed)
  const ordersNoEpoch = isIn(published, 'tokens') && published[1] === 'order' && published.includes(noEpochText)
  return ordersNoEpoch && printed[4] === 'refused' ? published.with(4, 'refused') : undefined
}

/** A `part` that is neither a refusal nor `accepted` is compared with `refused`, so that the report names that word. */
function otherRefusalOf(published: Row, printed: Row): Row | undefined {
  const [part = '', offset = '', reason = ''] = printed.slice(3)
  if (part === 'accepted') return undefined
  return [...published.slice(0, 3), refusingPart.test(part) ? part : 'refused', offset, reason]
}

/** Only a member that waits needs the instant. The instants of `wait` show every mistake in computing a slot. */
function otherDecisionOf(published: Row, printed: Row): Row {
  const holds = printed[8] === 'hold' && ownLeaseRules.includes(published[1] ?? '')
  const deadline = published[4]?.split(',').at(-1) ?? ''
  const decided = holds ? [...published.slice(0, 8), 'hold', deadline] : published
  return printed[9] === '-' && decided[8] !== 'wait' ? decided.with(9, '-') : decided
}

/** No rule reads the offset of the lease. The rule of slots counts the holder as rank 0. */
function otherFoldOf(published: Row, printed: Row): Row {
  const [lease = '', roster = ''] = published.slice(4)
  const printedRoster = printed[5]?.split(';') ?? []
  const members = roster
    .split(';')
    .map((member, at) => (printedRoster[at]?.endsWith(',0') ? member.replace(/,-$/, ',0') : member))
  return [
    ...published.slice(0, 4),
    printed[4]?.endsWith(',-') ? lease.replace(/,\d+$/, ',-') : lease,
    members.join(';'),
  ]
}

function hasValueOfLengthZero(row: Row): boolean {
  if (isIn(row, 'tombstones')) return row[1] === ''
  return isIn(row, 'folds') && (row[3] ?? '').split(';').some((record) => record.endsWith(','))
}

function isIn([name = '']: Row, file: string): boolean {
  return groupOf(name) === file
}
