/** The CPU time and the allocations of processes. */
import { readdirSync, readFileSync } from 'node:fs'
import { GCProfiler, getHeapStatistics } from 'node:v8'

const statOf = (pid: number): readonly number[] =>
  readFileSync(`/proc/${pid}/stat`, 'utf8')
    .replace(/^.*\) /s, '')
    .split(' ')
    .map(Number)

/** Linux counts the user and system time of a process in ticks of 10 ms. That of its ended children is included. */
export function cpuUsOf(pid: number): number {
  return statOf(pid)
    .slice(11, 15)
    .reduce((sum, ticks) => sum + ticks * 10_000, 0)
}

/** Of this process and of all that it has started, directly or not. */
export function cpuUsOfFamily(): number {
  const all = readdirSync('/proc')
    .map(Number)
    .flatMap((pid) => {
      try {
        return [{ pid, parent: statOf(pid)[1], us: cpuUsOf(pid) }]
      } catch {
        return []
      }
    })
  const below = (pid: number): number =>
    all.filter(({ parent }) => parent === pid).reduce((sum, one) => sum + one.us + below(one.pid), 0)
  return cpuUsOf(process.pid) + below(process.pid)
}

let profiler: GCProfiler | undefined
let freedBytes = 0

/** Rises by the bytes that this process allocates on its heap. Unlike CPU time, that does not depend on the machine's load. */
export function allocatedBytes(): number {
  for (const { beforeGC, afterGC } of profiler?.stop().statistics ?? [])
    freedBytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize
  profiler = new GCProfiler()
  profiler.start()
  return freedBytes + getHeapStatistics().used_heap_size
}
