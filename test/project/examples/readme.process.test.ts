/** The programs of the README, run as they stand there on a dev broker. Only the broker's address differs. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { startDevBroker } from '../../../src/testing/index.js'
import { Program } from '../../support/program.js'
import { projectPath } from '../../support/project-root.js'
import { sectionOf, textOf } from '../docs/pages.js'
import { followTutorial } from '../docs/tutorial.js'

function firstProgramOf(text: string): string {
  const [, code = ''] = /```js\n([\s\S]*?)```/.exec(text) ?? []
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
  writeFileSync(projectPath(path), code.replace('localhost:9092', bootstrap.join()))
  const program = new Program(path, bootstrap)
  onTestFinished(() => program.end())
  return program
}

test('the first copy leads and sends records, and the second takes over after Ctrl-C', async () => {
  const code = firstProgramOf(textOf('README.md'))
  await using broker = await startDevBroker()
  const values = (): readonly string[] => broker.cluster.committed('hellos').map(({ value }) => String(value))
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
  const code = programOf('## Keep state in a durable entity', 'balance')
  await using broker = await startDevBroker()
  for (const run of ['deposit', 'retry']) {
    const program = start(run, code, broker.bootstrap)
    expect(await program.ended, program.output).toBe(0)
    expect(program.lines).toEqual(['25'])
  }
})

test('the tutorial works on the broker that has run the programs of the README', async () => {
  await followTutorial(textOf('docs/tutorial.md'), async (bootstrap) => {
    const greeter = start('greeter', firstProgramOf(textOf('README.md')), bootstrap)
    await greeter.line(/^leading in term \d+$/)
    greeter.signal('SIGINT')
    expect(await greeter.ended, greeter.output).toBe(0)
    const depositor = start('depositor', programOf('## Keep state in a durable entity', 'balance'), bootstrap)
    expect([await depositor.ended, depositor.lines], depositor.output).toEqual([0, ['25']])
    await billAnOrder(bootstrap)
  })
})

/** Runs the snippet of shards, with the topics that it asks for and one order, until the invoice is committed. */
async function billAnOrder(bootstrap: readonly string[]): Promise<void> {
  const code = `import { Kafka, logLevel } from 'kafkajs'
    import { CoordinationClient, gracefulShutdown } from 'mandate'
    const kafka = new Kafka({ brokers: ['localhost:9092'], logLevel: logLevel.NOTHING })
    const [admin, producer] = [kafka.admin(), kafka.producer()]
    await Promise.all([admin.connect(), producer.connect()])
    await admin.createTopics({ topics: [{ topic: 'orders', numPartitions: 12 }, { topic: 'invoices', numPartitions: 1 }] })
    await producer.send({ topic: 'orders', messages: [{ key: 'ann', value: 'a book' }] })
    await Promise.all([admin.disconnect(), producer.disconnect()])
    const client = new CoordinationClient({ kafka })
    gracefulShutdown({ client })
    console.log('ordered')
    ${firstProgramOf(sectionOf('README.md', '## Process a topic exactly once'))}`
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
}
