/** What `trigger`, `pause` and `resume` store, given the rows of the job. */
import { expect, test } from 'vitest'
import { pauseVerdict, triggerVerdict, withServed } from '../../src/jobs/orders.js'
import { at, rowsOf, run, type Stored } from './rows.js'

const now = at(30)
const day = 86_400_000
const [known, otherDue] = [{ kind: 'known' }, { kind: 'other-due' }]
const stores = (orders: object) => ({ kind: 'store', orders })
const requests = (target = {}) => stores({ request: { id: 'id', orderedAt: now, ...target } })
const open = (more = {}): Stored => ({ request: { id: 'id', orderedAt: at(20), ...more } })
const served = (attempt: number, id = 'id'): Stored => ({ ack: { served: [{ id, dueAt: at(0), attempt }] } })
const pause = { id: 'old', pausedAt: at(10) }
const ended = { ...pause, resumedAt: at(20) }

test.each<[string, Stored, number | 'failed' | undefined, object]>([
  ['an extra run', {}, undefined, requests()],
  ['a run in a pause', { pause }, undefined, stores({ pause, request: { id: 'id', orderedAt: now } })],
  ['the present time', {}, now, requests({ dueAt: now })],
  ['a time ahead', {}, now + 1, { kind: 'future', dueAt: now + 1, now }],
  ['a time in seconds', {}, now / 1_000, { kind: 'seconds', dueAt: now / 1_000 }],
  [
    'behind a request that waits',
    open({ id: 'other', orderedAt: now - day + 1 }),
    undefined,
    { kind: 'busy', waitingId: 'other' },
  ],
  ['behind a request that has lapsed', open({ id: 'other', orderedAt: now - day }), undefined, requests()],
  ['behind a served request', { ...open({ id: 'other' }), ...served(1, 'other') }, undefined, requests()],
  ['a waiting id', open(), undefined, known],
  ['a waiting id with its time', open({ dueAt: at(0) }), at(0), known],
  ['a waiting id with another time', open({ dueAt: at(0) }), at(1), otherDue],
  ['a waiting id for a failed run', open({ dueAt: at(0), onlyIfFailed: true }), 'failed', known],
  ['a waiting id for an extra run', open(), 'failed', otherDue],
  ['a served id', served(1), undefined, known],
  ['a served id that has repeated a run', served(2), 'failed', known],
  ['a served id that has made a first attempt', served(1), 'failed', otherDue],
  [
    'the last failed run',
    { runs: [run(-120, 'failed'), run(-60, 'failed'), run(0, 'done')] },
    'failed',
    requests({ dueAt: at(-60), onlyIfFailed: true }),
  ],
  [
    'a failed run whose time was skipped later',
    { runs: [run(0, 'failed'), run(0, 'skipped')] },
    'failed',
    requests({ dueAt: at(0), onlyIfFailed: true }),
  ],
  [
    'a failed run that is done by now',
    { runs: [run(0, 'failed'), run(0, 'done', { attempt: 2 })] },
    'failed',
    { kind: 'nothing' },
  ],
])('trigger: %s', (_, stored, due, verdict) => {
  expect(triggerVerdict(rowsOf(stored), now, 'id', due)).toEqual(verdict)
})

test.each<[string, Stored, number, [number, number]]>([
  ['no pause', {}, 30, [30, 30]],
  ['a pause', { pause, ack: { pauseId: 'old' } }, 10, [10, 30]],
  ['an end that no leader has seen', { pause: ended }, 10, [10, 20]],
  ['an end that a leader has yet to acknowledge', { pause: ended, ack: { pauseId: 'older' } }, 10, [10, 20]],
  ['an acknowledged end', { pause: ended, ack: { pauseId: 'old' } }, 30, [10, 20]],
])('after %s, pause withdraws a request and resume keeps it', (_, stored, from, [since, until]) => {
  const { request } = open()
  const rows = rowsOf({ ...stored, request })
  const begun = { id: 'id', pausedAt: at(from) }
  expect(pauseVerdict(rows, now, 'id', true)).toEqual(stores({ pause: begun }))
  expect(pauseVerdict(rows, now, 'id', false)).toEqual(
    stores({ pause: { ...begun, pausedAt: at(since), resumedAt: at(until) }, request }),
  )
})

test.each<[Stored, string]>([
  [{}, 'store'],
  [{ pause }, 'known'],
  [{ pause: { ...pause, id: 'newer' }, ack: { pauseId: 'old' } }, 'known'],
])('an order to resume is stored once (%#)', (stored, kind) => {
  expect(pauseVerdict(rowsOf(stored), now, 'old', false).kind).toBe(kind)
})

test('a job remembers its last 100 served requests', () => {
  const all = Array.from({ length: 101 }, (_, index) => ({ id: `${index}`, dueAt: 0, attempt: 1 }))
  expect(all.reduce(withServed, { pauseId: 'p', served: [] })).toEqual({ pauseId: 'p', served: all.slice(1).reverse() })
})
