/**
 * Counts the terms that each role began in the last five minutes. It reads the log, because a watch skips quick terms
 * and has no past.
 */
import type { Runtime } from '../../base/runtime.js'
import type { LeadershipStatus } from '../../election/status.js'
import type { Role } from '../../format/names.js'
import type { History } from './histories.js'
import type { RoleRegistry } from './role-registry.js'
import type { TermLog } from './term-log.js'

const recentMs = 300_000
/** Each reading takes a whole partition, so many partitions are read over several rounds. */
const maxReadings = 10
const longestReadMs = 30_000
/** A role without a change is read again after this time, if the log did not have the term of its status. */
const readAgainMs = 30_000

interface Reading {
  readonly status: LeadershipStatus
  readonly changedAt: number | undefined
  /** Monotonic ms. */
  readonly at: number
}

export interface RecentTerms {
  /** Adds the terms of a reading to those of earlier ones, which compaction may have removed since. */
  take(role: string, history: History): void
  /** Renews the counts of these roles in the registry. Never rejects. */
  refresh(statuses: readonly LeadershipStatus[]): Promise<void>
}

export function recentTerms(registry: RoleRegistry, log: TermLog, runtime: Runtime, signal: AbortSignal): RecentTerms {
  const isOld = (at: bigint | undefined): boolean => at !== undefined && runtime.wallNow() - Number(at) > recentMs
  const options = { signal, timeoutMs: longestReadMs }
  const lastReadings = new Map<string, Reading>()
  /** The roles whose counts are outdated, the longest waiting first. */
  const waiting = new Set<Role>()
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

  function isDue(status: LeadershipStatus): boolean {
    const { role, token, beganAt } = status
    const view = registry.view(role)
    if (token !== undefined && (isOld(beganAt) || view?.recent?.readUpTo?.equals(token))) return false
    const last = lastReadings.get(role)
    if (last === undefined || last.changedAt !== view?.changedAt) return true
    // A vacant role has no token to compare. Once its members have left, it keeps its status until it is used again.
    return last.status !== status && runtime.monotonicNow() - last.at >= readAgainMs
  }

  /** The roles that change hands most alternate with those that have waited longest, so neither kind starves. */
  function inRotation(): readonly Role[] {
    const oldest = [...waiting]
    const busiest = oldest.toSorted((a, b) => registry.terms(b).length - registry.terms(a).length)
    return [...new Set(busiest.flatMap((role, index) => [role, oldest[index] ?? role]))]
  }

  async function count(group: readonly Role[]): Promise<void> {
    const at = runtime.monotonicNow()
    // A change during the reading must leave the role due.
    const before = new Map(group.map((role) => [role, registry.view(role)]))
    for (const role of group) waiting.delete(role)
    for (const [role, terms] of await log.read(group, options).catch(() => [])) {
      take(role, { terms })
      const view = before.get(role)
      if (view !== undefined) lastReadings.set(role, { status: view.status, changedAt: view.changedAt, at })
    }
  }

  async function read(statuses: readonly LeadershipStatus[]): Promise<void> {
    for (const role of lastReadings.keys()) if (registry.view(role) === undefined) lastReadings.delete(role)
    for (const { role, beganAt } of statuses) {
      if (registry.view(role)?.recent !== undefined || isOld(beganAt)) take(role, { terms: [] })
    }
    const due = new Set(statuses.filter(isDue).map(({ role }) => role))
    for (const role of waiting) if (!due.has(role)) waiting.delete(role)
    for (const role of due) waiting.add(role)
    if (waiting.size === 0) return
    const groups = await log.groupsOf(inRotation(), options).catch(() => [])
    for (const group of groups.slice(0, maxReadings)) await count(group)
  }

  function refresh(statuses: readonly LeadershipStatus[]): Promise<void> {
    reading ??= read(statuses).finally(() => {
      reading = undefined
    })
    return reading
  }

  return { take, refresh }
}
