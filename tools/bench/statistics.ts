/** Sums up samples, and tells a change from noise. */

export interface Summary {
  readonly min: number
  readonly median: number
  /** Null for fewer than 100 samples, whose 99th percentile would only be their maximum. */
  readonly p99: number | null
  readonly max: number
  readonly runs: number
}

/** The summary of at least one sample. */
export function summarise(samples: readonly number[]): Summary {
  const sorted = samples.toSorted((a, b) => a - b)
  const runs = sorted.length
  const p99 = runs < 100 ? null : quantile(sorted, 0.99)
  return { min: quantile(sorted, 0), median: quantile(sorted, 0.5), p99, max: quantile(sorted, 1), runs }
}

/** The smallest sample that at least `share` of all samples do not exceed (nearest rank). */
function quantile(sorted: readonly number[], share: number): number {
  const found = sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)]
  if (found === undefined) throw new RangeError('There are no samples to sum up')
  return found
}

export interface Interval {
  readonly low: number
  readonly high: number
}

/**
 * Where the centre of a symmetric distribution lies, with at least the given confidence, such as 0.99: the interval of Wilcoxon's signed-rank
 * test. Undefined if there are too few samples for that confidence.
 */
export function centreInterval(samples: readonly number[], confidence: number): Interval | undefined {
  const averages = samples.flatMap((first, index) => samples.slice(index).map((second) => (first + second) / 2))
  averages.sort((a, b) => a - b)
  const left = cutOff(samples.length, (1 - confidence) / 2)
  const [low, high] = [averages[left - 1], averages[averages.length - left]]
  return low === undefined || high === undefined ? undefined : { low, high }
}

/** How many values of the signed-rank statistic of `count` samples, from 0 on, have a joint probability of `chance` at most. */
function cutOff(count: number, chance: number): number {
  // ways[sum]: how many sets of the ranks 1 to `count` have that sum.
  const ways = [1, ...Array<number>((count * (count + 1)) / 2).fill(0)]
  for (let rank = 1; rank <= count; rank++) {
    for (let sum = ways.length - 1; sum >= rank; sum--) ways[sum] = (ways[sum] ?? 0) + (ways[sum - rank] ?? 0)
  }
  let total = 0
  return ways.findIndex((number) => {
    total += number
    return total > chance * 2 ** count
  })
}
