/** Measures the CPU time that a new process needs to import an entry of the package. */
import { execFileSync } from 'node:child_process'
import type { Measure, Subject } from './measure.js'

function importing(entry: string): Subject {
  const program = `const before = process.cpuUsage()
    await import('${entry}')
    console.log(JSON.stringify(process.cpuUsage(before)))`
  return {
    name: `import '${entry}'`,
    usesLibrary: true,
    open: async ({ library }) => ({
      round: async () => {
        const words = ['--input-type=module', '--eval', program]
        const { user, system } = JSON.parse(execFileSync(process.execPath, words, { cwd: library, encoding: 'utf8' }))
        return [(user + system) / 1_000]
      },
      close: async () => {},
    }),
  }
}

export const loadingMeasure: Measure = {
  name: 'import',
  title: 'CPU time of an import in a new process',
  unit: 'ms',
  better: 'lower',
  rounds: 15,
  subjects: ['mandate', 'mandate/entities'].map(importing),
}
