/**
 * The size and the use of this process's JavaScript heap, without its young generation, where no data stays.
 *
 * Bun's heap has no limit, and each call of its `node:v8` walks the whole heap. So half of the memory stands for it.
 */
import { totalmem } from 'node:os'
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8'
import { resourceLimits } from 'node:worker_threads'

const mebibyte = 1024 * 1024
const isBun = 'bun' in process.versions

/**
 * The size at which the process dies. V8's own figure includes the young generation, which is small beside a default
 * heap. But it has 192 MiB on Node.js 24 whatever `--max-old-space-size` says, and only the flags reveal that.
 */
export function heapLimitBytes(): number {
  if (isBun) return Math.min(totalmem(), process.constrainedMemory() || totalmem()) / 2
  const flags = `${process.env.NODE_OPTIONS} ${process.execArgv.join(' ')}`.replaceAll('_', '-')
  const flag = (space: string): number =>
    Number([...flags.matchAll(new RegExp(`-max-${space}-space-size=(\\d+)`, 'g'))].at(-1)?.[1] ?? 0)
  const limit = getHeapStatistics().heap_size_limit
  const old = mebibyte * (flag('old') || resourceLimits.maxOldGenerationSizeMb || 0)
  const young = 3 * mebibyte * flag('semi')
  // A flag may not be in effect, because a program can set NODE_OPTIONS after its start.
  return old > 0 ? Math.min(old, limit) : limit - (young < limit ? young : 0)
}

/** It includes garbage, and the gaps in the pages of the heap, because the limit counts those too. */
export function usedHeapBytes(): number {
  if (isBun) return process.memoryUsage().heapUsed
  const spaces = getHeapSpaceStatistics().filter(({ space_name: name }) => !name.startsWith('new_'))
  return spaces.reduce((sum, space) => sum + space.space_size, 0)
}
