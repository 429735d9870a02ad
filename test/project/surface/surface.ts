/** The whole public surface of the built package: every type, flag, code, field, route, variable, metric and byte. */
import type ts from 'typescript'
import { promisesOfCommandLine } from './command-line.js'
import { exportsOf } from './declarations.js'
import { promisesOfOutput } from './output.js'
import type { PromiseLine, Report } from './promise-line.js'
import { promisesOfChannels, promisesOfMetrics } from './telemetry.js'
import { promisesOfTypes } from './types.js'
import { promisesOfVectors } from './vectors.js'

/** All promises, sorted by name. `program` is what `compileSurface` gave, and `released` the last release's list. */
export async function publicSurface(
  program: ts.Program,
  released: Report = new Map(),
): Promise<readonly PromiseLine[]> {
  const keysOf = (type: string): readonly string[] => {
    const checker = program.getTypeChecker()
    const symbol = exportsOf(program).find(({ name }) => name === type)?.symbol
    return symbol ? checker.getPropertiesOfType(checker.getDeclaredTypeOfSymbol(symbol)).map(({ name }) => name) : []
  }
  const promises = [
    ...promisesOfTypes(program, released),
    ...promisesOfCommandLine(keysOf('ErrorDetails')),
    ...(await promisesOfOutput()),
    ...(await promisesOfMetrics()),
    ...promisesOfChannels(keysOf('DiagnosticMessages'), keysOf('TraceFields')),
    ...promisesOfVectors(),
  ]
  return promises.sort((a, b) => (a.name < b.name ? -1 : 1))
}
