/** The programs of the README, run as they stand there on a fresh dev broker. Only the broker's address differs. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { startDevBroker } from '../../../src/testing/index.js'
import { Program } from '../../support/program.js'
import { projectPath } from '../../support/project-root.js'
import { sectionOf, textOf } from '../docs/pages.js'

function firstProgramOf(text: string): string {
  const [, code = ''] = /```js\n([\s\S]*?)```/.exec(text) ?? []
  return code
}

function start(name: string, code: string, bootstrap: readonly string[]): Program {
  // Within the project, where the package is found by its name.
  const path = `build/readme-${name}.mjs`
  mkdirSync(projectPath('build'), { recursive: true })
  writeFileSync(projectPath(path), code.replace('localhost:9092', bootstrap.join()))
  const program = new Program(path, bootstrap)
  onTestFinished(() => program.end())
  return program
}

test('the first copy leads and sends records, and the second takes over after Ctrl-C', async () => {
  const code = firstProgramOf(textOf('README.md'))
  await using broker = await startDevBroker()
  const values = (): readonly string[] => broker.cluster.committed('greetings').map(({ value }) => String(value))
  const first = start('first', code, broker.bootstrap)
  await first.line(/^leading in term \d+$/)
  const second = start('second', code, broker.bootstrap)
  for (const leader of [first, second]) {
    const [, term] = await leader.line(/^leading in term (\d+)$/)
    await expect.poll(values, { timeout: 60_000 }).toContain(`hello from term ${term}`)
    leader.signal('SIGINT')
    expect(await leader.ended, leader.output).toBe(0)
  }
})

test('the deposit to a durable entity is stored, and a second run does not add it again', async () => {
  const code = `import { CoordinationClient } from 'mandate'
    const client = new CoordinationClient({ kafka: { brokers: ['localhost:9092'] } })
    ${firstProgramOf(sectionOf('README.md', '## Keep state in a durable entity'))}
    console.log(balance)
    await client.close()`
  await using broker = await startDevBroker()
  for (const run of ['deposit', 'retry']) {
    const program = start(run, code, broker.bootstrap)
    expect(await program.ended, program.output).toBe(0)
    expect(program.lines).toEqual(['25'])
  }
})
