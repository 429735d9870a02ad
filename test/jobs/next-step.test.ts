/** What the leader of an hourly job does next. Times are in minutes after midnight. */
import { expect, test } from 'vitest'
import type { DueRow, RunRow } from '../../src/format/notes/rows.js'
import { type LeaderMoment, nextStep, type Schedule } from '../../src/jobs/next-step.js'
import { at, author, hourly, minutesOf, rowsOf, run, type Stored } from './rows.js'

interface Case extends Stored {
  /** By default the leader has stored 60 in this term. Null stands for no row. */
  readonly due?: Partial<DueRow> | null
  /** By default 30. */
  readonly now?: number
  readonly moment?: Partial<LeaderMoment>
  readonly options?: Partial<Schedule>
}

function stepOf({ due = {}, now = 30, moment, options, ...stored }: Case) {
  const rows = { ...rowsOf(stored), due: due === null ? undefined : { ...author, dueAt: at(60), ...due } }
  const since = { leadsSince: at(-1), idleSince: at(-1), waitedFor: undefined, scheduledAt: at(-1) }
  return nextStep(rows, { now: at(now), author, ...since, ...moment }, { ...hourly, ...options })
}

const words = (...all: unknown[]): string => all.filter((one) => typeof one === 'string').join(' ')
const time = (name: string, value: number | undefined) => value !== undefined && `${name} ${value && minutesOf(value)}`
/** `#2 60.1` is the row with the number 2, for attempt 1 at the due time 60. */
const named = ({ number, dueAt, attempt }: RunRow): string => `#${number} ${minutesOf(dueAt)}.${attempt}`
const rowText = (row: RunRow): string =>
  words(
    named(row),
    row.outcome,
    row.reason,
    row.triggerId,
    row.uncounted && `uncounted ${row.uncounted}`,
    row.failures && `failures ${row.failures}`,
    time('until', row.lastDueAt),
  )

function textOf(step: ReturnType<typeof nextStep>): string {
  if (step.kind === 'await-order') return 'await order'
  if (step.kind === 'await-due') return `await ${minutesOf(step.dueAt)}`
  if (step.kind === 'await-retry') return words(time('await retry', step.retryAt), `in ${step.ms / 60_000}`)
  const { due, runs, moved, ack, repeated, abandoned, change } = step
  expect([step.kind, step.begun]).toEqual(['write', runs.find(({ outcome }) => outcome === 'running')])
  return [
    words(time('due', due.dueAt), time('retry', due.retryAt)),
    ...runs.map(rowText),
    moved && words('moves', `#${moved.firstNumber} to`, named(moved), time('until', moved.lastDueAt)),
    repeated && `repeats ${named(repeated)}`,
    ...abandoned.map((one) => `abandons ${named(one)}`),
    ack &&
      words('ack', ack.pauseId, ...ack.served.map(({ id, dueAt, attempt }) => `${id}=${minutesOf(dueAt)}.${attempt}`)),
    change && words(time('changed from', change.awaited)),
  ]
    .filter(Boolean)
    .join(', ')
}

const check = (_: string, given: Case, expected: string) => expect(textOf(stepOf(given))).toBe(expected)
type Row = [string, Case, string]

const done = run(0, 'done')
const cutOff = run(0, 'interrupted')
/** Its retry is due at 40. */
const failed = run(0, 'failed', { endedAt: at(20), retryAt: at(40), failures: 2 })
const waits = { runs: [failed], due: { retryAt: at(40) } }
const earlierTerm = { term: 1n }
/** A run that `trigger` has asked for, after the schedule had dealt with 0. */
const extra = (minutes: number, outcome: RunRow['outcome'], more: Partial<RunRow> = {}) =>
  run(minutes, outcome, { triggerId: 'x', lastDueAt: at(0), beganAt: at(minutes), ...more })
const request = { id: 'r', orderedAt: at(25) }
const paused = { pause: { id: 'p', pausedAt: at(10) }, ack: { pauseId: 'p' } }
const servedX = [{ id: 'x', dueAt: at(15), attempt: 1 }]

test.each<Row>([
  ['a new job', { due: null }, 'due 60'],
  ['a new term', { runs: [done], due: earlierTerm }, 'due 60'],
  ['before the due time', { runs: [done] }, 'await 60'],
  ['the first due time', { now: 60 }, 'due 120, #0 60.1 running'],
  ['a later due time', { runs: [done], now: 60 }, 'due 120, #1 60.1 running'],
  [
    'missed due times',
    { runs: [done], now: 190, moment: { leadsSince: at(189) } },
    'due 240, #1 60.1 skipped no-leader until 120, #2 180.1 running no-leader',
  ],
  [
    "missed due times with missed: 'skip'",
    { runs: [done], now: 130, moment: { leadsSince: at(129) }, options: { missed: 'skip' } },
    'due 180, #1 60.1 skipped no-leader until 120',
  ],
  [
    'a schedule that has moved the awaited run into the past',
    { runs: [run(-60, 'done')], due: { ...earlierTerm, dueAt: at(20) } },
    'due 60, #1 0.1 skipped until 0, changed from 20',
  ],
  [
    'a schedule that has moved the awaited run ahead',
    { runs: [done], due: { ...earlierTerm, dueAt: at(50) } },
    'due 60, changed from 50',
  ],
  ['a clock that was set back', { runs: [run(180, 'done')], due: { ...earlierTerm, dueAt: at(240) } }, 'due 240'],
  [
    "a clock that was set back, with clockSetBack: 'run'",
    { runs: [run(180, 'done')], due: { dueAt: at(240) }, options: { clockSetBack: 'run' } },
    'due 60',
  ],
  [
    "a small step back, with clockSetBack: 'run'",
    { runs: [run(60, 'done')], now: 59.5, due: { dueAt: at(120) }, options: { clockSetBack: 'run' } },
    'await 120',
  ],
  ['a due time that this term has stored', { runs: [run(180, 'done')] }, 'await 60'],
])('the schedule: %s', check)

test('a run begins in the name of the leader, and counts as a crash until it ends', () => {
  const begun = { ...author, number: 0, attempt: 1, dueAt: at(60), outcome: 'running', beganAt: at(61) }
  expect(stepOf({ now: 61 })).toMatchObject({ begun: { ...begun, countsAsCrash: true } })
})

test.each<Row>([
  ['an interrupted run', { runs: [cutOff] }, 'due 60, #1 0.2 running, repeats #0 0.1'],
  ["an interrupted run with interrupted: 'skip'", { runs: [cutOff], options: { interrupted: 'skip' } }, 'await 60'],
  [
    'an interrupted run at maxAttempts',
    { runs: [cutOff], options: { maxAttempts: 1 } },
    'due 60, #0 0.1 failed, abandons #0 0.1',
  ],
  ['an interrupted run that a later due time has followed', { runs: [run(-60, 'interrupted'), done] }, 'await 60'],
  ['a failed run without a retry', { runs: [run(0, 'failed')] }, 'await 60'],
  ['a retry that is not announced', { runs: [failed] }, 'due 60 retry 40'],
  ['a retry that is announced', waits, 'await retry 40 in 10'],
  ['a retry that is due', { ...waits, now: 40 }, 'due 60, #1 0.2 running failures 2, repeats #0 0.1'],
  [
    'a retry that was waited for, by a clock that was set back',
    { ...waits, moment: { waitedFor: at(40) } },
    'due 60, #1 0.2 running failures 2, repeats #0 0.1',
  ],
  ['a retry at the next due time', { ...waits, now: 60 }, 'due 60, #0 0.1 failed failures 2, abandons #0 0.1'],
  [
    'a retry under a leader without onError',
    { ...waits, options: { retries: false } },
    'due 60, #0 0.1 failed failures 2, abandons #0 0.1',
  ],
  [
    'a repeat at maxAttempts of 2',
    { runs: [cutOff], options: { maxAttempts: 2, retries: false } },
    'due 60, #1 0.2 running, repeats #0 0.1',
  ],
  [
    'no repeat at maxAttempts of 1',
    { runs: [cutOff], options: { maxAttempts: 1, retries: false } },
    'due 60, #0 0.1 failed, abandons #0 0.1',
  ],
  [
    'a requested run behind another',
    { runs: [done, extra(15, 'interrupted'), extra(20, 'done')] },
    'due 60, #3 15.2 running x until 0, repeats #1 15.1',
  ],
  [
    'a requested run of a job that has had no due time',
    { runs: [extra(15, 'interrupted'), extra(20, 'done')] },
    'due 60, #2 15.2 running x until 0, repeats #0 15.1',
  ],
  [
    'a requested run behind a repeat and skipped times',
    { runs: [extra(15, 'interrupted'), run(-60, 'done', { attempt: 2 }), run(0, 'skipped')] },
    'due 60, #3 15.2 running x until 0, repeats #0 15.1',
  ],
  ['a requested run that a due time has followed', { runs: [extra(-15, 'interrupted'), done] }, 'await 60'],
  [
    'a repeat of the schedule behind a requested run',
    { runs: [run(0, 'interrupted', { attempt: 2 }), extra(20, 'done')] },
    'await 60',
  ],
  [
    'two runs that may begin',
    { runs: [extra(15, 'interrupted'), cutOff].map((one) => ({ ...one, attempt: 2 })) },
    'due 60, #2 0.3 running, repeats #1 0.2',
  ],
  [
    'a run that may begin behind one that waits',
    { runs: [extra(15, 'interrupted'), { ...failed, attempt: 2 }] },
    'due 60, #1 15.2 running x until 0, moves #1 to #2 0.2, repeats #0 15.1',
  ],
  [
    'a run that may begin behind one that is given up',
    { runs: [extra(15, 'interrupted'), { ...failed, attempt: 2 }], options: { maxAttempts: 2 } },
    'due 60, #1 0.2 failed failures 2, #2 15.2 running x until 0, repeats #0 15.1, abandons #1 0.2',
  ],
  ['two retries', { runs: [extra(15, 'failed', { retryAt: at(35) }), { ...failed, attempt: 2 }] }, 'due 60 retry 35'],
  [
    'a run that has moved up, beside a requested one',
    { runs: [extra(15, 'interrupted'), { ...cutOff, firstNumber: 0 }] },
    'due 60, #2 0.2 running, repeats #1 0.1',
  ],
])('repeats: %s', check)

test.each<Row>([
  ['an extra run', { runs: [done], request }, 'due 60, #1 25.1 running r until 0, ack r=25.1'],
  ['the first run of a job', { request }, 'due 60, #0 25.1 running r until 0, ack r=25.1'],
  ['a served request', { runs: [done], request: { ...request, id: 'x' }, ack: { served: servedX } }, 'await 60'],
  [
    'a request that is older than the due time',
    { runs: [done], request, now: 61 },
    'due 60, #1 25.1 running r until 0, ack r=25.1',
  ],
  [
    'a request that is no older than the due time',
    { runs: [done], request: { id: 'r', orderedAt: at(60) }, now: 61 },
    'due 120, #1 60.1 running',
  ],
  [
    'a request whose time the clock is about to reach',
    { runs: [done], request: { id: 'r', orderedAt: at(60) }, now: 59.99 },
    'await 60',
  ],
  [
    'a request from before the clock was set back',
    { runs: [done], request: { id: 'r', orderedAt: at(90) } },
    'due 60, #1 90.1 running r until 0, ack r=90.1',
  ],
  [
    'a request for a missed due time',
    { runs: [done], request: { id: 'r', orderedAt: at(61), dueAt: at(60) }, now: 62 },
    'due 60, #1 60.1 running r until 0, ack r=60.1',
  ],
  [
    'a later request for an old due time',
    { runs: [done], request: { id: 'r', orderedAt: at(61), dueAt: at(0) }, now: 62 },
    'due 120, #1 60.1 running',
  ],
  [
    'a missed due time that was made up by hand',
    { runs: [extra(60, 'done')], now: 62, moment: { leadsSince: at(61) } },
    'due 120, #1 60.1 skipped no-leader until 60',
  ],
  [
    'a missed due time that has failed by hand',
    { runs: [extra(15, 'done'), extra(60, 'failed')], now: 62, moment: { leadsSince: at(61) } },
    'due 120, #2 60.1 running no-leader',
  ],
  [
    'a run that is done',
    { runs: [done], request: { ...request, dueAt: at(0) } },
    'due 60, #1 0.2 running r uncounted 1, ack r=0.2',
  ],
  [
    'a failed run that is done by now',
    { runs: [done], request: { ...request, dueAt: at(0), onlyIfFailed: true } },
    'due 60, ack r=0.0',
  ],
  [
    'a failed run',
    { runs: [run(-60, 'failed', { attempt: 3 }), done], request: { ...request, dueAt: at(-60), onlyIfFailed: true } },
    'due 60, #2 -60.4 running r uncounted 3 until 0, ack r=-60.4',
  ],
  [
    'a failed run that is no longer listed',
    { runs: [done], request: { ...request, dueAt: at(-60), onlyIfFailed: true } },
    'due 60, #1 -60.1 running r until 0, ack r=-60.1',
  ],
  [
    'a run that waits for its retry',
    { ...waits, runs: [{ ...failed, attempt: 2 }], request: { ...request, dueAt: at(0) } },
    'due 60, #1 0.3 running r uncounted 1 failures 1, ack r=0.3',
  ],
  [
    'an extra run beside one that waits',
    { ...waits, request },
    'due 60, #0 25.1 running r until 0, moves #0 to #1 0.1, ack r=25.1',
  ],
  [
    'a later request while a stalled run holds up a due time',
    {
      runs: [run(0, 'interrupted', { retryAt: at(70) })],
      due: { retryAt: at(70) },
      now: 65,
      request: { id: 'r', orderedAt: at(64) },
    },
    'due 60, #0 64.1 running r until 0, moves #0 to #1 0.1, ack r=64.1',
  ],
  [
    "an extra run before a missed due time, with missed: 'skip'",
    { runs: [extra(15, 'done')], now: 62, moment: { leadsSince: at(61) }, options: { missed: 'skip' } },
    'due 120, #1 60.1 skipped no-leader until 60',
  ],
])('requests: %s', check)

test('an extra run shares its due time with no due time of the schedule, and with no other run', () => {
  const runs = [extra(0, 'done', { dueAt: at(0) + 1 })]
  expect(stepOf({ runs, request: { id: 'r', orderedAt: at(0) } })).toMatchObject({ begun: { dueAt: at(0) + 2 } })
})

const resumed = (minutes: number) => ({ id: 'q', pausedAt: at(10), resumedAt: at(minutes) })
/** A run by hand has failed at 70, and its retry is due at 80. */
const retryOfPause = (beganAt: number, more: Partial<RunRow> = {}): Case => ({
  runs: [extra(15, 'failed', { beganAt: at(beganAt), retryAt: at(80), ...more })],
  pause: { id: 'q', pausedAt: at(62), resumedAt: at(70) },
  ack: { pauseId: 'q' },
  now: 75,
})

test.each<Row>([
  ['a new pause', { pause: paused.pause, ack: { served: servedX } }, 'due 60, ack p x=15.1'],
  ['the first order of a job', { pause: paused.pause }, 'due 60, ack p'],
  ['a due time in a pause', { ...paused, now: 61 }, 'await order'],
  ['a pause of an earlier term', { ...paused, ack: { pauseId: 'p', ...earlierTerm } }, 'due 60, ack p'],
  ['an ended pause of an earlier term', { pause: resumed(20), ack: { pauseId: 'q', ...earlierTerm } }, 'await 60'],
  [
    'a new schedule in a pause',
    { runs: [done], pause: paused.pause, due: { ...earlierTerm, dueAt: at(50) } },
    'due 60, ack p',
  ],
  ['an interrupted run', { ...paused, runs: [cutOff] }, 'await order'],
  [
    'a request',
    { ...paused, runs: [done], now: 70, request: { id: 'r', orderedAt: at(65) } },
    'due 60, #1 65.1 running r until 0, ack p r=65.1',
  ],
  [
    'a request for a retry that is out of time',
    { ...paused, runs: [{ ...failed, attempt: 2 }], now: 70, request: { ...request, dueAt: at(0) } },
    'due 60, #1 0.3 running r uncounted 2, ack p r=0.3',
  ],
  [
    'the interrupted run of the newest request',
    {
      ...paused,
      runs: [extra(15, 'interrupted')],
      request: { ...request, id: 'x' },
      ack: { pauseId: 'p', served: servedX },
    },
    'due 60, #1 15.2 running x until 0, repeats #0 15.1',
  ],
  [
    'the retry of the newest request',
    {
      ...paused,
      runs: [extra(15, 'failed', { retryAt: at(20) })],
      request: { ...request, id: 'x' },
      ack: { pauseId: 'p', served: servedX },
    },
    'await order',
  ],
  ['the interrupted run of an older request', { ...paused, runs: [extra(15, 'interrupted')] }, 'await order'],
  ['an end before the due time', { ...paused, pause: resumed(20) }, 'due 60, ack q'],
  [
    'an end after two due times',
    { ...paused, runs: [done], pause: resumed(130), now: 130 },
    'due 180, #1 60.1 skipped paused until 120, ack q',
  ],
  [
    'an end with a stalled run',
    { ...paused, runs: [run(0, 'interrupted', { retryAt: at(140) })], pause: resumed(130), now: 130 },
    'due 180, #1 60.1 skipped paused until 120, #2 0.2 running until 120, repeats #0 0.1, ack q',
  ],
  [
    'an end with a missed due time and a repeat',
    { ...paused, runs: [cutOff], pause: { ...resumed(130), pausedAt: at(70) }, now: 130 },
    'due 180, #1 60.1 skipped late until 60, #2 120.1 skipped paused until 120, #3 0.2 running until 120, repeats #0 0.1, ack q',
  ],
  [
    'an end after the time of a retry',
    { ...paused, runs: [failed], pause: resumed(70), now: 70 },
    'due 120, #0 0.1 failed failures 2, #1 60.1 skipped paused until 60, abandons #0 0.1, ack q',
  ],
  ['the retry of a run from its beginning', retryOfPause(62), 'due 60 retry 80'],
  ['the retry of a run from its end', retryOfPause(70), 'due 60 retry 80'],
  ['the retry of a run from before it', retryOfPause(61), 'due 60, #0 15.1 failed x until 0, abandons #0 15.1'],
  ['the retry of a run from after it', retryOfPause(71), 'due 60, #0 15.1 failed x until 0, abandons #0 15.1'],
  [
    'the retry of a run that nobody has requested',
    retryOfPause(65, { triggerId: undefined }),
    'due 60, #0 15.1 failed until 0, abandons #0 15.1',
  ],
  ['an acknowledgement whose order is gone', { ack: paused.ack }, 'await 60'],
])('pauses: %s', check)
