/** How `mandate run` passes signals on, and how it ends by them: to its parent, to a shell, and as process 1 of a container. */
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { type DevBroker, startDevBroker } from '../../src/testing/index.js'
import { projectPath } from '../support/project-root.js'
import { bareEnvironment, program, worker } from './mandate.js'

let broker: DevBroker
let child: ChildProcess | undefined
beforeAll(async () => {
  broker = await startDevBroker()
})
afterEach(() => {
  child?.kill('SIGKILL')
})
afterAll(() => broker.close())

/** Starts it as the leader of a process group of its own, as a shell does. */
function start(command: string, words: readonly string[]): ChildProcess & { readonly lines: AsyncIterator<string> } {
  const started = spawn(command, words, { stdio: ['ignore', 'pipe', 'pipe'], detached: true, env: bareEnvironment() })
  child = started
  const lines = createInterface({ input: started.stdout })[Symbol.asyncIterator]()
  return Object.assign(started, { lines })
}

const runOf = (role: string, ...command: readonly string[]): readonly string[] => [
  program,
  ...['run', role, '-b', broker.bootstrap.join(), '--', ...command],
]

async function eventsUntil(lines: AsyncIterator<string>, isLast: (events: readonly string[]) => boolean) {
  const events: string[] = []
  while (!isLast(events)) {
    const { value, done } = await lines.next()
    if (done) throw new Error(`it ended after ${events.join()}`)
    events.push(JSON.parse(value).event)
  }
  return events
}

test.each([
  ['group', -1],
  ['mandate', 1],
])('a signal to %s reaches the command once', async (role, sign) => {
  const { pid = 0, lines } = start(process.execPath, runOf(role, process.execPath, worker, 'ignore=TERM'))
  await eventsUntil(lines, (events) => events.includes('alive'))
  process.kill(sign * pid, 'SIGTERM')
  await eventsUntil(lines, (events) => events.includes('signal'))
  // A word every 200 ms: a second signal would come between them.
  const later = await eventsUntil(lines, (events) => events.length === 5)
  expect(later).not.toContain('signal')
  process.kill(-pid, 'SIGKILL')
})

test('a signal that ends the command ends mandate in the same way', async () => {
  const run = start(process.execPath, runOf('same', 'sh', '-c', 'echo begun; exec sleep 600'))
  await run.lines.next()
  process.kill(run.pid ?? 0, 'SIGINT')
  expect(await once(run, 'exit')).toEqual([null, 'SIGINT'])
})

test('a loop of a shell ends with the command that Ctrl-C ended', async () => {
  const loop = `for round in 1 2 3; do "$0" "$@"; done; echo went on`
  const command = ['sh', '-c', 'echo begun; exec sleep 600']
  const shell = start('bash', ['-c', loop, process.execPath, ...runOf('loop', ...command)])
  expect((await shell.lines.next()).value).toBe('begun')
  process.kill(-(shell.pid ?? 0), 'SIGINT')
  expect(await once(shell, 'exit')).toEqual([null, 'SIGINT'])
  expect((await shell.lines.next()).done).toBe(true)
})

const mayMakeContainers = spawnSync('unshare', ['--pid', '--fork', 'true']).status === 0

test.skipIf(!mayMakeContainers)('as process 1 it ends although nobody reads its log', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'mandate-signals-'))
  const pipe = join(folder, 'stuck')
  execFileSync('mkfifo', [pipe])
  // Opened for reading and writing: the pipe stays open, and nobody reads it.
  const stuck = openSync(pipe, 'r+')
  const moduleOf = (name: string): string => JSON.stringify(projectPath('build/src/cli', name))
  const script = `Promise.all([import(${moduleOf('output/standard-error.js')}), import(${moduleOf('process-end.js')})]).then(
    ([{ writeError }, { endProcess }]) => (writeError('x'.repeat(200000)), endProcess(0)))`
  child = spawn('unshare', ['--pid', '--fork', '--kill-child', process.execPath, '-e', script], {
    stdio: ['ignore', 'ignore', stuck],
  })
  const ended = once(child, 'exit')
  closeSync(stuck)
  const [, signal] = await ended
  rmSync(folder, { recursive: true })
  expect(signal, 'as unshare passes it on').toBe('SIGSEGV')
})

test.skipIf(!mayMakeContainers)('as process 1, which no signal of its own ends, it has the exit code', async () => {
  const words = ['--pid', '--fork', '--kill-child', process.execPath]
  const run = start('unshare', [...words, ...runOf('first', 'sh', '-c', 'echo $PPID; exec sleep 600')])
  expect((await run.lines.next()).value).toBe('1')
  const [pid] = spawnSync('pgrep', ['--parent', String(run.pid)], { encoding: 'utf8' }).stdout.split('\n')
  process.kill(Number(pid), 'SIGTERM')
  expect(await once(run, 'exit')).toEqual([143, null])
})
