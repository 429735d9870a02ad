/** The programs of the README, run as they stand there on a dev broker. Only the broker's address differs. */
import { mkdirSync, writeFileSync } from 'node:fs'
import ts from 'typescript'
import { expect, onTestFinished, test } from 'vitest'
import { startDevBroker } from '../../../src/testing/index.js'
import { Program } from '../../support/program.js'
import { projectPath } from '../../support/project-root.js'
import { sectionOf, textOf } from '../docs/pages.js'

function firstProgramOf(text: string): string {
  const [, code = ''] = /```[jt]s\n([\s\S]*?)```/.exec(text) ?? []
  return code
}

/** The snippet of a section, with the client that it takes for granted. It prints `result`. */
function programOf(heading: string, result: string): string {
  return `import { CoordinationClient } from 'mandate'
    const client = new CoordinationClient({ kafka: { brokers: ['localhost:9092'] } })
    ${firstProgramOf(sectionOf('README.md', heading))}
    console.log(${result})
    await client.close()`
}

function start(name: string, code: string, bootstrap: readonly string[]): Program {
  // Within the project, where the package is found by its name.
  const path = `build/readme-${name}.mjs`
  mkdirSync(projectPath('build'), { recursive: true })
  const javaScript = ts.transpile(code, { target: ts.ScriptTarget.ESNext, module: ts.ModuleKind.ESNext })
  writeFileSync(projectPath(path), javaScript.replace('localhost:9092', bootstrap.join()))
  const program = new Program(path, bootstrap)
  onTestFinished(() => program.end())
  return program
}

test('the first copy leads and sends records, and the second takes over after Ctrl-C', async () => {
  const code = firstProgramOf(textOf('README.md'))
  await using broker = await startDevBroker()
  broker.cluster.createTopic('hellos')
  const hellos = (): number => broker.cluster.committed('hellos').length
  const first = start('first', code, broker.bootstrap)
  await first.line(/^leading in term \d+$/)
  const second = start('second', code, broker.bootstrap)
  for (const leader of [first, second]) {
    await leader.line(/^leading in term \d+$/)
    await expect.poll(hellos, { timeout: 60_000 }).toBeGreaterThan(hellos())
    leader.signal('SIGINT')
    expect(await leader.ended, leader.output).toBe(0)
  }
})

test('a script acquires the role, writes once and ends', async () => {
  await using broker = await startDevBroker()
  broker.cluster.createTopic('hellos')
  const code = programOf('## Lead a role', "(await client.describe('greeter')).state")
  const program = start('acquire', code, broker.bootstrap)
  expect([await program.ended, program.lines], program.output).toEqual([0, ['vacant']])
  expect(broker.cluster.committed('hellos').map(({ value }) => String(value))).toEqual(['hello'])
})

test('the deposit to an entity is stored, and a second run adds to it', async () => {
  const code = programOf('## Keep state in an entity', 'balance')
  await using broker = await startDevBroker()
  for (const balance of ['25', '50']) {
    const program = start('deposit', code, broker.bootstrap)
    expect([await program.ended, program.lines], program.output).toEqual([0, [balance]])
  }
})

test('the shards bill an order, on a dev broker with the flags that the README gives', async () => {
  const section = sectionOf('README.md', '## Process a topic exactly once')
  const [flags = ''] = /--topic [^`]+/.exec(section) ?? []
  const broker = new Program('dist/cli/main.js', undefined, ['dev-broker', '--port', '0', ...flags.split(' ')])
  onTestFinished(() => broker.end())
  const bootstrap = (await broker.line(/^KAFKA_BROKERS=(.+)$/)).slice(1)
  const code = `import { CoordinationClient, gracefulShutdown } from 'mandate'
    const client = new CoordinationClient({ kafka: { brokers: 'localhost:9092' } })
    gracefulShutdown({ client })
    const shop = await client.acquire('shop')
    await shop.send({ topic: 'orders', messages: [{ key: 'ann', value: 'a book' }] })
    console.log('ordered')
    ${firstProgramOf(section)}`
  const biller = start('biller', code, bootstrap)
  await biller.line(/^ordered$/)
  const invoices = async (): Promise<readonly string[]> => {
    const reader = new Program('dist/cli/main.js', bootstrap, ['read', 'invoices', '--output', 'table'])
    await reader.ended
    return reader.lines
  }
  await expect
    .poll(invoices, { timeout: 120_000, interval: 500 })
    .toEqual([expect.stringMatching(/invoice for a book$/)])
  biller.signal('SIGINT')
  expect(await biller.ended, biller.output).toBe(0)
})
