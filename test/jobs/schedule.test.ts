/** What goes wrong in other schedulers, tried on whole clients and a cluster in memory. Long waits are steps of all wall clocks. */
import { once } from 'node:events'
import { Registry } from 'prom-client'
import { beforeEach, expect, test, vi } from 'vitest'
import { sleep } from '../../src/base/runtime.js'
import type { Leadership, ScheduleOptions } from '../../src/index.js'
import { rolePartition } from '../../src/index.js'
import { parseCron } from '../../src/jobs/cron.js'
import { planFrom } from '../../src/jobs/plan.js'
import type { DueRun } from '../../src/jobs/runs.js'
import { collectMetrics } from '../../src/metrics/index.js'
import { rounds } from '../support/form.js'
import { warningsTo, withCause } from '../support/logger.js'
import { clock, cluster, values } from '../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../support/memory-processes.js'

vi.setConfig({ testTimeout: 300_000 })

const minute = 60_000
const eachMinute = '* * * * *'
let ran: { readonly due: string; readonly attempt: number; readonly by: string; readonly lateMs: number }[]

const msOf = (time: string): number => Date.parse(`2026-${time}Z`)
const textOf = (ms: number): string => new Date(ms).toISOString().slice(5, 16)
const setTime = (time: string): void => clock.stepWall(msOf(time) - clock.wallNow())
const until = (time: string): Promise<void> => clock.advance(msOf(time) - clock.wallNow())
const dues = (): string[] => ran.map(({ due }) => due)
const runs = () => clock.settle(startProcess('observer').client.runs('job'))

interface Replica extends ScheduleOptions {
  readonly wallOffsetMs?: number
  readonly job?: (leadership: Leadership, wait: (ms: number) => Promise<void>) => Promise<unknown>
}

function start(by: string, cron: string, { wallOffsetMs = 0, job, ...options }: Replica = {}) {
  const member = startProcess(by, { wallOffsetMs })
  void member.client.schedule(
    'job',
    cron,
    async (leadership, { dueAt, attempt }) => {
      ran.push({ due: textOf(dueAt), attempt, by, lateMs: clock.wallNow() - dueAt })
      await job?.(leadership, (ms) => sleep(member.process, ms))
    },
    options,
  )
  return member
}

useProcesses()
beforeEach(() => {
  ran = []
  setTime('10-02T09:59:50')
})

test.each([
  ['0 2 * * *', '10-23T12:00', ['10-24T00:00', '10-25T00:00', '10-26T01:00', '10-27T01:00']],
  ['0,30 2 * * *', '10-24T12:00', ['10-25T00:00', '10-25T00:30', '10-26T01:00']],
  ['30 2 * * *', '10-25T01:10', ['10-26T01:30']],
  ['0 * * * *', '10-24T23:30', ['10-25T00:00', '10-25T01:00', '10-25T02:00']],
  ['30 2 * * *', '03-28T00:00', ['03-28T01:30', '03-29T01:00', '03-30T00:30']],
])('%s in Berlin from %s follows daylight saving', async (cron, from, wanted) => {
  const nextDue = await parseCron(cron, 'Europe/Berlin')
  expect([from, ...wanted.slice(0, -1)].map((time) => textOf(nextDue(msOf(time))))).toEqual(wanted)
})

test.each([
  ['0 0 * * Sunday', '10-04T00:00'],
  ['0 0 * * TUESDAY-thursday', '10-06T00:00'],
  ['0 0 1 June,December *', '12-01T00:00'],
  ['0 5/15 * * * ?', '10-02T10:20'],
  ['0 0 7 * 1', '10-05T00:00'],
  ['0 0 7 * +1', '12-07T00:00'],
])('%s, as other schedulers write it, is due at %s', async (cron, wanted) => {
  expect(textOf((await parseCron(cron))(msOf('10-02T10:10')))).toBe(wanted)
})

test('a new leader does not repeat the job in the hour that comes twice', async () => {
  for (const time of ['10-24T23:59:50', '10-25T00:59:50', '10-26T00:59:50']) {
    setTime(time)
    const { client } = start(time, '0 2 * * *', { timeZone: 'Europe/Berlin' })
    await clock.advance(20_000)
    await clock.settle(client.close())
  }
  expect(dues()).toEqual(['10-25T00:00', '10-26T01:00'])
})

test.each([
  ['0 4 1 * *', '2026-11-01T04:00Z'],
  ['0 0 29 2 *', '2028-02-29T00:00Z'],
])('%s waits longer than a timer of Node can', async (cron, due) => {
  const timers = vi.spyOn(start('a', cron, { leaseMs: 900_000 }).process, 'setTimer')
  await clock.advance(minute)
  clock.stepWall(Date.parse(due) - 11 * minute - clock.wallNow())
  await clock.advance(11 * minute - 1)
  expect(ran).toEqual([])
  await clock.advance(1_000)
  expect(dues()).toEqual([textOf(Date.parse(due))])
  expect(Math.max(...timers.mock.calls.map(([ms]) => ms).filter(Number.isFinite))).toBeLessThan(2 ** 31)
})

test('sixty days of missed minutes take a few steps to plan', async () => {
  const nextDue = vi.fn(await parseCron(eachMinute))
  const now = msOf('12-01T10:00:30')
  const plan = planFrom(nextDue, msOf('10-02T10:00'), { now, leadsSince: now, idleSince: now }, 'run')
  expect(plan).toMatchObject({ skipped: { lastDueAt: msOf('12-01T09:59') }, run: { dueAt: msOf('12-01T10:00') } })
  expect(nextDue.mock.calls.length).toBeLessThan(60)
})

test.each([
  [eachMinute, 'run', '10-02T22:00:30', ['10-02T22:00', '10-02T22:01'], '10-02T21:59'],
  [eachMinute, 'skip', '12-01T10:00:30', ['12-01T10:01'], '12-01T10:00'],
  ['0 10 * * *', 'run', '10-02T10:52', ['10-02T10:00'], undefined],
  ['0 10 * * *', 'skip', '10-02T10:52', [], '10-02T10:00'],
  ['0 10 * * *', 'run', '10-05T10:52', ['10-05T10:00'], '10-04T10:00'],
  ['0 10 * * *', 'skip', '10-05T09:59:30', ['10-05T10:00'], '10-04T10:00'],
] as const)('%s, missed: %s, when all members are down until %s', async (cron, missed, back, wanted, lastSkipped) => {
  const { client } = start('a', cron)
  await until('10-02T09:59:55')
  await clock.settle(client.close())
  setTime(back)
  start('b', cron, { missed })
  await clock.advance(minute)
  expect(dues()).toEqual(wanted)
  const how = lastSkipped === undefined ? { outcome: 'done' } : { outcome: 'skipped', lastDueAt: msOf(lastSkipped) }
  expect((await runs()).at(-1)).toMatchObject({ dueAt: msOf('10-02T10:00'), reason: 'no-leader', ...how })
})

test('each minute runs once, with clocks 3 min apart and leaders killed 500 ms before it', async () => {
  const replica = (index: number) =>
    start(String(index), eachMinute, { wallOffsetMs: ((index % 3) - 1) * 3 * minute, job: (_, wait) => wait(50) })
  const members = [0, 1, 2].map(replica)
  await until('10-02T09:59:59.500')
  const kills = rounds(2, 10)
  for (let kill = 0; kill < kills; kill++) {
    await clock.advance(3 * minute)
    for (const member of members) if (member.client.memberId === ran.at(-1)?.by) killProcess(member)
    members.push(replica(members.length))
    await clock.advance(3 * minute)
  }
  const wanted = Array.from({ length: 6 * kills }, (_, index) => textOf(msOf('10-02T10:00') + index * minute))
  expect(dues()).toEqual(wanted)
  expect(new Set(ran.map(({ by }) => by)).size).toBe(kills + 1)
  expect(ran.filter(({ lateMs }) => lateMs < 0 || lateMs > 40_000)).toEqual([])
})

test('compaction leaves the last 32 runs', async () => {
  start('a', '* * * * * *')
  await until('10-02T10:00:31.500')
  cluster.clean('__coordination_notes', rolePartition('job', 16))
  expect((await runs()).map(({ dueAt }) => (dueAt - msOf('10-02T10:00')) / 1_000)).toEqual(
    [...Array(33).keys()].reverse(),
  )
})

test.each([-5, -1_000, 6_000])(
  'a timer that is off by %i ms gives one run, and the log has the delay',
  async (offMs) => {
    const { process } = start('a', eachMinute, { missed: 'skip' })
    const setTimer = process.setTimer.bind(process)
    process.setTimer = (ms, callback) => setTimer(ms > 50_000 ? ms + offMs : ms, callback)
    await until('10-02T10:01:30')
    expect(dues()).toEqual(['10-02T10:00', '10-02T10:01'])
    expect((await runs())[1]?.beganAt).toBe(msOf('10-02T10:01') + Math.max(0, offMs))
  },
)

test("a run is not repeated after the broker's clock was set back", async () => {
  const { client } = start('a', eachMinute)
  await until('10-02T10:00:10')
  await clock.settle(client.close())
  setTime('10-02T09:59:30')
  start('b', eachMinute)
  await until('10-02T10:01:10')
  expect(dues()).toEqual(['10-02T10:00', '10-02T10:01'])
})

test("during a deploy the leader's schedule counts, and the new one makes up for nothing", async () => {
  setTime('10-02T10:14')
  const { client } = start('old', '25 * * * *')
  await until('10-02T10:14:30')
  start('new', '*/15 * * * *')
  await until('10-02T10:16')
  await clock.settle(client.close())
  await until('10-02T10:31')
  expect(dues()).toEqual(['10-02T10:30'])
})

test.each([
  ['earlier', '0 10 * * *', '0 8 * * *', ['due 10-04T08:00', 'skipped 10-03T08:00'], 1],
  ['much earlier', '0 23 * * *', '0 1 * * *', ['due 10-04T01:00', 'skipped 10-03T01:00'], 1],
  ['to the day before', '0 10 * * *', '0 23 * * *', ['due 10-03T23:00', 'skipped 10-02T23:00'], 1],
  ['earlier, to a time that is ahead', '0 10 * * *', '30 9 * * *', ['due 10-03T09:30'], 0],
  ['later', '0 10 * * *', '0 12 * * *', ['due 10-03T12:00'], 1],
  ['nowhere', '0 10 * * *', '0 10 * * *', ['due 10-03T10:00'], 0],
])('a deploy at 9:00 that moves a daily job %s drops no run in silence', async (_, before, after, rows, warned) => {
  setTime(`10-02T${before.split(' ')[1]}:00`)
  clock.stepWall(-10_000)
  const old = start('old', before)
  await clock.advance(20_000)
  await clock.settle(old.client.close())
  setTime('10-03T09:00')
  const warnings: string[] = []
  for (const id of ['new', 'next']) {
    const { client } = startProcess(id, { logger: warningsTo(warnings) })
    void client.schedule('job', after, async () => undefined)
    await clock.advance(10_000)
    const listed = (await clock.settle(client.runs('job'))).map(({ outcome, dueAt }) => `${outcome} ${textOf(dueAt)}`)
    expect(listed).toEqual([...rows, `done ${dues()[0]}`])
    await clock.settle(client.close())
  }
  expect(warnings).toEqual(Array(warned).fill(expect.stringContaining('nothing runs for 2026-10-03')))
})

test.each([
  [
    'its own error',
    () => new Error('flush failed'),
    [expect.stringMatching(/threw after its signal had aborted; the error is only logged flush failed$/)],
  ],
  ["the signal's reason", (reason: unknown) => reason, []],
])(
  'a run that throws %s at a shutdown is interrupted, and only its own error is logged',
  async (_, errorOf, wanted) => {
    const warnings: string[] = []
    const { client } = startProcess('a', { logger: warningsTo(warnings, withCause) })
    void client.schedule('job', eachMinute, async ({ signal }) => {
      await once(signal, 'abort')
      throw errorOf(signal.reason)
    })
    await until('10-02T10:00:10')
    await clock.settle(client.close())
    expect(warnings).toEqual(wanted)
    expect(await runs()).toMatchObject([{ outcome: 'interrupted' }])
  },
)

test('a job that is gone from the code has no next due time, even while its role is led', async () => {
  const { client } = start('a', eachMinute)
  await until('10-02T10:00:10')
  await clock.settle(client.close())
  expect(await runs()).toMatchObject([{ outcome: 'done' }])
  await clock.settle(startProcess('b').client.acquire('job'))
  expect(await runs()).toMatchObject([{ outcome: 'done' }])
})

test.each(['run', 'skip'] as const)(
  'a job outlives its lease unless it blocks; interrupted: %s',
  async (interrupted) => {
    const ends: unknown[] = []
    cluster.createTopic('commands', { partitions: 1 })
    const { process } = start('a', eachMinute, {
      leaseMs: 3_000,
      async job(leadership, wait) {
        await wait(10_000)
        await leadership.send({ topic: 'commands', messages: [{ value: 'sent' }] }).catch(() => undefined)
        ends.push(leadership.signal.aborted)
      },
    })
    await until('10-02T09:59:55')
    const registry = new Registry()
    collectMetrics({ client: start('b', eachMinute, { interrupted }).client, registry })
    await until('10-02T10:01:01')
    process.stop()
    await until('10-02T10:01:11')
    process.continue()
    await until('10-02T10:01:20')
    expect([ends, values('commands')]).toEqual([[false, true], ['sent']])
    expect(ran.slice(2)).toMatchObject(interrupted === 'run' ? [{ by: 'b', due: '10-02T10:01', attempt: 2 }] : [])
    expect((await runs()).slice(-2)).toMatchObject([{ outcome: 'interrupted', memberId: 'a' }, { outcome: 'done' }])
    expect(await registry.metrics()).toContain('mandate_runs_total{role="job",outcome="interrupted",reason="none"} 1')
  },
)

test.each([
  ['10-03T00:05', 'skip', { outcome: 'due' }],
  ['10-03T23:30', 'run', { outcome: 'done', reason: 'overlap' }],
  ['10-03T23:30', 'skip', { outcome: 'skipped', reason: 'overlap' }],
] as const)('the run of 23:00 ends at %s, missed: %s', async (end, missed, wanted) => {
  setTime('10-02T22:59:50')
  start('a', '0 23 * * *', { missed, job: async () => setTime(end) })
  await clock.advance(20_000)
  expect((await runs()).at(-2)).toMatchObject({ dueAt: msOf('10-03T23:00'), ...wanted })
})

test('a job that throws fails its own run only, and the metric tells each outcome and reason', async () => {
  const registry = new Registry()
  const job: Replica['job'] = (_, wait) => (ran.length === 1 ? Promise.reject(new Error('no')) : wait(70_000))
  collectMetrics({ client: start('a', eachMinute, { missed: 'skip', job }).client, registry })
  await until('10-02T10:02:30')
  expect((await registry.metrics()).match(/(?<=^mandate_runs_total\{role="job",).* 1$/gm)?.sort()).toEqual([
    'outcome="done",reason="none"} 1',
    'outcome="failed",reason="none"} 1',
    'outcome="skipped",reason="overlap"} 1',
  ])
})

test.each([true, false])('at a shutdown a job is repeated only if it uses its signal: %s', async (throws) => {
  const { client } = start('a', eachMinute, {
    job: (leadership) => sleep(clock, 5_000, throws ? leadership.signal : undefined),
  })
  await until('10-02T10:00:01')
  start('b', eachMinute)
  await clock.settle(client.close())
  await until('10-02T10:00:30')
  expect(ran.map(({ attempt }) => attempt)).toEqual(throws ? [1, 2] : [1])
})

test.each([
  [undefined, [1, 2]],
  [20_000, [1]],
])('a job that returns 15 s after close with timeoutMs %s has the attempts %j', async (timeoutMs, wanted) => {
  const { client } = start('a', '0 10 * * *', { job: () => sleep(clock, 16_000) })
  await until('10-02T10:00:01')
  start('b', '0 10 * * *')
  await clock.settle(client.close({ timeoutMs }))
  await until('10-02T10:01')
  expect(ran.map(({ attempt }) => attempt)).toEqual(wanted)
})

test.each([
  ['run', 'b'],
  ['skip', 'a'],
] as const)(
  'a shutdown while the beginning is committed, interrupted: %s, leaves the run to %s',
  async (interrupted, by) => {
    const { client } = start('a', eachMinute, { interrupted, leaseMs: 900_000 })
    await until('10-02T09:59:59')
    cluster.rule({ api: 'EndTxn' }, { do: 'delayAnswer', ms: 1_000 })
    await until('10-02T10:00:00.500')
    await clock.settle(client.close())
    start('b', eachMinute, { interrupted })
    await until('10-02T10:00:30')
    expect(ran).toMatchObject([{ due: '10-02T10:00', by }])
  },
)

test('its signal stops a job between two runs, and frees the role', async () => {
  const { client } = startProcess('a')
  const stop = new AbortController()
  const stopped = client.schedule('job', '0 3 * * *', async () => undefined, { signal: stop.signal })
  await clock.advance(5_000)
  expect(client.isLeading('job')).toBe(true)
  stop.abort()
  await clock.settle(stopped)
  expect(await clock.settle(client.describe('job'))).toMatchObject({ state: 'vacant' })
})

test('a signal ends a start that waits for the notes topic', async () => {
  const { client } = startProcess('a')
  const leadership = await clock.settle(client.acquire('job'))
  cluster.rule({ api: 'CreateTopics', times: 1_000_000 }, { do: 'answer', errorCode: 41 })
  const stop = new AbortController()
  const ended = vi.fn()
  client.runOncePer(leadership, minute, async () => undefined, { signal: stop.signal }).then(ended, ended)
  await clock.advance(20_000)
  stop.abort('TERM')
  await clock.advance(20_000)
  expect(ended.mock.calls).toEqual([['TERM']])
})

test('a second job of a client under the same role is refused', async () => {
  const { client } = start('a', eachMinute)
  await until('10-02T09:59:55')
  await expect(clock.settle(client.schedule('job', '@daily', async () => undefined))).rejects.toMatchObject({
    code: 'CONFIG',
  })
})

test.each(['drop', 'dropAnswer', 'cut'] as const)(
  'a run is not repeated when the commit of its end meets a %s',
  async (fault) => {
    start('a', '0 10 * * *', { job: async () => cluster.rule({ api: 'EndTxn' }, { do: fault }) })
    await until('10-02T10:02')
    expect(await runs()).toMatchObject([{ outcome: 'due' }, { outcome: 'done', attempt: 1 }])
  },
)

test('once an hour holds for starts around the full hour, long waits and runs that were cut off', async () => {
  const { client } = startProcess('a')
  const attemptAt = async (time: string, outcome: 'done' | 'interrupted' = 'done', waitedMs = 0) => {
    setTime(time)
    const cutOff = new AbortController()
    let attempt: number | undefined
    const work = async (_: unknown, run: DueRun): Promise<void> => {
      attempt = run.attempt
      if (outcome === 'interrupted') cutOff.abort('cut off')
      cutOff.signal.throwIfAborted()
    }
    const options = { waitedMs, signal: cutOff.signal }
    const led = client.lead('job', (leadership) => client.runOncePer(leadership, 60 * minute, work, options))
    expect(await clock.settle(led.catch((error) => error))).toBe(outcome === 'done' ? attempt !== undefined : 'cut off')
    return attempt
  }
  expect(await attemptAt('10-02T09:59:59')).toBe(1)
  expect(await attemptAt('10-02T10:00:00.500')).toBeUndefined()
  expect(await attemptAt('10-02T10:58', 'done', 58 * minute)).toBeUndefined()
  expect(await attemptAt('10-02T10:59:57', 'interrupted')).toBe(1)
  expect(await attemptAt('10-02T11:00:01')).toBe(2)
})

test('a work of runOncePer that throws is recorded as failed, and is not repeated in its period', async () => {
  const { client } = startProcess('a')
  const leadership = await clock.settle(client.acquire('job'))
  const failure = new Error('no report')
  const once = () => clock.settle(client.runOncePer(leadership, minute, () => Promise.reject(failure)))
  await expect(once()).rejects.toBe(failure)
  expect(await once()).toBe(false)
  expect(await runs()).toMatchObject([{ outcome: 'failed', attempt: 1 }])
})

test('runOncePer is refused beside another run of the same leadership', async () => {
  const { client } = startProcess('a')
  const leadership = await clock.settle(client.acquire('job'))
  const work = vi.fn(async () => undefined)
  const calls = [1, 2].map(() => client.runOncePer(leadership, minute, work))
  expect(await clock.settle(Promise.allSettled(calls))).toMatchObject([{ value: true }, { reason: { code: 'CONFIG' } }])
  expect(work.mock.calls).toEqual([[leadership, { dueAt: expect.any(Number), attempt: 1 }]])
})

test.each([
  ['periodMs', 0, {}],
  ['periodMs', '1h', {}],
  ['waitedMs', minute, { waitedMs: -1 }],
  ['interrupted', minute, { interrupted: 'again' }],
  ['wait', minute, { wait: 1 }],
])('runOncePer refuses a bad %s: %s %j', async (option, periodMs, options) => {
  const { client } = startProcess('a')
  const leadership = await clock.settle(client.acquire('job'))
  const called = client.runOncePer(leadership, periodMs as number, async () => undefined, options as object)
  await expect(called).rejects.toMatchObject({ code: 'CONFIG', option })
})

test('forget removes the note and the runs of a free role, and leaves it free', async () => {
  const { client } = startProcess('a')
  const other = startProcess('b').client
  expect(await clock.settle(other.forget('job'))).toBe('no-topic')
  const leadership = await clock.settle(client.acquire('job'))
  await clock.settle(client.runOncePer(leadership, minute, () => leadership.note('page 3')))
  expect(await clock.settle(other.forget('job'))).toBe('not-free')
  expect(await runs()).toHaveLength(1)
  await clock.settle(leadership.resign())
  expect(await clock.settle(other.forget('job'))).toBe('removed')
  expect(await runs()).toEqual([])
  for (const role of ['job', 'never-was']) expect(await clock.settle(other.forget(role))).toBe('nothing')
  const { state, note } = await clock.settle(client.describe('job', { notes: true }))
  expect({ state, note }).toEqual({ state: 'vacant', note: undefined })
})

test.each([
  ['cron', '0 3 * *', {}],
  ['cron', '', {}],
  ['cron', '61 * * * *', {}],
  ['cron', '0 0 30 2 *', {}],
  ['cron', '2030-01-01T00:00:00', {}],
  ['timeZone', eachMinute, { timeZone: 'Berlin' }],
  ['timezone', eachMinute, { timezone: 'UTC' }],
  ['missed', eachMinute, { missed: 'all' }],
  ['clockSetBack', eachMinute, { clockSetBack: 'skip' }],
])('a bad %s is refused at once: %s %j', async (option, cron, options) => {
  const scheduled = startProcess('a').client.schedule('job', cron, async () => undefined, options as ScheduleOptions)
  await expect(scheduled).rejects.toMatchObject({ code: 'CONFIG', option })
})
