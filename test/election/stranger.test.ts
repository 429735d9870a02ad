import { describe, expect, it } from 'vitest'
import type { Lookup } from '../../src/election/lookup.js'
import type { StrangerMemory } from '../../src/election/stranger.js'
import { judgeStranger } from '../../src/election/stranger.js'
import { token } from './support.js'

interface Step {
  /** When the lookup is sent; it gets its response 2 ms later. */
  readonly at: number
  readonly idAndEpoch?: string
  readonly found?: boolean
  readonly lastErrorAt?: number
  readonly expected: readonly [verdict: 'bump' | 'wait', until: number]
}

const challengeAt = 10_000
const leaseMs = 30_000

function run(steps: readonly Step[]): void {
  let memory: StrangerMemory | undefined
  for (const step of steps) {
    const { producerId, producerEpoch } = token(step.idAndEpoch ?? '100:7')
    const respondedAt = step.at + 2
    const lookup: Lookup = {
      state: 'Empty',
      producerId,
      producerEpoch,
      found: step.found ?? true,
      sentAt: step.at,
      respondedAt,
    }
    const judgement = judgeStranger(memory, lookup, {
      now: respondedAt,
      lastErrorAt: step.lastErrorAt,
      challengeAt,
      leaseMs,
    })
    expect([judgement.verdict, judgement.until], `the look sent at ${step.at}`).toEqual(step.expected)
    memory = judgement.memory
  }
}

describe('judgeStranger', () => {
  it('bumps after the epoch stood for a second and is still there', () => {
    run([
      { at: 10_000, expected: ['wait', 11_002] },
      { at: 11_002, expected: ['wait', 11_004] },
      { at: 11_005, expected: ['bump', 11_007] },
    ])
  })

  it('counts no look that came sooner than a second, however many records asked for one', () => {
    run([
      { at: 10_000, expected: ['wait', 11_002] },
      { at: 10_300, expected: ['wait', 11_002] },
      { at: 11_001, expected: ['wait', 11_002] },
      { at: 11_002, expected: ['wait', 11_004] },
      { at: 11_005, expected: ['bump', 11_007] },
    ])
  })

  it('starts again when the epoch moved on', () => {
    run([
      { at: 10_000, expected: ['wait', 11_002] },
      { at: 11_002, idAndEpoch: '100:8', expected: ['wait', 12_004] },
      { at: 12_004, idAndEpoch: '100:8', expected: ['wait', 12_006] },
      { at: 12_007, idAndEpoch: '100:9', expected: ['wait', 13_009] },
    ])
  })

  it('starts again after an error of partition or coordinator: its owner could not write either', () => {
    run([
      { at: 10_000, expected: ['wait', 11_002] },
      { at: 11_002, lastErrorAt: 10_002, expected: ['wait', 12_004] },
      { at: 12_004, lastErrorAt: 10_002, expected: ['wait', 12_006] },
      { at: 12_007, lastErrorAt: 12_006, expected: ['wait', 13_009] },
    ])
  })

  it('is not disturbed by an error of before', () => {
    run([
      { at: 10_000, lastErrorAt: 9_000, expected: ['wait', 11_002] },
      { at: 11_002, lastErrorAt: 9_000, expected: ['wait', 11_004] },
      { at: 11_005, lastErrorAt: 9_000, expected: ['bump', 11_007] },
    ])
  })

  it('bumps anyway one lease length past the challenge time, against a port that bumps for ever without a lease', () => {
    const lookups = Array.from({ length: 30 }, (_, index): Step => {
      const at = 10_000 + index * 1000
      return { at, idAndEpoch: `100:${10 + index}`, expected: ['wait', Math.min(at + 1002, 40_002)] }
    })
    run([...lookups, { at: 40_000, idAndEpoch: '100:90', expected: ['bump', 40_002] }])
  })

  it('gives that length from the first stranger when the challenge time is long past', () => {
    run([
      { at: 500_000, idAndEpoch: '100:1', expected: ['wait', 501_002] },
      { at: 530_000, idAndEpoch: '100:2', expected: ['bump', 530_002] },
    ])
    run([
      { at: 500_000, idAndEpoch: '100:1', expected: ['wait', 501_002] },
      { at: 529_999, idAndEpoch: '100:2', expected: ['wait', 530_002] },
    ])
  })

  it('takes an unknown id for a producer id and epoch of its own', () => {
    run([
      { at: 10_000, found: false, expected: ['wait', 11_002] },
      { at: 11_002, found: false, expected: ['wait', 11_004] },
      { at: 11_005, found: true, idAndEpoch: '100:0', expected: ['wait', 12_007] },
    ])
  })
})

it('waits anew for a stranger with the same epoch of another producer id', () => {
  run([
    { at: 10_000, expected: ['wait', 11_002] },
    { at: 11_002, idAndEpoch: '200:7', expected: ['wait', 12_004] },
  ])
})
