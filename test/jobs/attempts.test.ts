/** A job or a leader that blocks the event loop is reported, and its repeats end. */
import { expect, test } from 'vitest'
import { sleep } from '../../src/base/runtime.js'
import type { ScheduleOptions } from '../../src/index.js'
import { warningsTo } from '../support/logger.js'
import { clock, failure, newClient, until } from '../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../support/memory-processes.js'

useProcesses()

const everyTenMinutes = '*/10 * * * *'
const blocked = 'blocked the event loop'

function replica(warnings: string[] = [], options = {}) {
  const started = startProcess(`m${clock.monotonicNow()}`, { logger: warningsTo(warnings), ...options })
  return { ...started, said: (words: string) => warnings.filter((warning) => warning.includes(words)) }
}

function blockingJob(options: ScheduleOptions, attempts: number[] = []) {
  const member = replica()
  const job = async (_: unknown, { attempt }: { attempt: number }) => {
    attempts.push(attempt)
    member.process.compute(35_000)
    await sleep(member.process, 10)
  }
  void member.client.schedule('report', everyTenMinutes, job, options)
  return { ...member, attempts }
}

test('a job that blocks stalls, says so, and fails after five attempts', async () => {
  const { attempts, said } = blockingJob({})
  await until(() => attempts.length === 6, 1_300_000)
  expect(attempts).toEqual([1, 2, 3, 4, 5, 1])
  expect(said('until the lease had expired').map((text) => /follows in \d+ s|not retried/.exec(text)?.[0])).toEqual([
    ...[10, 20, 40, 80].map((seconds) => `follows in ${seconds} s`),
    'not retried',
  ])
  expect((await clock.settle(newClient().runs('report')))[2]).toMatchObject({ outcome: 'failed', attempt: 5 })
})

test.each([2, 3, 7])('a job that blocks each of %i replicas in turn fails too', async (replicas) => {
  const attempts: number[] = []
  for (let count = 0; count < replicas; count++) await clock.advance(100).then(() => blockingJob({}, attempts))
  await until(() => attempts.lastIndexOf(1) > 0, 1_900_000)
  expect(Math.max(...attempts)).toBeLessThanOrEqual(5 + replicas)
})

test.each([1, 3])('with maxAttempts of %i the run fails, and the schedule goes on', async (maxAttempts) => {
  const { attempts, said } = blockingJob({ maxAttempts })
  await until(() => said('Then repeat the run').length === 1, 800_000)
  await clock.advance(35_000)
  const runs = await clock.settle(newClient().runs('report'))
  expect(runs.map(({ outcome }) => outcome)).toEqual(['due', 'failed', ...Array(maxAttempts - 1).fill('interrupted')])
  expect(runs[1]?.attempt).toBe(maxAttempts)
  await until(() => attempts.length > maxAttempts, 700_000)
  expect(attempts.slice(-2)).toEqual([maxAttempts, 1])
})

test.each([
  ['deploy', 0],
  ['crash', 2],
])('each %s counts as an attempt, and causes %i warnings in four attempts', async (end, count) => {
  const warnings: string[] = []
  let begun = 0
  const job = ({ signal }: { signal: AbortSignal }) => sleep(clock, ++begun * 1_000_000, signal)
  for (const attempt of [1, 2, 3, 4]) {
    const member = replica(warnings)
    void member.client.schedule('report', everyTenMinutes, job, { maxAttempts: 4 })
    await until(() => begun === attempt, 700_000)
    if (end === 'crash') killProcess(member)
    else await clock.settle(member.client.close())
    await clock.advance(1)
  }
  const last = replica(warnings)
  expect(last.said('maxAttempts')).toHaveLength(count)
  void last.client.schedule('report', everyTenMinutes, job, { maxAttempts: 4 })
  await until(() => last.said('has failed').length === 1, 60_000)
  expect(begun).toBe(4)
})

test.each([0, 1.5, '3'])('maxAttempts of %j is refused', async (maxAttempts) => {
  const scheduled = newClient().schedule('report', everyTenMinutes, async () => {}, { maxAttempts } as ScheduleOptions)
  expect(await failure(scheduled)).toMatchObject({ code: 'CONFIG', message: expect.stringContaining('maxAttempts') })
})

test.each([
  [30_000, 0, 35_000, 1],
  [30_000, 9_000, 21_500, 1],
  [30_000, 0, 19_000, 0],
  [300, 0, 310, 1],
])('a lease of %i ms, and after %i ms a block of %i ms: %i warnings', async (leaseMs, afterMs, blockMs, count) => {
  const { client, process, said } = replica([], { leaseMs })
  const [leadership] = await clock.settle(Promise.all([client.acquire('role-a'), client.acquire('role-b')]))
  await clock.settle(leadership.renew())
  await clock.advance(afterMs)
  process.compute(blockMs)
  await clock.advance(2 * leaseMs)
  expect(leadership.signal.aborted).toBe(count > 0)
  expect(said(blocked)).toEqual(Array(count).fill(expect.stringMatching(/'role-.'.*paused.*leaseMs/)))
})

test('many short blocks that cost the term are reported', async () => {
  const { client, process, link, said } = replica()
  const { signal } = await clock.settle(client.acquire('role'))
  link.enter = (event) =>
    process.enter(() => {
      if (!signal.aborted) process.compute(7_000)
      event()
    })
  await until(() => signal.aborted, 200_000)
  expect(said(blocked)).toHaveLength(1)
})

test('neither an outage after an earlier block, nor a paused process, is taken for a block', async () => {
  const { client, process, link, said } = replica()
  const first = await clock.settle(client.acquire('role'))
  process.compute(19_000)
  await clock.advance(40_000)
  link.cut()
  await until(() => first.signal.aborted, 40_000)

  const warnings: string[] = []
  const runtime = Object.assign(process, { usage: () => ({ busyMs: 0, cpuMs: 0, cores: 1 }) })
  const second = await clock.settle(newClient({ runtime, logger: warningsTo(warnings) }).acquire('other'))
  expect(said(blocked)).toEqual([])
  process.stop()
  await clock.advance(40_000)
  process.continue()
  await until(() => second.signal.aborted)
  expect(warnings.join()).not.toContain(blocked)
})

test.each([
  [1_000, 'run', 'It is not retried'],
  [35_000, 'skip', 'It is not retried'],
  [35_000, 'run', 'another leader may run it again'],
] as const)(
  'a job that blocks for %i ms and throws, with interrupted: %s, is told: %s',
  async (ms, interrupted, words) => {
    const { client, process, said } = replica()
    const job = async () => {
      process.compute(ms)
      throw new Error('the command failed')
    }
    void client.schedule('report', everyTenMinutes, job, { interrupted })
    await until(() => said('the command failed').length > 0, 700_000)
    expect(said('the command failed')).toEqual([expect.stringContaining(words)])
  },
)
