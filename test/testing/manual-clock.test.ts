/** The clock that a test moves: what it does on the way, in which order, and where it stops. */
import { describe, expect, test } from 'vitest'
import { sleep } from '../../src/base/runtime.js'
import { ManualClock } from '../../src/testing/clock.js'

describe('advance', () => {
  test('does what falls due on the way, in order, each at its time, and nothing that is later', async () => {
    const clock = new ManualClock()
    const done: [string, number][] = []
    const set = (name: string, ms: number): unknown => clock.setTimer(ms, () => done.push([name, clock.monotonicNow()]))
    set('third', 30)
    set('first', 10)
    set('second', 10)
    set('later', 31)
    set('at once', 0)
    await clock.advance(30)
    expect(done).toEqual([
      ['at once', 0],
      ['first', 10],
      ['second', 10],
      ['third', 30],
    ])
    expect(clock.monotonicNow()).toBe(30)
    expect(clock.pendingTimers).toBe(1)
  })

  test('does what a timer sets, where that falls due too, and what waits for a timer before the next one', async () => {
    const clock = new ManualClock()
    const done: string[] = []
    clock.setTimer(10, () => {
      done.push('outer')
      clock.setTimer(0, () => done.push('inner, at once'))
      clock.setTimer(5, () => done.push('inner'))
      clock.setTimer(90, () => done.push('too late'))
    })
    clock.setTimer(12, () => done.push('between'))
    void sleep(clock, 10).then(() => done.push('who slept'))
    await clock.advance(50)
    expect(done).toEqual(['outer', 'who slept', 'inner, at once', 'between', 'inner'])
  })

  test('moves both clocks alike, and refuses to move them back', async () => {
    const clock = new ManualClock({ wallMs: 1_000 })
    await clock.advance(1.5)
    expect(clock.monotonicNow()).toBe(1.5)
    expect(clock.wallNow()).toBe(1_001.5)
    await expect(clock.advance(-1)).rejects.toThrow('A clock cannot be advanced by -1 ms: give 0 or more')
    await expect(clock.advance(Number.NaN)).rejects.toThrow('by NaN ms')
    expect(new ManualClock().wallNow()).toBe(Date.UTC(2026, 0, 1))
  })

  test('never goes back, where a `settle` in flight moved it further', async () => {
    const clock = new ManualClock()
    const settled = clock.settle(sleep(clock, 5_000))
    await clock.advance(1_000)
    await settled
    expect(clock.monotonicNow()).toBe(5_000)
  })

  test('runs no timer that was cancelled, also by another one of the same instant', async () => {
    const clock = new ManualClock()
    const done: string[] = []
    const second = clock.setTimer(10, () => done.push('second'))
    const first = clock.setTimer(5, () => {
      done.push('first')
      second.cancel()
    })
    await clock.advance(20)
    first.cancel()
    second.cancel()
    expect(done).toEqual(['first'])
    expect(clock.pendingTimers).toBe(0)
  })

  test('passes a rest that is too small to be added up', async () => {
    const clock = new ManualClock()
    await clock.advance(1_000_000_000)
    let isDone = false
    clock.setTimer(1e-9, () => {
      isDone = true
    })
    expect(isDone).toBe(false)
    await clock.advance(1)
    expect(isDone).toBe(true)
  })
})

describe('settle', () => {
  test('moves from one thing that is due to the next, until the task is done and no further', async () => {
    const clock = new ManualClock()
    clock.setTimer(5_000, () => {})
    const task = (async () => {
      await sleep(clock, 100)
      await sleep(clock, 200)
      return 'done'
    })()
    expect(await clock.settle(task)).toBe('done')
    expect(clock.monotonicNow()).toBe(300)
    expect(clock.pendingTimers).toBe(1)
  })

  test('takes no time for a task that needs none, and rejects as the task does', async () => {
    const clock = new ManualClock()
    expect(await clock.settle(Promise.resolve(7))).toBe(7)
    const failure = new Error('as it is')
    const failing = sleep(clock, 10).then(() => {
      throw failure
    })
    await expect(clock.settle(failing)).rejects.toBe(failure)
    expect(clock.monotonicNow()).toBe(10)
  })

  test('gives up on a task that waits for nothing, or for longer than it was given', async () => {
    const clock = new ManualClock()
    const never = new Promise(() => {})
    await expect(clock.settle(never)).rejects.toThrow('has not settled within 3600000 ms of this clock')
    expect(clock.monotonicNow()).toBe(0)
    await expect(clock.settle(sleep(clock, 500), { withinMs: 499 })).rejects.toThrow('within 499 ms')
    expect(
      await clock.settle(
        sleep(clock, 500).then(() => 'in time'),
        { withinMs: 500 },
      ),
    ).toBe('in time')
  })
})

describe('a process that stands still', () => {
  test('finds its timers overdue: they are called once it goes on, each at the late instant', async () => {
    const clock = new ManualClock()
    const calledAt: number[] = []
    for (const delayMs of [20, 10]) clock.setTimer(delayMs, () => calledAt.push(clock.monotonicNow()))
    clock.leap(60_000)
    expect(calledAt).toEqual([])
    await clock.advance(0)
    expect(calledAt).toEqual([60_000, 60_000])
  })

  test('a step of the wall clock moves no timer and not the monotonic clock', async () => {
    const clock = new ManualClock({ wallMs: 5_000 })
    let isCalled = false
    clock.setTimer(10, () => {
      isCalled = true
    })
    clock.stepWall(3_600_000)
    await clock.advance(9)
    expect([clock.monotonicNow(), clock.wallNow(), isCalled]).toEqual([9, 3_605_009, false])
    clock.stepWall(-7_200_000)
    await clock.advance(1)
    expect([clock.monotonicNow(), clock.wallNow(), isCalled]).toEqual([10, -3_594_990, true])
  })
})

test('the clock stops where a condition becomes true, and says so when it never does', async () => {
  const clock = new ManualClock()
  let calls = 0
  for (const delayMs of [10, 20, 30]) clock.setTimer(delayMs, () => (calls += 1))
  await clock.advanceUntil(() => calls === 2, 100)
  expect(clock.monotonicNow()).toBe(20)
  await expect(clock.advanceUntil(() => calls === 4, 100)).rejects.toThrow('within 100 ms')
})

describe('chance', () => {
  test('comes from the seed alone', () => {
    const draw = (seed: number): unknown => {
      const clock = new ManualClock({ seed })
      return [clock.random(), [...clock.randomBytes(8)], clock.random()]
    }
    expect(draw(1)).toEqual(draw(1))
    expect(draw(1)).not.toEqual(draw(2))
    const values = Array.from({ length: 1_000 }, (_, seed) => new ManualClock({ seed }).random())
    expect(values.every((value) => value >= 0 && value < 1)).toBe(true)
  })

  test('names processes apart', () => {
    const clock = new ManualClock()
    expect([clock.processName(), clock.processName()]).toEqual(['member-1', 'member-2'])
  })
})
