/** The forced exit of a shutdown, in a process where no event wakes the event loop. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { projectRoot } from '../support/project-root.js'

const program = `
import { createServer } from 'node:net'
import { CoordinationClient, gracefulShutdown } from 'mandate'

const client = new CoordinationClient({ kafka: { brokers: () => [] } })
gracefulShutdown({ client, timeoutMs: 12_000 })
createServer().listen(0, '127.0.0.1', () => process.kill(process.pid, 'SIGTERM'))
`

// The timeout is long, because garbage collection may still wake a young process.
test('an idle server of the program does not keep the process alive', async () => {
  const { stderr } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], {
    cwd: projectRoot,
    timeout: 40_000,
    killSignal: 'SIGKILL',
  })
  expect(stderr).toContain('still alive')
})
