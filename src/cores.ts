/** The cores that this process may use. Node tells whole cores only, and a container may be limited to half of one. */
import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'

/** Reads the limit of cgroup v2 or v1 anew each time, because a running pod can be resized. */
export function usableCores(cgroup = '/sys/fs/cgroup'): number {
  const read = (file: string): string | undefined => {
    try {
      return readFileSync(`${cgroup}/${file}`, 'latin1')
    } catch {
      return undefined
    }
  }
  const [quota, period] = read('cpu.max')?.split(' ') ?? [read('cpu/cpu.cfs_quota_us'), read('cpu/cpu.cfs_period_us')]
  const limit = Number(quota) / Number(period)
  return limit > 0 ? Math.min(limit, availableParallelism()) : availableParallelism()
}
