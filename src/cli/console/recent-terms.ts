/** Counts the terms that each role began in the last five minutes. It reads the log, because a watch skips quick terms and has no past. */
import type { Runtime } from '../../base/runtime.js'
import type { LeadershipStatus } from '../../election/status.js'
import type { History, HistoryOf } from './histories.js'
import type { RoleRegistry } from './role-registry.js'

const recentMs = 300_000
/** Each reading takes a whole partition, so many roles take turns. */
const maxReadings = 10

export interface RecentTerms {
  /** Adds the terms of a reading to those of earlier ones, which compaction may have removed since. */
  take(role: string, history: History): void
  /** Renews the counts of these roles in the registry. Never rejects. */
  refresh(statuses: readonly LeadershipStatus[]): Promise<void>
}

export function recentTerms(registry: RoleRegistry, historyOf: HistoryOf, runtime: Runtime): RecentTerms {
  const isOld = (at: bigint | undefined): boolean => at !== undefined && runtime.wallNow() - Number(at) > recentMs
  // A vacant role has no token to compare. Once its members have left, it keeps its status until it is used again.
  const counted = new WeakSet<LeadershipStatus>()
  let waiting: LeadershipStatus[] = []
  let reading: Promise<void> | undefined

  function take(role: string, { terms, problem }: History): void {
    if (problem !== undefined) return
    const known = registry.view(role)?.recent
    const starts = new Map(known?.starts)
    // Without an exact start, the oldest term may be of any age.
    for (const one of terms) if (one.beganExact || one !== terms[0]) starts.set(one.token.toString(), one.beganAt)
    for (const [token, beganAt] of starts) if (isOld(beganAt)) starts.delete(token)
    registry.putRecent(role, { starts, readUpTo: terms.at(-1)?.token ?? known?.readUpTo })
  }

  async function read(statuses: readonly LeadershipStatus[]): Promise<void> {
    const due = statuses.filter(({ role, token, beganAt }) => {
      const known = registry.view(role)?.recent
      if (known !== undefined || isOld(beganAt)) take(role, { terms: [] })
      return token === undefined || !(isOld(beganAt) || known?.readUpTo?.equals(token))
    })
    if (waiting.length === 0) waiting = due.filter((status) => !counted.has(status))
    for (const status of waiting.splice(0, maxReadings)) {
      const history = await historyOf(status.role, registry.view(status.role)?.changedAt)
      take(status.role, history)
      if (history.problem === undefined) counted.add(status)
    }
  }

  function refresh(statuses: readonly LeadershipStatus[]): Promise<void> {
    reading ??= read(statuses).finally(() => {
      reading = undefined
    })
    return reading
  }

  return { take, refresh }
}
