/** Seeds of the simulation: clean, and replayed byte for byte. */
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { isLongForm } from '../../support/form.js'
import { projectPath } from '../../support/project-root.js'
import { byTurn } from '../../support/turn.js'
import { bundleSimulation, runSimulation } from './bundle.js'
import { Counts } from './counts.js'
import { runFleetSeed } from './fleet/seed.js'
import { minimumsOfRoles, shortfalls } from './minimums.js'
import { runSeed } from './seed.js'

let bundled: Promise<string> | undefined

function cleanProgram(): Promise<string> {
  bundled ??= bundleSimulation('clean')
  return bundled
}

describe('the simulation', () => {
  test('replays a seed byte for byte, and another seed is another world', async () => {
    const [first, again, other] = [await runSeed(7), await runSeed(7), await runSeed(8)]
    expect(again.story).toEqual(first.story)
    expect(again.counts.entries).toEqual(first.counts.entries)
    expect(other.story).not.toEqual(first.story)
  })

  test('finds nothing in the seeds that once failed', async () => {
    const lines = readFileSync(projectPath('test/system/sim/seeds.txt'), 'utf8').split('\n')
    const seeds = lines.flatMap((line) => /^(\d+)\s/.exec(line)?.[1] ?? []).map(Number)
    expect(seeds.length).toBeGreaterThan(0)
    for (const seed of seeds) expect((await runSeed(seed)).violations, `seed ${seed}`).toEqual([])
  })

  test('lets no `forget` resolve by an erasure from before its call', async () => {
    expect((await runFleetSeed(199323417, 'durable')).violations).toEqual([])
  })

  test('completes the drains though a member leaves and joins again after the last fault', async () => {
    expect((await runFleetSeed(57473322, 'partition')).violations).toEqual([])
  })

  test("finds a message that kills though its broker's clock is ahead", async () => {
    expect((await runFleetSeed(118311723, 'messages')).violations).toEqual([])
  })

  test.each(['fleet', 'calls', 'retries'] as const)('replays a seed of the world %s byte for byte', async (world) => {
    const [first, again] = [await runFleetSeed(7, world), await runFleetSeed(7, world)]
    expect(again.story).toEqual(first.story)
  })

  const usualRuns = isLongForm ? 3_000 : 50
  test.each([
    [isLongForm ? 1_500 : 50, 'partition'],
    [isLongForm ? 1_000 : 40, 'messages'],
    [isLongForm ? 3_000 : 40, 'lifecycle'],
    [isLongForm ? 1_500 : 30, 'calls'],
    [isLongForm ? 1_500 : 20, 'retries'],
    ...byTurn(['fleet', 'durable', 'outage'] as const).map((world) => [usualRuns, world] as const),
  ] as const)(
    'finds nothing in %i seeds of the world %s',
    async (fleetRuns, world) => {
      const { status, output } = await runSimulation(await cleanProgram(), fleetRuns, world)
      if (isLongForm) console.log(output)
      expect(output).toContain(`${fleetRuns} seed(s), 0 failed`)
      expect(status, output).toBe(0)
    },
    3_600_000,
  )

  const runs = isLongForm ? 10_000 : 250
  test(`finds nothing in ${runs} seeds, in which every fault and state occurs often enough`, async () => {
    const { status, output } = await runSimulation(await cleanProgram(), runs)
    if (isLongForm) console.log(output)
    expect(output).toContain(`${runs} seed(s), 0 failed`)
    expect(status, output).toBe(0)
  }, 3_600_000)

  test('counts a state that never came as too rare', () => {
    expect(shortfalls(new Counts(), 1_000, minimumsOfRoles)).toContain(
      "'state: led' happened 0 times in 1000 seeds, 2000 are the least",
    )
    expect(shortfalls(new Counts(), 1_000, minimumsOfRoles).length).toBeGreaterThan(40)
  })

  test('lets other seeds miss a rare event by chance, but not a common one', () => {
    const minimums = { rare: 2, common: 200 }
    expect(shortfalls(Counts.of([['common', 60]]), 500, minimums, 147268652)).toEqual([])
    expect(shortfalls(Counts.of([['common', 59]]), 500, minimums, 147268652)).toEqual([
      "'common' happened 59 times in 500 seeds, 60 are the least",
    ])
    expect(shortfalls(Counts.of([['common', 99]]), 500, minimums)).toHaveLength(2)
  })
})
