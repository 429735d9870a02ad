/** The differences between releases that are intended, each with its reason. */
import { type Draw, readsTopic, troublesOf } from './draw.js'
import type { Intended } from './judge.js'
import { stepMsOf } from './work.js'

const any = Number.POSITIVE_INFINITY
const has = (draw: Draw, trouble: Draw['trouble']): boolean => [draw.trouble, draw.secondTrouble].includes(trouble)
const handlesNoError = (draw: Draw): boolean => ['throws', 'retries', 'logs'].includes(draw.habit)
const hasFittedBatches = (draw: Draw): boolean => readsTopic(draw) && draw.maxMessages === 'default'

/** How often a loop can begin with small batches. Each replica of a deploy can get the work, and pass it on. */
function startsOf(draw: Draw): number {
  const troubles = [draw.trouble, draw.secondTrouble].filter((one) => one !== 'none' && one !== 'upstream-dies')
  return 1 + troubles.length + troublesOf(draw, 'deploy').length * (draw.replicas - 1)
}

/** The delay by so many small batches at each start. Each pays the part of a step that does not grow with its size. */
function smallBatches(draw: Draw, count: number) {
  const overheadMs = Math.max(stepMsOf(draw, 1), 2 * stepMsOf(draw, 1_000) - stepMsOf(draw, 2_000))
  const seconds = (count * startsOf(draw) * overheadMs) / 1_000
  return { finishS: seconds, delayS: seconds }
}

export const intended: readonly Intended[] = [
  {
    release: '3.0.0',
    reason: 'Each start of a loop begins with small batches, because a large one can fail or be cut off for ever.',
    allowance: (draw) => hasFittedBatches(draw) && { ...smallBatches(draw, 6), requestsPerS: 2 * draw.partitions },
  },
  {
    release: '3.0.0',
    reason:
      'A function that rests without its signal is unhealthy after a lost lease, while its shard moves on. Small batches also make it rest more often.',
    allowance: (draw) =>
      draw.signal === 'ignored' &&
      (draw.feature === 'shards' || hasFittedBatches(draw)) &&
      ['freeze', 'outage', 'silence'].some((kind) => troublesOf(draw, kind).length > 0) && { unhealthyS: draw.restS },
  },
  {
    release: '3.0.0',
    reason:
      'A program that does not handle an error fails sooner in a small batch, and so more often. It also commits what precedes the error, and skips nothing in silence.',
    allowance: (draw) =>
      hasFittedBatches(draw) &&
      handlesNoError(draw) &&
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
      'Behind a flaky API, trials and the steeper growth make more batches fail, which is logged. Without them, handlers stay up to 400 times slower.',
    allowance: (draw, older) =>
      hasFittedBatches(draw) &&
      has(draw, 'api:flaky') && { unhealthyS: any, finishS: older.finishS / 2, delayS: older.delayS / 2 },
  },
  {
    release: '3.1.0',
    reason:
      'A program that never gets past a refused record meets it sooner in longer batches. It then fails loudly, as on every release.',
    allowance: (draw) =>
      hasFittedBatches(draw) &&
      handlesNoError(draw) &&
      troublesOf(draw, 'refused').length > 0 && { finishS: any, delayS: any, errors: any, unhealthyS: any },
  },
  {
    release: '3.1.0',
    reason: 'A program that only logs the error of its API drops that batch, so it drops more in longer batches.',
    allowance: (draw) =>
      hasFittedBatches(draw) && draw.habit === 'logs' && troublesOf(draw, 'api').length > 0 && { lost: any },
  },
  {
    release: '3.1.0',
    reason: 'A handler whose times vary widely needs more trials until it has full batches.',
    allowance: (draw) =>
      hasFittedBatches(draw) && `${draw.cost} ${draw.secondCost}`.includes('parallel') && smallBatches(draw, 8),
  },
]
