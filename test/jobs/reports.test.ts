/** What a run that did not succeed stores about its error, and what its leader logs. */
import { expect, test } from 'vitest'
import type { RunRow } from '../../src/format/notes/rows.js'
import { CommandFailure, failureOf } from '../../src/jobs/failure.js'
import type { Schedule } from '../../src/jobs/next-step.js'
import { changeReport, failureReport, givenUpReport, repeatReport } from '../../src/jobs/reports.js'
import { at, hourly, run } from './rows.js'

const chain = (length: number): Error => new TypeError('text', length > 1 ? { cause: chain(length - 1) } : {})
const causedBy = (cause: unknown) => Object.assign(new RangeError('text', { cause }), { code: 'EPIPE' })
const outer = { name: 'RangeError', code: 'EPIPE' }

test.each<[string, () => unknown, object]>([
  ['an error and three causes', () => chain(6), { errors: Array(4).fill({ name: 'TypeError' }) }],
  [
    "a driver's plain object",
    () => causedBy({ name: 'Ann', message: '', code: 503 }),
    { errors: [outer, { name: 'Error', code: '503' }] },
  ],
  ["a user's record", () => causedBy({ name: 'Ann', code: 'GOLD' }), { errors: [outer, { name: 'Error' }] }],
  ['an error with a status', () => Object.assign(chain(1), { status: 3 }), { errors: [{ name: 'TypeError' }] }],
  ['an exit code', () => new CommandFailure(3), { errors: [], exitCode: 3 }],
  ['a signal', () => new CommandFailure('SIGKILL'), { errors: [], signal: 'SIGKILL' }],
])('a run stores no text of %s', (_, thrown, failure) => {
  expect(failureOf(thrown(), {})).toStrictEqual(failure)
})

test('storeErrorText stores whole characters, up to 512 bytes', () => {
  const textOf = (thrown: unknown) => failureOf(thrown, { storeErrorText: true }).text
  expect(textOf(new Error('€'.repeat(200)))).toBe('€'.repeat(170))
  expect(textOf(new CommandFailure(3))).toContain('ended with 3')
})

const due = '2030-01-01T00:00:00.000Z'
const name = `The run of 'job' that was due at ${due}`
const rerun = `Then repeat the run with \`mandate trigger job --due ${due} --id repeat-${at(1)}\``
const fix = `the schedule continues. Fix the cause. ${rerun}`
const noRetry = `It is not retried; ${fix}`
const again = 'so another leader may run it again'

test.each<[string, object, Partial<RunRow>, Partial<Schedule>, string]>([
  ['failed', {}, {}, { retries: false }, `${noRetry}. To retry such runs, set onError: 'retry'`],
  [
    'failed',
    {},
    { attempt: 2 },
    {},
    `It is not retried after attempt 2; ${fix}. Retries end at the next due time, and at maxAttempts, or else after 5 failures`,
  ],
  ['failed', {}, { attempt: 2, endedAt: at(2), retryAt: at(2) + 20_000 }, {}, 'Attempt 3 follows in 20 s'],
  ['hung', {}, {}, {}, noRetry],
  ['failed', { leaseRestMs: 0 }, {}, {}, `Its lease had expired, ${again}`],
  ['failed', { ended: new Error() }, {}, {}, `Its term had ended, ${again}`],
  ['stalled', { leaseRestMs: 0 }, {}, { interrupted: 'skip' }, noRetry],
  ['stalled', { leaseRestMs: 0 }, {}, { maxAttempts: 1 }, noRetry],
])('the report of a %s attempt says what follows (%#)', (ending, term, row, options, sequel) => {
  const end = run(0, ending === 'stalled' ? 'interrupted' : 'failed', { beganAt: at(1), ...row })
  const leader = { role: 'job', leaseRestMs: 1, ...term } as never
  const report = failureReport(leader, { ending, error: new Error('boom') } as never, end, { ...hourly, ...options })
  expect(report).toBe(`${name} ${ending === 'stalled' ? 'was interrupted' : 'failed'}: boom. ${sequel}`)
})

test.each<[Partial<RunRow>, number | undefined, RegExp]>([
  [{ outcome: 'failed' }, 2, /no room for attempt 3\./],
  [{}, 2, /attempt 2 was interrupted, and maxAttempts is 2\..* blocks the event loop/],
  [{ stalls: 5 }, undefined, /errors of Kafka or a blocked event loop have interrupted 5 attempts/],
  [{ stalls: 4 }, undefined, /crashed in 5 attempts/],
])('the report of a run that is given up names the cause (%#)', (row, maxAttempts, cause) => {
  const last = run(0, 'interrupted', { attempt: 2, beganAt: at(1), ...row })
  const report = givenUpReport('job', last, { ...hourly, maxAttempts })
  expect(report).toMatch(cause)
  for (const part of [`${name} has failed`, rerun]) expect(report).toContain(part)
})

test('a repeat names its attempt, and a changed schedule both times', () => {
  expect(repeatReport('job', run(0, 'running', { attempt: 3 }))).toContain(`${name} begins attempt 3`)
  expect(changeReport('job', '0 1 * * *', { awaited: at(0) }, at(60))).toMatch(
    new RegExp(`nothing runs for ${due}, and the next due time is 2030-01-01T01:00.*\`mandate trigger job\``),
  )
})

test('the command for a job whose name begins with a dash has its flags first', () => {
  expect(givenUpReport('-x', run(0, 'failed'), hourly)).toContain(`trigger --due ${due} --id repeat-${at(0)} -- -x\``)
})
