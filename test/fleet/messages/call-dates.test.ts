/** How old the inner calls of a message may be. The term begins at 1,000 s, and the message was due at 100 s. */
import { expect, test } from 'vitest'
import { CallDates } from '../../../src/fleet/messages/call-dates.js'
import { noAttempts } from '../../../src/format/fleet/attempts.js'

interface Case {
  readonly isAfterDeath?: boolean
  readonly dueAt?: number
  readonly isNamed?: boolean
  readonly now?: number
  readonly attempt?: number
  readonly round?: number
  readonly before?: object
  readonly isFirstRun?: boolean
}

function tracked({ isAfterDeath = false, dueAt = 100, isNamed, now = 1_010, attempt = 1, round = 0, before }: Case) {
  const clock = { seconds: 1_000, brokerNow: () => clock.seconds * 1_000 }
  const dates = new CallDates(clock as never, isAfterDeath)
  clock.seconds = now
  const message = { id: 'm', ref: { dueAt: dueAt * 1_000 }, isNamed } as never
  dates.trackFirstRun(message, { attempt, round }, { ...noAttempts, ...before })
  return { clock, dates, message }
}

const isAfterDeath = true
const pausedUntil = (seconds: number) => ({ round: 1, before: { postponed: { count: 1, until: seconds * 1_000 } } })

test.each<[string, Case, number[]]>([
  ['a message of this term', { isAfterDeath, dueAt: 1_000 }, [0, 0, 0]],
  ['a clean takeover', {}, [10, 10, 910]],
  ['a clean takeover, in a later run', { isFirstRun: false }, [0, 0, 910]],
  ['a death', { isAfterDeath }, [910, 910, 910]],
  ['a death, in a later run', { isAfterDeath, isFirstRun: false }, [910, 910, 910]],
  ['an earlier failure', { before: { failures: 1 } }, [910, 910, 910]],
  ['a new round', { round: 1, before: { failures: 1 } }, [0, 0, 910]],
  ['a new round after a failure of the method', { round: 1, attempt: 2, before: { failures: 1 } }, [0, 910, 910]],
  ['a pause that ended before a death', { isAfterDeath, ...pausedUntil(500) }, [510, 510, 910]],
  ['a pause that ended in this term', { isAfterDeath, ...pausedUntil(1_000) }, [0, 0, 910]],
  ['a pause that ended before a clean takeover', pausedUntil(500), [0, 0, 910]],
  ['a named timer', { isNamed: true }, [0, 0, 0]],
  ['a named timer that has failed', { isNamed: true, before: { failures: 1 } }, [910, 910, 910]],
  ['a named timer with a journal', { isNamed: true, before: { journal: { calls: [] } } }, [10, 10, 910]],
  ['a named timer soon after a death', { isNamed: true, isAfterDeath }, [910, 910, 910]],
  ['a named timer a minute after a death', { isNamed: true, isAfterDeath, now: 1_060 }, [0, 0, 0]],
])('the ages of a derived, an own and an open call: %s', (_, given, seconds) => {
  const { dates } = tracked(given)
  const kinds = ['derived', 'own', 'open'] as const
  expect(kinds.map((kind) => dates.ageOf('m', kind, kind, given.isFirstRun ?? true) / 1_000)).toEqual(seconds)
})

test('only the first run of a term dates the calls of earlier owners, until the message ends', () => {
  const { dates, message } = tracked({})
  dates.trackFirstRun(message, { attempt: 2, round: 0 }, { ...noAttempts, failures: 1 })
  expect(dates.ageOf('m', 'call', 'own', true)).toBe(10_000)
  dates.forget('m')
  expect(dates.ageOf('m', 'call', 'own', true)).toBe(0)
})

test('the first 100 calls of a message keep their dates', () => {
  const { clock, dates } = tracked({ dueAt: 1_000 })
  const ages = () => Array.from({ length: 101 }, (_, call) => dates.ageOf('m', `${call}`, 'own', false))
  ages()
  clock.seconds += 5
  expect(ages()).toEqual([...Array(100).fill(5_000), 0])
})
