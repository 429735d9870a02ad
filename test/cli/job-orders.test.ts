/** `trigger`, `pause` and `resume` as they are typed, and what `describe` and the gauges then show. */
import { execFileSync } from 'node:child_process'
import fc from 'fast-check'
import { pino } from 'pino'
import { Registry } from 'prom-client'
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { exitCodeOf } from '../../src/cli/exit-codes.js'
import { dueTime } from '../../src/cli/flags.js'
import { jobStatesOf } from '../../src/cli/job-states.js'
import { dueText, runsBlock } from '../../src/cli/output/runs-text.js'
import { inShellWords } from '../../src/cli/output/shell-words.js'
import * as standardError from '../../src/cli/output/standard-error.js'
import * as standardOutput from '../../src/cli/output/standard-output.js'
import { callSubcommand } from '../../src/cli/program.js'
import * as session from '../../src/cli/session.js'
// The subcommands load in real time, which the virtual clock does not wait for.
import '../../src/cli/subcommands/describe.js'
import '../../src/cli/subcommands/forget.js'
import '../../src/cli/subcommands/job-orders.js'
import type { PastRun, ScheduleOptions } from '../../src/index.js'
import { collectMetrics } from '../../src/metrics/index.js'
import { silentLogger } from '../support/logger.js'
import { clock, cluster, newClient, pause } from '../support/memory.js'
import { printed, useMachine } from './machine.js'

const night = Date.parse('2027-01-01T03:00Z')
const day = 86_400_000
let stdout: string
let stderr: string

useMachine()
beforeEach(() => {
  clock.stepWall(night - 5_000 - clock.wallNow())
  inZone('UTC')
  vi.spyOn(standardOutput, 'writeOutput').mockImplementation((text) => {
    stdout += text
  })
  vi.spyOn(standardError, 'writeError').mockImplementation((text) => {
    stderr += text
  })
  vi.spyOn(session, 'withSession').mockImplementation(async (_, options, use) => {
    await using client = newClient(options.client)
    return await use({ client, logger: pino({}, { write: () => undefined }), brokers: [], openClient: newClient })
  })
})

function inZone(zone: string): void {
  vi.stubEnv('TZ', zone)
  onTestFinished(() => void vi.unstubAllEnvs())
}

async function mandate(...words: readonly string[]) {
  stdout = ''
  stderr = ''
  const ended = callSubcommand(words, '0.0.0').catch((error: Error) => {
    stderr += inShellWords(error.message)
    return exitCodeOf(error)
  })
  await vi.dynamicImportSettled()
  const code = await clock.settle(ended)
  return { code, stdout, stderr, json: (): Record<string, unknown> => JSON.parse(stdout) }
}

/** A replica of a job that is due at 03:00. Resolves 5 s after that time. `work` gets the count of its calls. */
async function replica(
  work: (count: number) => unknown = () => undefined,
  options: ScheduleOptions = {},
  role = 'job',
) {
  const [client, dues] = [newClient({ logger: silentLogger }), [] as number[]]
  void client.schedule(role, '0 3 * * *', async (_, { dueAt }) => void (await work(dues.push(dueAt))), options)
  await clock.advance(10_000)
  return { client, dues }
}

function failsFirst(count: number): void {
  const cause = Object.assign(new Error('inner'), { code: 'ECONNREFUSED' })
  if (count === 1) throw new TypeError('secret\u001b[2J\n', { cause })
}

/** The words of the command on the last line of `text`, as a real shell reads them. */
function pasted(text: string): readonly string[] {
  const [, command] = /, run: (mandate .*)\n$/.exec(text) ?? []
  const script = `mandate() { printf '%s\\0' "$@"; }; ${command}`
  return execFileSync('sh', ['-c', script], { encoding: 'utf8' }).split('\0').slice(0, -1)
}

const described = async (): Promise<string> => (await mandate('describe', 'job', '-o', 'table')).stdout

describe('--due', () => {
  const { parse } = dueTime('')

  test.each([
    '2027-01-01T03:00Z',
    '2027-01-01T03:00:00.000Z',
    '2027-01-01t03:00z',
    '2027-01-01 3:00 UTC',
    '2027-01-01 04:00:00 +0100',
    '2027-01-01 04:00:00+01',
    '2026-12-31T23:30-03:30',
    String(night),
  ])('takes %s', (text) => {
    expect(parse(text)).toBe(night)
  })

  test.each([
    ['2027-01-01T03:00', 'needs its zone'],
    ['2027-01-01 03:00:00', 'needs its zone'],
    ...[
      ...['2027-01-01', '03:00', '2027-01-01 03:00 CST', '1/2/2027, 03:00:00 UTC', '2027-02-30T03:00Z'],
      ...['2027-01-01T25:00Z', '2027-01-01T03:00+1', '2027-01-01T03:00+01:75', '1969-01-01T03:00Z'],
      ...[String(night / 1_000), '20270101', '202701010300', '20270101030000', 'yesterday', 'Failed', ''],
    ].map((text) => [text, 'Expected failed']),
  ])('refuses %j with 2', async (text, words) => {
    expect(await mandate('trigger', 'job', '--due', text)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(words),
    })
  })

  test.each(['UTC', 'Europe/Berlin', 'America/St_Johns'])('reads each due time as describe prints it in %s', (zone) => {
    inZone(zone)
    const isRead = (dueAt: number): boolean => parse(dueText(dueAt)) === dueAt
    fc.assert(fc.property(fc.integer({ min: 1e12, max: 4e12 }), isRead), { seed: 1 })
  })
})

describe('roles', () => {
  /** Five jobs and a plain role, a day after the first runs. */
  async function startJobs(): Promise<void> {
    const client = newClient({ logger: silentLogger, leaseMs: 600_000 })
    const works = { sound: () => undefined, fails: failsFirst, hangs: () => pause(9 * day), paused: () => undefined }
    for (const [role, work] of Object.entries(works)) void client.schedule(role, '0,5 3 * * *', async () => work(1))
    void client.acquire('plain')
    const link = cluster.link()
    void newClient({ kafka: link, logger: silentLogger }).schedule('dead', '0,5 3 * * *', () => pause(day))
    await clock.advance(10_000)
    link.cut()
    await mandate('pause', 'paused')
    await clock.advance(6 * 60_000)
  }

  test('points to the jobs that fail, hang or are paused', async () => {
    await startJobs()
    const { code, stdout } = await mandate('roles', '-o', 'table')
    const [table = '', troubled = ''] = stdout.split('These jobs need a look')
    const cells = [...table.matchAll(/^(\w+) .* (\S+) *$/gm)].map(([, role, cell]) => `${role} ${cell}`)
    expect([code, printed]).toEqual([0, []])
    expect(cells.sort()).toEqual([
      'ROLE JOB',
      'dead interrupted',
      'fails failing',
      'hangs overdue',
      'paused paused',
      'plain -',
      'sound done',
    ])
    expect(troubled.match(/^[a-z]+/gm)).toEqual(['fails', 'hangs', 'paused'])
    expect(troubled).toContain('failed: TypeError')
  })

  test('gives the same as optional fields of JSON', async () => {
    await startJobs()
    const { roles } = (await mandate('roles', '-o', 'json')).json()
    expect((roles as { role: string }[]).sort((one, other) => one.role.localeCompare(other.role))).toMatchObject([
      { role: 'dead', lastRun: { outcome: 'interrupted' } },
      { jobStates: ['failing'], lastRun: { outcome: 'failed' }, nextRun: { dueAt: night + day } },
      { jobStates: ['overdue'], lastRun: { outcome: 'running', isOverdue: true } },
      { jobStates: ['paused'], lastRun: { outcome: 'done' }, nextRun: { paused: 'confirmed' } },
      expect.not.objectContaining({ jobStates: expect.anything() }),
      { jobStates: [] },
    ])
  })

  test('names a failed job whose last process has stopped', async () => {
    await clock.settle((await replica(failsFirst)).client.close())
    expect((await mandate('roles', '-o', 'table')).stdout).toMatch(/^job +failing/m)
    expect((await mandate('roles', '-o', 'json')).json().troubledJobs).toEqual([
      { role: 'job', jobStates: ['failing'] },
    ])
  })

  test('keeps a failure although an older due time is repeated with success', () => {
    const run = (dueAt: number, outcome: string) => ({ dueAt, outcome }) as PastRun
    expect(jobStatesOf([run(1, 'done'), run(2, 'failed')])).toEqual(['failing'])
    expect(jobStatesOf([run(2, 'done'), run(2, 'failed')])).toEqual([])
  })

  test.each([29, 5])('lists the roles with one remark if the notes give error %i', async (errorCode) => {
    await startJobs()
    const when = ({ request }: { request: unknown }) =>
      /_notes/.test(JSON.stringify(Object(request).topics ?? '', (_, value) => (typeof value === 'bigint' ? 0 : value)))
    cluster.rule({ api: 'Metadata', when, times: 1e6 }, { do: 'answer', errorCode })
    const startedAt = clock.monotonicNow()
    const { code, json } = await mandate('roles', '-o', 'json')
    expect([code, printed, Object(json().roles).length]).toEqual([0, [expect.stringContaining('states of jobs')], 6])
    expect(clock.monotonicNow() - startedAt).toBeLessThan(4_000)
  })
})

test.each([
  ['jobs', 'roles'],
  ['list', 'roles'],
  ['status', 'describe'],
  ['runs', 'describe'],
  ['get', 'describe'],
  ['retry', 'trigger JOB --due failed'],
])('the unknown command %s suggests %s', async (word, meant) => {
  expect(await mandate(word, 'job')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(`mean mandate ${meant}`),
  })
})

describe('trigger', () => {
  test('--until end exits with 13 unless the run is done', async () => {
    await replica((count) => pause(60_000).then(() => failsFirst(count <= 2 ? 1 : 0)))
    await clock.advance(60_000)
    const repeat = () => mandate('trigger', 'job', '--due', 'failed', '--until', 'end', '-o', 'table')
    expect([await repeat(), await repeat(), await repeat()]).toMatchObject([
      { code: 13, stdout: expect.stringContaining('Its outcome: failed, attempt 2') },
      { code: 0, stdout: expect.stringContaining('Its outcome: done, attempt 3') },
      { code: 12 },
    ])
  })

  test('refuses a time in the wrong zone with 2, and names the nearest due time', async () => {
    const { dues } = await replica(failsFirst)
    await clock.advance(7_200_000)
    const { code, stderr } = await mandate('trigger', 'job', '--due', '2027-01-01T03:00-01:00')
    expect([code, dues, stderr]).toEqual([
      2,
      [night],
      expect.stringContaining('nearest listed time is 2027-01-01T03:00'),
    ])
  })

  test('shows a request that waits in describe', async () => {
    await replica(() => pause(day))
    expect(await mandate('trigger', 'job', '--id', 'x', '--wait-ms', '100')).toMatchObject({ code: 4 })
    expect(await described()).toContain('a trigger waits for the leader (id x)')
  })

  test('repeats the failed run once for one id, and then finds none', async () => {
    const { dues } = await replica(failsFirst)
    const first = await mandate('trigger', 'job', '--due', 'failed', '-o', 'json')
    const id = /--id (\w+)\n$/.exec(first.stderr)?.[1] ?? ''
    const begun = { schemaVersion: 1, role: 'job', id, outcome: 'begun', dueAt: night, attempt: 2 }
    expect([first.code, first.json()]).toEqual([0, begun])
    expect(await mandate('trigger', 'job', '--due', 'failed', '--id', id, '-o', 'table')).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(
        /^Nothing begins now.* attempt 2 of its run for 2027-01-01T03:00:00Z then. Its outcome: done/,
      ),
    })
    expect(await described()).toContain(`done, attempt 2, by hand (id ${id})`)
    const last = await mandate('trigger', 'job', '--due', 'failed', '-o', 'json')
    expect([last.code, last.json().outcome, dues]).toEqual([12, 'nothing', [night, night]])
  })

  test('prints its id before it asks Kafka to write', async () => {
    await replica()
    let before: string | undefined
    const look = (): boolean => {
      before ??= stderr
      return false
    }
    cluster.rule({ api: 'InitProducerId', when: look }, { do: 'dropAnswer' })
    const { id } = (await mandate('trigger', 'job', '-o', 'json')).json()
    expect(before).toContain(`--id ${id}\n`)
  })

  test('repeats an extra run by the due time that describe prints', async () => {
    const { dues } = await replica()
    await clock.advance(123)
    await mandate('trigger', 'job')
    const [, due = ''] = /^ +(\S+) .*by hand/m.exec(await described()) ?? []
    expect((await mandate('trigger', 'job', '--due', due, '-o', 'json')).json()).toMatchObject({ attempt: 2 })
    await clock.advance(1_000)
    expect(dues).toEqual([night, dues[1], dues[1]])
  })

  test.each([
    ['job', 'a1'],
    ['-it\'s "a" $job', '-ticket 7\u001b\\'],
  ])('of %j during a run ends with 4, and with a command that makes no second run', async (role, id) => {
    const { dues } = await replica((count) => count === 1 && pause(20_000), {}, role)
    const flags = ['--due', '2026-12-31 4:00 +01', '--id', id, '--brokers', 'a:1,b:2', '--topic', 'my topic']
    const late = await mandate('trigger', ...flags, '--wait-ms', '1000', '-o', 'json', '--', role)
    expect([late.code, late.json()]).toEqual([4, expect.objectContaining({ id, reason: 'running' })])
    const other = await mandate('trigger', '-o', 'table', '--', role)
    expect([other.code, other.stdout]).toEqual([1, expect.stringContaining('still waits for the leader')])
    expect(late.stderr + other.stdout).not.toContain('\u001b')
    const again = pasted(late.stderr)
    expect(again).toEqual(expect.arrayContaining(['a:1,b:2', 'my topic']))
    expect([(await mandate(...again)).code, (await mandate(...again)).code]).toEqual([0, 0])
    await clock.advance(5_000)
    expect(dues).toEqual([night, night - day])
  })

  test('ends with 2 for a future time and for a bad id, and starts no run', async () => {
    const { dues } = await replica()
    await mandate('trigger', 'job', '--due', String(night), '--id', 'used')
    for (const [flags, words] of [
      [['--due', '2027-01-02T03:00Z'], 'Pass --due with a past due time'],
      [['--due', '2026-12-31T03:00Z', '--id', 'used'], 'pass another --id'],
      [['--id', ''], '--id is '],
      [['--id', 'x'.repeat(129)], '--id is '],
    ] as const) {
      const refusal = { code: 2, stdout: '', stderr: expect.stringContaining(words) }
      expect(await mandate('trigger', 'job', ...flags)).toMatchObject(refusal)
    }
    await clock.advance(5_000)
    expect(dues).toEqual([night, night])
  })
})

describe.each(['trigger', 'pause', 'resume'])('%s', (verb) => {
  test('ends with 2 if there is no such job', async () => {
    const refusal = { code: 2, stdout: '', stderr: expect.stringContaining("no scheduled job 'jbo'") }
    expect(await mandate(verb, 'jbo')).toMatchObject(refusal)
    await replica()
    expect(await mandate(verb, 'jbo')).toMatchObject(refusal)
  })

  test('ends with 4 without a leader, and its command succeeds with one', async () => {
    await clock.settle((await replica()).client.close())
    const late = await mandate(verb, 'job', '--wait-ms', '0', '-o', 'table')
    expect([late.code, late.stdout]).toEqual([4, expect.stringContaining('nobody leads the job')])
    const { dues } = await replica()
    expect([(await mandate(...pasted(late.stderr))).code, dues.length]).toEqual([0, verb === 'trigger' ? 1 : 0])
  })
})

test('a trigger that a pause has withdrawn is not said to stay in force', async () => {
  await replica(() => pause(60_000))
  void pause(1_000).then(() => newClient().pause('job', { waitMs: 0 }))
  const { code, stdout, stderr } = await mandate('trigger', 'job', '--wait-ms', '5000', '-o', 'table')
  expect([code, stdout, printed]).toEqual([
    4,
    expect.stringContaining('replaced'),
    [expect.stringContaining('no longer')],
  ])
  expect(stderr).not.toContain('stays in force')
})

test('a pause shows in describe and in the gauge until resume, and its due times are skipped', async () => {
  const [{ client, dues }, registry] = [await replica(), new Registry()]
  collectMetrics({ client, registry })
  const gauge = async () => /^mandate_job_paused\{role="job"\} (\d)$/m.exec(await registry.metrics())?.[1]
  const paused = await mandate('pause', 'job', '-o', 'json')
  expect([paused.code, paused.json()]).toEqual([0, { schemaVersion: 1, role: 'job', outcome: 'confirmed' }])
  clock.stepWall(day)
  await clock.advance(120_000)
  expect([await gauge(), await described()]).toEqual([
    '1',
    expect.stringMatching(/paused since 2027-01-01T03:00:0\dZ\n/),
  ])
  expect((await mandate('resume', 'job')).code).toBe(0)
  await clock.advance(1_000)
  expect([await gauge(), await described(), dues]).toEqual([
    '0',
    expect.stringContaining('skipped: the job was paused'),
    [night],
  ])
})

test('forget removes a pause, a waiting trigger and the ids that were served', async () => {
  const first = await replica()
  await mandate('trigger', 'job', '--id', 'served')
  await mandate('pause', 'job')
  await clock.settle(first.client.close())
  await mandate('trigger', 'job', '--wait-ms', '0')
  expect((await mandate('forget', 'job')).code).toBe(0)
  const { dues } = await replica()
  expect([dues, await described()]).toEqual([[], expect.not.stringContaining('paused')])
  await mandate('trigger', 'job', '--id', 'served')
  await clock.advance(1_000)
  expect(dues).toHaveLength(1)
})

test('doctor finds nothing new after orders, also while an operator has left its transaction open', async () => {
  await replica()
  const problems = async () => (await clock.settle(newClient().verify())).map(({ code, role }) => [code, role])
  const before = await problems()
  await mandate('trigger', 'job')
  const when = ({ request }: { request: object }): boolean => Object(request).transactionalId === 'job:operator'
  cluster.rule({ api: 'EndTxn', when, times: 1_000 }, { do: 'drop' })
  expect((await mandate('pause', 'job', '--timeout-ms', '6000')).code).toBe(6)
  expect(await problems()).toEqual(before)
  expect((await clock.settle(newClient().roles())).map(({ role }) => role)).toEqual(['job'])
})

describe('describe', () => {
  test.each([
    [false, '\n'],
    [true, ': secret\\u{1b}[2J\\u{a}'],
  ])('says why a run failed and when its retry begins, with storeErrorText %s', async (storeErrorText, text) => {
    await replica(failsFirst, { onError: 'retry', storeErrorText })
    const table = await described()
    expect(table).toContain(`failed: TypeError, caused by Error (ECONNREFUSED)${text}`)
    expect(table).toContain('due, attempt 2, begins at 2027-01-01T03:00:10Z')
    expect(table.includes("An error's text is in the log")).toBe(!storeErrorText)
  })

  test.each<[Partial<PastRun>, string]>([
    [{ failure: { errors: [], exitCode: 3 } }, 'failed: exit code 3'],
    [{ failure: { errors: [], signal: 'SIGKILL' }, reason: 'late' }, 'was delayed; killed by SIGKILL'],
    [{ failure: { errors: [], interruptions: 5 } }, 'failed: given up after 5 attempts without an end'],
    [{ outcome: 'due', paused: 'unconfirmed', pausedAt: night }, '03:00:00Z; no leader has confirmed that'],
  ])('words %j', (run, words) => {
    expect(runsBlock([{ dueAt: night, attempt: 1, outcome: 'failed', ...run }])).toContain(words)
  })

  test('lets no forged text of a run steer the terminal, or begin a line', () => {
    const bad = '\u001b[2J\u009b\u202e\u2028\r\n'
    const failure = { errors: [{ name: bad, code: bad }], signal: bad, text: bad }
    const block = runsBlock([{ dueAt: 8.64e15, attempt: 1, outcome: 'failed', memberId: bad, triggerId: bad, failure }])
    expect(block).toMatch(/^\n\n[ -~]+\n[ -~]+$/)
  })
})
