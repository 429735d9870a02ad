/** The size and the use of this process's JavaScript heap. */
import { getHeapStatistics } from 'node:v8'

export function heapLimitBytes(): number {
  return getHeapStatistics().heap_size_limit
}

/** From 0 to 1. It includes garbage, so it may only tighten a bound whose own count is already high. */
export function usedHeapShare(): number {
  const { used_heap_size: used, heap_size_limit: limit } = getHeapStatistics()
  return used / limit
}
