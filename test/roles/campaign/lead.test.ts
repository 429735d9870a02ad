/** `lead`: one work at a time, led again after a loss, wound up on the caller's abort. */

import { describe, expect, test, vi } from 'vitest'
import type { CoordinationError } from '../../../src/base/errors.js'
import { coordinationError } from '../../../src/base/errors.js'
import { leadForEver } from '../../../src/roles/campaign/lead.js'
import { Leadership, termOf } from '../../../src/roles/term/leadership.js'
import type { Term } from '../../../src/roles/term/term.js'
import { ManualClock } from '../../../src/testing/clock.js'
import { watched } from '../../kafka/requests/support.js'

const details = { role: 'r', member: 'm', token: '1:1', term: 1n }
const lossOf = (code: 'FENCED' | 'TERM_ENDED' | 'LEASE_EXPIRED'): CoordinationError =>
  code === 'FENCED'
    ? coordinationError('FENCED', code, { ...details, reason: 'takeover' })
    : coordinationError(code, code, details)

/** As much of a leadership as `lead` touches. */
class StubTerm {
  readonly #work = new AbortController()
  ended: CoordinationError | undefined
  resigned = 0
  readonly leaseMs = 9_000

  get signal(): AbortSignal {
    return this.#work.signal
  }

  abortWork(reason: unknown): void {
    this.#work.abort(reason)
  }

  lose(error: CoordinationError): void {
    this.ended = error
    this.#work.abort(error)
  }

  async resign(): Promise<string> {
    this.resigned += 1
    return 'resigned'
  }
}

function begin(
  work: (term: StubTerm) => Promise<unknown>,
  acquire: (signal: AbortSignal) => Promise<unknown> = async () => undefined,
  retriesWork = false,
) {
  const runtime = new ManualClock()
  const abort = new AbortController()
  const terms: { readonly term: StubTerm; readonly at: number }[] = []
  const dropped: unknown[] = []
  const thrown: unknown[] = []
  const abandoned = new AbortController()
  let working = 0
  let maxWorking = 0
  const led = watched(
    leadForEver(
      {
        runtime,
        acquire: async (signal) => {
          await acquire(signal)
          const term = new StubTerm()
          terms.push({ term, at: runtime.monotonicNow() })
          return new Leadership(term as unknown as Term)
        },
        workThrew: (error) => thrown.push(error),
        workThrewLate: (error) => dropped.push(error),
      },
      async (leadership) => {
        working += 1
        maxWorking = Math.max(maxWorking, working)
        try {
          return await work(termOf(leadership) as unknown as StubTerm)
        } finally {
          working -= 1
        }
      },
      { signal: abort.signal, abandoned: abandoned.signal, retriesWork },
    ),
  )
  const last = (): StubTerm => {
    const { term } = terms.at(-1) ?? {}
    if (term === undefined) throw new Error('nothing was led')
    return term
  }
  return { runtime, abort, abandoned, terms, thrown, dropped, led, last, maxWorking: () => maxWorking }
}

const aborted = (term: StubTerm): Promise<void> =>
  new Promise((resolve) => term.signal.addEventListener('abort', () => resolve()))

describe('lead', () => {
  test('resigns and resolves with the value when the work returns', async () => {
    const { runtime, led, last } = begin(async () => 'value')
    await runtime.advance(0)
    expect(led.now()).toEqual({ state: 'fulfilled', value: 'value' })
    expect(last().resigned).toBe(1)
  })

  test('resigns and rejects with the error when the work throws', async () => {
    const error = new Error('mine')
    const { runtime, led, last } = begin(() => Promise.reject(error))
    await runtime.advance(0)
    expect(led.now().error).toBe(error)
    expect(last().resigned).toBe(1)
  })

  test('waits after a loss until the work settled, then campaigns again: never two works', async () => {
    let settle: () => void = () => undefined
    const { runtime, terms, last, maxWorking } = begin(
      () =>
        new Promise<void>((resolve) => {
          settle = resolve
        }),
    )
    await runtime.advance(0)
    last().lose(lossOf('FENCED'))
    await runtime.advance(60_000)
    expect(terms).toHaveLength(1)
    settle()
    await runtime.advance(200)
    expect(terms).toHaveLength(2)
    expect(maxWorking()).toBe(1)
  })

  test('campaigns again at once after TERM_ENDED, and after other losses on a back-off that grows to 5 s', async () => {
    const { runtime, terms, last } = begin(aborted)
    await runtime.advance(0)
    last().lose(lossOf('TERM_ENDED'))
    await runtime.advance(0)
    expect(terms).toHaveLength(2)
    vi.spyOn(runtime, 'random').mockReturnValue(0.5)
    const waits: number[] = []
    for (let loss = 0; loss < 10; loss++) {
      const lostAt = runtime.monotonicNow()
      const before = terms.length
      last().lose(lossOf('FENCED'))
      await runtime.advanceUntil(() => terms.length > before, 6_000)
      waits.push((terms.at(-1)?.at ?? 0) - lostAt)
    }
    expect(waits[0]).toBeLessThanOrEqual(100)
    expect(waits).toEqual(waits.toSorted((one, other) => one - other))
    expect(waits.at(-1)).toBeGreaterThanOrEqual(2_500)
    expect(waits.at(-1)).toBeLessThanOrEqual(5_000)
  })

  test('forgets old losses once a term has lasted', async () => {
    const { runtime, terms, last } = begin(aborted)
    await runtime.advance(0)
    for (let loss = 0; loss < 8; loss++) {
      const before = terms.length
      last().lose(lossOf('LEASE_EXPIRED'))
      await runtime.advanceUntil(() => terms.length > before, 6_000)
    }
    await runtime.advance(20_000)
    const before = terms.length
    last().lose(lossOf('LEASE_EXPIRED'))
    await runtime.advance(101)
    expect(terms).toHaveLength(before + 1)
  })

  test.each([
    coordinationError('SUPERSEDED', 'x', { role: 'r', member: 'm' }),
    coordinationError('UNAUTHORIZED', 'x', { operation: 'Write', resource: 'r' }),
    coordinationError('TOPIC', 'x', { topic: 't' }),
  ])('rejects when the term ends with $code, once the work settled', async (error) => {
    const { runtime, led, last } = begin(aborted)
    await runtime.advance(0)
    last().lose(error)
    await runtime.advance(0)
    expect(led.now().error).toBe(error)
  })

  test('tells of what a work threw after its term had ended, and goes on', async () => {
    const error = new Error('mine')
    let works = 0
    const { runtime, dropped, terms, last } = begin(async (term) => {
      works += 1
      await aborted(term)
      if (works === 1) throw error
      throw term.ended
    })
    await runtime.advance(0)
    last().lose(lossOf('FENCED'))
    await runtime.advance(200)
    expect(dropped).toEqual([error])
    last().lose(lossOf('FENCED'))
    await runtime.advance(300)
    expect(dropped).toEqual([error])
    expect(terms).toHaveLength(3)
  })

  test.each([
    ['its own error', () => new Error('flush failed'), 1],
    ["the signal's reason", (reason: unknown) => reason, 0],
    ['an AbortError', (cause: unknown) => new Error('aborted', { cause }), 0],
  ])('tells only of its own error if a work that is stopped throws: %s', async (_, errorOf, count) => {
    const { runtime, abort, dropped, led } = begin(async (term) => {
      await aborted(term)
      throw errorOf(term.signal.reason)
    })
    await runtime.advance(0)
    abort.abort(new Error('shutdown'))
    await runtime.advance(0)
    expect(dropped).toHaveLength(count)
    expect(led.now().error).toBeUndefined()
  })

  test('with onError retry leads again after a throw, after pauses that grow to 5 s', async () => {
    const errors = Array.from({ length: 10 }, (_, index) => new Error(`throw ${index}`))
    const works: number[] = []
    const { runtime, terms, thrown, led } = begin(
      async () => {
        works.push(runtime.monotonicNow())
        const error = errors[works.length - 1]
        if (error !== undefined) throw error
        return 'done'
      },
      undefined,
      true,
    )
    vi.spyOn(runtime, 'random').mockReturnValue(0.5)
    await runtime.advanceUntil(() => led.now().state !== 'pending', 60_000)
    expect(led.now()).toEqual({ state: 'fulfilled', value: 'done' })
    expect(thrown).toEqual(errors)
    expect(terms.map(({ term }) => term.resigned)).toEqual(terms.map(() => 1))
    const pauses = works.slice(1).map((at, index) => at - (works[index] ?? 0))
    expect(pauses[0]).toBe(75)
    expect(pauses).toEqual(pauses.toSorted((one, other) => one - other))
    expect(pauses.at(-1)).toBe(3_750)
  })

  test('stops waiting for a work when it is abandoned', async () => {
    const { runtime, abort, abandoned, led } = begin(() => new Promise<void>(() => undefined))
    await runtime.advance(0)
    abort.abort(new Error('stop'))
    await runtime.advance(1_000)
    expect(led.now().state).toBe('pending')
    abandoned.abort(new Error('closed'))
    await runtime.advance(0)
    expect(led.now()).toEqual({ state: 'fulfilled', value: undefined })
    expect(runtime.pendingTimers).toBe(0)
  })

  test('aborts the work’s signal with the caller’s reason, lets it settle, resigns, and resolves', async () => {
    const reasons: unknown[] = []
    const { runtime, abort, led, last } = begin(async (term) => {
      await aborted(term)
      reasons.push(term.signal.reason)
      await new Promise<void>((resolve) => runtime.setTimer(500, resolve))
      return 'wound up'
    })
    await runtime.advance(0)
    const reason = new Error('stop')
    abort.abort(reason)
    await runtime.advance(400)
    expect(last().resigned).toBe(0)
    expect(led.now().state).toBe('pending')
    await runtime.advance(200)
    expect(reasons).toEqual([reason])
    expect(last().resigned).toBe(1)
    expect(led.now()).toEqual({ state: 'fulfilled', value: 'wound up' })
    expect(runtime.pendingTimers).toBe(0)
  })

  test('waits for a work that does not stop for 10 s, if the lease is shorter', async () => {
    const { runtime, abort, led, last } = begin(() => new Promise<void>(() => undefined))
    await runtime.advance(0)
    abort.abort(new Error('stop'))
    await runtime.advance(9_900)
    expect(led.now().state).toBe('pending')
    await runtime.advance(200)
    expect(led.now()).toEqual({ state: 'fulfilled', value: undefined })
    expect(last().resigned).toBe(1)
  })

  test('resolves when it is aborted while it campaigns, and rejects with what ends the campaign', async () => {
    const stopped = begin(aborted, (signal) => {
      return new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
    })
    await stopped.runtime.advance(0)
    stopped.abort.abort(new Error('stop'))
    await stopped.runtime.advance(0)
    expect(stopped.led.now()).toEqual({ state: 'fulfilled', value: undefined })
    const error = coordinationError('CONFIG', 'x', {})
    const refused = begin(aborted, () => Promise.reject(error))
    await refused.runtime.advance(0)
    expect(refused.led.now().error).toBe(error)
  })
})
