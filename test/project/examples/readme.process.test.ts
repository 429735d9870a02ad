/**
 * The README and the samples of choosing.md as printed, in a project that has installed the package.
 * Only the dev broker's address differs.
 */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import ts from 'typescript'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { startDevBroker } from '../../../src/testing/index.js'
import { Program } from '../../support/program.js'
import { projectRoot } from '../../support/project-root.js'
import { sectionOf, textOf } from '../docs/pages.js'
import { snippetsOf } from '../docs/snippets.js'
import { packed } from '../install/packed.js'
import { filesIn, install, runIn } from '../install/user-project.js'
import { inThreeTries } from './three-tries.js'

const user = mkdtempSync(join(tmpdir(), 'mandate-readme-'))
const installed = join(user, 'node_modules/mandate')
const command = join(user, 'node_modules/.bin/mandate')

beforeAll(async () => install(user, [(await packed()).tarball]))
afterAll(() => rmSync(user, { recursive: true, force: true }))

function blockOf(text: string, language: string): string {
  return text.split(`\`\`\`${language}\n`)[1]?.split('```')[0] ?? ''
}

function firstProgramOf(text: string): string {
  const [, code = ''] = /```[jt]s\n([\s\S]*?)```/.exec(text) ?? []
  return code
}

/** The snippet of a section, with the client that it takes for granted. It prints `result`. */
function programOf(page: string, heading: string, result: string): string {
  return `import { CoordinationClient } from 'mandate'
    const client = new CoordinationClient({ kafka: { brokers: ['localhost:9092'] } })
    ${firstProgramOf(sectionOf(page, heading))}
    console.log(${result})
    await client.close()`
}

function start(name: string, code: string, bootstrap: readonly string[]): Program {
  const path = join(user, `${name}.mjs`)
  const javaScript = ts.transpile(code, { target: ts.ScriptTarget.ESNext, module: ts.ModuleKind.ESNext })
  writeFileSync(path, javaScript.replace('localhost:9092', bootstrap.join()))
  return startFile(path, bootstrap)
}

function startFile(path: string, bootstrap: readonly string[] | undefined, words: readonly string[] = []): Program {
  const program = new Program(relative(projectRoot, path), bootstrap, words)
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

test('one copy runs the worker, and the other takes it over after Ctrl-C', async () => {
  const [greeter, worker] = snippetsOf('README.md', textOf('README.md'))
  const [setUp] = greeter?.code.split('await client.lead(') ?? []
  const code = `${setUp}
    const { memberId } = client
    void (async () => {
      for await (const { roster } of client.watch('worker')) if (roster.some((one) => one.memberId === memberId)) console.log('queued')
    })().catch(() => {})
    ${worker?.code}`
  await using broker = await startDevBroker()
  const first = start('first-worker', code, broker.bootstrap)
  await first.line(/^working$/)
  const second = start('second-worker', code, broker.bootstrap)
  await second.line(/^queued$/)
  const steps = (program: Program): number => program.lines.filter((line) => line === 'working').length
  await expect.poll(() => steps(first), { timeout: 60_000 }).toBeGreaterThan(steps(first) + 1)
  expect(steps(second)).toBe(0)
  for (const leader of [first, second]) {
    await leader.line(/^working$/)
    leader.signal('SIGINT')
    expect(await leader.ended, leader.output).toBe(0)
    // A timer that outlives `stop` causes this warning.
    expect(leader.output).not.toContain('is still alive')
  }
})

test('a script acquires the role, writes once and ends', async () => {
  await using broker = await startDevBroker()
  broker.cluster.createTopic('hellos')
  const code = programOf('README.md', '## Lead a role', "(await client.describe('greeter')).state")
  const program = start('acquire', code, broker.bootstrap)
  expect([await program.ended, program.lines], program.output).toEqual([0, ['vacant']])
  expect(broker.cluster.committed('hellos').map(({ value }) => String(value))).toEqual(['hello'])
})

test('the deposit to an entity is stored, and a second run adds to it', async () => {
  const code = programOf('docs/choosing.md', '### Keep state in an entity', 'balance')
  await using broker = await startDevBroker()
  for (const balance of ['25', '50']) {
    const program = start('deposit', code, broker.bootstrap)
    expect([await program.ended, program.lines], program.output).toEqual([0, [balance]])
  }
})

test('the shards bill an order, on a dev broker with the flags that the page gives', async () => {
  const section = sectionOf('docs/choosing.md', '### Process a topic exactly once')
  const [flags = ''] = /--topic [^`]+/.exec(section) ?? []
  const broker = startFile(command, undefined, ['dev-broker', '--port', '0', ...flags.split(' ')])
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
    const reader = startFile(command, bootstrap, ['read', 'invoices', '--output', 'table'])
    await reader.ended
    return reader.lines
  }
  await expect
    .poll(invoices, { timeout: 120_000, interval: 500 })
    .toEqual([expect.stringMatching(/invoice for a book$/)])
  biller.signal('SIGINT')
  expect(await biller.ended, biller.output).toBe(0)
})

test.each([
  ['live', 'held', 'current'],
  ['dead', 'expired', 'current'],
  ['fenced', 'unproven', 'superseded'],
])('describes a %s leader', async (fate, state, authority) => {
  const isLive = fate === 'live'
  const leaseMs = fate === 'dead' ? 2_000 : 300_000
  await using broker = await startDevBroker()
  const brokers = broker.bootstrap.join()
  const withClient = (name: string, code: string): Program =>
    start(
      name,
      `import { CoordinationClient } from 'mandate'
      const client = new CoordinationClient({ kafka: { brokers: '${brokers}' }, memberId: '${name}' })
      ${code.replace("'controller'", "'greeter'")}`,
      broker.bootstrap,
    )
  const leader = withClient(
    'pod-1',
    `console.log(String((await client.acquire('greeter', { leaseMs: ${leaseMs} })).term))`,
  )
  const [term] = await leader.line(/^\d+$/)
  if (!isLive) await leader.end()
  // A new client dates a lease to within a second. A slow machine only makes the lease older.
  if (fate === 'dead') await delay(leaseMs + 1_000)
  if (fate === 'fenced') await broker.cluster.mint('greeter')

  const readme = sectionOf('README.md', '## Ask who leads')
  const types = readFileSync(join(installed, 'dist/client/client.d.ts'), 'utf8').replace(/^ +\* /gm, '')
  const nobody = `no (known|live) leader: ${state}, (token )?${authority}$`
  await inThreeTries(async () => {
    const { code, stdout, stderr } = await runIn(user, 'sh', [
      '-c',
      blockOf(readme, 'sh').replace('localhost:9092', brokers),
    ])
    expect(code, `${stderr}`).toBe(isLive ? 0 : 3)
    const { roles } = JSON.parse(`${stdout}`)
    expect(roles).toMatchObject([{ state, authority }])
    expect(roles[0].leader).toBe(isLive ? 'pod-1' : undefined)
  })
  const told = expect.stringMatching(isLive ? `^pod-1 leads in term ${term}$` : `^${nobody}`)
  const samples: readonly (readonly [string, unknown])[] = [
    [blockOf(readme, 'js'), isLive ? 'pod-1' : 'no known leader'],
    [blockOf(sectionOf('docs/guides/roles.md', '## Find out who leads'), 'ts'), told],
    [blockOf(types.slice(types.indexOf('Reports who leads')), 'ts'), told],
  ]
  for (const [sample, line] of samples) {
    await inThreeTries(async () => {
      const asker = withClient('asker', `${sample}await client.close()`)
      expect([await asker.ended, asker.lines], asker.output).toEqual([0, [line]])
    })
  }
  await inThreeTries(async () => {
    const [line] = await startFile(join(installed, 'examples/describe.mjs'), broker.bootstrap).line(/^greeter .+/)
    expect(line).toMatch(new RegExp(isLive ? '^greeter is led by pod-1 since \\d{4}-.+Z$' : `^greeter has ${nobody}`))
  })
})

test('checks the vectors, of this library and of a port', async () => {
  const before = filesIn(installed)
  writeFileSync(
    join(user, 'your-port'),
    `#!/bin/sh\npython3 -B '${installed}/golden-vectors/verify/mandate_vectors.py' verify`,
    { mode: 0o755 },
  )
  const commands = blockOf(sectionOf('README.md', '## Share a role with Java'), 'sh')
  expect(await runIn(user, 'sh', ['-ec', commands])).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(
      /^v0: 672 vectors: 611 right, 61 differ on purpose\n {2}All byte vectors match.*\n.*port-rules.md.*\n(\S+: (\d+) vectors: \2 right\n){10}672 vectors: 672 right\n$/,
    ),
  })
  const check = ['node_modules/.bin/mandate', 'vectors', 'check']
  expect(await runIn(user, process.execPath, [...check, '--fleet'])).toMatchObject({ code: 0, stderr: '' })
  expect(filesIn(installed)).toEqual(before)
  expect(await runIn(user, 'env', [`PATH=${user}`, process.execPath, ...check])).toMatchObject({ code: 0, stderr: '' })
})

test("runs the adapter of the vectors' README, and verifies its sample lines", async () => {
  const section = sectionOf('golden-vectors/README.md', '## Write an adapter')
  writeFileSync(join(user, 'adapter.py'), blockOf(section, 'python'))
  const typed = blockOf(section, 'sh')
  const checked = await runIn(user, 'sh', ['-ec', typed])
  expect([checked.code, String(checked.stdout).split('\n').at(-2)]).toEqual([0, typed.trimEnd().split('# ')[1]])
  writeFileSync(join(user, 'lines.tsv'), blockOf(section, 'tsv'))
  const verify = ['vectors', 'verify', '--partial', 'lines.tsv']
  expect(await runIn(user, command, verify)).toMatchObject({ code: 0, stdout: expect.stringContaining(': 5 right') })
  expect(await runIn(user, command, [...verify, '--strict'])).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(': 2 right, 3 differ'),
  })
})

test('checks the vectors as git writes them on Windows', async () => {
  const copy = join(user, 'node_modules', 'crlf')
  cpSync(installed, copy, { recursive: true })
  for (const path of filesIn(copy).filter((path) => /^golden-vectors\/.*\.(?:tsv|json)$/.test(path))) {
    writeFileSync(join(copy, path), `\ufeff${readFileSync(join(copy, path), 'utf8').replaceAll('\n', '\r\n')}`)
  }
  const check = [join(copy, 'dist/cli/main.js'), 'vectors', 'check']
  const port = ['--', 'python3', '-B', join(copy, 'golden-vectors/verify/mandate_vectors.py'), 'verify']
  expect(await runIn(user, process.execPath, check)).toMatchObject({ code: 0, stderr: '' })
  expect(await runIn(user, process.execPath, [...check, ...port])).toMatchObject({
    code: 0,
    stdout: '672 vectors: 672 right\n',
  })
})

test('prints the vectors, and verifies them', async () => {
  const piped = await runIn(user, 'sh', ['-c', '"$0" vectors | "$0" vectors verify -', command])
  expect(piped).toMatchObject({ code: 0, stdout: '672 vectors: 672 right\n' })
})
