import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { startDevBroker } from '../../src/testing/index.js'
import { tell } from '../support/form.js'
import { projectPath } from '../support/project-root.js'

test('1,000 idle roles hold no batch buffers', async () => {
  await using broker = await startDevBroker()
  broker.cluster.createTopic('orders')
  const program = projectPath('build/test/producer/programs/idle-roles.js')
  const { stdout } = await promisify(execFile)(process.execPath, ['--expose-gc', program, ...broker.bootstrap])
  tell(stdout)
  const { busy, idle } = JSON.parse(stdout)
  expect(busy).toBeGreaterThan(20_000_000)
  // The smallest batch buffer has 1 KiB.
  expect(idle).toBeLessThan(500_000)
})
