/** The program of the README, run as it stands there, but for the address of the broker. */
import { writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { startDevBroker } from '../../../src/testing/index.js'
import { Program } from '../../support/program.js'
import { projectPath } from '../../support/project-root.js'
import { textOf } from '../docs/pages.js'

test('leads, sends records, and resigns on Ctrl-C', async () => {
  const [, code = ''] = /```js\n([\s\S]*?)```/.exec(textOf('README.md')) ?? []
  await using broker = await startDevBroker()
  broker.cluster.createTopic('greetings')
  // Beside the compiled sources, where the package is found by its name.
  const path = 'build/readme-program.mjs'
  writeFileSync(projectPath(path), code.replace('localhost:9092', broker.bootstrap.join()))
  const program = new Program(path, broker.bootstrap)
  try {
    const values = (): readonly string[] => broker.cluster.committed('greetings').map(({ value }) => String(value))
    await expect.poll(() => values().length, { timeout: 60_000 }).toBeGreaterThan(1)
    program.signal('SIGINT')
    expect(await program.ended, program.output).toBe(0)
    for (const value of values()) expect(value).toMatch(/^hello from term \d+$/)
  } finally {
    await program.end()
  }
})
