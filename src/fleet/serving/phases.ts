/** The phases of an entity's term, and which may follow which. */

/** `dormant` means that the log assigns the entity to this member, but `start` has not been called. */
export type Phase = 'claiming' | 'dormant' | 'starting' | 'serving' | 'ending' | 'over'

const successors: { readonly [From in Phase]: readonly Phase[] } = {
  dormant: ['claiming', 'starting', 'ending'],
  claiming: ['starting', 'ending', 'over'],
  starting: ['serving', 'ending'],
  // A term that needs neither `finish` nor a row is over at once.
  serving: ['ending', 'over'],
  // A lost term is parked as `ending`, and winds up later if it still has sends.
  ending: ['ending', 'over'],
  over: [],
}

/** Returns `to`. Throws if it cannot follow `from`, because a term that went on might run `start` or `finish` twice. */
export function checkedPhase(entity: string, from: Phase, to: Phase): Phase {
  if (successors[from].includes(to)) return to
  throw new Error(`The term of '${entity}' cannot go from ${from} to ${to}; this is a bug in mandate, please report it`)
}
