/**
 * A small explicit-state model checker: every state that a model can reach, breadth first, each once.
 *
 * It knows nothing of what it checks. A model tells breaches of what must always hold and sights of what must be reached sometimes;
 * the first breach is given with the shortest schedule that leads to it. A search that met a bound says so: it has shown nothing. States are
 * told apart by 128 bits of a digest of their keys, and forgotten once their successors are known; a schedule is replayed from the start.
 */
import { createHash } from 'node:crypto'

/** What one step did. */
export interface Step<State> {
  /** What happened, as a person would say it; of the steps of one state, each has its own. */
  readonly label: string
  readonly state: State
  /** Sentences on what must never be. */
  readonly breaches: readonly string[]
  /** Names of what was reached. */
  readonly sights: readonly string[]
}

/** What may happen, from where. */
export interface Model<State> {
  readonly initial: State
  /** Everything that can happen in `state`. Must give the same steps, in the same order, each time. */
  next(state: State): readonly Step<State>[]
  /** Two states with one key have the same future. */
  key(state: State): string
}

/** When a search is cut short. */
export interface SearchBounds {
  readonly maxStates: number
  readonly maxMs: number
}

export interface Counterexample {
  readonly breach: string
  /** The labels of the steps that lead to it, the last one included. */
  readonly schedule: readonly string[]
}

export interface SearchResult {
  /** True where no state was left without its successors: only then did the search show anything. */
  readonly isComplete: boolean
  /** Why the search was cut short. */
  readonly cutBy: 'states' | 'time' | undefined
  readonly counterexample: Counterexample | undefined
  readonly states: number
  readonly transitions: number
  /** Steps of the longest of the shortest schedules. */
  readonly depth: number
  /** States from which nothing can happen. */
  readonly ends: number
  /** In how many transitions each sight was reached. */
  readonly sights: ReadonlyMap<string, number>
}

interface Reached<State> {
  readonly state: State
  readonly index: number
}

/** Searches until nothing is left, a breach is found or a bound is met. */
export function search<State>(model: Model<State>, { maxStates, maxMs }: SearchBounds): SearchResult {
  const stopAt = performance.now() + maxMs
  const known = new Set<string>([digestOf(model.key(model.initial))])
  // By index of a state: the state before it, and which of that one's steps led here.
  const parents: number[] = [-1]
  const choices: number[] = [-1]
  const sights = new Map<string, number>()
  let transitions = 0
  let depth = 0
  let ends = 0
  let layer: Reached<State>[] = [{ state: model.initial, index: 0 }]
  const result = (cutBy: SearchResult['cutBy'], counterexample?: Counterexample): SearchResult => ({
    isComplete: cutBy === undefined && counterexample === undefined,
    cutBy,
    counterexample,
    states: known.size,
    transitions,
    depth,
    ends,
    sights,
  })

  while (layer.length > 0) {
    const next: Reached<State>[] = []
    for (const { state, index } of layer) {
      if (performance.now() > stopAt) return result('time')
      const steps = model.next(state)
      if (steps.length === 0) ends++
      for (const [choice, step] of steps.entries()) {
        transitions++
        for (const sight of step.sights) sights.set(sight, (sights.get(sight) ?? 0) + 1)
        const [breach] = step.breaches
        if (breach !== undefined) {
          const schedule = [...scheduleTo(model, parents, choices, index), step.label]
          return result(undefined, { breach, schedule })
        }
        const digest = digestOf(model.key(step.state))
        if (known.has(digest)) continue
        if (known.size >= maxStates) return result('states')
        known.add(digest)
        parents.push(index)
        choices.push(choice)
        next.push({ state: step.state, index: parents.length - 1 })
      }
    }
    if (next.length > 0) depth++
    layer = next
  }
  return result(undefined)
}

/** A counterexample as a numbered schedule. */
export function printed({ breach, schedule }: Counterexample): string {
  const lines = schedule.map((label, index) => `${String(index + 1).padStart(4)}  ${label}`)
  return [breach, ...lines].join('\n')
}

function scheduleTo<State>(
  model: Model<State>,
  parents: readonly number[],
  choices: readonly number[],
  index: number,
): readonly string[] {
  const taken: number[] = []
  for (let at = index; at > 0; at = parents[at] ?? -1) taken.push(choices[at] ?? -1)
  let state = model.initial
  return taken.reverse().map((choice) => {
    const step = model.next(state)[choice]
    if (step === undefined) throw new Error('A model must give the same steps for the same state')
    state = step.state
    return step.label
  })
}

function digestOf(key: string): string {
  return createHash('md5').update(key).digest('base64')
}
