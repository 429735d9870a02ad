/** When the command of `run` gets TERM and KILL, on a hand-moved clock and with terms that a test controls. */

import { afterEach, describe, expect, test } from 'vitest'
import type { CommandStop, GuardedTerm } from '../../src/cli/run/lease-guard.js'
import { untilEnding } from '../../src/cli/run/lease-guard.js'
import { ManualClock } from '../../src/testing/clock.js'
import { watched } from '../kafka/requests/support.js'

const policy = { graceMs: 5_000, marginMs: 1_500 }
const leaseMs = 30_000

class Term implements GuardedTerm {
  readonly ended = new AbortController()
  readonly runtime = new ManualClock()
  deadline: number = this.runtime.monotonicNow() + leaseMs
  /** The machine slept: nothing is known until a renewal gets its response. */
  isUncertain = false
  renewals = 0
  renews: () => Promise<void> = async () => undefined

  get signal(): AbortSignal {
    return this.ended.signal
  }

  remainingMs(): number {
    if (this.isUncertain || this.ended.signal.aborted) return 0
    return Math.max(0, this.deadline - this.runtime.monotonicNow())
  }

  async renew(): Promise<void> {
    this.renewals++
    await this.renews()
  }

  confirm(): void {
    this.isUncertain = false
    this.deadline = this.runtime.monotonicNow() + leaseMs
  }
}

const stops: AbortController[] = []
afterEach(() => {
  for (const stop of stops.splice(0)) stop.abort()
})

function guard(term: Term): { readonly now: () => CommandStop | undefined; readonly startedAt: number } {
  const stop = new AbortController()
  stops.push(stop)
  const ending = watched(untilEnding(term.runtime, term, policy, stop.signal))
  return { now: () => ending.now().value, startedAt: term.runtime.monotonicNow() }
}

describe('a command', () => {
  test('is told to end so early before a deadline that no renewal moved that it has its whole grace', async () => {
    const term = new Term()
    const { now, startedAt } = guard(term)
    const killAt = startedAt + leaseMs - policy.marginMs
    await term.runtime.advance(leaseMs - policy.marginMs - policy.graceMs - 1)
    expect(now()).toBeUndefined()
    await term.runtime.advance(1)
    expect(term.runtime.monotonicNow()).toBe(killAt - policy.graceMs)
    expect(now()).toEqual({ error: undefined, killAt })
  })

  test('is left alone for as long as renewals come', async () => {
    const term = new Term()
    const { now } = guard(term)
    for (let renewal = 0; renewal < 20; renewal++) {
      await term.runtime.advance(leaseMs / 3)
      term.confirm()
    }
    expect(now()).toBeUndefined()
    expect(term.renewals).toBe(0)
  })

  test('has its whole grace where a term with much of its lease left was lost', async () => {
    const term = new Term()
    const { now } = guard(term)
    await term.runtime.advance(1_234)
    const error = new Error('fenced')
    term.ended.abort(error)
    await term.runtime.advance(0)
    expect(now()).toEqual({ error, killAt: term.runtime.monotonicNow() + policy.graceMs })
  })

  test('is killed at once where the lease is over already', async () => {
    const term = new Term()
    const { now } = guard(term)
    await term.runtime.advance(500)
    term.runtime.leap(leaseMs)
    term.ended.abort(new Error('expired'))
    await term.runtime.advance(0)
    expect(now()?.killAt).toBe(term.runtime.monotonicNow())
  })

  test('goes on where a machine that slept proves that it still leads', async () => {
    const term = new Term()
    const { now } = guard(term)
    term.renews = async () => term.confirm()
    term.isUncertain = true
    await term.runtime.advance(1_000)
    expect(term.renewals).toBe(1)
    await term.runtime.advance(5_000)
    expect(now()).toBeUndefined()
  })

  test('is killed where a machine that slept cannot prove within 1.5 s that it still leads', async () => {
    const term = new Term()
    const { now } = guard(term)
    term.renews = () => new Promise(() => undefined)
    term.isUncertain = true
    await term.runtime.advance(2_499)
    expect(now()).toBeUndefined()
    await term.runtime.advance(1)
    expect(now()).toEqual({ error: undefined, killAt: term.runtime.monotonicNow() })
  })

  test('is killed at once where the renewal of a machine that slept fails', async () => {
    const term = new Term()
    const { now } = guard(term)
    term.renews = () => Promise.reject(new Error('no broker'))
    term.isUncertain = true
    await term.runtime.advance(1_000)
    expect(now()).toEqual({ error: undefined, killAt: term.runtime.monotonicNow() })
  })

  test('has its grace where the term, refused by the broker, takes a second to find out why', async () => {
    const term = new Term()
    const { now } = guard(term)
    term.renews = () => new Promise(() => undefined)
    term.isUncertain = true
    await term.runtime.advance(2_000)
    const error = new Error('fenced')
    term.ended.abort(error)
    await term.runtime.advance(500)
    expect(now()).toEqual({ error, killAt: term.runtime.monotonicNow() + policy.graceMs })
  })

  test('is not watched any more once it has ended, and no timer is left', async () => {
    const term = new Term()
    guard(term)
    await term.runtime.advance(10)
    for (const stop of stops.splice(0)) stop.abort()
    await term.runtime.advance(0)
    expect(term.runtime.pendingTimers).toBe(0)
  })
})
