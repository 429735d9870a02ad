/** Each scenario runs with n and with 10 n entities. Ten times the work may cost ten times the CPU, but no longer tick. */

import { expect, test } from 'vitest'
import { isLongForm } from '../../support/form.js'
import { Program } from '../../support/program.js'
import { projectRoot } from '../../support/project-root.js'
import type { Figures, Scenario } from './programs/scenario.js'

const large = isLongForm ? 300_000 : 20_000
/** Caches and the collector make each entity of a larger heap dearer. Quadratic cost would give 100. */
const mostCpuRatio = 25

async function run(scenario: Scenario, count: number, ...mode: readonly ['steps'] | []): Promise<Figures> {
  const args = [scenario, String(count), projectRoot, ...mode]
  const program = new Program('build/test/fleet/growth/programs/scenario.js', undefined, args)
  expect(await program.ended, program.output).toBe(0)
  return JSON.parse(program.lines.at(-1) ?? '')
}

const allSaved = (count: number): Partial<Figures> => ({ finished: count, notes: count, warnings: [] })
const outcomes: Record<Scenario, (count: number, figures: Figures) => void> = {
  leave: (count, figures) => expect(figures).toMatchObject({ ...allSaved(count), members: [] }),
  close: (count, figures) => expect(figures).toMatchObject({ ...allSaved(count), members: [] }),
  'leave with too little time': (count, { finished, notes, members, virtualMs, warnings }) => {
    // 2 s of the 3 s are for `finish`, and all entities together need 30 s.
    expect(finished).toBeGreaterThan(count / 20)
    expect(virtualMs).toBeLessThanOrEqual(3_000)
    expect({ notes, members }).toEqual({ notes: finished, members: [] })
    expect(warnings).toEqual([expect.stringContaining(`before their work had ended: ${count - finished},`)])
  },
  'leave with open handles': (count, figures) =>
    expect(figures).toMatchObject({ ...allSaved(count), started: count, members: ['two'], owned: count }),
  drain: (count, figures) => expect(figures).toMatchObject({ ...allSaved(count), started: count, owned: count }),
  'idle expiry': (count, figures) => expect(figures).toMatchObject({ ...allSaved(count), members: ['one'], owned: 0 }),
  'lost lease': (count, { finished, owned, warnings }) => {
    expect({ finished, owned }).toEqual({ finished: 0, owned: count })
    expect(warnings.filter((text) => text.includes('does not serve'))).toEqual([expect.stringContaining(`: ${count},`)])
  },
  'lost partitions': (_, figures) => expect(figures).toMatchObject({ finished: 0, members: ['one'] }),
  'take-over': (count, figures) => expect(figures).toMatchObject({ started: count, members: ['two'], owned: count }),
  prune: (count, figures) => expect(figures).toMatchObject({ removed: count + 1, members: [] }),
}

test.each(Object.keys(outcomes) as Scenario[])('%s', async (scenario) => {
  const tenth = await run(scenario, large / 10)
  const whole = await run(scenario, large)
  outcomes[scenario](large / 10, tenth)
  outcomes[scenario](large, whole)
  expect(whole.cpuMs / tenth.cpuMs).toBeLessThan(mostCpuRatio)
  expect(whole.callsInTurn / tenth.callsInTurn).toBeLessThan(3)
})

test.each(['lost lease', 'lost partitions', 'prune'] as const)(
  '%s makes no pass over all entities in one tick',
  async (scenario) => {
    const tenth = await run(scenario, large / 10, 'steps')
    const whole = await run(scenario, large, 'steps')
    outcomes[scenario](large, whole)
    expect(whole.stepsInTurn / tenth.stepsInTurn).toBeLessThan(3)
  },
)
