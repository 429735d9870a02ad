/** `run` sees the processes of a slim Linux image, which has no `ps`. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { processTable } from '../../src/cli/run/process-table.js'

test.runIf(process.platform === 'linux')('the table of processes needs no program on the PATH', () => {
  vi.stubEnv('PATH', '/nowhere')
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(processTable([]).rows).toContainEqual(expect.objectContaining({ pid: process.pid, parent: process.ppid }))
})
