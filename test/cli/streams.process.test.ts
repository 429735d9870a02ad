/**
 * Every verb with a reader that goes away, stands still or has a full disk. The exit code stays true, and `run` ends its command in time.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { passes } from '../../src/base/passes.js'
import { CoordinationClient } from '../../src/index.js'
import { type DevBroker, startDevBroker } from '../../src/testing/index.js'
import type { Child } from '../support/child.js'
import { rounds } from '../support/form.js'
import { kafkaAt } from '../support/kafkajs.js'
import { projectPath } from '../support/project-root.js'
import { startReservedBroker } from '../support/reserved-broker.js'
import {
  allToldMs,
  bareEnvironment,
  endRunningAfterEach,
  isAlive,
  mandate,
  program,
  startMandate,
  startRun,
} from './mandate.js'

let devBroker: DevBroker
let client: CoordinationClient
const folder = mkdtempSync(join(tmpdir(), 'mandate-streams-'))
const brokers = (): string => devBroker.bootstrap.join(',')

beforeAll(async () => {
  devBroker = await startDevBroker()
  client = new CoordinationClient({
    kafka: kafkaAt(devBroker.bootstrap),
    memberId: 'pod-0',
  })
  await client.acquire('orders')
})

afterAll(async () => {
  await client?.close()
  await devBroker?.close()
  rmSync(folder, { recursive: true })
})

/** Every subcommand that prints and ends, with its exit code. Words that end in `-b` get the brokers behind it. */
const printing: readonly (readonly [words: readonly string[], code: number])[] = [
  [['roles', '-b'], 0],
  [['describe', 'vacant', '-b'], 3],
  [['history', 'orders', '-b'], 0],
  [['check-token', 'orders', '9:0', '-b'], 3],
  [['depose', 'vacant', '--yes', '-b'], 3],
  [['init', '-b'], 0],
  [['doctor', '-b'], 10],
  [['vectors'], 0],
  [['run', '--help'], 0],
]
const told = (words: readonly string[]): readonly string[] => (words.at(-1) === '-b' ? [...words, brokers()] : words)

describe('standard output', () => {
  endRunningAfterEach()

  test.each(printing)('that nobody reads leaves the exit code as it is: %j', async (words, code) => {
    const running = startMandate(told(words))
    running.process.stdout?.destroy()
    expect(await running.finished).toMatchObject({ code, stderr: '' })
  })

  test.each(printing)('that has no room is told and ends with 1: %j', async (words) => {
    const full = openSync('/dev/full', 'w')
    const child = spawn(process.execPath, [program, ...told(words)], {
      stdio: ['ignore', full, 'pipe'],
      env: bareEnvironment(),
    })
    closeSync(full)
    let stderr = ''
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      stderr += text
    })
    expect(await once(child, 'close')).toEqual([1, null])
    expect(stderr).toMatch(/^mandate: Standard output cannot be written: ENOSPC.*\n$/)
  })

  test.each([[['console', '--port', '0', '-b']], [['dev-broker', '--port', '0']]])(
    'that nobody reads ends no server: %j',
    async (words) => {
      const running = startMandate(told(words))
      running.process.stdout?.destroy()
      await once(running.process.stderr ?? running.process, 'data')
      running.process.kill('SIGTERM')
      const { code, signal, stderr } = await running.finished
      expect(signal ?? code).toBe(words[0] === 'console' ? 'SIGTERM' : 0)
      expect(stderr).toMatch(/^(?:mandate: .+\n)+$/)
    },
  )
})

describe('standard error that nobody empties', () => {
  let blocked: ChildProcess | undefined
  let command = 0
  afterEach(() => {
    for (const pid of [blocked?.pid, command]) if (isAlive(pid)) passes(() => process.kill(Number(pid), 'SIGKILL'))
  })

  test('keeps no command alive beyond the lease', async () => {
    const own = await startReservedBroker()
    const pipe = join(folder, 'stuck')
    execFileSync('mkfifo', [pipe])
    // Opened for reading and writing: the pipe stays open, and nobody reads it.
    const end = openSync(pipe, 'r+')
    const leaseMs = 4_000
    // The command prints its process id, and then fills the pipe again and again.
    const script = `trap "" TERM; echo $$; while :; do timeout 0.3 head -c 200000 /dev/zero >&2; sleep 0.05; done`
    const words = [
      'run',
      'stuck',
      '-b',
      own.bootstrap.join(','),
      '--lease-ms',
      String(leaseMs),
      '--',
      'sh',
      '-c',
      script,
    ]
    blocked = spawn(process.execPath, [program, ...words], { stdio: ['ignore', 'pipe', end], env: bareEnvironment() })
    closeSync(end)
    const closed = once(blocked, 'exit')
    const [first]: Buffer[] = await once(blocked.stdout ?? blocked, 'data')
    command = Number(first)
    await delay(500)
    own.cluster.stopBroker(1)
    const at = performance.now()
    while (isAlive(command) && performance.now() - at < 3 * leaseMs) await delay(20)
    expect(isAlive(command)).toBe(false)
    expect(performance.now() - at).toBeLessThan(2 * leaseMs)
    own.cluster.startBroker(1)
    // A thread waits for the reader, so only KILL can end the process.
    expect(await closed).toEqual([null, 'SIGKILL'])
    await own.close()
  })

  test('is told how much of it was left out once somebody reads again', async () => {
    const pipe = join(folder, 'late')
    execFileSync('mkfifo', [pipe])
    const reader = openSync(pipe, 'r+')
    const target = openSync(pipe, 'w')
    const path = JSON.stringify(projectPath('build/src/cli/output/standard-error.js'))
    const talker = `import(${path}).then(({ writeError }) => { for (let n = 0; n < 5000; n += 1) writeError('x'.repeat(99) + '\\n'); console.log('said') })`
    const child = spawn(process.execPath, ['-e', talker], { stdio: ['ignore', 'pipe', target] })
    closeSync(target)
    if (child.stdout === null) throw new Error('the talker has no standard output')
    await once(child.stdout, 'data')
    const cat = spawn('cat', [pipe], { stdio: ['ignore', 'pipe', 'inherit'] })
    let text = ''
    cat.stdout.setEncoding('utf8').on('data', (piece: string) => {
      text += piece
    })
    await once(child, 'exit')
    closeSync(reader)
    await once(cat, 'close')
    const kept = text.split('\n').filter((line) => /^x{99}$/.test(line)).length
    expect(kept).toBeGreaterThan(2_500)
    expect(text).toContain(`: ${5_000 - kept} messages were dropped, because nothing was reading standard error\n`)
  })
})

describe('a volley of signals', () => {
  const started: Child[] = []
  afterAll(async () => {
    for (const child of started) await child.kill()
  })

  test('leaves no held role, and the exit code is that of the command', async () => {
    const roles = Array.from({ length: rounds(5, 50) }, (_, round) => `volley-${round}`)
    for (const role of roles) {
      const child = startRun(devBroker.bootstrap, role, ['--', 'exit=7'])
      started.push(child)
      await child.next('started')
      let isOver = false
      const ended = child.ended.finally(() => {
        isOver = true
      })
      // Who still asks a second later does not want to wait for the role to be given up, and is heard.
      const lastAt = performance.now() + 500
      while (!isOver && performance.now() < lastAt) {
        process.kill(child.pid, 'SIGTERM')
        await Promise.race([ended, delay(Math.random() * 5)])
      }
      expect(await ended).toEqual({ code: 7, signal: null })
      expect((await client.describe(role)).state).toBe('vacant')
    }
  })

  test('ends a wait', async () => {
    const child = startRun(devBroker.bootstrap, 'orders', [])
    started.push(child)
    while ((await client.describe('orders')).roster.length === 0) await delay(20)
    const at = performance.now()
    process.kill(child.pid, 'SIGINT')
    // The kernel may deliver two pending signals in either order.
    expect(['SIGINT', 'SIGTERM']).toContain((await child.kill('SIGTERM')).signal)
    const wasAllTold = performance.now() - at < allToldMs
    const { stdout } = await mandate(['describe', 'orders', '-b', brokers(), '-o', 'ndjson'])
    expect(JSON.parse(stdout)).toMatchObject({ holder: 'pod-0', ...(wasAllTold ? { roster: [] } : {}) })
  })
})
