/** The soak's judge finds slow growth in made-up runs of 45 minutes, and takes neither a sawtooth nor a busy machine for it. */
import { describe, expect, test } from 'vitest'
import { seededRandom } from '../../../src/testing/seeded-random.js'
import { judge, type Sample } from './judge.js'
import { type Kind, kinds, ownTopics, roundMs } from './workload.js'

const seconds = 45 * 60
const rounds = (1_000 * seconds) / roundMs
const seeds = Array.from({ length: 8 }, (_, seed) => seed + 1)

interface Story {
  /** What each round adds for good. */
  readonly leak?: Partial<Record<'heap' | 'sockets' | 'bytes' | 'keys' | 'startBytes' | 'startMs', number>>
  /** By the share of the run that has passed. */
  readonly isBusy?: (share: number) => boolean
  readonly work?: (kind: Kind, share: number) => Sample['work'][Kind] | undefined
  readonly isHealthy?: boolean
}

function violationsOf(seed: number, { leak = {}, isBusy, work, isHealthy = true }: Story): readonly string[] {
  const random = seededRandom(seed)
  const period = 2 + 10 * random()
  const samples = Array.from({ length: rounds }, (_, round): Sample => {
    const share = (round + 1) / rounds
    const slowness = isBusy?.(share) ? 2 + 3 * random() : 1
    const pace = slowness > 1 ? 0.6 : 1
    const sawtooth = pace * (1 + (0.6 * (round % period)) / period + 0.1 * random())
    const leaked = (name: keyof typeof leak): number => round * (leak[name] ?? 0)
    const size = { bytes: 100_000 * sawtooth + leaked('bytes'), keys: 20 + 6 * random() + leaked('keys') }
    const steps = kinds.map((kind) => [kind, work?.(kind, share) ?? { done: 30 * pace, failed: slowness > 1 ? 1 : 0 }])
    return {
      seconds: share * seconds,
      holding: {
        // Code is compiled in the first minutes.
        heap: 9e6 + Math.min(round, 30) * 50_000 + 60_000 * random() * slowness + leaked('heap'),
        sockets: 8 + Math.floor(3 * random() + leaked('sockets')),
        timers: 30 + 10 * random(),
        listeners: 20,
      },
      start: {
        ms: (300 + 100 * random() + leaked('startMs')) * slowness,
        bytes: 200_000 * sawtooth + leaked('startBytes'),
        loadMs: (200 + 30 * random()) * slowness,
      },
      topics: Object.fromEntries(ownTopics.map((topic) => [topic, size])) as Sample['topics'],
      work: Object.fromEntries(steps),
      isHealthy,
    }
  })
  return judge(samples, seconds).violations
}

describe('is level', () => {
  test.each<[string, Story]>([
    ['a quiet machine', {}],
    ['a machine that is busy at times', { isBusy: (share) => Math.sin(60 * share) > 0 }],
    ['a machine that is busy in the whole third quarter', { isBusy: (share) => share > 0.5 && share <= 0.75 }],
    ['a machine that is busy in the whole fourth quarter', { isBusy: (share) => share > 0.75 }],
  ])('the sawtooth on %s', (_name, story) => {
    expect(seeds.flatMap((seed) => violationsOf(seed, story))).toEqual([])
  })
})

describe('has grown', () => {
  const ofTopics = (unit: string): string[] => ownTopics.map((topic) => `${topic} topic, ${unit}`)
  test.each<[NonNullable<Story['leak']>, string[]]>([
    [{ heap: 2_500 }, ['heap, bytes']],
    [{ sockets: 0.2 }, ['sockets']],
    [{ bytes: 2_500 }, ofTopics('bytes')],
    [{ keys: 0.75 }, ofTopics('keys')],
    [{ startBytes: 5_000 }, ['start, bytes read']],
    [{ startMs: 100 }, ['start, ms']],
  ])('%o for each pod', (leak, names) => {
    for (const seed of seeds) expect(violationsOf(seed, { leak })).toEqual(names.map((name) => `${name}: has grown`))
  })

  test('a key for each pod, on a machine that is busy at times', () => {
    const story = { leak: { keys: 1 }, isBusy: (share: number) => Math.sin(60 * share) > 0 }
    for (const seed of seeds) expect(violationsOf(seed, story)).toContain('fleet topic, keys: has grown')
  })
})

test('a kind of work that has stopped or often fails, or a lasting problem of health, fails a level run', () => {
  const stopped: Story['work'] = (kind, share) => (kind === 'jobs' && share > 0.8 ? { done: 0, failed: 0 } : undefined)
  expect(violationsOf(1, { work: stopped })).toEqual(['jobs: no work in most rounds of the fourth quarter'])
  const failing: Story['work'] = (kind, share) => (kind === 'ids' && share > 0.75 ? { done: 30, failed: 5 } : undefined)
  expect(violationsOf(1, { work: failing })).toEqual(['ids: 225 of 1575 steps failed in the fourth quarter'])
  expect(violationsOf(1, { isHealthy: false })).toHaveLength(2)
})

test('a run without enough samples has no verdict', () => {
  expect(() => judge([], seconds)).toThrow('run longer')
})
