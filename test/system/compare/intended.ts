/** The differences between releases that are intended, each with its reason. */
import { type Draw, readsTopic, troublesOf } from './draw.js'
import type { Intended } from './judge.js'
import { stepMsOf } from './work.js'

const hasFittedBatches = (draw: Draw): boolean => readsTopic(draw) && draw.maxMessages === 'default'

/** How often a loop can begin with small batches. Each replica of a deploy can get the work, and pass it on. */
function startsOf(draw: Draw): number {
  const troubles = [draw.trouble, draw.secondTrouble].filter((one) => one !== 'none' && one !== 'upstream-dies')
  return 1 + troubles.length + troublesOf(draw, 'deploy').length * (draw.replicas - 1)
}

/** The part of a large step's time that a smaller step would not save. */
const overheadS = (draw: Draw): number => Math.max(0, 2 * stepMsOf(draw, 1_000) - stepMsOf(draw, 2_000)) / 1_000
const has = (draw: Draw, ...troubles: string[]): boolean =>
  troubles.includes(draw.trouble) || troubles.includes(draw.secondTrouble)
const any = Number.POSITIVE_INFINITY

export const intended: readonly Intended[] = [
  {
    release: '3.0.0',
    reason: 'Each start of a loop begins with small batches, because a large one can fail or be cut off for ever.',
    allowance(draw) {
      const seconds = 6 * startsOf(draw) * overheadS(draw)
      return hasFittedBatches(draw) && { finishS: seconds, delayS: seconds, requestsPerS: 2 * draw.partitions }
    },
  },
  {
    release: '3.0.0',
    reason:
      'A program that throws at an error fails sooner in a small batch, and so more often. It also commits what precedes the error.',
    allowance: (draw) =>
      hasFittedBatches(draw) &&
      (draw.habit === 'throws' || draw.habit === 'retries') &&
      (troublesOf(draw, 'refused').length > 0 || has(draw, 'api:flaky')) && {
        errors: any,
        unhealthyS: any,
        requestsPerS: any,
      },
  },
  {
    release: '3.0.0',
    reason:
      'A checkpoint does not pass a write to a missing topic, because a program that only logs would lose every record. The writer stops loudly, and skipIf is the way out.',
    allowance: (draw) =>
      (draw.feature === 'poller' || draw.feature === 'listener') &&
      draw.habit === 'skips' &&
      has(draw, 'refused:topic') && { finishS: any, delayS: any, errors: any, unhealthyS: any, requestsPerS: any },
  },
  {
    release: '3.1.0',
    reason:
      'A trial of a longer batch fails more often behind a flaky API. Without trials, handlers stay up to 400 times slower.',
    allowance: (draw) => hasFittedBatches(draw) && has(draw, 'api:flaky') && { unhealthyS: 30 },
  },
]
