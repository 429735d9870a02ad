/** Searches for one order of an entity's steps that fits their times and the states that they saw. Pure. */

export interface Step {
  readonly name: string
  readonly began: number
  readonly ended: number
  /** The state that it needs, and the state that it leaves. */
  readonly saw?: string | undefined
  readonly leaves?: string | undefined
}

export interface Steps {
  /** In the order of the log. */
  readonly turns: readonly Step[]
  readonly reads: readonly Step[]
  /** These leave no record of their own. One that has not ended may never have taken effect. */
  readonly forgets: readonly Step[]
}

/** Undefined if there is such an order. Otherwise it says where the longest one ends. */
export function whyNotLinearizable(all: Steps): string | undefined {
  const tried = new Set<string>()
  let best = { left: Number.POSITIVE_INFINITY, why: '' }

  function search(state: string, steps: Steps): boolean {
    const { turns, reads, forgets } = steps
    const owed = [...turns, ...reads, ...forgets.filter(({ ended }) => Number.isFinite(ended))]
    if (owed.length === 0) return true
    const urgent = owed.reduce((one, other) => (other.ended < one.ended ? other : one))
    const fits = ({ began, saw = state }: Step): boolean => began < urgent.ended && saw === state
    // A read changes nothing, so to take it at once rules no order out.
    if (reads.some(fits)) return search(state, { ...steps, reads: reads.filter((read) => !fits(read)) })
    const key = `${state} ${turns.length} ${[...reads, ...forgets].map(({ began }) => began)}`
    if (tried.has(key)) return false
    tried.add(key)
    if (owed.length < best.left) {
      best = {
        left: owed.length,
        why: `${urgent.name}, which saw [${urgent.saw ?? ''}], has no place after [${state}]`,
      }
    }
    const [turn, ...later] = turns
    if (turn !== undefined && fits(turn) && search(turn.leaves ?? state, { ...steps, turns: later })) return true
    return forgets.some(
      (one) => fits(one) && search('', { ...steps, forgets: forgets.filter((other) => other !== one) }),
    )
  }

  return search('', all) ? undefined : best.why
}
