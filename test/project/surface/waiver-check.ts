/** A waiver holds only if its program uses the waived promises, and compiles and runs under the last release and this build. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import ts from 'typescript'
import { projectRoot } from '../../support/project-root.js'
import { timeoutFactor } from '../../support/timeouts.js'
import { lastRelease, olderPackage } from '../../system/interop/older-build.js'
import { compileSurface } from './declarations.js'
import type { Report } from './promise-line.js'
import { promisesOfTypes } from './types.js'
import { missingUse, usesOf } from './uses.js'

export interface Waiver {
  /** The names of the promises, as the comparison prints them. */
  readonly promises: readonly string[]
  /** Why the comparison is wrong. This is for readers, and waives nothing. */
  readonly reason: string
  /** A TypeScript module that imports `mandate`, and exits with 0. `process.argv[1]` is the script of the command line. */
  readonly program: string
}

/** For each waiver, why it is refused. `surface` is what `compileSurface` gave. Without waivers, nothing is built. */
export async function refusalsOf(
  waivers: readonly Waiver[],
  released: Report,
  surface: ts.Program,
): Promise<readonly (readonly string[])[]> {
  if (waivers.length === 0) return []
  const buildOf = (title: string, root: string) => {
    const paths = waivers.map((_, index) => join(root, `waiver-${index}.mts`))
    const texts = new Map(paths.map((path, index) => [path, waivers[index]?.program ?? '']))
    const compiled = compileSurface(texts, surface, root)
    return { title, root, compiled, files: paths.map((path) => compiled.getSourceFile(path)) }
  }
  const older = buildOf(`release ${lastRelease.version}`, await olderPackage(lastRelease))
  const builds = [older, buildOf('this build', projectRoot)]
  const lines = promisesOfTypes(older.compiled, released, older.root)

  async function problemsOf({ promises, program }: Waiver, index: number): Promise<readonly string[]> {
    const file = older.files[index]
    if (file === undefined || file.statements.length === 0) return ['it has no program']
    if (promises.some((name) => name.startsWith('vector '))) return ['a released vector never changes']
    if (/@ts-(ignore|nocheck|expect-error)/.test(program)) return ['its program turns the type check off']
    const uses = usesOf(file, older.compiled.getTypeChecker())
    const problems = promises.flatMap((name) => {
      const missing = missingUse(name, lines, uses)
      return missing === undefined ? [] : [`its program does not use '${name}': it must ${missing}`]
    })
    if (problems.length > 0) return problems
    for (const { title, root, compiled, files } of builds) {
      const failure = compileErrorOf(compiled, files[index]) ?? (await runErrorOf(program, root))
      if (failure !== undefined) problems.push(`its program fails under ${title}: ${failure}`)
    }
    return problems
  }

  const refusals: (readonly string[])[] = []
  for (const [index, waiver] of waivers.entries()) {
    const problems = await problemsOf(waiver, index)
    refusals.push(problems.map((problem) => `The waiver of '${waiver.promises[0]}' is refused, because ${problem}`))
  }
  return refusals
}

function compileErrorOf(compiled: ts.Program, file: ts.SourceFile | undefined): string | undefined {
  const [first] = [...compiled.getSyntacticDiagnostics(file), ...compiled.getSemanticDiagnostics(file)]
  return first && ts.flattenDiagnosticMessageText(first.messageText, '\n')
}

/** Runs the program in `root`, where `mandate` is the package of that folder. */
async function runErrorOf(program: string, root: string): Promise<string | undefined> {
  const compilerOptions = { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ES2022 }
  const { outputText } = ts.transpileModule(program, { compilerOptions })
  const words = ['--input-type=module', '--eval', outputText, join(root, 'dist/cli/main.js')]
  try {
    await promisify(execFile)(process.execPath, words, {
      cwd: root,
      timeout: timeoutFactor * 120_000,
      killSignal: 'SIGKILL',
    })
    return undefined
  } catch (error) {
    const { code, signal, stderr } = Object(error)
    return `it ended with ${code ?? signal}\n${stderr}`
  }
}
