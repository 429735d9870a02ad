/** The checker itself: it finds the shortest schedule, counts, tells when it was cut short, and takes no state twice. */
import { describe, expect, test } from 'vitest'
import { type Model, printed, type Step, search } from './checker.js'

const bounds = { maxStates: 1_000, maxMs: 60_000 }

/** Two jugs of 3 and 5 litres; `wanted` litres in the larger one is the breach. */
function jugs(wanted: number): Model<readonly [number, number]> {
  return {
    initial: [0, 0],
    key: ([small, large]) => `${small},${large}`,
    next: ([small, large]) => {
      const toLarge = Math.min(small, 5 - large)
      const toSmall = Math.min(large, 3 - small)
      const step = (label: string, state: readonly [number, number]): Step<readonly [number, number]> => ({
        label,
        state,
        breaches: state[1] === wanted ? [`${wanted} litres`] : [],
        sights: state[0] === 3 ? ['a full small jug'] : [],
      })
      return [
        step('fill the small one', [3, large]),
        step('fill the large one', [small, 5]),
        step('empty the small one', [0, large]),
        step('empty the large one', [small, 0]),
        step('pour into the large one', [small - toLarge, large + toLarge]),
        step('pour into the small one', [small + toSmall, large - toSmall]),
      ]
    },
  }
}

describe('a search', () => {
  test('finds the shortest schedule to a breach, and prints it', () => {
    const { counterexample, isComplete } = search(jugs(4), bounds)
    expect(isComplete).toBe(false)
    if (counterexample === undefined) throw new Error('The breach was not found')
    expect(printed(counterexample).split('\n')).toEqual([
      '4 litres',
      '   1  fill the large one',
      '   2  pour into the small one',
      '   3  empty the small one',
      '   4  pour into the small one',
      '   5  fill the large one',
      '   6  pour into the small one',
    ])
  })

  test('takes each state once, and counts transitions and sights', () => {
    const { isComplete, states, transitions, sights, ends } = search(jugs(9), bounds)
    // Sixteen of the twenty-four pairs have a jug that is full or empty.
    expect({ isComplete, states, transitions, ends }).toEqual({
      isComplete: true,
      states: 16,
      transitions: 96,
      ends: 0,
    })
    expect(sights.get('a full small jug')).toBeGreaterThan(0)
    expect(sights.has('something else')).toBe(false)
  })

  test('that was cut short is not complete, and says by what', () => {
    expect(search(jugs(9), { ...bounds, maxStates: 15 })).toMatchObject({ isComplete: false, cutBy: 'states' })
    expect(search(jugs(9), { ...bounds, maxStates: 16 })).toMatchObject({ isComplete: true, cutBy: undefined })
    expect(search(jugs(9), { ...bounds, maxMs: -1 })).toMatchObject({ isComplete: false, cutBy: 'time' })
  })

  test('counts states from which nothing can happen', () => {
    const countdown: Model<number> = {
      initial: 3,
      key: String,
      next: (left) => (left === 0 ? [] : [{ label: `${left - 1} left`, state: left - 1, breaches: [], sights: [] }]),
    }
    expect(search(countdown, bounds)).toMatchObject({ isComplete: true, states: 4, transitions: 3, depth: 3, ends: 1 })
  })
})
