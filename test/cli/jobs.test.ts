/** `run --cron` and `run --once-per`: their flags, and what each end of the command means for its run. */
import { beforeEach, describe, expect, test } from 'vitest'
import { type ExitStatus, exitCodeOf } from '../../src/cli/exit-codes.js'
import { programOf } from '../../src/cli/program.js'
import type { JobFlags } from '../../src/cli/run/job-flags.js'
import { type CommandJob, checkJobFlags, runOnSchedule, runUnlessDone } from '../../src/cli/run/jobs.js'
import type { CommandEnd } from '../../src/cli/run/supervise.js'
import type { Leadership } from '../../src/index.js'
import { watched } from '../kafka/requests/support.js'
import { clock, cluster, failure, newClient, pause, watchedClient } from '../support/memory.js'
import { printed, useMachine } from './machine.js'

const hour = 3_600_000
const endWith = (status: ExitStatus): CommandEnd => ({ status, ending: undefined })
const lost: CommandEnd = { status: 'SIGTERM', ending: { error: undefined, killAt: 0 } }
const outcomes = async () => (await clock.settle(newClient().runs('job'))).map(({ outcome }) => outcome)
const failures = async () => (await clock.settle(newClient().runs('job'))).map(({ failure }) => failure)

useMachine()
beforeEach(() => clock.stepWall(Date.parse('2027-01-01T09:59:55Z') - clock.wallNow()))

function jobOf(command: (leadership: Leadership, count: number) => Promise<CommandEnd> = async () => endWith(0)) {
  const { client, warnings } = watchedClient()
  const stop = new AbortController()
  const starts: object[] = []
  const execute: CommandJob['execute'] = (leadership, variables) => command(leadership, starts.push(variables))
  return { client, execute, endRequested: stop.signal, stop, starts, warnings }
}

test('--cron announces no due time while the job is paused', async () => {
  const first = jobOf()
  runOnSchedule(first, 'job', '0 * * * *', {}).catch(() => undefined)
  await clock.advance(1_000)
  await clock.settle(first.client.pause('job'))
  runOnSchedule(jobOf(), 'job', '0 * * * *', {}).catch(() => undefined)
  await clock.advance(1_000)
  expect(printed).toEqual([expect.stringContaining('is next due at'), '"job" is paused until mandate resume'])
})

describe('the flags of a job', () => {
  test.each<[JobFlags, string]>([
    [{ cron: '@daily', oncePer: hour }, '--cron cannot be combined with --once-per'],
    [{ cron: '61 * * * *' }, '61 * * * *'],
    [{ cron: '@daily', timeZone: 'Atlantis' }, 'Atlantis'],
    [{ timeZone: 'UTC' }, '--time-zone and --missed need --cron'],
    [{ oncePer: hour, missed: 'run' }, '--time-zone and --missed need --cron'],
    [{ cron: '@daily', maxAttempts: 0 }, '--max-attempts is 0'],
    [{ oncePer: hour, onError: 'retry' }, '--on-error needs --cron'],
    [{ maxAttempts: 2 }, '--max-attempts needs --cron'],
    [{ oncePer: hour, maxAttempts: 2 }, 'with --once-per, --interrupted skip'],
    [{ interrupted: 'run' }, '--interrupted needs --cron or --once-per'],
    [{ storeErrorText: true }, '--store-error-text needs --cron or --once-per'],
    [{ clockSetBack: 'run' }, '--clock-set-back needs --cron or --once-per'],
  ])('%j are refused with 2', async (flags, words) => {
    const error = await failure(checkJobFlags(flags))
    expect([exitCodeOf(error), String(error)]).toEqual([2, expect.stringContaining(words)])
  })

  test.each<JobFlags>([
    {},
    { oncePer: hour, interrupted: 'skip', clockSetBack: 'run' },
    { cron: '@daily', timeZone: 'Asia/Tokyo', missed: 'skip', interrupted: 'skip', clockSetBack: 'run' },
  ])('%j go together', async (flags) => {
    await expect(checkJobFlags(flags)).resolves.toBeUndefined()
  })

  test.each([
    ['--cron', '0 3 * * *', { cron: '0 3 * * *' }],
    ['--time-zone', 'Asia/Tokyo', { timeZone: 'Asia/Tokyo' }],
    ['--once-per', '1h', { oncePer: hour }],
    ['--on-error', 'retry', { onError: 'retry' }],
    ['--missed', 'run', { missed: 'run' }],
    ['--missed', 'skip', { missed: 'skip' }],
    ['--interrupted', 'run', { interrupted: 'run' }],
    ['--interrupted', 'skip', { interrupted: 'skip' }],
    ['--clock-set-back', 'wait', { clockSetBack: 'wait' }],
    ['--clock-set-back', 'run', { clockSetBack: 'run' }],
  ])('include %s %s, which the help explains', (flag, value, wanted) => {
    const run = programOf('0.0.0', [], () => undefined).commands.find((command) => command.name() === 'run')
    run?.parseOptions([flag, value])
    expect(run?.opts()).toMatchObject(wanted)
    expect(run?.options.find(({ long }) => long === flag)?.description).toMatch(/\w+ \w+/)
  })
})

describe('--cron', () => {
  const schedule = (job: CommandJob, cron: string, flags: JobFlags = {}) =>
    watched(runOnSchedule(job, 'job', cron, flags))

  test('announces and keeps the times of its zone, until a signal ends it between two runs', async () => {
    const job = jobOf()
    const ended = schedule(job, '0 19 * * *', { timeZone: 'Asia/Tokyo' })
    await clock.advance(10_000)
    const next = [1, 2, 3].map((day) => `2027-01-0${day}T19:00:00+09:00`)
    expect(printed).toEqual([`"job" is next due at ${next.join(', ')}`])
    expect(job.starts).toEqual([{ MANDATE_DUE: '2027-01-01T10:00:00.000Z', MANDATE_ATTEMPT: '1' }])
    job.stop.abort('TERM')
    await clock.advance(1_000)
    expect([ended.now().error, await outcomes()]).toEqual(['TERM', ['done']])
  })

  test('ends at a signal before its first run', async () => {
    const job = jobOf()
    const ended = schedule(job, '@daily')
    await clock.advance(1_000)
    job.stop.abort('TERM')
    await clock.advance(1_000)
    expect(ended.now().error).toBe('TERM')
  })

  test('goes on after a command that fails, and logs its exit code', async () => {
    const job = jobOf(async (_, count) => endWith(count === 1 ? 3 : 0))
    schedule(job, '0,1 0 10 * * *')
    await clock.advance(10_000)
    expect(await outcomes()).toEqual(['due', 'done', 'failed'])
    expect(job.warnings).toEqual([expect.stringContaining('The command ended with 3')])
  })

  test.each<[ExitStatus, JobFlags, object]>([
    [3, {}, { exitCode: 3 }],
    ['SIGKILL', {}, { signal: 'SIGKILL' }],
    [3, { storeErrorText: true }, { exitCode: 3, text: expect.stringContaining('The command ended with 3') }],
  ])('stores that the command ended with %s, under %j', async (status, flags, stored) => {
    schedule(
      jobOf(async () => endWith(status)),
      '0 10 * * *',
      flags,
    )
    await clock.advance(10_000)
    expect(await failures()).toEqual([undefined, { errors: [], ...stored }])
  })

  test('with --on-error retry, starts a command that has failed again', async () => {
    const job = jobOf(async (_, count) => endWith(count < 3 ? 3 : 0))
    schedule(job, '0 10 * * *', { onError: 'retry' })
    await clock.advance(40_000)
    expect(await outcomes()).toEqual(['due', 'done', 'failed', 'failed'])
    expect(job.starts.at(-1)).toEqual({ MANDATE_DUE: '2027-01-01T10:00:00.000Z', MANDATE_ATTEMPT: '3' })
  })

  test.each([
    [0, 'interrupted'],
    ['SIGTERM', 'interrupted'],
  ] as const)('keeps the term at a signal until the command ends with %s, which is %s', async (status, outcome) => {
    const job = jobOf(({ signal }) => pause(3_000).then(() => (signal.aborted ? lost : endWith(status))))
    const ended = schedule(job, '0 10 * * *')
    await clock.advance(6_000)
    job.stop.abort('TERM')
    await clock.advance(3_000)
    expect([ended.now().error, await outcomes()]).toEqual(['TERM', [outcome]])
  })

  test.each([
    ['run', ['due', 'done', 'interrupted']],
    ['skip', ['due', 'interrupted']],
  ] as const)(
    'takes a command that its lease stopped as interrupted: --interrupted %s',
    async (interrupted, wanted) => {
      const job = jobOf(async (_, count) => (count === 1 ? { ...lost, status: 0 } : endWith(0)))
      schedule(job, '0 10 * * *', { interrupted })
      await clock.advance(50_000)
      expect(await outcomes()).toEqual(wanted)
    },
  )

  test.each<[JobFlags, number, string[]]>([
    [{ missed: 'skip' }, hour, ['due', 'skipped', 'done']],
    [{ clockSetBack: 'run' }, -hour - 10_000, ['due', 'done', 'done']],
  ])('obeys %j after a jump of %i ms', async (flags, ms, wanted) => {
    const first = jobOf()
    schedule(first, '@hourly')
    await clock.advance(10_000)
    first.stop.abort()
    await clock.advance(1_000)
    clock.stepWall(ms)
    schedule(jobOf(), '@hourly', flags)
    await clock.advance(10_000)
    expect(await outcomes()).toEqual(wanted)
  })
})

describe('--once-per', () => {
  /** One start of `run`. Resolves with its end, or its error. */
  async function once(job: CommandJob, options: Partial<Parameters<typeof runUnlessDone>[3]> = {}): Promise<unknown> {
    const leadership = await clock.settle(job.client.acquire('job'))
    const ended = runUnlessDone(job, leadership, hour, { withinMs: undefined, ...options })
    const outcome = await clock.settle(ended.catch((error: unknown) => error))
    await clock.settle(leadership.resign())
    return outcome
  }

  test.each([
    [0, 'done'],
    [3, 'failed'],
  ])('ends with the %i of a command that outlasts --wait-ms, and then with 12', async (status, outcome) => {
    const job = jobOf(() => pause(8_000).then(() => endWith(status)))
    expect([await once(job, { withinMs: 5_000 }), await once(job)]).toEqual([endWith(status), endWith(12)])
    expect(await outcomes()).toEqual([outcome])
    expect(await failures()).toEqual([status === 0 ? undefined : { errors: [], exitCode: status }])
  })

  test.each([
    ['lost its role', { ...lost, status: 0 }],
    ['could not start', new Error('not executable')],
    ['was stopped', endWith('SIGTERM')],
    ['was stopped', endWith(0)],
  ])('leaves the period to the next start if the command %s', async (how, end) => {
    const first = jobOf(async (): Promise<CommandEnd> => {
      if (end instanceof Error) throw end
      if (how === 'was stopped') first.stop.abort()
      return end
    })
    expect(await once(first)).toBe(end)
    await clock.advance(1_000)
    const next = jobOf()
    expect([await once(next, { interrupted: 'skip' }), await once(next)]).toEqual([endWith(12), endWith(0)])
    expect(next.starts).toEqual([{ ...first.starts[0], MANDATE_ATTEMPT: '2' }])
  })

  test.each([
    ['--wait-ms ends', 1_000],
    ['--wait-ms ends', 3_000],
    ['a signal comes', 3_000],
  ])('starts no command if %s after %i ms, while the notes topic is slow', async (what, ms) => {
    const job = jobOf()
    const leadership = await clock.settle(job.client.acquire('job'))
    // The second commit records the beginning of the run.
    cluster.rule({ api: 'EndTxn', times: 2 }, { do: 'delayAnswer', ms: 2_000 })
    const withinMs = what === 'a signal comes' ? undefined : ms
    const ended = watched(runUnlessDone(job, leadership, hour, { withinMs }))
    await clock.advance(ms)
    const refusal = { exitCode: 6, message: expect.stringMatching(/"job".*Raise --wait-ms/) }
    expect(ended.now()).toMatchObject(withinMs === undefined ? { state: 'pending' } : { error: refusal })
    if (withinMs === undefined) job.stop.abort()
    await clock.advance(5_000)
    await clock.settle(leadership.resign())
    expect([job.starts, await outcomes()]).toEqual([[], ms === 1_000 ? [] : ['interrupted']])
  })
})
