/** Which expired ids a new lease keeps, and for how long. */
import { expect, test } from 'vitest'
import { keptThroughOutage } from '../../../src/fleet/durable/outage-rules.js'
import { type RememberedId, RememberedIds } from '../../../src/fleet/durable/turns/remembered-ids.js'

const minute = 60_000
const derived = (at: number): RememberedId => ({ id: `${'d'.repeat(22)}.${Math.abs(at)}`, answer: '1', at })
const outer = (at: number): RememberedId => ({ id: `call${at}`, answer: '1', at })
/** Ids at this interval, whose last is `agoMs` old when the lease begins. */
const series = (count: number, everyMs: number, agoMs: number, idAt = derived): RememberedId[] =>
  Array.from({ length: count }, (_, index) => idAt(-agoMs - (count - 1 - index) * everyMs))

/** How many ids are left at `now`. The lease has begun at 0. */
function countAt(now: number, ids: readonly RememberedId[], idMs = 10 * minute): number {
  const loaded = { first: 0, next: ids.length, records: ids.map((one) => [one]), newest: [] }
  const remembered = new RememberedIds(keptThroughOutage(loaded, { runningSince: 0, monotonic: 0, idMs }), idMs)
  remembered.expire(now)
  return remembered.count
}

test.each([11 * minute, 7 * 24 * 60 * minute])('the last ids of a busy entity outlast an outage of %i ms', (agoMs) => {
  const ids = series(2_000, 1_000, agoMs)
  expect([0, 5 * minute, 9 * minute, 10 * minute].map((now) => countAt(now, ids))).toEqual([570, 271, 31, 0])
})

test('a restart without an outage keeps no further id of a busy entity', () => {
  expect(countAt(0, series(2_000, 1_000, 1_000))).toBe(600)
})

test('members that never live for long keep a bounded number of ids', () => {
  expect(countAt(0, series(2_000, 5 * minute, 5 * minute))).toBe(19)
})

test('an entity without inner calls keeps nothing, and an inner call keeps the ids after it', () => {
  const ids = series(5, 1_000, 11 * minute, outer)
  const withOwnId = ids.map((one, index) => (index === 2 ? { ...one, origin: derived(0).id } : one))
  expect([countAt(0, ids), countAt(0, withOwnId)]).toEqual([0, 3])
})

test('a long idMs does not lengthen the grace', () => {
  const day = 24 * 60 * minute
  expect([9 * minute, 10 * minute].map((now) => countAt(now, [derived(-2 * day)], day))).toEqual([1, 0])
})

test('the newest ids and the unread ones are kept too, but only during the grace', () => {
  const [old, fresh] = [derived(-20 * minute), outer(0)]
  const loaded = { first: 0, next: 1, records: [], newest: [old, fresh], unread: { at: old.at } } as never
  const keptAt = (monotonic: number) => keptThroughOutage(loaded, { runningSince: 0, monotonic, idMs: 10 * minute })
  expect(keptAt(0)).toMatchObject({ unread: { at: old.at, keptUntil: 10 * minute } })
  expect(keptAt(0).newest).toEqual([{ ...old, keptUntil: 9.5 * minute }, fresh])
  expect(keptAt(9.5 * minute).newest).toEqual([old, fresh])
  expect(keptAt(10 * minute)).toEqual(loaded)
})

test('the grace counts from the beginning of the lease', () => {
  const lease = { runningSince: 60 * minute, monotonic: 61 * minute, idMs: 10 * minute }
  const { newest } = keptThroughOutage({ first: 0, next: 0, records: [], newest: [derived(0)] }, lease)
  expect(newest).toMatchObject([{ keptUntil: 69.5 * minute }])
})
