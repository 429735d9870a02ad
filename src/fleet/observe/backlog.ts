/** Implements `Fleet.backlog`: adds up what the live members have published about their messages. */
import { type DueEntity, type MessageReport, mostDueOf } from '../../format/fleet/message-report.js'
import type { MemberStatus } from './status.js'

/** The result of `Fleet.backlog`. */
export interface Backlog extends MessageReport {
  /** About how many of the pending messages are due, including those behind a failing one. */
  readonly due: number
  /** The five entities with the most due messages, among those that have at least 100. */
  readonly mostDue: readonly DueEntity[]
  /** The number of entities that wait by the retry policy or by `turn.postpone`. */
  readonly paused: number
  /** False if some partition was not counted, because it has no live owner or its owner has not reported on it yet. */
  readonly isComplete: boolean
}

/** `partitionCount` is undefined if no member takes partitions. */
export function backlogOf(members: readonly MemberStatus[], partitionCount: number | undefined): Backlog {
  const alive = members.filter(({ state }) => state === 'live' || state === 'draining')
  const reports = alive.flatMap(({ messages }) => messages ?? [])
  // A report may be older than a move.
  const partitions = alive.reduce(
    (sum, { partitions: owned = 0, messages }) => sum + Math.min(owned, messages?.partitions ?? 0),
    0,
  )
  const pausedEntities = reports.flatMap((report) => report.pausedEntities ?? [])
  return {
    pending: reports.reduce((sum, { pending }) => sum + pending, 0),
    overdueMs: reports.reduce((most, { overdueMs }) => Math.max(most, overdueMs), 0),
    lagMs: reports.reduce((most, { lagMs }) => Math.max(most, lagMs), 0),
    stuck: reports.reduce((sum, { stuck }) => sum + stuck, 0),
    stuckMessages: reports.flatMap(({ stuckMessages }) => stuckMessages),
    stopped: reports.reduce((sum, { stopped }) => sum + stopped, 0),
    due: reports.reduce((sum, { due = 0 }) => sum + due, 0),
    mostDue: mostDueOf(reports.flatMap(({ mostDue = [] }) => mostDue)),
    paused: reports.reduce((sum, { paused = 0 }) => sum + paused, 0),
    ...(pausedEntities.length > 0 && { pausedEntities }),
    partitions,
    isComplete: partitions === partitionCount,
  }
}
