/** Work that is measured in CPU time, so that it is the same on a slow or busy machine. */

export interface WorkingPodTask {
  readonly brokers: readonly string[]
  readonly name: string
  readonly memberId: string
  /** How often the member measures its load. */
  readonly tickMs: number
}

/** A call waits, computes, and waits again. */
export interface Job {
  readonly waitMs: number
  readonly cpuMs: number
}

export function compute(cpuMs: number): void {
  const before = process.cpuUsage()
  for (let used = 0; used < cpuMs * 1_000; ) {
    const { user, system } = process.cpuUsage(before)
    used = user + system
  }
}
