/** Notes the CPU time of each test file for `.ci/reporter.mjs`. It counts the file's child processes, but no shared broker. */
import { existsSync, readFileSync } from 'node:fs'
import { afterAll } from 'vitest'

const path = '/proc/self/stat'

/** The sum of `utime`, `stime`, `cutime` and `cstime`, which Linux counts in hundredths of a second. */
function cpuSeconds(): number {
  const stat = readFileSync(path, 'utf8')
  const times = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12, 16)
  return times.reduce((sum, ticks) => sum + Number(ticks), 0) / 100
}

if (existsSync(path)) {
  const before = cpuSeconds()
  // biome-ignore lint/correctness/noEmptyPattern: vitest reads the names of fixtures from this pattern
  afterAll(({}, file) => void Object.assign(file.meta, { cpuSeconds: cpuSeconds() - before }))
}
