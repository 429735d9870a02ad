import { beforeAll, expect, test } from 'vitest'
import { isLongForm } from '../../support/form.js'
import { bundleSimulation, runSimulation } from './bundle.js'
import { type SimulatedWorld, worlds } from './worlds.js'

/** Adds one test for each world, which runs its first seeds in a process of its own. `name` names the bundle. */
export function testWorlds(name: string, seedsOf: (world: SimulatedWorld) => number): void {
  let program: string
  beforeAll(async () => {
    program = await bundleSimulation(name)
  })

  for (const world of worlds) {
    const runs = seedsOf(world)
    test(`finds nothing in ${runs} seeds of the world ${world}`, async () => {
      const { status, output } = await runSimulation(program, runs, world)
      if (isLongForm) console.log(output)
      expect(output).toContain(`${runs} seed(s), 0 failed`)
      expect(status, output).toBe(0)
    })
  }
}
