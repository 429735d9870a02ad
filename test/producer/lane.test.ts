/** The one lane: one job at a time, urgent ones first, and nobody waits for ever. */

import { describe, expect, test } from 'vitest'
import { nextLoopIteration } from '../../src/base/runtime.js'
import type { Job } from '../../src/producer/lane.js'
import { Lane } from '../../src/producer/lane.js'

function begin() {
  const log: string[] = []
  const urgent: Job[] = []
  const lane = new Lane(() => urgent.shift())
  const finish = new Map<string, () => void>()
  const job = (name: string): Job => ({
    run: async () => {
      log.push(`${name} begins`)
      await new Promise<void>((resolve) => finish.set(name, resolve))
      log.push(`${name} ends`)
    },
    refuse: (error) => log.push(`${name} refused: ${String(error)}`),
  })
  return { lane, log, urgent, job, end: (name: string) => finish.get(name)?.() }
}

describe('a lane', () => {
  test('runs one job at a time, in order', async () => {
    const { lane, log, job, end } = begin()
    lane.add(job('a'))
    lane.add(job('b'))
    await nextLoopIteration()
    expect(log).toEqual(['a begins'])
    end('a')
    await nextLoopIteration()
    expect(log).toEqual(['a begins', 'a ends', 'b begins'])
    end('b')
    await nextLoopIteration()
    expect(log.at(-1)).toBe('b ends')
  })

  test('lets an urgent job go before those that wait, never into the one in flight', async () => {
    const { lane, log, urgent, job, end } = begin()
    lane.add(job('a'))
    lane.add(job('b'))
    await nextLoopIteration()
    urgent.push(job('renewal'))
    lane.wake()
    await nextLoopIteration()
    expect(log).toEqual(['a begins'])
    end('a')
    await nextLoopIteration()
    expect(log.at(-1)).toBe('renewal begins')
    end('renewal')
    await nextLoopIteration()
    expect(log.at(-1)).toBe('b begins')
  })

  test('lets a job that waits go after each urgent one, however many are due', async () => {
    const { lane, log, urgent, job, end } = begin()
    urgent.push(job('first renewal'), job('second renewal'), job('third renewal'))
    lane.add(job('a'))
    for (const name of ['first renewal', 'a', 'second renewal']) {
      await nextLoopIteration()
      expect(log.at(-1)).toBe(`${name} begins`)
      end(name)
    }
    await nextLoopIteration()
    // With nobody waiting, urgent ones follow each other.
    expect(log.at(-1)).toBe('third renewal begins')
  })

  test('wakes for an urgent job when idle', async () => {
    const { lane, log, urgent, job } = begin()
    urgent.push(job('renewal'))
    lane.wake()
    await nextLoopIteration()
    expect(log).toEqual(['renewal begins'])
  })

  test('misses no job that comes in the tick in which it goes idle', async () => {
    const { lane, log, job, end } = begin()
    lane.add({
      run: () => Promise.resolve(),
      refuse: () => undefined,
    })
    const drained = lane.drained().then(() => lane.add(job('late')))
    await nextLoopIteration()
    await drained
    expect(log).toEqual(['late begins'])
    end('late')
    await nextLoopIteration()
    lane.add(job('later'))
    await nextLoopIteration()
    expect(log.at(-1)).toBe('later begins')
  })

  test('shows the last job that has not begun', async () => {
    const { lane, job } = begin()
    expect(lane.last).toBeUndefined()
    const [a, b] = [job('a'), job('b')]
    lane.add(a)
    lane.add(b)
    expect(lane.last).toBe(b)
    await nextLoopIteration()
    expect(lane.last).toBe(b)
  })

  test('is drained when nothing is in flight or waiting', async () => {
    const { lane, job, end } = begin()
    await lane.drained()
    lane.add(job('a'))
    lane.add(job('b'))
    let drained = 0
    for (let count = 0; count < 2; count++) {
      void lane.drained().then(() => {
        drained += 1
      })
    }
    await nextLoopIteration()
    end('a')
    await nextLoopIteration()
    expect(drained).toBe(0)
    end('b')
    await nextLoopIteration()
    expect(drained).toBe(2)
  })

  test('that was stopped refuses who waits and who comes, with the first reason, asks for nothing urgent, and lets the one in flight end', async () => {
    const { lane, log, urgent, job, end } = begin()
    lane.add(job('a'))
    lane.add(job('b'))
    await nextLoopIteration()
    urgent.push(job('renewal'))
    lane.stop('lost')
    lane.stop('again')
    lane.add(job('c'))
    lane.wake()
    expect(log).toEqual(['a begins', 'b refused: lost', 'c refused: lost'])
    end('a')
    await nextLoopIteration()
    expect(log).toEqual(['a begins', 'b refused: lost', 'c refused: lost', 'a ends'])
    await lane.drained()
  })
})

test('an unfinished job runs again after an urgent one and before the others, until the lane is stopped', async () => {
  const { lane, log, urgent, job, end } = begin()
  lane.add({ ...job('long'), isDone: false })
  lane.add(job('next'))
  await nextLoopIteration()
  urgent.push(job('renewal'))
  for (const name of ['long', 'renewal']) {
    end(name)
    await nextLoopIteration()
  }
  lane.stop('lost')
  end('long')
  await nextLoopIteration()
  expect(log.filter((line) => !line.endsWith('ends'))).toEqual([
    'long begins',
    'renewal begins',
    'long begins',
    'next refused: lost',
    'long refused: lost',
  ])
})

test('a lane that holds a job back is drained by its stop', async () => {
  const { log, job } = begin()
  const lane = new Lane(
    () => undefined,
    () => true,
  )
  lane.add(job('held'))
  await nextLoopIteration()
  void lane.drained().then(() => log.push('drained'))
  lane.stop('lost')
  await nextLoopIteration()
  expect(log).toEqual(['held refused: lost', 'drained'])
})
