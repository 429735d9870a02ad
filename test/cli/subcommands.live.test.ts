/** Output and exit codes of every subcommand except `run`, on Kafka. */

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { CoordinationClient, type Leadership } from '../../src/index.js'
import { freshName } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { lookWhenFinished } from '../support/lookup.js'
import { makeTopics } from '../support/topics.js'
import { describeOnClusters } from './clusters.js'
import {
  bareEnvironment,
  endRunningAfterEach,
  type Finished,
  mandate,
  program,
  startMandate,
  worker,
} from './mandate.js'

/** Clears a terminal, by C0 and by C1, and begins a line of its own. */
const hostileRole = 'a\u001b[2J\u009b2J\nb'

function documentOf({ stdout, stderr }: Finished): Record<string, unknown> {
  expect(stdout, stderr).not.toBe('')
  return JSON.parse(stdout)
}

function linesOf({ stdout }: Finished): readonly Record<string, unknown>[] {
  return stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line))
}

describeOnClusters('the verbs', (cluster) => {
  const topic = freshName('coordination')
  let client: CoordinationClient
  let held: Leadership
  endRunningAfterEach()

  const flags = (): readonly string[] => ['-b', cluster().bootstrap.join(','), '--topic', topic]

  beforeAll(async () => {
    expect(await mandate(['init', ...flags(), '--partitions', '2'])).toMatchObject({ code: 0 })
    client = new CoordinationClient({ kafka: kafkaAt(cluster().bootstrap), topic, memberId: 'pod-0' })
    held = await client.acquire('orders')
    await client.acquire(hostileRole)
    await (await client.acquire('free')).resign()
  })

  afterAll(async () => await client?.close())

  test('roles prints all of them as one document, and as lines', async () => {
    const whole = await mandate(['roles', ...flags()])
    expect(whole.code).toBe(0)
    expect(Object.keys(documentOf(whole))).toEqual(['schemaVersion', 'roles'])
    expect(documentOf(whole)).toMatchObject({
      schemaVersion: 1,
      roles: expect.arrayContaining([
        expect.objectContaining({ role: 'orders', holder: 'pod-0', token: `${held.token}`, term: `${held.term}` }),
      ]),
    })
    const lines = linesOf(await mandate(['roles', ...flags(), '-o', 'ndjson']))
    expect(lines.map((line) => Object.keys(line)[0])).toEqual(lines.map(() => 'schemaVersion'))
    expect(lines.map(({ role }) => role)).toEqual(expect.arrayContaining([hostileRole, 'orders']))
  })

  test.each(['table', 'json', 'ndjson'])(
    'no name of a role reaches the terminal as it is, by -o %s',
    async (format) => {
      for (const words of [['roles'], ['describe', hostileRole]]) {
        const { code, stdout } = await mandate([...words, ...flags(), '-o', format])
        expect(code).toBe(0)
        expect(stdout).toMatch(/a\\u.{0,3}1b.{0,1}\[2J/)
        expect(stdout.replaceAll('\n', '')).not.toMatch(/[\p{Cc}\p{Cf}]/u)
      }
      const refused = await mandate(['check-token', hostileRole, hostileRole, ...flags()])
      expect(refused.stderr.replaceAll('\n', '')).not.toMatch(/[\p{Cc}\p{Cf}]/u)
    },
  )

  test('describe tells of the named roles, and ends with 3 where one is not held', async () => {
    const found = await mandate(['describe', 'orders', ...flags()])
    expect(found.code).toBe(0)
    expect(documentOf(found)).toMatchObject({ roles: [{ role: 'orders', authority: 'current', current: true }] })
    const table = await mandate(['describe', 'orders', ...flags(), '-o', 'table'])
    expect(table.stdout).toContain(`token       ${held.token} (current)`)
    const both = await mandate(['describe', 'orders', 'free', ...flags(), '-o', 'ndjson'])
    expect(both.code).toBe(3)
    expect(linesOf(both)).toMatchObject([{ role: 'orders' }, { role: 'free', state: 'vacant' }])
  })

  test('check-token says by its exit code whether a token is the newest', async () => {
    const current = await mandate(['check-token', 'orders', `${held.token}`, ...flags()])
    expect(current.code).toBe(0)
    expect(documentOf(current)).toEqual({
      schemaVersion: 1,
      role: 'orders',
      token: `${held.token}`,
      authority: 'current',
    })
    expect(await mandate(['check-token', 'orders', '9999:0', ...flags()])).toMatchObject({ code: 3 })
    expect(await mandate(['check-token', 'orders', '1', ...flags()])).toMatchObject({ code: 2, stdout: '' })
  })

  test('watch prints each change as a line, and ends quietly when its reader is gone', async () => {
    const role = freshName('watched')
    const watching = startMandate(['watch', role, ...flags()])
    const stateOf = (line: string): unknown => JSON.parse(line).state
    expect(JSON.parse(await watching.line((line) => stateOf(line) === 'vacant'))).toMatchObject({
      schemaVersion: 1,
      role,
    })
    const leadership = await client.acquire(role)
    await watching.line((line) => stateOf(line) === 'held')
    watching.process.stdout?.destroy()
    await leadership.resign()
    expect(await watching.finished).toMatchObject({ code: 0, signal: null, stderr: '' })
  })

  test.each(['SIGINT', 'SIGTERM'] as const)('watch ends by %s', async (signal) => {
    const watching = startMandate(['watch', 'orders', ...flags()])
    await watching.line(() => true)
    watching.process.kill(signal)
    expect(await watching.finished).toMatchObject({ code: null, signal, stderr: '' })
  })

  test('depose ends a term, and says with 3 that nobody held the role', async () => {
    const role = freshName('deposed')
    const leadership = await client.acquire(role)
    expect(await mandate(['depose', role, ...flags()])).toMatchObject({ code: 2, stdout: '' })
    expect((await client.describe(role)).holder).toBe('pod-0')
    const deposed = await mandate(['depose', role, '--yes', ...flags()])
    expect(deposed.code).toBe(0)
    expect(documentOf(deposed)).toMatchObject({ deposed: true, before: { token: `${leadership.token}` } })
    await lookWhenFinished(cluster().bootstrap, role)
    await expect(leadership.renew()).rejects.toMatchObject({
      code: 'FENCED',
      reason: 'takeover',
      message: expect.stringContaining('an operator deposed this one'),
    })
    const again = await mandate(['depose', role, '--yes', ...flags()])
    expect(again.code).toBe(3)
    expect(documentOf(again)).toMatchObject({ deposed: false })
  })

  test.each([
    ['y', 0, undefined],
    ['n', 1, 'pod-0'],
  ])('depose asks on a terminal and takes %s for an answer', async (answer, code, holder) => {
    const role = freshName('asked')
    await client.acquire(role, { leaseMs: 600_000 })
    const terminal = await onTerminal(['depose', role, ...flags()])
    await terminal.shows('[y/N] ')
    terminal.types(`${answer}\r`)
    expect(await terminal.ended).toBe(code)
    const { stdout } = await mandate(['describe', role, ...flags(), '-o', 'ndjson'])
    expect(JSON.parse(stdout).holder).toBe(holder)
  })

  test('depose that found nobody to ask about leaves the role alone', async () => {
    const role = freshName('vacant')
    const epochs: number[] = []
    const lead = async (): Promise<void> => {
      const leadership = await client.acquire(role)
      epochs.push(leadership.token.producerEpoch)
      await leadership.resign()
    }
    await lead()
    await lead()
    const terminal = await onTerminal(['depose', role, ...flags()])
    expect(await terminal.ended).toBe(3)
    expect(terminal.shown()).toContain('Nobody held the role.')
    await lead()
    const [first = 0, second = 0, third = 0] = epochs
    expect(third - second).toBe(second - first)
  })

  test('depose ends the term that it showed, and no other that began meanwhile', async () => {
    const role = freshName('handed-over')
    const first = await client.acquire(role)
    const terminal = await onTerminal(['depose', role, ...flags(), '-o', 'json'])
    await terminal.shows('[y/N] ')
    await first.resign()
    const second = await client.acquire(role)
    terminal.types('y\r')
    expect(await terminal.ended).toBe(3)
    expect(terminal.shown()).toContain('"deposed": false')
    await second.renew()
  })

  test('run on a terminal passes Ctrl-C on once, by the terminal itself', async () => {
    const terminal = await onTerminal(['run', freshName('typed'), ...flags(), '--', process.execPath, worker, 'exit=7'])
    await terminal.shows('"alive"')
    terminal.types('\u0003')
    expect(await terminal.ended).toBe(7)
    expect(terminal.shown().split('"name":"INT"').length - 1).toBe(1)
  })

  test('a terminal gets a table, and hears what is waited for', async () => {
    const listed = await onTerminal(['roles', ...flags()])
    expect(await listed.ended).toBe(0)
    expect(listed.shown()).toMatch(/^ROLE +STATE +HOLDER/m)
    const waiting = await onTerminal(['run', 'orders', ...flags(), '--', 'true'])
    await waiting.shows('waiting for the role "orders"')
    waiting.types('\u0003')
    expect(await waiting.ended).toBe(130)
  })

  test('doctor ends with the code of its worst finding', async () => {
    const warned = await mandate(['doctor', ...flags()])
    expect(documentOf(warned)).toMatchObject({
      findings: expect.arrayContaining([expect.objectContaining({ severity: 'warning' })]),
    })
    expect(warned.code).toBe(10)
    const unfit = freshName('unfit')
    await makeTopics(cluster().bootstrap, [
      { topic: unfit, configEntries: [{ name: 'cleanup.policy', value: 'delete' }] },
    ])
    const failed = await mandate(['doctor', '-b', cluster().bootstrap.join(','), '--topic', unfit, '-o', 'table'])
    expect(failed.code).toBe(11)
    expect(failed.stdout).toMatch(/^ERROR topic-setting, topic .*\n {2}found .*\n {2}why .*\n {2}wanted .*\n {2}fix /m)
    expect(await mandate(['roles', '-b', cluster().bootstrap.join(','), '--topic', unfit])).toMatchObject({ code: 8 })
  })

  test('subcommands that look on make no topic, and say how one is made', async () => {
    const missing = freshName('missing')
    for (const words of [
      ['roles'],
      ['describe', 'a'],
      ['watch'],
      ['check-token', 'a', '1:1'],
      ['depose', 'a', '--yes'],
    ]) {
      const { code, stderr } = await mandate([...words, '-b', cluster().bootstrap.join(','), '--topic', missing])
      expect([words[0], code]).toEqual([words[0], 8])
      expect(stderr).toContain('mandate init')
    }
    const { stdout } = await mandate([
      'doctor',
      '-b',
      cluster().bootstrap.join(','),
      '--topic',
      missing,
      '-o',
      'ndjson',
    ])
    expect(stdout).toContain('"topic-missing"')
  })

  test('init lengthens a topic above a known term', async () => {
    const made = freshName('made')
    const own = ['-b', cluster().bootstrap.join(','), '--topic', made]
    const first = await mandate(['init', ...own, '--partitions', '2', '--min-offset', '25000'])
    expect(documentOf(first)).toEqual({ schemaVersion: 1, topic: made, partitions: 2, paddingRecords: 50_002 })
    const run = await mandate(['run', 'any', ...own, '--', 'sh', '-c', 'echo $MANDATE_TERM'])
    expect(Number(run.stdout)).toBeGreaterThan(25_000)
    // A slow machine reads 50,000 records for longer than the subcommands wait by default.
    const patient = [...own, '--timeout-ms', '200000']
    expect(linesOf(await mandate(['doctor', ...patient, '-o', 'ndjson'])).map(({ code }) => code)).not.toContain(
      'partition-count',
    )
    // The role was resigned, and the records that lengthen the topic belong to no role.
    expect(documentOf(await mandate(['roles', ...patient]))).toMatchObject({ roles: [] })
    const text = await mandate(['init', ...own, '-o', 'table'])
    expect(text.stdout).toContain('is ready, with 2 partitions')
    expect(await mandate(['init', ...own, '--min-offset', '20000000'])).toMatchObject({ code: 2, stdout: '' })
    expect(await mandate(['init', ...own, '--min-offset', '-1'])).toMatchObject({ code: 2, stdout: '' })
  })

  test('fleet show says that a busy owner holds an entity of its partition', async () => {
    const durable = { initial: () => ({ count: 0 }), partitions: 2 }
    const own = freshName('seats')
    await using member = new CoordinationClient({ kafka: kafkaAt(cluster().bootstrap), topic: own, memberId: 'pod-0' })
    const fleet = new Fleet({ client: member, name: 'seats', placement: 'partition', durable })
    await fleet.join()
    await using seat = await fleet.open('a1')
    let shown: Finished | undefined
    const showing = mandate(['fleet', 'show', 'seats', 'a1', '-b', cluster().bootstrap.join(), '--topic', own]).then(
      (finished) => (shown = finished),
    )
    while (shown === undefined) await Promise.all([seat.update((state) => ++state.count), delay(20)])
    expect(documentOf(await showing)).toMatchObject({ state: 'held', owner: 'pod-0' })
  })

  test('init makes the fleet topic where that is asked for', async () => {
    const made = freshName('made')
    const own = ['-b', cluster().bootstrap.join(','), '--topic', made]
    const prepared = { schemaVersion: 1, topic: made, partitions: 16, paddingRecords: 0 }
    expect(documentOf(await mandate(['init', ...own]))).toEqual(prepared)
    expect(documentOf(await mandate(['init', ...own, '--fleet']))).toEqual({ ...prepared, fleetTopic: `${made}_fleet` })
    const { stdout } = await mandate(['init', ...own, '--fleet', '-o', 'table'])
    expect(stdout).toContain(`So is '${made}_fleet', the fleet topic.`)
  })

  test('init tells that the terms of fleets need --fleet, and the runbook lengthens both topics', async () => {
    const made = freshName('made')
    const own = ['-b', cluster().bootstrap.join(','), '--topic', made, '--partitions', '1']
    const { stdout } = await mandate(['init', ...own, '--min-offset', '9', '-o', 'table'])
    expect(stdout).toContain('for fleets, run this again with --fleet')
    const step =
      /`mandate (init --min-offset \d+ --fleet)`/.exec(readFileSync('docs/operations/runbooks.md', 'utf8'))?.[1] ?? ''
    const followed = await mandate([...step.replace(/\d+/, '9').split(' '), ...own])
    expect(documentOf(followed)).toMatchObject({ fleetTopic: `${made}_fleet`, paddingRecords: 1 + 16 * 10 })
  })

  test('console prints its address, responds there, and ends by a signal', async () => {
    const running = startMandate(['console', ...flags(), '--port', '0'])
    const address = await running.line((line) => line.startsWith('http://127.0.0.1:'))
    expect((await fetch(new URL('/healthz', address))).status).toBe(200)
    running.process.kill('SIGINT')
    expect(await running.finished).toMatchObject({ signal: 'SIGINT' })
  })

  test('settings come of a file too', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'mandate-cli-'))
    try {
      writeFileSync(`${folder}/client.properties`, `bootstrap.servers=${cluster().bootstrap.join(',')}\nlinger.ms=5\n`)
      const found = await mandate(['describe', 'orders', '--topic', topic, '--config', `${folder}/client.properties`])
      expect(found.code).toBe(0)
    } finally {
      rmSync(folder, { recursive: true })
    }
  })

  interface Terminal {
    readonly ended: Promise<number | null>
    /** Resolves when this was shown. */
    shows(text: string): Promise<void>
    shown(): string
    types(text: string): void
  }

  const terminals = new Set<ChildProcess>()
  afterEach(() => {
    for (const terminal of terminals) terminal.kill('SIGKILL')
    terminals.clear()
  })

  /** Runs the command line on a terminal, which `script` of util-linux makes. */
  async function onTerminal(words: readonly string[]): Promise<Terminal> {
    const quoted = [process.execPath, program, ...words].map((word) => `'${word}'`).join(' ')
    // `exec` replaces the shell. Otherwise the shell would get Ctrl-C too, and dash then ends with an exit code of its own.
    const child = spawn('script', ['-qefc', `exec ${quoted}`, '/dev/null'], {
      stdio: ['pipe', 'pipe', 'inherit'],
      env: bareEnvironment(),
    })
    terminals.add(child)
    await once(child, 'spawn')
    let shown = ''
    child.stdout.setEncoding('utf8')
    child.stdout.on('data', (text: string) => {
      shown += text
    })
    const ended = new Promise<number | null>((resolve) => child.once('close', resolve))
    return {
      ended,
      shown: () => shown,
      types: (text) => void child.stdin.write(text),
      async shows(text) {
        while (!shown.includes(text)) {
          await Promise.race([
            once(child.stdout, 'data'),
            ended.then(() => Promise.reject(new Error(`it ended without showing ${text}:\n${shown}`))),
          ])
        }
      },
    }
  }
})
