/** What the console remembers of each role: its newest status, its last change and its terms, and when it forgets a role. */

import { describe, expect, test } from 'vitest'
import { timelineOf } from '../../../src/cli/console/histories.js'
import { RoleRegistry } from '../../../src/cli/console/role-registry.js'
import { leadershipStatus } from '../../../src/election/status.js'
import { parseRole } from '../../../src/format/names.js'
import { FencingToken } from '../../../src/format/token.js'
import { ManualClock } from '../../../src/testing/clock.js'
import type { RoleFields } from './fake-client.js'
import { pastTerm, statusOf } from './fake-client.js'

function world() {
  const runtime = new ManualClock()
  const changed: string[] = []
  const book = new RoleRegistry(runtime, (role) => changed.push(role))
  return {
    runtime,
    book,
    changed,
    tell: (fields?: RoleFields, role = 'orders') => book.putWatched(statusOf(role, fields)),
    list: (...roles: readonly [string, RoleFields?][]) =>
      book.putListed(
        roles.map(([role, fields]) => statusOf(role, fields)),
        runtime.monotonicNow(),
      ),
    terms: () => book.terms('orders').map(({ holder, ending }) => `${holder} ${ending}`),
  }
}

describe('the book of roles', () => {
  test('says that a role changed where something else is to be shown', async () => {
    const { runtime, changed, tell, list } = world()
    tell()
    await runtime.advance(1)
    list(['orders', { expiresInMs: 20_000 }])
    expect(changed, 'an older deadline is another one').toHaveLength(2)
    list(['orders', { expiresInMs: 20_000, roster: [] }])
    expect(changed).toHaveLength(3)
  })

  test('does not say so where time alone went by', async () => {
    const { runtime, book, changed } = world()
    const status = statusOf('orders')
    book.putWatched(status)
    await runtime.advance(1_000)
    const later = { ...status, observedAt: status.observedAt + 1_000, toJSON: status.toJSON }
    book.putListed([later], runtime.monotonicNow())
    expect(changed).toEqual(['orders'])
  })

  test('knows no time of a change that it did not see', async () => {
    const { runtime, book, tell } = world()
    tell()
    expect(book.view('orders')?.changedAt).toBeUndefined()
    await runtime.advance(1)
    tell({ holder: 'node-b', token: '7:1', term: 11 })
    expect(book.view('orders')?.changedAt).toBe(book.view('orders')?.status.observedAt)
  })

  test('lets no list stand above what a watch told while it was made', async () => {
    const { runtime, book, tell } = world()
    const askedAt = runtime.monotonicNow()
    const stale = statusOf('orders')
    await runtime.advance(1)
    tell({ holder: 'node-b', token: '7:1', term: 11 })
    book.putListed([stale], askedAt)
    expect(book.view('orders')?.status.holder).toBe('node-b')
    await runtime.advance(1)
    book.putListed([stale], runtime.monotonicNow())
    expect(book.view('orders')?.status.holder).toBe('node-a')
  })

  test('forgets a role of which nothing is left for an hour, and says so', async () => {
    const { runtime, book, changed, tell, list } = world()
    tell({ state: 'vacant', roster: [] })
    tell({ state: 'vacant', roster: [] }, 'kept')
    await runtime.advance(3_599_999)
    list(['kept', { state: 'vacant' }])
    expect([...book.roles()]).toEqual(['orders', 'kept'])
    await runtime.advance(1)
    changed.length = 0
    list(['kept', { state: 'vacant' }])
    expect([...book.roles()]).toEqual(['kept'])
    expect(changed).toEqual(['orders'])
  })

  test.each<readonly [string, readonly RoleFields[], number, readonly string[]]>([
    ['a dead role whose last term the watch skipped', [{ state: 'expired' }], 0, []],
    ['a dead role that client.forget has led', [{ state: 'expired' }, { holder: 'b', token: '7:1' }], 100, []],
    ['a role that mandate forget has led', [{}, { holder: 'mandate-forget-0123abcd', token: '7:1' }], 100, []],
    ['a dead role that a service has led since', [{ state: 'expired' }, { token: '7:1' }], 6_000, ['orders']],
    ['a lock that was released', [{}], 100, ['orders']],
  ])('after the next list, of %s', async (_, statuses, ledMs, left) => {
    const { runtime, book, tell, list } = world()
    for (const status of statuses) tell(status)
    await runtime.advance(ledMs)
    tell({ state: 'vacant', roster: [] })
    await runtime.advance(1)
    list()
    expect([...book.roles()]).toEqual(left)
  })

  test('knows after a silence that a role which no list names is still vacant', async () => {
    const { runtime, book, list, tell } = world()
    tell({ state: 'vacant' })
    book.outdateExpired()
    expect(book.view('orders')?.isOutdated).toBe(true)
    await runtime.advance(1)
    list()
    expect(book.view('orders')?.isOutdated).toBe(false)
  })

  test('finds a role that waits too long for a leader', async () => {
    const { runtime, book, list } = world()
    const codes = () => book.view('orders')?.findings.map(({ code }) => code)
    list(['orders', { state: 'vacant' }])
    await runtime.advance(30_000)
    expect(codes()).toEqual([])
    list(['orders', { state: 'vacant' }])
    expect(codes()).toEqual(['nobody-leads'])
  })

  test('has the terms that it saw, with their ends', () => {
    const { tell, terms } = world()
    tell()
    tell({ state: 'expired' })
    expect(terms()).toEqual(['node-a expired'])
    tell()
    expect(terms(), 'a renewal came after all').toEqual(['node-a open'])
    tell({ holder: 'node-b', token: '7:1', term: 11 })
    tell({ state: 'unknown' })
    tell({ holder: 'node-b', token: '7:1', term: 11 })
    tell({ state: 'vacant' })
    tell({ holder: 'node-c', token: '7:3', term: 15 })
    tell({ state: 'unreadable' })
    expect(terms()).toEqual(['node-a succeeded', 'node-b vacated', 'node-c unreadable'])
  })

  test('says which beginning it saw', () => {
    const { book, tell } = world()
    tell()
    tell({ state: 'vacant' })
    tell({ holder: 'node-b', token: '7:1', term: 11 })
    expect(book.terms('orders').map(({ beganExact }) => beganExact)).toEqual([false, true])
  })

  test('takes the beginning of a term that it found from its status', () => {
    const { book, tell } = world()
    tell({ beganAt: 1_234 })
    expect(book.terms('orders')).toMatchObject([{ beganAt: 1_234, beganExact: true }])
  })

  test('keeps the newest hundred terms', () => {
    const { book, tell } = world()
    for (let epoch = 0; epoch < 150; epoch++) tell({ token: `7:${epoch}`, term: 100 + epoch })
    const seen = book.terms('orders')
    expect([seen.length, seen[0]?.term, seen.at(-1)?.term]).toEqual([100, 150n, 249n])
  })
})

describe('the timeline of a role', () => {
  const seen = (fields: object) => ({
    ...{ holder: pastTerm({ holder: 'node-a' }).holder, token: FencingToken.parse('7:0'), term: 10n, termExact: true },
    ...{ beganAt: 5_000, beganExact: false, ending: 'open' as const, endedAt: undefined },
    ...{ silentSince: undefined, leaseMs: 30_000 },
    ...fields,
  })

  test('has terms of both kinds once each, newest first', () => {
    const read = [
      pastTerm({ holder: 'node-z', token: FencingToken.parse('6:9'), term: 3n, ending: 'vacated', endedAt: 900n }),
      pastTerm({ holder: 'node-a', term: 10n }),
    ]
    const told = timelineOf(read, [seen({ token: FencingToken.parse('7:4'), term: 9_000n }), seen({})])
    expect(told.map(({ holder, term }) => `${holder} ${term}`)).toEqual(['node-a 9000', 'node-a 10', 'node-z 3'])
    expect(told[1], 'the log knows the beginning').toMatchObject({ beganAt: '1000', beganExact: true, ending: 'open' })
    expect(JSON.parse(JSON.stringify(told))).toEqual(told)
  })

  test.each([
    ['succeeded', 30_000n, '2000'],
    ['vacated', 10_500n, undefined],
    ['vacated', 20_000n, '2000'],
    ['unreadable', 1_000n, undefined],
    ['unreadable', 90_000n, '2000'],
  ] as const)('has a term that is %s %i ms after its last renewal silent since %s', (ending, gapMs, silentSince) => {
    const term = pastTerm({ holder: 'node-a', confirmedAt: 2_000n, ending, endedAt: 2_000n + gapMs })
    expect(timelineOf([term], [seen({})])[0]?.silentSince).toBe(silentSince)
  })

  test('calls no resignation silent without the length of a lease, and no term whose end the log lacks', () => {
    const resigned = pastTerm({ holder: 'node-a', ending: 'vacated', endedAt: 200_000n })
    expect(timelineOf([resigned], [])[0]).not.toHaveProperty('silentSince')
    const ended = seen({ ending: 'succeeded', endedAt: 90_000 })
    expect(timelineOf([pastTerm({ holder: 'node-a' })], [ended])[0]).not.toHaveProperty('silentSince')
  })

  test('takes from the log how a term ended, and from the watch what no record tells', () => {
    const expired = seen({ ending: 'expired', endedAt: 7_000 })
    const open = pastTerm({ holder: 'node-a', term: 10n })
    expect(timelineOf([open], [expired])).toMatchObject([{ ending: 'expired', endedAt: '7000', beganAt: '1000' }])
    const succeeded = pastTerm({ holder: 'node-a', term: 10n, ending: 'succeeded', endedAt: 8_000n })
    expect(timelineOf([succeeded], [expired])).toMatchObject([{ ending: 'succeeded', endedAt: '8000' }])
  })
})

test('a watch that is cut off outdates the role, and the last holder and its term stay', async () => {
  const { runtime, book, tell, terms } = world()
  tell()
  const { status } = book.view('orders') ?? {}
  const before = terms()
  await runtime.advance(40_000)
  const context = { now: 0, observedAt: 0, ownRegistration: undefined, liveSince: 0, authority: 'unknown' } as const
  book.putWatched(leadershipStatus(undefined, { role: parseRole('orders'), ...context }))
  expect(book.view('orders')).toMatchObject({ status, isOutdated: true, changedAt: undefined })
  tell()
  expect(book.view('orders')).toMatchObject({ isOutdated: false, changedAt: undefined })
  expect(terms()).toEqual(before)
})
