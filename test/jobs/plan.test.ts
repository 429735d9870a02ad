/** The tables of which due times run and which are left out. Times are hours since 1970, so 34 is 10:00 on the second day. */
import { expect, test } from 'vitest'
import { parseMemberId } from '../../src/format/names.js'
import type { DueRow, MissReason, RunRow } from '../../src/format/notes/rows.js'
import type { NextDue } from '../../src/jobs/cron.js'
import { firstDueAt, type MakeUp, planFrom, scheduleChange } from '../../src/jobs/plan.js'

const hour = 3_600_000
const every =
  (ms: number): NextDue =>
  (after) =>
    (Math.floor(after / ms) + 1) * ms
const dayOf = (at: number): string => String(Math.floor(at / (24 * hour)))

/** What the leader before has stored. `skippedTo` ends a stretch of skipped times that begins at `last`. */
interface Stored {
  readonly awaited?: number
  readonly last?: number
  readonly skippedTo?: number
}

function rowsOf({ awaited, last, skippedTo }: Stored): { due: DueRow | undefined; last: RunRow | undefined } {
  const row = (at: number): DueRow => ({ memberId: parseMemberId('a'), term: 1n, dueAt: at * hour })
  const end =
    skippedTo === undefined
      ? ({ outcome: 'done' } as const)
      : ({ outcome: 'skipped', lastDueAt: skippedTo * hour } as const)
  return {
    due: awaited === undefined ? undefined : row(awaited),
    last: last === undefined ? undefined : { ...row(last), number: 0, attempt: 1, ...end },
  }
}

test.each<[string, Stored, number]>([
  ['a new job has missed nothing', {}, 11],
  ['the awaited time was missed', { awaited: 8, last: 7 }, 8],
  ['nothing before the awaited time was missed', { awaited: 8, last: 2 }, 8],
  ['a rarer schedule delays nothing', { awaited: 24 }, 11],
  ['the awaited time has run', { awaited: 8, last: 8 }, 9],
  ['skipped times stay skipped', { awaited: 6, last: 6, skippedTo: 9 }, 10],
  ['a clock that went back repeats nothing', { last: 12 }, 13],
])('the first due time of an hourly job at 10:30: %s', (_, stored, wanted) => {
  const { due, last } = rowsOf(stored)
  expect(firstDueAt(every(hour), 10.5 * hour, due, last)).toBe(wanted * hour)
})

// The new leader begins at the last time of the new schedule.
test.each<[string, Stored, schedule: number[], movedTo: number | 'later' | 'no change']>([
  ['a new job', {}, [34], 'no change'],
  ['the same time', { awaited: 34, last: 10 }, [10, 34], 'no change'],
  ['10:00 to 8:00, before both', { awaited: 34, last: 10 }, [8, 32], 'no change'],
  ['the awaited time has run', { awaited: 34, last: 34 }, [32, 56], 'no change'],
  ['the awaited time was skipped', { awaited: 34, last: 10, skippedTo: 34 }, [32, 56], 'no change'],
  ['10:00 to 8:00, at 9:00', { awaited: 34, last: 10 }, [8, 32, 56], 32],
  ['the same before the first run', { awaited: 34 }, [8, 32, 56], 32],
  ['10:00 to 12:00', { awaited: 34, last: 10 }, [12, 36], 'later'],
  ['23:00 to 1:00 of the same day', { awaited: 47, last: 23 }, [1, 25, 49], 25],
  ['a weekly job moves back by two days', { awaited: 250, last: 82 }, [34, 202, 370], 202],
  ['a weekly job moves on by a day', { awaited: 250, last: 82 }, [106, 274], 'later'],
  ['the day after is nearer than the day before', { awaited: 46 }, [23, 50], 'later'],
  ['the nearest of several times has passed', { awaited: 34 }, [27, 30, 33, 36], 33],
  ['both times are equally near', { awaited: 34 }, [32, 36], 'later'],
  ['the nearer time has run', { awaited: 34, last: 33 }, [33, 57], 'later'],
])('a new schedule: %s', (_, stored, schedule, movedTo) => {
  const times = schedule.map((at) => at * hour)
  const nextDue: NextDue = (after) => times.find((at) => at > after) ?? Number.POSITIVE_INFINITY
  const rows = rowsOf(stored)
  const passed = typeof movedTo === 'number' ? movedTo * hour : undefined
  const wanted = movedTo === 'no change' ? undefined : { awaited: rows.due?.dueAt, passed }
  expect(scheduleChange(nextDue, Math.max(...times), rows, dayOf)).toEqual(wanted)
})

test('a new schedule: 23:30 to 0:00 of the same day, which has 25 hours because the clocks go back', () => {
  const day = 25 * hour
  const change = scheduleChange(every(day), 2 * day, rowsOf({ awaited: 49.5 }), (at) => String(Math.floor(at / day)))
  expect(change).toEqual({ awaited: 49.5 * hour, passed: day })
})

type Times = [now: number, leadsSince: number, idleSince: number]
interface Wanted {
  readonly run?: [at: number, MissReason?]
  readonly skipped?: [to: number, MissReason]
}

test.each<[string, Times, MakeUp, Wanted]>([
  ['on time', [8, 7, 7], 'run', { run: [8] }],
  ['a short pause', [8.5, 7, 7], 'skip', { run: [8] }],
  ['a leader since the due time', [8, 8, 8], 'run', { run: [8, 'no-leader'] }],
  ['a run until the due time', [8, 7, 8], 'run', { run: [8, 'overlap'] }],
  ['one time without a leader', [8.5, 8.5, 8.5], 'skip', { skipped: [8, 'no-leader'] }],
  ['one run makes up for all', [11.5, 11.5, 11.5], 'run', { skipped: [10, 'no-leader'], run: [11, 'no-leader'] }],
  ['all are left out', [11.5, 11.5, 11.5], 'skip', { skipped: [11, 'no-leader'] }],
  ['a long run is made up for', [9.5, 7, 9.5], 'run', { skipped: [8, 'overlap'], run: [9, 'overlap'] }],
  ['a long run is not made up for', [9.5, 7, 9.5], 'skip', { skipped: [9, 'overlap'] }],
  ['a pause until the next time', [9, 7, 7], 'skip', { skipped: [8, 'late'], run: [9] }],
  ['a million missed times', [1e6, 9, 9], 'run', { skipped: [1e6 - 1, 'no-leader'], run: [1e6] }],
])('the plan from the due time 8, in hours and in seconds: %s', (_, [now, leads, idle], missed, { run, skipped }) => {
  for (const unit of [hour, 1_000]) {
    const moment = { now: now * unit, leadsSince: leads * unit, idleSince: idle * unit }
    expect(planFrom(every(unit), 8 * unit, moment, missed)).toEqual({
      skipped: skipped && { dueAt: 8 * unit, lastDueAt: skipped[0] * unit, reason: skipped[1] },
      run: run && { dueAt: run[0] * unit, reason: run[1] },
      nextDueAt: (Math.floor(now) + 1) * unit,
    })
  }
})
