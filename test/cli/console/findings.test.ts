/** The findings of the console for each kind of problem, and none for healthy roles. */
import { describe, expect, test } from 'vitest'
import { findingsOf, jobFindingsOf } from '../../../src/cli/console/findings.js'
import type { PastRun } from '../../../src/index.js'
import type { RoleFields } from './fake-client.js'
import { statusOf } from './fake-client.js'

const settledContext = { wasAsked: true, unchangedMs: 0 }

function codes(fields: RoleFields, context: Partial<typeof settledContext> = {}): readonly string[] {
  return findingsOf(statusOf('orders', fields), { ...settledContext, ...context }).map(({ code }) => code)
}

describe('the findings of a role', () => {
  test.each<readonly [string, RoleFields, Partial<typeof settledContext>, readonly string[]]>([
    ['a leader with a standby', {}, {}, []],
    ['a leader that was there before', { state: 'unproven' }, {}, []],
    ['nobody, and nobody who waits', { state: 'vacant', roster: [] }, { unchangedMs: 1e9 }, []],
    ['a hand-over', { state: 'vacant' }, { unchangedMs: 29_999 }, []],
    ['members that wait for nobody', { state: 'vacant' }, { unchangedMs: 30_000 }, ['nobody-leads']],
    ['a lease that ran out', { state: 'expired' }, {}, ['expired']],
    ['a lease that cannot be read', { state: 'unreadable' }, {}, ['unreadable']],
    ['a partition that is read again', { state: 'unknown', roster: [] }, {}, []],
    ['a leader alone', { roster: [] }, {}, ['no-standby']],
    ['a token that is not the newest', { authority: 'superseded' }, {}, ['superseded']],
    ['a token that nobody could judge', { authority: 'unknown' }, {}, ['authority-unknown']],
    ['a token that nobody has asked about yet', { authority: 'unknown' }, { wasAsked: false }, []],
    ['a holder in its own queue', { holder: 'node-b' }, {}, ['holder-waits']],
    ['epoch 30000', { token: '7:30000' }, {}, []],
    ['epoch 30001', { token: '7:30001' }, {}, ['epoch-near-exhaustion']],
    ['several', { state: 'expired', authority: 'superseded', roster: [] }, {}, ['expired', 'superseded']],
  ])('%s', (_, fields, context, wanted) => {
    expect(codes(fields, context)).toEqual(wanted)
  })
})

test.each([
  ['confirmed', 'done', ['job-paused info']],
  ['confirmed', 'failed', ['job-fails error', 'job-paused info']],
  ['unconfirmed', 'done', ['pause-unconfirmed info']],
  ['unconfirmed', 'failed', ['job-fails error', 'pause-unconfirmed info']],
] as const)('a job whose pause is %s and whose last run is %s has %j', (paused, outcome, wanted) => {
  const run = { dueAt: 0, attempt: 1 }
  const findings = jobFindingsOf([
    { ...run, outcome: 'due', paused },
    { ...run, outcome },
  ])
  expect(findings.map(({ code, severity }) => `${code} ${severity}`)).toEqual(wanted)
})

test.each<readonly [readonly PastRun['outcome'][], string | undefined]>([
  [[], undefined],
  [['failed'], 'job-fails'],
  [['running', 'skipped', 'interrupted', 'failed', 'done'], 'job-fails'],
  [['running', 'done', 'failed'], undefined],
  [['running', 'interrupted', 'interrupted', 'done', 'interrupted'], undefined],
  [['running', 'interrupted', 'interrupted', 'interrupted'], 'job-interrupted'],
])('a job with the runs %j, newest first, has the finding %s', (outcomes, code) => {
  expect(jobFindingsOf(outcomes.map((outcome) => ({ dueAt: 0, attempt: 1, outcome }))).map((one) => one.code)).toEqual(
    code ? [code] : [],
  )
})
