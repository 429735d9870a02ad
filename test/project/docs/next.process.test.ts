/** The files and commands of the recipe for Next.js, in real Next.js on a dev broker. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { startDevBroker } from '../../../src/testing/index.js'
import { freePort, freePorts } from '../../support/free-ports.js'
import { installed } from '../../support/installed.js'
import { failOnMistakes } from '../../support/mistakes.js'
import { projectPath } from '../../support/project-root.js'
import { sectionOf } from './pages.js'
import { accountModule } from './recipe-trial.js'

const guide = sectionOf('docs/guides/service.md', '## Run it in Next.js')
const [develop = '', build = '', serve = ''] = /```sh\n([^`]*)/.exec(guide)?.[1]?.split('\n') ?? []
const project = join(await installed('next'), 'build')
const longWait = { timeout: 180_000, interval: 200 }

function write(path: string, text: string): void {
  mkdirSync(dirname(join(project, path)), { recursive: true })
  writeFileSync(join(project, path), text)
}

const clear = (): void => rmSync(project, { recursive: true, force: true })

beforeAll(() => {
  clear()
  write('package.json', '{ "private": true }')
  for (const path of ['package.json', 'dist'])
    cpSync(projectPath(path), join(project, 'node_modules/mandate', path), { recursive: true })
  for (const [, path = '', code = ''] of guide.matchAll(/```js\n\/\/ (\S+)\n([\s\S]*?)```/g)) write(path, code)
  write('account.mjs', accountModule())
  // Next.js looks for newer versions of itself.
  write('offline.cjs', "globalThis.fetch = () => Promise.reject(new Error('offline'))")
  write(
    'app/slow/route.js',
    `export async function POST() {
    await new Promise((resolve) => {
      process.once('SIGUSR2', resolve)
      console.log('slow has begun')
    })
    return new Response('whole')
  }`,
  )
})
afterAll(clear)

function run(command: string, brokers: readonly string[], port = 0) {
  const env = {
    PATH: process.env.PATH,
    CI: 'true',
    npm_config_offline: 'true',
    NEXT_TELEMETRY_DISABLED: '1',
    NODE_OPTIONS: `--require "${join(project, 'offline.cjs')}"`,
    KAFKA_BROKERS: brokers.join(),
    PORT: String(port),
    POD_NAME: String(port),
  }
  const child = spawn('sh', ['-c', `exec env ${command}`], { cwd: project, env })
  failOnMistakes([child.stdout, child.stderr])
  const program = {
    child,
    memberId: env.POD_NAME,
    url: `http://127.0.0.1:${port}`,
    output: '',
    ended: once(child, 'close'),
  }
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => {
      program.output += text
    })
  onTestFinished(() => void child.kill('SIGKILL'))
  return program
}

type Running = ReturnType<typeof run>

async function expectCleanEnd(program: Running): Promise<void> {
  expect(await program.ended, program.output).toEqual([0, null])
  // gracefulShutdown says so if the process does not exit by itself.
  expect(program.output).not.toContain('still alive')
}

async function deposit({ url }: Running, name: string, id: string): Promise<unknown> {
  const response = await fetch(`${url}/accounts/${name}`, { method: 'POST', headers: { 'Idempotency-Key': id } })
  return response.ok ? await response.json() : response.status
}

async function expectMembers(fleet: Fleet, servers: readonly Running[]): Promise<void> {
  await vi.waitFor(async () => {
    const ids = (await fleet.members()).map(({ memberId }) => memberId)
    expect(new Set(ids), servers.map(({ output }) => output).join()).toEqual(
      new Set(servers.map(({ memberId }) => memberId)),
    )
  }, longWait)
}

test('a build joins nothing; servers join unasked, call each other, hand over, finish their requests and exit', async () => {
  await using broker = await startDevBroker()
  await using client = new CoordinationClient({ kafka: { brokers: broker.bootstrap.join() } })
  const fleet = new Fleet({ client, name: 'accounts' })
  await expectCleanEnd(run(build, broker.bootstrap))
  expect(await client.roles()).toEqual([])

  const ports = await freePorts(2)
  const [first, second] = [run(serve, broker.bootstrap, ports[0]), run(serve, broker.bootstrap, ports[1])]
  await expectMembers(fleet, [first, second])
  const name = encodeURIComponent('zoë 100%')
  await expect.poll(() => deposit(first, name, 'a'), longWait).toEqual({ balance: 25 })
  await expect.poll(() => deposit(second, name, 'b'), longWait).toEqual({ balance: 50 })

  const { owner: ownerId } = await fleet.describe(decodeURIComponent(name))
  const [owner, other] = ownerId === first.memberId ? [first, second] : [second, first]
  const slow = fetch(`${owner.url}/slow`, { method: 'POST' })
  await expect.poll(() => owner.output, longWait).toContain('slow has begun')
  owner.child.kill('SIGTERM')
  await expectMembers(fleet, [other])
  owner.child.kill('SIGUSR2')
  expect(await (await slow).text()).toBe('whole')
  await expectCleanEnd(owner)
  expect(await deposit(other, name, 'd')).toEqual({ balance: 75 })
  other.child.kill('SIGTERM')
  await expectCleanEnd(other)
  expect(await fleet.members()).toEqual([])
})

test('a hot reload keeps the one member, and Ctrl-C ends it', async () => {
  await using broker = await startDevBroker()
  await using client = new CoordinationClient({ kafka: { brokers: broker.bootstrap.join() } })
  const fleet = new Fleet({ client, name: 'accounts' })
  const server = run(develop, broker.bootstrap, await freePort())
  await expectMembers(fleet, [server])
  await expect.poll(() => deposit(server, 'carol', 'a'), longWait).toEqual({ balance: 25 })
  const route = 'app/accounts/[name]/route.js'
  write(route, readFileSync(join(project, route), 'utf8').replace('{ balance }', '{ reloaded: balance }'))
  await expect.poll(() => deposit(server, 'carol', 'b'), longWait).toEqual({ reloaded: 50 })
  expect(await fleet.members()).toHaveLength(1)
  server.child.kill('SIGINT')
  await expectCleanEnd(server)
  expect(await fleet.members()).toEqual([])
})
