/** The tables of shared rules in golden-vectors/port-rules.md, as data: which rules the library follows, and where it is seen to differ. */
import { tableOf, unquoted } from '../docs/pages.js'

/** What the tables say of a rule. */
export type Parity =
  | { readonly ours: 'equal' }
  /** `shown`: the vector, `file/id`, on which the library does something else. */
  | { readonly ours: 'differs'; readonly shown: string }

/** What the tables say, by rule. Throws for a rule that stands in both. */
export function readParity(): ReadonlyMap<string, Parity> {
  const equal = tableOf('golden-vectors/port-rules.md', '### Rules that this library follows')
  const differing = tableOf('golden-vectors/port-rules.md', '### Rules that this library improves')
  const rows = [
    ...equal.map(([rule]) => [unquoted(rule), { ours: 'equal' }] as const),
    ...differing.map(([rule, vector]) => [unquoted(rule), { ours: 'differs', shown: unquoted(vector) }] as const),
  ]
  const parity = new Map<string, Parity>(rows)
  if (parity.size !== rows.length) throw new Error('A rule stands twice in golden-vectors/port-rules.md')
  return parity
}
