/**
 * The simulation as one program, of the sources as they are or with a patch: a program of its own runs faster than under the test runner,
 * and mutants need one each.
 */
import { spawn } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'vite'
import { applyPatch } from '../../support/patches.js'
import { projectPath, projectRoot } from '../../support/project-root.js'
import type { SimulatedWorld } from './worlds.js'

/** The known faults, by name. */
export const mutants: readonly string[] = readdirSync(projectPath('test/system/sim/mutants')).map((file) =>
  file.replace(/\.patch$/, ''),
)

export function patchOf(mutant: string): string {
  return projectPath('test/system/sim/mutants', `${mutant}.patch`)
}

/** The world in which a fault can be found. */
export function worldOf(mutant: string): SimulatedWorld {
  if (mutant.startsWith('durable-')) return 'durable'
  if (mutant.startsWith('partition-')) return 'partition'
  if (mutant.startsWith('message-')) return 'messages'
  if (mutant.startsWith('lifecycle-')) return 'lifecycle'
  if (mutant.startsWith('call-')) return 'calls'
  if (/^(policy|async|down)-/.test(mutant)) return 'retries'
  if (mutant.startsWith('outage-')) return 'outage'
  if (mutant.startsWith('operator-')) return 'operator'
  return /^\+\+\+ b\/src\/(fleet|topics\/table)\//m.test(readFileSync(patchOf(mutant), 'utf8')) ? 'fleet' : 'roles'
}

/** How a run ended, and what it printed. */
export interface SimulationRun {
  readonly status: number | null
  readonly output: string
  /** The first seed that failed, and the first thing that did not hold in it. */
  readonly failure: { readonly seed: number; readonly violation: string } | undefined
}

/** Runs a program of `bundleSimulation` over so many seeds from `first` on, or until one fails. */
export function runSimulation(
  program: string,
  runs: number,
  world: SimulatedWorld = 'roles',
  first = 1,
): Promise<SimulationRun> {
  return new Promise((resolve, reject) => {
    // Source maps slow down each stack trace, and only the story of a single seed prints any.
    const flags = ['--max-semi-space-size=64', ...(runs === 1 ? ['--enable-source-maps'] : [])]
    const child = spawn(process.execPath, [...flags, program], {
      env: { ...process.env, SEED: String(first), RUNS: String(runs), WORLD: world },
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    let output = ''
    child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
      output += chunk
    })
    child.once('error', reject)
    child.once('close', (status) => {
      const [, seed, violation = ''] = /seed (\d+) fails:\n {2}(.*)/.exec(output) ?? []
      const failure = seed === undefined ? undefined : { seed: Number(seed), violation }
      resolve({ status, output, failure })
    })
  })
}

/** Builds it and returns the path of the program. */
export async function bundleSimulation(name: string, patch?: string): Promise<string> {
  const directory = join(projectRoot, 'build', 'sim', name)
  rmSync(directory, { recursive: true, force: true })
  mkdirSync(directory, { recursive: true })
  const sources = join(projectRoot, 'src')
  let patched = sources
  if (patch !== undefined) {
    patched = join(directory, 'src')
    cpSync(sources, patched, { recursive: true })
    applyPatch(patch, directory)
  }
  await build({
    root: projectRoot,
    configFile: false,
    logLevel: 'error',
    plugins: [
      {
        name: 'patched-sources',
        enforce: 'pre',
        load: (id) => (id.startsWith(`${sources}/`) ? readFileSync(id.replace(sources, patched), 'utf8') : undefined),
      },
    ],
    build: {
      ssr: 'test/system/sim/main.ts',
      outDir: join(directory, 'dist'),
      emptyOutDir: true,
      target: 'node20',
      sourcemap: true,
    },
  })
  return join(directory, 'dist', 'main.js')
}
