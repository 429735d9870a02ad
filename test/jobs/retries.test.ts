/** `onError: 'retry'`: when a failed run starts again, when it does not, and what observers see meanwhile. */
import { Registry } from 'prom-client'
import { expect, test } from 'vitest'
import { runsBlock } from '../../src/cli/output/runs-text.js'
import type { ScheduleOptions } from '../../src/index.js'
import { collectMetrics } from '../../src/metrics/index.js'
import { clock, failure, newClient, pause } from '../support/memory.js'
import { killProcess } from '../support/memory-processes.js'
import { advanceTo, attempts, dueAt, type Job, replica, starts, useNight, warnings } from './nightly.js'

useNight()

const retry = { onError: 'retry' } as const
const fails: Job = () => Promise.reject(new Error('the API is down'))
const failsTwice: Job = (leadership, run) => (run.attempt < 3 ? fails(leadership, run) : Promise.resolve())
const failed = (count: number) => Array.from({ length: count }, (_, index) => `failed ${index + 1}`)

test.each<[ScheduleOptions, number[]]>([
  [{}, [0]],
  [{ maxAttempts: 3 }, [0]],
  [retry, [0, 10, 30, 70, 150]],
  [{ ...retry, interrupted: 'skip' }, [0, 10, 30, 70, 150]],
  [{ ...retry, maxAttempts: 1 }, [0]],
  [{ ...retry, maxAttempts: 6 }, [0, 10, 30, 70, 150, 310]],
])('with %j, a job that throws begins at %j s', async (options, wanted) => {
  replica('a', fails, options)
  await advanceTo(700)
  expect([starts, await attempts()]).toEqual([wanted, failed(wanted.length)])
  expect(warnings.filter((text) => text.includes('follows in'))).toHaveLength(wanted.length - 1)
  expect(warnings.at(-1)).toContain('It is not retried')
})

test('the retries end before the next due time, whose run has its own count', async () => {
  replica('a', fails, { ...retry, cron: '* * * * *' })
  await advanceTo(125)
  expect(starts).toEqual([0, 10, 30, 60, 70, 90, 120])
})

test.each(['deploy', 'crash'])('a %s during each pause keeps the retry and the count', async (how) => {
  for (const [index, seconds] of [2, 45, 90, 160, 700].entries()) {
    const leader = replica(`m${index}`, fails, { ...retry, leaseMs: 5_000 })
    await advanceTo(seconds)
    if (how === 'crash') killProcess(leader)
    else await clock.settle(leader.client.close())
  }
  expect([starts, await attempts()]).toEqual([[0, 10, 30, 70, 150], failed(5)])
})

test('a job that keeps failing on one machine is retried on a standby', async () => {
  replica('a', fails, retry)
  await advanceTo(1)
  replica('b', async () => {}, retry)
  await advanceTo(200)
  expect([starts, await attempts()]).toEqual([
    [0, 10, 30, 70],
    [...failed(3), 'done 4'],
  ])
})

test('a run that hangs is not retried', async () => {
  replica('a', () => new Promise(() => {}), { ...retry, progressTimeoutMs: 5_000 })
  await advanceTo(200)
  expect(await attempts()).toEqual(['failed 1'])
})

test.each<[string, number, ScheduleOptions, number[]]>([
  ['comes after the next due time', 65, retry, [0, 65]],
  ['lacks the option', 3, {}, [0, 60]],
  ['allows fewer attempts', 3, { ...retry, maxAttempts: 1 }, [0, 60]],
])('a leader that %s gives the retry up, and says so', async (_, seconds, options, wanted) => {
  const first = replica('a', fails, { ...retry, cron: '* * * * *' })
  await advanceTo(2)
  await clock.settle(first.client.close())
  await advanceTo(seconds)
  replica('b', async () => {}, { ...options, cron: '* * * * *' })
  await advanceTo(100)
  expect([starts, await attempts()]).toEqual([wanted, ['failed 1']])
  expect(warnings.slice(1)).toEqual([expect.stringContaining('no room for attempt 2')])
})

test('a suspended machine does not shorten the pause', async () => {
  const slow: Job = (leadership, run) =>
    run.attempt === 1 ? pause(8_000).then(() => fails(leadership, run)) : Promise.resolve()
  const { process } = replica('a', slow, retry)
  await advanceTo(1)
  process.suspend()
  await advanceTo(6)
  process.wake()
  await advanceTo(30)
  expect(starts).toEqual([0, 18])
})

test('a clock that is set back does not lengthen the pause', async () => {
  const first = replica('a', failsTwice, retry)
  await advanceTo(2)
  await clock.settle(first.client.close())
  clock.stepWall(-3_600_000)
  replica('b', failsTwice, retry)
  await clock.advance(35_000)
  expect(await attempts()).toEqual([...failed(2), 'done 3'])
})

test('the retry is listed as due while a leader waits for it, and the next night afterwards', async () => {
  const first = replica('a', failsTwice, retry)
  await advanceTo(12)
  const runs = await clock.settle(newClient().runs('billing'))
  expect(runs[0]).toStrictEqual({ dueAt, attempt: 3, outcome: 'due', retryAt: dueAt + 30_000 })
  expect(runsBlock(runs)).toMatch(/due, attempt 3, begins at \S+:30Z\n.*failed, attempt 2: Error\n.*failed: Error\n\n/)
  await clock.settle(first.client.close())
  expect(await attempts()).toEqual(failed(2))
  replica('b', failsTwice, retry)
  await advanceTo(20)
  expect(await attempts()).toEqual([...failed(2), 'due 3'])
  await advanceTo(35)
  const [next] = await clock.settle(newClient().runs('billing'))
  expect(next).toStrictEqual({ dueAt: dueAt + 86_400_000, attempt: 1, outcome: 'due' })
})

test('the metrics tell a failed attempt from a run that has failed for good', async () => {
  const registry = new Registry()
  collectMetrics({ client: replica('a', fails, retry).client, registry })
  await advanceTo(200)
  const { values = [] } = (await registry.getSingleMetric('mandate_runs_total')?.get()) ?? {}
  const counted = values.filter(({ value }) => value > 0)
  expect(counted.map(({ labels, value }) => `${labels.outcome} ${labels.reason} ${value}`).sort()).toEqual([
    'failed none 1',
    'failed retried 4',
  ])
})

test.each(['reject', true])('onError of %j is refused', async (onError) => {
  const scheduled = newClient().schedule('billing', '@daily', fails, { onError } as ScheduleOptions)
  expect(await failure(scheduled)).toMatchObject({ code: 'CONFIG', message: expect.stringContaining("'retry'") })
})
