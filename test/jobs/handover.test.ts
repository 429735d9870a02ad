/** A job leaves a process in which a run hangs, or in which its runs keep failing. */
import { beforeEach, describe, expect, test } from 'vitest'
import type { DueRun, Leadership, ScheduleOptions } from '../../src/index.js'
import type { ArrivedRequest } from '../../src/testing/memory/fault-rules.js'
import { warningsTo } from '../support/logger.js'
import { clock, cluster, failure, newClient, pause, record, until, withOrders, written } from '../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../support/memory-processes.js'

const [second, minute] = [1_000, 60_000]
const never = (): Promise<never> => new Promise(() => {})
const fail = (): Promise<never> => Promise.reject(new Error('The disk is gone'))
const succeed = async (): Promise<void> => {}
const everyFive = '*/5 * * * * *'

let runs: (DueRun & { readonly by: string })[]

useProcesses(withOrders)
beforeEach(() => {
  runs = []
  clock.stepWall(Date.parse('2027-03-31T23:59:57Z') - clock.wallNow())
})

async function replica(
  by: string,
  cron: string,
  job: (leadership: Leadership) => Promise<unknown>,
  options: ScheduleOptions = {},
) {
  const warnings: string[] = []
  const started = startProcess(by, { logger: warningsTo(warnings) })
  const work = async (leadership: Leadership, run: DueRun) => {
    runs.push({ ...run, by })
    await job(leadership)
  }
  const scheduled = started.client.schedule('job', cron, work, options)
  await clock.advance(200)
  const handovers = () => warnings.filter((warning) => warning.includes('hands the job to a standby')).length
  return { ...started, scheduled, warnings, handovers }
}

const outcomes = async () => (await clock.settle(newClient().runs('job'))).map(({ outcome }) => outcome)
const expectNoRunTwice = () => expect(new Set(runs.map(({ dueAt }) => dueAt)).size).toBe(runs.length)

describe('a run that hangs', () => {
  const options = { progressTimeoutMs: 2 * second }
  const hangsOnce = () => (runs.length === 1 ? never() : succeed())

  test.each(['run', 'skip'] as const)("is failed and not repeated with interrupted '%s'", async (interrupted) => {
    const { warnings, client } = await replica('a', everyFive, never, { ...options, interrupted })
    const standby = await replica('b', everyFive, succeed, { ...options, interrupted })
    await until(() => runs.length === 1)
    await until(() => standby.client.isLeading('job'), 2_200)
    await until(() => runs.length === 2)
    await clock.advance(100)
    expect(await outcomes()).toEqual(['due', 'done', 'failed'])
    expect(warnings).toEqual([expect.stringMatching(/failed: .*'job' made no progress for 2000 ms.*not retried/)])
    expect(client.health().roles).toMatchObject([{ activity: 'standing-by', isHealthy: true }])
    expectNoRunTwice()
  })

  test('ends the term of a lone leader, and the schedule goes on', async () => {
    const terms = new Set<bigint>()
    await replica('a', everyFive, ({ term }) => terms.add(term) && hangsOnce(), options)
    await clock.advance(15 * second)
    expect(await outcomes()).toEqual(['due', 'done', 'done', 'failed'])
    expect(terms.size).toBe(2)
  })

  test('cannot write while its end is recorded', async () => {
    let late: Promise<unknown> = succeed()
    await replica(
      'a',
      everyFive,
      async (leadership) => {
        leadership.signal.onabort = () => {
          late = leadership.send(record('late')).catch((error) => error)
        }
        await leadership.transact((transaction) => transaction.send(record('open')).then(never))
      },
      options,
    )
    await clock.advance(5_500)
    expect(await late).toMatchObject({ code: 'RESIGNED' })
    expect([await written(), await outcomes()]).toEqual([[], ['due', 'failed']])
  })

  test('is failed if the role was lost before, and its process leads next', async () => {
    await replica('a', everyFive, hangsOnce, options)
    await until(() => runs.length === 1)
    await clock.settle(newClient().depose('job'))
    await clock.advance(5_500)
    expect(await outcomes()).toEqual(['due', 'done', 'failed'])
  })

  test('is failed during close, and schedule resolves', async () => {
    const { client, scheduled } = await replica('a', everyFive, never, options)
    await until(() => runs.length === 1)
    await clock.settle(Promise.all([client.close(), scheduled]))
    expect(await outcomes()).toEqual(['failed'])
  })

  test('still makes schedule reject if it has resigned', async () => {
    const { scheduled } = await replica('a', everyFive, (leadership) => leadership.resign().then(never), options)
    expect(await failure(scheduled)).toMatchObject({ code: 'RESIGNED' })
  })

  test('is failed, and the schedule goes on, if it resigns after the timeout', async () => {
    let resigned: Promise<unknown> = never()
    const resignsAtAbort = (leadership: Leadership) => {
      leadership.signal.onabort = () => {
        resigned = leadership.resign()
      }
      return never()
    }
    const { client } = await replica('a', everyFive, resignsAtAbort, options)
    await replica('b', everyFive, succeed, options)
    await clock.advance(6 * second)
    expect([await clock.settle(resigned), await outcomes()]).toEqual(['resigned', ['due', 'failed']])
    expect(client.health().roles).toMatchObject([{ activity: 'standing-by', isHealthy: true }])
  })

  test('is failed if it closes the client after the timeout', async () => {
    const closes = async ({ signal }: Leadership): Promise<void> => {
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
      await client.close()
    }
    const { client, scheduled } = await replica('a', everyFive, closes, options)
    await replica('b', everyFive, succeed, options)
    await clock.advance(6 * second)
    await clock.settle(scheduled)
    expect(await outcomes()).toEqual(['due', 'failed'])
  })

  test('is not the time between runs, or a long run with progress', async () => {
    const long = async (leadership: Leadership) => {
      for (let step = 0; step < 10; step++) await pause(1_500).then(() => leadership.progress())
    }
    const { warnings } = await replica('a', '* * * * *', long, options)
    await clock.advance(150 * second)
    expect([await outcomes(), warnings]).toEqual([['due', 'done', 'done', 'done'], []])
  })
})

describe('a job that keeps failing', () => {
  test.each([
    [everyFive, 7],
    ['*/2 * * * *', 2],
  ])("with '%s' moves to the standby after %i runs", async (cron, count) => {
    const broken = await replica('a', cron, fail, { leaseMs: 29 * second })
    await replica('b', cron, succeed)
    await until(() => runs.length === count + 3, 12 * minute)
    expect(runs.map(({ by }) => by).join('')).toBe(`${'a'.repeat(count)}bbb`)
    expect(broken.handovers()).toBe(1)
    expect(broken.client.health().roles).toMatchObject([{ activity: 'standing-by', isHealthy: true }])
    expectNoRunTwice()
  })

  test('stays if a run succeeds in between', async () => {
    await replica('a', '* * * * *', () => (runs.length % 2 === 0 ? succeed() : fail()))
    await replica('b', '* * * * *', succeed)
    await clock.advance(20 * minute)
    expect(new Set(runs.map(({ by }) => by))).toEqual(new Set('a'))
  })

  test('keeps its term while it is alone, and moves before the next run once a standby joins', async () => {
    const terms = new Set<bigint>()
    await replica('a', '*/2 * * * *', ({ term }) => terms.add(term) && fail())
    await clock.advance(4.5 * minute)
    const standby = await replica('b', '*/2 * * * *', succeed)
    await until(() => standby.client.isLeading('job'), 31 * second)
    expect([runs.length, terms.size]).toEqual([3, 1])
  })

  test('has its failures counted across the terms of one process', async () => {
    const terms = new Set<bigint>()
    const broken = await replica('a', '*/2 * * * *', ({ term }) => terms.add(term) && fail(), { leaseMs: 10 * second })
    await clock.advance(20 * second)
    broken.link.cut()
    await clock.advance(20 * second)
    broken.link.heal()
    await clock.advance(minute)
    await replica('b', '*/2 * * * *', succeed)
    await until(() => runs.length === 3, 5 * minute)
    expect([runs.map(({ by }) => by).join(''), terms.size]).toEqual(['aab', 2])
  })

  test.each(['run', 'skip'] as const)(
    "loses no due time with missed '%s' if a standby joins just before it",
    async (missed) => {
      await replica('a', '*/2 * * * *', fail, { missed })
      await clock.advance(5.9 * minute)
      await replica('b', '*/2 * * * *', succeed, { missed })
      await clock.advance(2.5 * minute)
      expect(runs.map(({ by }) => by).join('')).toBe(missed === 'run' ? 'aaabb' : 'aaaab')
    },
  )

  test('is not offered again to a dead standby that has left the queue', async () => {
    const broken = await replica('a', everyFive, fail)
    killProcess(await replica('dead', everyFive, succeed))
    await clock.advance(15 * minute)
    expect(broken.handovers()).toBe(1)
  })

  test('is offered every 10 minutes to a dead standby that gave no signs, and to a new one at once', async () => {
    const isSign = ({ request }: ArrivedRequest) =>
      request.api === 'Produce' &&
      Buffer.from(request.topics[0]?.partitions[0]?.batch.records[0]?.key ?? []).includes('~alive-')
    cluster.rule({ api: 'Produce', when: isSign, times: Infinity }, { do: 'drop' })
    const broken = await replica('a', everyFive, fail)
    killProcess(await replica('dead', everyFive, succeed))
    await clock.advance(9 * minute)
    expect(broken.handovers()).toBe(1)
    await clock.advance(6 * minute)
    expect(broken.handovers()).toBe(2)
    expect(runs.length).toBeGreaterThanOrEqual(178)
    await replica('b', everyFive, succeed)
    await until(() => runs.at(-1)?.by === 'b', 20 * second)
    expectNoRunTwice()
  })

  test('moves at most once a lease if it fails everywhere', async () => {
    const all = [
      await replica('a', everyFive, fail),
      await replica('b', everyFive, fail),
      await replica('c', everyFive, fail),
    ]
    await clock.advance(10 * minute)
    const moves = all.map(({ handovers }) => handovers())
    expect(Math.min(...moves)).toBeGreaterThanOrEqual(4)
    expect(Math.max(...moves)).toBeLessThanOrEqual(7)
    expect(runs).toHaveLength(120)
    expectNoRunTwice()
  })
})
