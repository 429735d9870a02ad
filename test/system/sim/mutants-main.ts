/**
 * `npm run test:mutants`: after how many seeds the simulation finds each known fault of `test/system/sim/mutants`, at most `RUNS` (default 2000).
 * `MUTANT` names one, and `WORLD` those of one world.
 */
import { bundleSimulation, mutants, patchOf, runSimulation, worldOf } from './bundle.js'

const runs = Number(process.env.RUNS ?? 2_000)
for (const name of mutants) {
  if (process.env.MUTANT !== undefined && name !== process.env.MUTANT) continue
  if (process.env.WORLD !== undefined && worldOf(name) !== process.env.WORLD) continue
  const program = await bundleSimulation(name, patchOf(name))
  const startedAt = performance.now()
  const { failure, status } = await runSimulation(program, runs, worldOf(name))
  const seconds = ((performance.now() - startedAt) / 1_000).toFixed(1)
  const outcome =
    failure === undefined
      ? `NOT FOUND within ${runs} seeds (status ${status})`
      : `seed ${failure.seed}: ${failure.violation}`
  console.log(`${name.padEnd(30)} ${seconds.padStart(7)} s  ${outcome}`)
  if (failure === undefined) process.exitCode = 1
}
