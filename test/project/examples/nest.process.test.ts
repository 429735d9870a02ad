/** The wallet and the leader on NestJS, in a project as `nest new` makes it, with the packed package. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { CoordinationClient } from '../../../src/index.js'
import { startDevBroker } from '../../../src/testing/index.js'
import { eventually } from '../../support/eventually.js'
import { projectPath, projectRoot } from '../../support/project-root.js'
import { sectionOf } from '../docs/pages.js'
import { packed } from '../install/packed.js'
import { type Pod, startPod, tryWallet } from './wallet-trial.js'

const folder = mkdtempSync(join(tmpdir(), 'mandate-nest-'))
const project = join(folder, 'project')
const jsonOf = (path: string) => JSON.parse(readFileSync(path, 'utf8'))

async function run(command: string, words: readonly string[]): Promise<string> {
  const { stdout, stderr } = await promisify(execFile)(command, words, { cwd: project }).catch((error) => {
    throw new Error(`${error.message}${error.stdout}`)
  })
  return stdout + stderr
}

beforeAll(async () => {
  cpSync(projectPath('test/project/examples/nest'), project, { recursive: true })
  cpSync(projectPath('examples/nest'), join(project, 'src'), { recursive: true })
  const flags = ['--prefer-offline', '--ignore-scripts', '--no-audit', '--no-fund']
  await run('npm', ['install', ...flags, (await packed()).tarball])
  symlinkSync(projectPath('node_modules/ws'), join(project, 'node_modules/ws'))
  await run('npx', ['--no-install', 'tsc', '-p', 'tsconfig.build.json', '--strict'])
})

afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** At each pod: one of no room, one of a room of its own, and one that is tunnelled to the other pod. */
async function openWebSockets({ host, port }: Pod): Promise<void> {
  const open = async (name: string): Promise<string> =>
    String(await once(new WebSocket(`ws://${host}:${port}/${name}`), 'message').then(([greeting]) => greeting))
  await open('')
  const owners = new Set<string>()
  for (let n = 0; owners.size < 2 && n < 100; n++) owners.add(await open(`listener-${n}`))
  expect([...owners].toSorted()).toEqual(['a', 'b'])
}

test('the wallet logs through Nest, and stops under load and with WebSockets, without cutting a request', async () => {
  const output = await tryWallet(relative(projectRoot, join(project, 'with-websockets.cjs')), openWebSockets)
  expect(output).toMatch(/WARN \[mandate\] \w.* topic=debits/)
})

test('the leader bills each order once across a handover, and its routes respond while Kafka is frozen', async () => {
  await using broker = await startDevBroker()
  const { cluster, bootstrap } = broker
  for (const topic of ['orders', 'invoices', 'reports']) cluster.createTopic(topic, { partitions: 4 })
  await using client = new CoordinationClient({ kafka: cluster })
  const shop = await client.acquire('shop')
  const invoices = () => cluster.committed('invoices').map(({ value }) => String(value))
  async function order(value: string): Promise<void> {
    await shop.send({ topic: 'orders', messages: [{ key: value, value }] })
    await eventually(() => invoices().includes(`invoice for ${value}`))
  }
  const main = relative(projectRoot, join(project, 'dist/leader/main.js'))
  const start = (name: string) => startPod(main, bootstrap, name, 20_000, '/leader')
  const get = async ({ host, port }: Pod, path: string) => await (await fetch(`http://${host}:${port}${path}`)).json()

  const [a, b] = [await start('a'), await start('b')]
  await order('first')
  cluster.pauseBroker(1)
  expect(await get(a, '/leader')).toEqual({ holder: 'a', isSelf: true })
  expect(await get(b, '/leader')).toEqual({ holder: 'a', isSelf: false })
  cluster.resumeBroker(1)

  a.program.signal('SIGTERM')
  expect(await a.program.ended, a.program.output).toBe(0)
  await order('second')
  expect(await get(b, '/leader')).toEqual({ holder: 'b', isSelf: true })
  expect(await get(b, '/health')).toMatchObject({ isHealthy: true, roles: { length: 2 } })
  expect(invoices().toSorted()).toEqual(['invoice for first', 'invoice for second'])
})

test('both pass their Jest tests with the settings of the guide', async () => {
  const section = sectionOf('docs/guides/testing.md', '### Configure Jest for NestJS')
  const [, settings = ''] = /```json\n(.*?)```/s.exec(section) ?? []
  const path = join(project, 'package.json')
  const made = jsonOf(path)
  writeFileSync(path, JSON.stringify({ ...made, jest: { ...made.jest, ...JSON.parse(settings) } }))
  const output = await run('npx', ['--no-install', 'jest', `--cacheDirectory=${join(folder, 'cache')}`])
  expect(output).toContain('2 passed, 2 total')
  expect(output).not.toMatch(/warn|did not exit/i)
})
