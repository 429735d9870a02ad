/** Runs the comparison as its own program, which is faster than under the test runner. */
import { execFile } from 'node:child_process'
import { projectPath } from '../../support/project-root.js'

export function compare(flags: string): Promise<{ readonly code: unknown; readonly output: string }> {
  return new Promise((resolve) => {
    const words = [projectPath('build/test/system/compare/main.js'), ...flags.split(' ')]
    execFile(process.execPath, words, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, output: stdout + stderr }),
    )
  })
}
