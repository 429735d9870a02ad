/** Properties of the division of a member's load, and of the moves that follow from it. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { entityLoads, type Served } from '../../../src/fleet/balance/entity-loads.js'
import { type Measurement, nothing } from '../../../src/fleet/balance/meter.js'
import type { EntityLoad } from '../../../src/fleet/placement/moves.js'
import { emptyPlan, type MovePlan, nextPlan } from '../../../src/fleet/placement/planner.js'
import { surveyOf } from '../../../src/fleet/placement/survey.js'
import type { EntityName } from '../../../src/format/fleet/names.js'
import { parseMemberId } from '../../../src/format/names.js'
import { viewOf } from '../placement/loaded-view.js'

interface Activity {
  readonly calls: number
  readonly loopMs: number
  readonly bytes: number
  readonly handles: number
}

const minute = 60_000
const placed: Served['row'] = { since: 0n, reason: 'placement' }
const activity = fc.record({ calls: fc.nat(500), loopMs: fc.nat(30), bytes: fc.nat(1e6), handles: fc.nat(50) })
const costly: Activity = { calls: 25, loopMs: 4_500, bytes: 0, handles: 1 }

/** The loads of `e0`, `e1` and so on, on a member that was full for 5 s. */
function loadsOf(all: readonly Activity[], facts: Partial<Measurement> = {}, row = placed): readonly EntityLoad[] {
  const sum = (field: keyof Activity): number => all.reduce((total, one) => total + one[field], 0)
  const measured: Measurement = {
    axes: { event_loop: 1, cpu: 0, sends: 0, custom: 0 },
    scarcest: 'processor',
    processorMs: 5_000,
    coreShare: 1,
    activity: 1,
    handles: sum('handles'),
    seconds: 5,
    total: { ...nothing, calls: sum('calls'), loopMs: sum('loopMs'), bytes: sum('bytes') },
    tallies: new Map(all.map((one, index) => [`e${index}`, { ...nothing, ...one }])),
    ...facts,
  }
  return entityLoads(
    measured,
    all.map(({ handles }, index) => ({ entity: `e${index}` as EntityName, row, isInUse: handles > 0, handles })),
  )
}

function planOf(loads: readonly EntityLoad[], targetLoad: number, wallNow = 120 * minute): MovePlan {
  const view = viewOf({ a: { load: 1, isSaturated: true }, b: { load: targetLoad } })
  const survey = surveyOf(view, wallNow, () => false)
  return nextPlan(emptyPlan, survey, { member: parseMemberId('a'), entities: () => loads })
}

const others = fc.array(activity, { maxLength: 10 })
const starved = fc.double({ min: 0.05, max: 0.4, noNaN: true })

test("the entities' loads add up to the member's, whatever is scarce", () => {
  const scarce = fc.constantFrom('custom', 'processor', 'sends', 'bytes', 'handles')
  fc.assert(
    fc.property(others, scarce, (rest, scarcest) => {
      const loads = loadsOf([{ ...costly, bytes: 1 }, ...rest], { scarcest }).map(({ load }) => load)
      expect(loads.reduce((sum, load) => sum + load)).toBeCloseTo(1)
      expect(Math.min(...loads)).toBeGreaterThanOrEqual(0)
    }),
  )
})

test('the entity that takes most of the time is the hottest, and never goes from a whole core to another', () => {
  fc.assert(
    fc.property(others, fc.nat(79), (rest, percent) => {
      const loads = loadsOf([costly, ...rest])
      expect(loads[0]?.entity).toBe('e0')
      expect(planOf(loads, percent / 100).moves.map(({ entity }) => entity)).not.toContain('e0')
    }),
  )
})

test('a starved member gives its costly entity to one with room, and keeps the cheap ones', () => {
  fc.assert(
    fc.property(others, starved, fc.nat(15), (rest, coreShare, percent) => {
      const { moves } = planOf(loadsOf([costly, ...rest], { coreShare }), percent / 100)
      expect(moves).toMatchObject([{ entity: 'e0', to: 'b' }])
    }),
  )
})

test('if the next host is as busy, the costly entity stays there for an hour, and is named', () => {
  fc.assert(
    fc.property(starved, fc.nat(60 * minute - 1), (coreShare, wallNow) => {
      const loads = loadsOf([costly], { coreShare }, { since: 0n, reason: 'load', lastMember: parseMemberId('b') })
      expect(planOf(loads, 0, wallNow)).toMatchObject({ moves: [], stranded: 'e0' })
    }),
  )
})
