/** Searches for a seed that fails because of a known fault, and for no other reason. */
import { readFileSync, writeFileSync } from 'node:fs'
import { projectPath } from '../../support/project-root.js'
import { bundleSimulation, mutants, patchOf, runSimulation, type SimulationRun, worldOf } from './bundle.js'

export interface Search {
  /** Undefined if the fault was not found. */
  readonly seed?: number
  /** The violation, or why the fault does not count as found. */
  readonly text: string
}

/** Runs so many seeds from `first` on, or until one fails. */
export type SeedRunner = (first: number, runs: number) => Promise<SimulationRun>

/** The library catches most errors, and its warnings then show only their messages. */
const brokenCode = /^.*(TypeError|ReferenceError|is not defined|is not a function|Cannot read properties).*/m
const seedsFile = projectPath('test/system/sim/mutant-seeds.json')

const lastSeeds = (): Record<string, number> => JSON.parse(readFileSync(seedsFile, 'utf8'))

export function rememberSeed(mutant: string, seed: number): void {
  const seeds = { ...lastSeeds(), [mutant]: seed }
  writeFileSync(seedsFile, `${JSON.stringify(seeds, mutants.toSorted(), 2)}\n`)
}

/** `cleanProgram` is the simulation without a patch. */
export async function searchMutant(mutant: string, runs: number, cleanProgram: string): Promise<Search> {
  const runnerOf =
    (program: string): SeedRunner =>
    (first, count) =>
      runSimulation(program, count, worldOf(mutant), first)
  const patched = runnerOf(await bundleSimulation(mutant, patchOf(mutant)))
  return await search(patched, runnerOf(cleanProgram), runs, lastSeeds()[mutant])
}

export async function search(patched: SeedRunner, clean: SeedRunner, runs: number, lastSeed = 1): Promise<Search> {
  let replay = await patched(lastSeed, 1)
  if (replay.failure === undefined) {
    const { failure, status } = await patched(1, runs)
    if (failure === undefined) return { text: `none of ${runs} seeds fails (status ${status})` }
    // Only the run of a single seed prints its story.
    replay = await patched(failure.seed, 1)
    if (replay.failure === undefined) return { text: `seed ${failure.seed} passes when it is replayed` }
  }
  const { seed, violation } = replay.failure
  const [error] = brokenCode.exec(replay.output) ?? []
  if (error !== undefined) return { text: `the patch is outdated, as seed ${seed} shows: ${error.trim()}` }
  const { status } = await clean(seed, 1)
  return status === 0 ? { seed, text: violation } : { text: `seed ${seed} also fails without the patch` }
}
