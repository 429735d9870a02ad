/** What is recorded of each run, and what an observer, the next leader and the log make of it. */
import { beforeEach, expect, test, vi } from 'vitest'
import { sleep } from '../../src/base/runtime.js'
import type { DueRun, Leadership, ScheduleOptions } from '../../src/index.js'
import { probedClient } from '../roles/probed-client.js'
import { silentLogger } from '../support/logger.js'
import { clock, cluster, failure, newClient, pause } from '../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../support/memory-processes.js'

const ten = Date.parse('2027-01-01T10:00Z')
const [hour, day] = [3_600_000, 86_400_000]
const nothing = async (): Promise<void> => undefined
const setTime = (ms: number): void => clock.stepWall(ms - clock.wallNow())
const runs = () => clock.settle(newClient().runs('job'))
const outcomes = async () => (await runs()).map(({ outcome }) => outcome)
const untilStopped = ({ signal }: Leadership): Promise<void> => sleep(clock, day, signal)
let warnings: object[]
let infos: object[]

useProcesses()
beforeEach(() => {
  setTime(ten - 5_000)
  warnings = []
  infos = []
})

function member(id: string) {
  const warn = (fields: object, message: string): void => void warnings.push({ ...fields, message })
  return startProcess(id, {
    logger: { ...silentLogger, warn, error: warn, info: (fields: object) => void infos.push(fields) },
  })
}

const warning = (words: RegExp, fields = {}): unknown =>
  expect.objectContaining({ role: 'job', message: expect.stringMatching(words), ...fields })

/** Schedules the job, and lets ten seconds pass. */
async function start(
  id: string,
  job: (leadership: Leadership, run: DueRun) => Promise<void>,
  { cron = '0 10 * * *', ...options }: ScheduleOptions & { readonly cron?: string } = {},
) {
  const started = member(id)
  void started.client.schedule('job', cron, job, options)
  await clock.advance(10_000)
  return started
}

test('a run is listed and logged with its leader and its times', async () => {
  const { client } = await start('a', () => pause(7_000))
  const due = { dueAt: ten + day, attempt: 1, outcome: 'due' }
  const run = { dueAt: ten, attempt: 1, beganAt: ten }
  expect(await runs()).toStrictEqual([due, { ...run, memberId: 'a', outcome: 'running' }])
  await clock.advance(5_000)
  const done = { ...run, outcome: 'done', endedAt: ten + 7_000 }
  expect(await runs()).toStrictEqual([due, { ...done, memberId: 'a' }])
  const term = String((await clock.settle(client.describe('job'))).term)
  expect(infos).toContainEqual(expect.objectContaining({ event: 'run', role: 'job', member: 'a', term, ...done }))
  expect(infos).toContainEqual(expect.objectContaining({ event: 'scheduled', cron: '0 10 * * *', timeZone: 'UTC' }))
})

test('skipped times have no beginning, and the run that makes up for them is logged too', async () => {
  const { client } = await start('a', nothing, { cron: '0 11 * * *' })
  expect(await outcomes()).toEqual(['due'])
  await clock.settle(client.close())
  clock.stepWall(3 * day)
  await start('b', nothing, { cron: '0 11 * * *' })
  const skipped = {
    dueAt: ten + hour,
    lastDueAt: ten + hour + day,
    attempt: 1,
    outcome: 'skipped',
    reason: 'no-leader',
  }
  expect((await runs())[2]).toStrictEqual({ ...skipped, memberId: 'b' })
  expect(infos.filter((fields) => 'attempt' in fields)).toMatchObject([
    skipped,
    { outcome: 'running' },
    { outcome: 'done' },
  ])
})

test.each(['expired', 'deposed'])(
  'a run whose leader is %s is listed as interrupted before anybody takes over',
  async (how) => {
    const leader = await start('a', untilStopped)
    const observer = newClient()
    await clock.settle(observer.runs('job'))
    killProcess(leader)
    if (how === 'deposed') await clock.settle(observer.depose('job'))
    else await clock.advance(35_000)
    expect(await clock.settle(observer.runs('job'))).toMatchObject([{ outcome: 'interrupted' }])
  },
)

test('a client that starts after a crash lists the run as interrupted once the lease has expired', async () => {
  killProcess(await start('a', untilStopped))
  await clock.advance(10_000)
  expect(await outcomes()).toEqual(['due', 'running'])
  await clock.advance(25_000)
  expect(await outcomes()).toEqual(['interrupted'])
})

test('a client that starts after a crash lists no due run once the lease has expired', async () => {
  killProcess(await start('a', nothing))
  await clock.advance(35_000)
  expect(await outcomes()).toEqual(['done'])
})

test('a run that begins while the list is read is listed as running', async () => {
  await start('a', untilStopped, { cron: '6 0 10 * * *' })
  cluster.rule({ api: 'DescribeTransactions' }, { do: 'delayAnswer', ms: 2_000 })
  expect(await outcomes()).toEqual(['due', 'running'])
})

test('a run is not repeated by a leader that lost its term while it recorded the end', async () => {
  const job = vi.fn(() => pause(6_000))
  const { link } = await start('a', job)
  link.cut()
  await clock.advance(35_000)
  link.heal()
  await clock.advance(50_000)
  expect([await outcomes(), job.mock.calls.length]).toEqual([['due', 'done'], 1])
})

test("the end of an earlier run is not taken for that of a run which the term's end cut off", async () => {
  const job = (leadership: Leadership, { dueAt, attempt }: DueRun) =>
    dueAt > ten && attempt === 1 ? untilStopped(leadership) : nothing()
  await start('a', job, { cron: '0,1 0 10 * * *' })
  await clock.settle(newClient().depose('job'))
  await clock.advance(40_000)
  expect(await outcomes()).toEqual(['due', 'done', 'interrupted', 'done'])
})

test('after three attempts, a deploy with maxAttempts of 2 begins no fourth', async () => {
  const job = vi.fn(untilStopped)
  for (const id of ['a', 'b', 'c']) await clock.settle((await start(id, job)).client.close())
  const [third] = await runs()
  await clock.advance(1_000)
  await start('d', job, { maxAttempts: 2 })
  expect(job).toHaveBeenCalledTimes(3)
  expect((await runs()).slice(0, 2)).toMatchObject([{ outcome: 'due' }, { ...third, outcome: 'failed' }])
  expect(warnings).toEqual([
    warning(
      /due at 2027-01-01T10:00:00.*attempt 3 .*maxAttempts is 2.*`mandate trigger job --due 2027-01-01T10:00:00.000Z --id repeat-\d+`/,
    ),
  ])
})

test.each([
  [1, ['due', 'skipped', 'failed']],
  [2, ['due', 'done', 'skipped', 'interrupted']],
])(
  'a new schedule after an interrupted run records the time that it drops; maxAttempts: %i',
  async (maxAttempts, wanted) => {
    await clock.settle((await start('a', untilStopped)).client.close())
    setTime(ten + day - hour)
    await start('b', nothing, { cron: '0 8 * * *', maxAttempts })
    expect(await outcomes()).toEqual(wanted)
    expect(warnings).toContainEqual(
      warning(/'0 8 \* \* \*'.*for 2027-01-02T10:00.*is 2027-01-03T08:00.*`mandate trigger job`/),
    )
  },
)

test("a run that moves from 23:00 to 1:00 is dropped by the days of the job's zone", async () => {
  const timeZone = 'Asia/Tokyo'
  await clock.settle((await start('a', nothing, { cron: '0 23 * * *', timeZone })).client.close())
  await start('b', nothing, { cron: '0 1 * * *', timeZone })
  expect(await outcomes()).toEqual(['due', 'skipped'])
})

test('a due time that passes during a second attempt is an overlap', async () => {
  const options = { cron: '0,8 0 10 * * *', missed: 'skip' } as const
  await clock.settle((await start('a', untilStopped, options)).client.close())
  await start('b', () => pause(6_000), options)
  expect((await runs())[1]).toMatchObject({ outcome: 'skipped', reason: 'overlap' })
})

test('a due time that passes while the end of a run is recorded is no overlap', async () => {
  const job = async () => void cluster.rule({ api: 'EndTxn' }, { do: 'delayAnswer', ms: 1_500 })
  await start('a', job, { cron: '0,1 0 10 * * *', missed: 'skip' })
  expect(await outcomes()).toEqual(['due', 'done', 'done'])
})

test('a last attempt that blocks and throws is logged with its error, and is promised no retry', async () => {
  const { client, process } = member('a')
  const err = new Error('no report')
  const job = async () => {
    process.compute(35_000)
    throw err
  }
  void client.schedule('job', '0 10 * * *', job, { maxAttempts: 1 })
  await clock.advance(45_000)
  expect(warnings).toContainEqual(warning(/no report. It is not retried/, { err }))
})

test('a job whose runs cannot be recorded is delayed, with one warning', async () => {
  const { client } = member('a')
  const leadership = await clock.settle(client.acquire('job'))
  const notController = 41
  const rule = cluster.rule({ api: 'CreateTopics', times: 1_000_000 }, { do: 'answer', errorCode: notController })
  const hasRun = client.runOncePer(leadership, hour, nothing)
  await clock.advance(100_000)
  rule.remove()
  expect(await clock.settle(hasRun)).toBe(true)
  expect(warnings).toEqual([warning(/'job' is delayed.*mandate doctor/, { err: expect.any(Error) })])
})

test.each([
  [0.9 * hour - 1, false, 0],
  [0.9 * hour, true, 0],
  [-60_000, false, 0],
  [-60_001, false, 1],
])('a start %i ms after an hourly run runs: %s, with %i warnings about the clock', async (ms, wanted, count) => {
  const { client } = member('a')
  const leadership = await clock.settle(client.acquire('job'))
  await clock.settle(leadership.note('creates the notes topic'))
  setTime(ten)
  await clock.settle(client.runOncePer(leadership, hour, () => pause(1_000)))
  expect(await runs()).toMatchObject([{ dueAt: ten, outcome: 'done', endedAt: ten + 1_000 }])
  setTime(ten + ms)
  expect(await clock.settle(client.runOncePer(leadership, hour, nothing))).toBe(wanted)
  const ofClock = warnings.filter((fields) => JSON.stringify(fields).includes('clockSetBack'))
  expect(ofClock).toEqual(Array(count).fill(warning(/last run of 'job'/)))
})

test('a skipped due time does not use up the period of runOncePer', async () => {
  await clock.settle((await start('a', nothing)).client.close())
  clock.stepWall(day)
  await clock.settle((await start('b', nothing, { missed: 'skip' })).client.close())
  const { client } = member('c')
  expect(await clock.settle(client.lead('job', (leadership) => client.runOncePer(leadership, hour, nothing)))).toBe(
    true,
  )
})

test('a work of runOncePer that throws at a shutdown is interrupted', async () => {
  const { client } = member('a')
  void client.lead('job', (leadership) => client.runOncePer(leadership, hour, untilStopped))
  await clock.advance(5_000)
  await clock.settle(client.close())
  expect(await outcomes()).toEqual(['interrupted'])
})

test('runOncePer beside a schedule of its role is refused with a way out', async () => {
  const given: Leadership[] = []
  const { client } = await start('a', async (one) => void given.push(one))
  const [leadership] = given
  expect(leadership && (await failure(client.runOncePer(leadership, hour, nothing)))).toMatchObject({
    option: 'leadership',
    message: expect.stringMatching(/'job' is in progress.*its own role/),
  })
})

test('a run whose term begins while the list is read is listed as running', async () => {
  await clock.settle((await start('a', untilStopped)).client.close())
  const { client, connection } = probedClient('observer')
  const successor = member('b').client
  // The successor comes after the role was found vacant, and before the runs are read again.
  connection.always('ListOffsets', async ({ request }, pass) => {
    if (request.topic === '__coordination_notes' && connection.of('DescribeTransactions').length > 0) {
      void successor.schedule('job', '0 10 * * *', untilStopped)
      await pause(2_000)
    }
    return await pass()
  })
  expect((await clock.settle(client.runs('job'))).map(({ outcome }) => outcome)).toEqual([
    'due',
    'running',
    'interrupted',
  ])
})

test('the warning about a third attempt carries the role', async () => {
  for (const id of ['a', 'b', 'c']) killProcess(await start(id, untilStopped, { leaseMs: 3_000 }))
  expect(warnings).toContainEqual(warning(/begins attempt 3.*outage of Kafka/))
})

test('a schedule warns each time that the clock is set back', async () => {
  await start('a', nothing, { cron: '*/10 * * * * *', clockSetBack: 'run' })
  for (const _ of [1, 2]) {
    clock.stepWall(-hour)
    await clock.advance(40_000)
  }
  const ofClock = warnings.filter((fields) => JSON.stringify(fields).includes('last run'))
  expect(ofClock).toEqual(Array(2).fill(warning(/Runs go on/)))
})

test('a clock that is set back among skipped times is compared with the last of them', async () => {
  await clock.settle((await start('a', nothing)).client.close())
  clock.stepWall(3 * day)
  await clock.settle((await start('b', nothing, { missed: 'skip' })).client.close())
  clock.stepWall(-day)
  await start('c', nothing)
  expect(warnings).toContainEqual(warning(/recorded for 2027-01-04T10:00.*No run begins/))
})

test('runOncePer counts every attempt of a period, and keeps its due time', async () => {
  const job = vi.fn((leadership: Leadership, _: DueRun) => untilStopped(leadership))
  for (const id of ['a', 'b', 'c']) {
    const { client } = member(id)
    void client.lead('job', (leadership) => client.runOncePer(leadership, hour, job))
    await clock.advance(5_000)
    await clock.settle(client.close())
  }
  const given = job.mock.calls.map(([, run]) => run)
  expect(given).toEqual([1, 2, 3].map((attempt) => ({ dueAt: given[0]?.dueAt, attempt })))
})

test('forget removes every run of a full history', async () => {
  const { client } = await start('a', nothing, { cron: '* * * * * *' })
  await clock.advance(25_000)
  await clock.settle(client.close())
  expect(await runs()).toHaveLength(32)
  await clock.settle(newClient().forget('job'))
  expect(await runs()).toEqual([])
})

test('the end of a run that is read back late does not delay the next run', async () => {
  const began: number[] = []
  const { client, connection } = probedClient('a')
  connection.always('Fetch', async (_, pass) => {
    const response = await pass()
    if (began.length > 0 && clock.wallNow() < ten + 10_000) await pause(2_000)
    return response
  })
  void client.schedule('job', '* * * * *', async () => void began.push(Math.floor(clock.wallNow() - ten)))
  await clock.advance(70_000)
  expect(began).toEqual([0, 60_000])
})
