/** The habits of people on call: commands that are typed twice, in pairs or with a slip, and scripts that wait. */
import { describe, expect, test } from 'vitest'
import type { TriggerOptions, TriggerResult } from '../../src/index.js'
import { clock, failure, pause } from '../support/memory.js'
import { killProcess } from '../support/memory-processes.js'
import {
  advanceTo,
  called,
  calls,
  day,
  failsIf,
  hour,
  minute,
  operator,
  pauseJob,
  type ReplicaOptions,
  replica,
  resumeJob,
  runs,
  setTime,
  stop,
  ten,
  trigger,
  useReplicas,
  warnings,
} from './replicas.js'

useReplicas()

const fiveTimes = { cron: '0-4 10 * * *' }
const at = (minutes: number): number => ten + minutes * minute
const refusalOf = (options: TriggerOptions) => failure(operator.client.trigger('job', options))

/** Lets the five due times pass. The first attempts at those of `bad` fail. */
async function morning(bad: readonly number[], options: ReplicaOptions = {}) {
  const finish = failsIf(({ dueAt, attempt }) => attempt === 1 && bad.map(at).includes(dueAt))
  const started = await replica('a', { ...fiveTimes, finish, ...options })
  await advanceTo(at(4) + 5_000)
  calls.length = 0
  return started
}

async function inTurn(...all: TriggerOptions[]): Promise<readonly string[]> {
  const outcomes = []
  for (const options of all) outcomes.push((await trigger({ ...options, until: 'end' })).outcome)
  return outcomes
}

/** The command of the first failure in the log. */
function pasted(): TriggerOptions {
  const [, due = '', id] = /--due (\S+) --id ([\w-]+)/.exec(warnings.join()) ?? []
  return { due: Date.parse(due), id }
}

describe('`failed`', () => {
  const failed = { due: 'failed' } as const

  test.each([[[1, 4]], [[3, 4]]])('typed twice reaches no older failure of %j', async (bad) => {
    await morning(bad)
    expect([await inTurn(failed, failed), called()]).toEqual([['begun', 'nothing'], ['4.2']])
  })

  test('gives nothing while the repeat of a colleague runs', async () => {
    await morning([1, 4])
    expect([(await trigger(failed)).outcome, await trigger(failed)]).toEqual(['begun', { outcome: 'nothing' }])
  })

  test('means a repeat that has failed too', async () => {
    await morning([], { finish: failsIf(({ dueAt, attempt }) => dueAt >= at(3) && attempt < 3) })
    await inTurn(failed, failed, failed)
    expect(called()).toEqual(['4.2', '4.3'])
  })

  test('still works after a done run was redone', async () => {
    await morning([4])
    await inTurn({ due: at(2) }, failed)
    expect(called()).toEqual(['2.2', '4.2'])
  })
})

describe("the log's command", () => {
  test.each(['is done', 'still runs'])("runs nothing if a colleague's repeat %s", async (state) => {
    await morning([4])
    await trigger({ due: 'failed', until: state === 'is done' ? 'end' : undefined })
    expect([await inTurn(pasted()), called()]).toEqual([['nothing'], ['4.2']])
  })

  test("runs if a colleague's repeat has failed", async () => {
    await morning([], { finish: failsIf(({ dueAt, attempt }) => dueAt === at(4) && attempt < 3) })
    await inTurn({ due: 'failed' }, pasted())
    expect(called()).toEqual(['4.2', '4.3'])
  })

  test.each([false, true])(
    'for a run that has left the list is refused only after a repeat: %s',
    async (isRepeated) => {
      await morning([4], { cron: '* * * * *' })
      if (isRepeated) await inTurn({ due: 'failed' })
      await clock.advance(40 * minute)
      if (isRepeated) expect(await refusalOf(pasted())).toMatchObject({ code: 'CONFIG', option: 'id' })
      else expect(await inTurn(pasted())).toEqual(['begun'])
    },
  )
})

describe('a typed time', () => {
  test.each([
    ['the present time', [1], () => clock.wallNow()],
    ['the due time', [], () => at(1)],
  ])("repeats a done run, although a script's id has the log's form with %s", async (_, bad, timeOf) => {
    await morning(bad)
    await inTurn({ due: 'failed' })
    await clock.advance(1_000)
    expect(await inTurn({ due: at(1), id: `repeat-${timeOf()}` })).toEqual(['begun'])
  })

  test.each([
    [at(2) + 5_000, '10:02'],
    [at(4) + hour, '10:04'],
  ])('is refused if the list shows that the job was not due at %i', async (due, nearest) => {
    await morning([2])
    await clock.advance(2 * hour)
    const message = expect.stringMatching(`nearest listed time is 2027-01-01T${nearest}:00.000Z; check the time zone`)
    expect([await refusalOf({ due }), calls]).toMatchObject([{ code: 'CONFIG', option: 'due', message }, []])
  })

  test('repeats done and failed runs, extra runs, and times before the list', async () => {
    await morning([2])
    const extra = await trigger({ until: 'end' })
    const times = [at(0), at(2), 'dueAt' in extra ? extra.dueAt : 0, at(0) - day]
    expect(await inTurn(...times.map((due) => ({ due })))).toEqual(Array(4).fill('begun'))
  })

  test('fills the due times of a pause, during it and after it', async () => {
    await replica('a', fiveTimes)
    await advanceTo(at(0) + 5_000)
    await pauseJob()
    await advanceTo(at(3) + 5_000)
    await inTurn({ due: at(1) })
    await resumeJob()
    await inTurn({ due: at(2) }, { due: at(3) })
    expect(called()).toEqual(['0.1', '1.1', '2.1', '3.1'])
  })
})

describe('an answer', () => {
  test('to a used id says that nothing begins, and how that run has ended', async () => {
    await morning([], { finish: failsIf(() => true) })
    const first = await trigger({ due: 'failed', id: 'ticket' })
    await clock.advance(2_000)
    expect(first).not.toHaveProperty('isEarlier')
    const again = await trigger({ due: 'failed', id: 'ticket' })
    expect([again, called()]).toMatchObject([{ ...first, isEarlier: true, ended: { outcome: 'failed' } }, ['4.2']])
  })

  test('to an id whose request still waits does not call it used', async () => {
    await morning([], { runMs: 20_000 })
    expect(await trigger({ id: 'x', waitMs: 100 })).toMatchObject({ outcome: 'unconfirmed', reason: 'running' })
    expect((await runs())[0]).toMatchObject({ outcome: 'due', waitingId: 'x' })
    expect(await trigger({ id: 'x' })).not.toHaveProperty('isEarlier')
    expect((await runs())[0]).not.toHaveProperty('waitingId')
  })

  test('lists a request without a leader, and its lapse, which the next leader logs once', async () => {
    await stop(await morning([]))
    await trigger({ id: 'x', waitMs: 100 })
    expect((await runs())[0]).toMatchObject({ outcome: 'due', waitingId: 'x' })
    setTime(at(10) + day)
    expect((await runs())[0]).toMatchObject({ outcome: 'due', lapsedId: 'x' })
    await replica('b', { cron: '* * * * *' })
    await clock.advance(5 * minute)
    expect(warnings.filter((text) => text.includes('has lapsed'))).toEqual([expect.stringContaining('"x"')])
    expect(called()).not.toContain('extra.1')
  })

  test('confirms both of two pauses during a run', async () => {
    await morning([], { runMs: 20_000 })
    const first = operator.client.pause('job')
    await clock.advance(1_000)
    expect([await pauseJob(), await clock.settle(first)]).toEqual(Array(2).fill({ outcome: 'confirmed' }))
  })
})

describe("until: 'end'", () => {
  const until = { due: at(4), until: 'end' } as const
  const endOf = (result: TriggerResult): string =>
    'ended' in result ? `${result.ended?.outcome} ${result.ended?.attempt}` : result.outcome

  test('gives the outcome of its own run, also for a used id', async () => {
    await morning([], { finish: failsIf(({ attempt }) => attempt === 3) })
    const ends = []
    for (const id of 'abba') ends.push(endOf(await trigger({ ...until, id })))
    expect(ends).toEqual(['done 2', 'failed 3', 'failed 3', 'done 2'])
  })

  test.each([
    [false, 'done 4'],
    [true, 'failed 2'],
  ])('follows retries, unless they wait for resume (paused: %s)', async (isPaused, end) => {
    await morning([], { onError: 'retry', finish: failsIf(({ attempt }) => attempt === 2 || attempt === 3) })
    if (isPaused) await pauseJob()
    expect(endOf(await trigger(until))).toBe(end)
  })

  test.each<[string, ReplicaOptions, string]>([
    ['deploy', {}, 'done 3'],
    ['crash', {}, 'done 3'],
    ['crash', { interrupted: 'skip' }, 'interrupted 2'],
    ['crash', { maxAttempts: 1 }, 'failed 2'],
  ])('follows a %s with %j', async (end, options, wanted) => {
    const slow = { ...fiveTimes, ...options, runMs: 40_000 }
    const first = await morning([], slow)
    await clock.advance(minute)
    await replica('b', slow)
    void pause(5_000).then(() => (end === 'crash' ? killProcess(first) : first.client.close({ timeoutMs: 1_000 })))
    expect(endOf(await trigger(until))).toBe(wanted)
  })

  test('ends at its signal', async () => {
    await replica('a', { runMs: hour })
    const stopped = new AbortController()
    void pause(minute).then(() => stopped.abort('gave up'))
    expect(await refusalOf({ until: 'end', signal: stopped.signal })).toBe('gave up')
  })
})

test.each([
  ['* * * * *', 55, 65],
  ['* * * * * *', 8, 12],
  ['*/5 * * * *', 295, 305],
])('a run of %s is listed as overdue between %i s and %i s, when its leader warns', async (cron, before, after) => {
  setTime(ten - 1_000)
  await replica('a', { cron, runMs: hour })
  const state = async () => [(await runs())[1]?.isOverdue, warnings.length]
  await advanceTo(ten + before * 1_000)
  expect(await state()).toEqual([undefined, 0])
  await advanceTo(ten + after * 1_000)
  expect(await state()).toEqual([true, 1])
})

test('a long run by hand in a pause is not overdue, because no due time waits for it', async () => {
  await replica('a', { cron: '0 * * * *', runMs: 10 * minute })
  await pauseJob()
  await clock.advance(5 * minute)
  await trigger()
  await clock.advance(5 * minute)
  expect((await runs())[1]).toEqual(expect.not.objectContaining({ isOverdue: true }))
})
