/** When the terms of a client renew: seeded stories in virtual time, judged against the rule for a term that is alone. */
import { expect, test } from 'vitest'
import { instantOf, type Runtime } from '../../../src/base/runtime.js'
import { leasePolicy } from '../../../src/election/policy.js'
import { LeaseClock } from '../../../src/roles/term/lease-clock.js'
import type { ClientServices } from '../../../src/services/services.js'
import { seededRandom } from '../../../src/testing/seeded-random.js'

const largestGroup = 8
const largestGroupOfLongLeases = 32
const roundingMs = 2
const floatMs = 1e-6
const seeds = Array.from({ length: 20 }, (_, index) => index + 1)

/** One process with timers of whole ms, as Node has them. `ManualClock` is too slow for 20,000 timers. */
class Process {
  readonly terms = new Set<HeldTerm>()
  readonly groups: ClientServices['renewalGroups'] = new Set()
  readonly random: () => number
  now = 0
  wallOffset = 1_767_225_600_000
  commitMs = (): number => 3
  readonly #due = new Map<number, Set<() => void>>()
  #ranUntil = 0

  constructor(seed: number) {
    this.random = seededRandom(seed)
  }

  after(delayMs: number, callback: () => void): () => void {
    const at = Math.max(Math.ceil(this.now + delayMs), this.now)
    const callbacks = this.#due.get(at) ?? new Set()
    this.#due.set(at, callbacks.add(callback))
    return () => callbacks.delete(callback)
  }

  /** Timers that fell due while `now` was moved from outside, as by a stall, run first. */
  run(ms: number): void {
    for (const end = this.now + ms; this.#ranUntil <= end; this.#ranUntil++) {
      this.now = Math.max(this.now, this.#ranUntil)
      for (const callback of this.#due.get(this.#ranUntil) ?? []) callback()
      this.#due.delete(this.#ranUntil)
    }
    this.now = this.#ranUntil
  }

  win(count: number, intervalMs: number, confirmMs = 0): readonly HeldTerm[] {
    return Array.from({ length: count }, () => new HeldTerm(this, intervalMs, confirmMs))
  }

  some(share: number): readonly HeldTerm[] {
    return [...this.terms].filter(() => this.random() < share)
  }

  /** How many terms renew at each point of their interval. */
  points(): ReadonlyMap<string, number> {
    const points = new Map<string, number>()
    for (const { dueAt, intervalMs } of this.terms) {
      const point = `${(dueAt % intervalMs).toFixed(5)} of ${intervalMs}`
      points.set(point, (points.get(point) ?? 0) + 1)
    }
    return points
  }
}

/** Drives a clock as a term does, and judges each time that the clock sets for a renewal. */
class HeldTerm {
  readonly clock: LeaseClock
  readonly intervalMs: number
  dueAt = 0
  readonly #process: Process
  #timesSet: number[] = []
  #isBusy = false
  /** By how much renewals may still move. Less than one interval for each write or retry, and nothing without one. */
  #mayMoveMs = 0
  #isRetry = false

  constructor(process: Process, intervalMs: number, confirmMs: number) {
    this.#process = process
    this.intervalMs = intervalMs
    const runtime: Partial<Runtime> = {
      monotonicNow: () => process.now,
      wallNow: () => process.now + process.wallOffset,
      random: process.random,
      setTimer: (delayMs, callback) => {
        this.#timesSet.push(process.now + delayMs)
        return { cancel: process.after(delayMs, callback) }
      },
    }
    const services = { runtime, clockJumps: { lateMs: 0 }, renewalGroups: process.groups } as ClientServices
    const { monotonic, wall } = instantOf(services.runtime)
    const sentAt = { monotonic: monotonic - confirmMs, wall: wall - confirmMs }
    const policy = leasePolicy({ leaseMs: 900_000, renewIntervalMs: intervalMs })
    const events = { renewalDue: () => this.#commit(), late: () => undefined, expired: () => undefined }
    this.clock = new LeaseClock(services, policy, sentAt, events)
    process.terms.add(this)
    this.#trackDue(() => this.clock.start())
    const latest = sentAt.monotonic + intervalMs
    this.#judge('the first renewal', latest - intervalMs / 2, latest)
  }

  write(): void {
    if (this.clock.isRenewalHalfDue) this.#commit()
  }

  /** As after a failed renewal, or a jump of the wall clock. */
  renewIn(delayMs: number): void {
    if (this.#isBusy) return
    this.#trackDue(() => this.clock.renewIn(delayMs))
    this.#mayMoveMs = this.intervalMs
    this.#isRetry = true
  }

  end(): void {
    this.clock.stop()
    this.#process.terms.delete(this)
  }

  #commit(): void {
    if (this.#isBusy) return
    this.#isBusy = true
    const { intervalMs } = this
    const process = this.#process
    const startedAt = process.now
    const sentAt = { monotonic: startedAt, wall: startedAt + process.wallOffset }
    process.after(process.commitMs(), () => {
      this.#isBusy = false
      if (!process.terms.has(this)) return
      const isWrite = startedAt < this.dueAt
      const alone = startedAt + intervalMs - (isWrite ? 0 : (startedAt - this.dueAt) % intervalMs)
      const stepMs = this.#isRetry ? alone - startedAt : intervalMs / 100
      this.#isRetry = false
      this.#trackDue(() => this.clock.confirm(sentAt, startedAt))
      if (this.clock.phaseMs !== undefined)
        this.#judge('a renewal in phase', startedAt + 0.75 * intervalMs, startedAt + intervalMs)
      else this.#judge('a renewal', alone - (isWrite ? 0 : Math.min(this.#mayMoveMs, stepMs)), alone)
      this.#mayMoveMs = isWrite ? intervalMs : this.#mayMoveMs - (alone - this.dueAt)
    })
  }

  /** The clock sets the timer of the renewal before that of the deadline. */
  #trackDue(step: () => void): void {
    this.#timesSet = []
    step()
    this.dueAt = this.#timesSet[0] ?? Number.NaN
  }

  #judge(what: string, earliest: number, latest: number): void {
    if (!(this.dueAt <= latest + floatMs)) throw new Error(`${what} is ${this.dueAt - latest} ms late`)
    if (this.dueAt < earliest - floatMs) throw new Error(`${what} is ${earliest - this.dueAt} ms early`)
  }
}

const largestOf = (process: Process): number => Math.max(...process.points().values())

test.each(seeds)('seed %d: no renewal is later or more frequent, and terms return to bounded groups', (seed) => {
  const process = new Process(seed)
  const upTo = (most: number): number => Math.floor(process.random() * most)
  const intervals = [333, 500, 1_000]
  const steps: readonly (() => void)[] = [
    () => process.win(upTo(40), intervals[upTo(3)] ?? 0, upTo(150)),
    () => process.win(1, intervals[upTo(3)] ?? 0, upTo(1_500)),
    () => {
      for (const term of process.some(0.2)) term.end()
    },
    () => {
      for (const term of process.some(0.2)) term.write()
    },
    () => {
      for (const term of process.some(0.1)) term.renewIn(upTo(200))
    },
    () => {
      process.wallOffset += upTo(20_000) - 10_000
      if (seed % 2 === 0) for (const term of process.terms) term.renewIn(0)
    },
    () => {
      process.now += upTo(3_000)
    },
    () => {
      const slowestMs = [5, 300, 2_000][upTo(3)] ?? 0
      process.commitMs = () => 1 + upTo(slowestMs)
    },
  ]
  for (let step = 0; step < 150; step++) {
    steps[upTo(steps.length)]?.()
    process.run(upTo(400))
  }
  process.win(3 * largestGroup, 1_000)
  process.commitMs = () => 3
  process.run(105_000)
  expect(largestOf(process)).toBe(largestGroup)
  for (const { at, intervalMs, clocks } of process.groups) {
    for (const { dueAt } of [...process.terms].filter(({ clock }) => clocks.size > 1 && clocks.has(clock))) {
      const awayMs = dueAt - at - Math.round((dueAt - at) / intervalMs) * intervalMs
      expect(Math.abs(awayMs), 'each term is with its group').toBeLessThanOrEqual(roundingMs)
    }
  }

  for (const term of process.terms) term.end()
  process.win(1, 1_000)
  expect(process.groups.size, 'no group outlives its terms').toBe(1)
})

test.each([3_500, 13_500])('10,240 terms renew in full groups, also after a stall of %d ms', (stallMs) => {
  const process = new Process(stallMs)
  process.win(10_240, 10_000, 1_000)
  process.run(12_000)
  const before = process.points()
  expect(new Set(before.values())).toEqual(new Set([largestGroupOfLongLeases]))
  const dueAts = [...new Set([...process.terms].map(({ dueAt }) => dueAt))].sort((one, other) => one - other)
  const gaps = dueAts.slice(1).map((at, index) => at - Number(dueAts[index]))
  // Gaps between random times would differ by a factor of thousands.
  expect(Math.min(...gaps), 'groups are evenly apart').toBeGreaterThan(5_000 / before.size / 10)
  process.now += stallMs
  process.run(10_000)
  expect(process.points()).toEqual(before)
})

test.each([
  ['a jump of the wall clock', 0],
  ['retries after an outage', 1_000],
])('terms are back in their groups one renewal after %s', (_, longestPauseMs) => {
  const process = new Process(1)
  process.win(1_000, 10_000)
  process.run(12_000)
  const before = process.points()
  for (const term of process.terms) term.renewIn(process.random() * longestPauseMs)
  process.run(11_500)
  expect(largestOf(process)).toBe(largestGroupOfLongLeases)
  // A term that was forced to renew within the rounding of its group's time stays there.
  const moved = [...process.points()].filter(([point]) => !before.has(point))
  expect(moved.reduce((sum, [, terms]) => sum + terms, 0)).toBeLessThanOrEqual(8)
})

test.each(seeds)('seed %d: terms that come and go one by one keep their groups nearly full', (seed) => {
  const process = new Process(seed)
  process.win(200, 1_000)
  for (let step = 0; step < 500; step++) {
    ;[...process.terms][Math.floor(process.random() * 200)]?.end()
    process.win(1, 1_000)
    process.run(Math.floor(process.random() * 50))
    expect(largestOf(process)).toBeLessThanOrEqual(largestGroup)
  }
  expect(process.points().size).toBeLessThan((1.5 * 200) / largestGroup)
})

test('processes that win their roles in the same instant are not in step', () => {
  const tenths = seeds.flatMap((seed) => {
    const process = new Process(seed)
    return process.win(largestGroup, 10_000).map(({ dueAt }) => Math.floor(dueAt / 100))
  })
  expect(new Set(tenths).size).toBeGreaterThan(seeds.length / 2)
})

test('a term that is alone stays where a retry has put it', () => {
  const process = new Process(1)
  const [term] = process.win(1, 1_000)
  term?.renewIn(100)
  process.run(5_000)
  expect(term?.dueAt).toBe(5_100)
})

test.each(seeds)('seed %d: a phase of the wall clock takes a term from its group within five renewals', (seed) => {
  const process = new Process(seed)
  const [term] = process.win(largestGroup, 1_000)
  if (term === undefined) throw new Error('no term')
  term.clock.phaseMs = 4_000_000_123
  process.run(6_000)
  expect(Math.abs(((term.dueAt + process.wallOffset) % 1_000) - 123)).toBeLessThanOrEqual(2)
})
