/**
 * `npm run test:mutants`: which seed finds each known fault of `test/system/sim/mutants`, among the first `RUNS` (default 2000).
 * `MUTANT` names some, with commas between them, and `WORLD` those of one world.
 */
import { bundleSimulation, mutants, worldOf } from './bundle.js'
import { rememberSeed, searchMutant } from './mutant-search.js'

const { MUTANT, WORLD, RUNS = 2_000 } = process.env
const named = MUTANT?.split(',') ?? mutants
const unknown = named.find((name) => !mutants.includes(name))
if (unknown !== undefined) throw new Error(`MUTANT names '${unknown}', wanted a patch of test/system/sim/mutants`)
const chosen = named.filter((name) => WORLD === undefined || worldOf(name) === WORLD)
if (chosen.length === 0) throw new Error(`WORLD is '${WORLD}', wanted one of ${[...new Set(named.map(worldOf))]}`)

const cleanProgram = await bundleSimulation('unpatched')
for (const name of chosen) {
  const startedAt = performance.now()
  const { seed, text } = await searchMutant(name, Number(RUNS), cleanProgram)
  const seconds = ((performance.now() - startedAt) / 1_000).toFixed(1)
  console.log(
    `${name.padEnd(42)} ${seconds.padStart(7)} s  ${seed === undefined ? 'NOT FOUND' : `seed ${seed}`}: ${text}`,
  )
  if (seed === undefined) process.exitCode = 1
  else rememberSeed(name, seed)
}
