/** The size and the use of this process's JavaScript heap, without its young generation, where no data stays. */
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8'
import { resourceLimits } from 'node:worker_threads'

const mebibyte = 1024 * 1024

/**
 * The size at which the process dies. V8's own figure includes the young generation, which is small beside a default
 * heap. But it has 192 MiB on Node.js 24 whatever `--max-old-space-size` says, and only the flags reveal that.
 */
export function heapLimitBytes(): number {
  const flags = `${process.env.NODE_OPTIONS} ${process.execArgv.join(' ')}`.replaceAll('_', '-')
  const flag = (space: string): number =>
    Number([...flags.matchAll(new RegExp(`-max-${space}-space-size=(\\d+)`, 'g'))].at(-1)?.[1])
  const limit = getHeapStatistics().heap_size_limit
  const old = mebibyte * (flag('old') || resourceLimits.maxOldGenerationSizeMb || 0)
  const young = 'bun' in process.versions ? 0 : 3 * mebibyte * (flag('semi') || 0)
  // The flag may not be in effect: Bun ignores it, and a program can set NODE_OPTIONS after its start.
  return old > 0 ? Math.min(old, limit) : limit - (young < limit ? young : 0)
}

/** Garbage counts as used. On Bun, the call takes tens of milliseconds. */
export function freeHeapBytes(): number {
  const spaces = getHeapSpaceStatistics().filter(({ space_name: name }) => !name.startsWith('new_'))
  return spaces.reduce((free, space) => free - space.space_used_size, heapLimitBytes())
}
