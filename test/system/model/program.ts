/**
 * The model check as a program of its own, which runs twice as fast as under the test runner: a copy of the project's rules, with a known
 * fault where a patch of `mutations/` is given, compiled to a folder of its own.
 *
 * A patch begins with a sentence on the fault and the scenario that finds it. One that does not apply any more is an error: fix the patch with
 * the source.
 */
import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { ModuleKind, ScriptTarget, transpileModule } from 'typescript'
import { applyPatch } from '../../support/patches.js'
import { projectPath } from '../../support/project-root.js'
import type { Form } from './scenarios.js'

/** A known fault. */
export interface Mutation {
  readonly name: string
  readonly fault: string
  readonly scenario: string
  readonly patch: string
}

export interface ProgramRun {
  /** Undefined where a signal ended it. */
  readonly exitCode: number | undefined
  readonly output: string
}

/** What the model needs of the project: folders, and files at their top. */
const parts = [
  ...['src/base', 'src/election', 'src/format', 'src/topics/read/markers.ts'],
  ...['src/topics/table/judge.ts', 'src/topics/table/rows.ts', 'src/fleet/log/fleet-view.ts', 'test/system/model'],
]
/** Above what its searches allow themselves. */
const longestRunMs = 14_400_000

export function mutations(): readonly Mutation[] {
  const folder = projectPath('test/system/model/mutations')
  return readdirSync(folder)
    .sort()
    .map((file) => {
      const patch = join(folder, file)
      const [fault = '', finder = ''] = readFileSync(patch, 'utf8').split('\n')
      return { name: file.replace(/\.patch$/, ''), fault, scenario: finder.replace(/^Found by: /, ''), patch }
    })
}

/** Runs the searches of a form, or one of them; against the sources with the patch where one is given. */
export async function runProgram(
  form: Form,
  { scenario, patch }: { readonly scenario?: string; readonly patch?: string } = {},
): Promise<ProgramRun> {
  const folder = mkdtempSync(join(tmpdir(), 'mandate-model-'))
  try {
    for (const part of parts) {
      mkdirSync(dirname(join(folder, part)), { recursive: true })
      cpSync(projectPath(part), join(folder, part), { recursive: true })
    }
    if (patch !== undefined) applyPatch(patch, folder)
    compile(folder)
    const program = join(folder, 'test/system/model/main.js')
    const memory = form === 'long' ? ['--max-old-space-size=8192'] : []
    return await run([...memory, program, form, ...(scenario === undefined ? [] : [scenario])])
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

function run(args: readonly string[]): Promise<ProgramRun> {
  return new Promise((resolve) => {
    const child = execFile(process.execPath, args, { timeout: longestRunMs }, (_error, stdout, stderr) => {
      resolve({ exitCode: child.exitCode ?? undefined, output: stdout + stderr })
    })
  })
}

/** To JavaScript, beside each source. */
function compile(folder: string): void {
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
  const compilerOptions = { module: ModuleKind.ESNext, target: ScriptTarget.ES2022, verbatimModuleSyntax: true }
  for (const file of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
    if (!file.endsWith('.ts') || file.endsWith('.test.ts')) continue
    const { outputText } = transpileModule(readFileSync(join(folder, file), 'utf8'), {
      compilerOptions,
      fileName: file,
    })
    writeFileSync(join(folder, file.replace(/\.ts$/, '.js')), outputText)
  }
}
