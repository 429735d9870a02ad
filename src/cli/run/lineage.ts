/**
 * Finds the processes that the command of `run` has started. Pure.
 *
 * The kernel forgets who started a process once its parent has ended. So such an orphan is known from an earlier look,
 * or by the command's variables. A process title overwrites those, and pre-forking servers often set one.
 */
import { groupBy } from '../../base/maps.js'

export interface ProcessRow {
  /** The pid and the start time. The system reuses pids. */
  readonly id: string
  readonly pid: number
  readonly parent: number
  readonly group: number
  readonly session: number
  /** The program's name, as far as the system keeps it. */
  readonly name: string
  /** In ms, on a clock of the system's choice. */
  readonly startedAt: number
  readonly catchesSigterm: boolean
  readonly ignoresHup: boolean
}

/** The processes that ran at one look. */
export interface ProcessTable {
  readonly rows: readonly ProcessRow[]
  /** The processes that have ended, and that their parents have not reaped yet. */
  readonly zombies?: readonly ProcessRow[]
  /** The process that has looked. */
  readonly ownPid: number
  /** Whether the process was started with the `MANDATE_*` values of the command. */
  hasCommandVariables(pid: number): boolean
  /** False if the process has cleared its variables, or has overwritten them with a title. */
  hasVariables(pid: number): boolean
}

/** The command's processes, as far as `run` knows them. The optional fields are absent until it has looked. */
export interface Lineage {
  /** The POSIX session and the process group of `run`. */
  readonly session: number
  readonly group: number
  readonly leadsGroup: boolean
  readonly commandId?: string | undefined
  /** No process of the command has an earlier `startedAt`. */
  readonly since?: number | undefined
  /** The ids of the command and its descendants at the last look, with daemons and orphans. */
  readonly seen?: readonly string[]
  /** Those of them that had lost their parent while the command still ran. */
  readonly freed?: readonly string[] | undefined
  /** Further sessions whose leader is no daemon: it is the command itself, or a child of one of `userSwitches`. */
  readonly innerSessions?: readonly number[]
}

/** These programs give their child a session of its own, and wait for that child. */
const userSwitches = ['su', 'runuser', 'sudo']

/** A program that becomes a daemon exits just after it has forked. */
const daemonizesWithinMs = 1_000

/** The lineage without the processes that have gone, and with those that have come. */
export function trace<Known extends Lineage>(lineage: Known, table: ProcessTable): Known {
  const { rows, hasCommandVariables } = table
  const { commandId, since = 0 } = lineage
  const known = new Set([commandId, ...(lineage.seen ?? [])])
  const isOrphan = orphanTest(table)
  const roots = rows.filter(
    (row) => known.has(row.id) || (row.startedAt >= since && isOrphan(row) && hasCommandVariables(row.pid)),
  )
  const sessions = innerSessionsOf(lineage, withDescendants(roots, rows), table)
  const members = rows.filter(({ session }) => sessions.has(session))
  const seen = [...withDescendants([...roots, ...members], rows).values()]
  const isRunning = seen.some(({ id }) => id === commandId)
  const freed = isRunning
    ? seen.filter((row) => row.id !== commandId && isOrphan(row)).map(({ id }) => id)
    : lineage.freed
  return { ...lineage, seen: seen.map(({ id }) => id), freed, innerSessions: [...sessions] }
}

/** `own` are the processes that are known to be the command's, by pid, with each parent before its children. */
function innerSessionsOf(
  { session: ofRun, commandId = '', innerSessions = [] }: Lineage,
  own: ReadonlyMap<number, ProcessRow>,
  { rows, zombies = [] }: ProcessTable,
): ReadonlySet<number> {
  // Once a session is empty, a stranger may get its number, and is then its leader.
  const isKept = (session: number): boolean => {
    const members = rows.filter((row) => row.session === session)
    if (members.some(({ pid }) => own.has(pid))) return true
    return session !== pidOf(commandId) && members.length > 0 && members.every(({ pid }) => pid !== session)
  }
  const sessions = new Set(innerSessions.filter(isKept))
  // At Ctrl-C, `su` kills its child before any look, but leaves it a zombie for two seconds.
  for (const { id, pid, parent, session } of [...own.values(), ...zombies]) {
    const above = own.get(parent)
    const isBelowSwitch =
      above !== undefined &&
      userSwitches.includes(above.name) &&
      (above.session === ofRun || sessions.has(above.session))
    if (session === pid && (id === commandId || isBelowSwitch)) sessions.add(session)
  }
  return sessions
}

export function pidOf(id: string): number {
  return Number.parseInt(id, 10)
}

/** A process that has begun a session of its own, as by `setsid`, means to outlive its parent. */
export function isDaemon({ pid, session }: ProcessRow, { innerSessions = [] }: Lineage): boolean {
  return session === pid && !innerSessions.includes(session)
}

/** The command's processes whose parent has ended, outside the sessions of daemons. `lineage` is that of this table. */
export function orphansOf(lineage: Lineage, table: ProcessTable): readonly ProcessRow[] {
  const seen = new Set(lineage.seen)
  const sessions = [lineage.session, ...(lineage.innerSessions ?? [])]
  const isOrphan = orphanTest(table)
  // `ps` does not tell the session, but a process group lies within one.
  const isNear = ({ session, group }: ProcessRow): boolean => sessions.includes(session) || group === lineage.group
  return table.rows.filter((row) => seen.has(row.id) && isOrphan(row) && isNear(row))
}

/**
 * The processes that a warning names: those of the command, and two kinds of orphans that probably are. One has
 * appeared in the process group that `run` leads. The other is a daemon without variables that began just before the
 * command's end, as nginx does. Neither is sure enough for a signal. `lineage` is that of this table.
 */
export function leftovers(
  lineage: Lineage,
  table: ProcessTable,
  ranForMs: number = Number.POSITIVE_INFINITY,
): readonly ProcessRow[] {
  const { rows, ownPid, hasVariables } = table
  const { since = Number.POSITIVE_INFINITY, group, leadsGroup } = lineage
  const seen = new Set(lineage.seen)
  const isOrphan = orphanTest(table)
  const isInGroup = (row: ProcessRow): boolean => leadsGroup && row.group === group && row.parent !== ownPid
  const isLastDaemon = (row: ProcessRow): boolean =>
    isDaemon(row, lineage) && row.startedAt >= since + ranForMs - daemonizesWithinMs && !hasVariables(row.pid)
  const isProbable = (row: ProcessRow): boolean =>
    row.startedAt >= since && isOrphan(row) && (isInGroup(row) || isLastDaemon(row))
  const roots = rows.filter((row) => seen.has(row.id) || isProbable(row))
  return [...withDescendants(roots, rows).values()]
}

/** By pid. `rows` are the processes that may be added. */
export function withDescendants(
  roots: readonly ProcessRow[],
  rows: readonly ProcessRow[],
): ReadonlyMap<number, ProcessRow> {
  const children = groupBy(rows, ({ parent }) => parent)
  const found = new Map(roots.map((row) => [row.pid, row]))
  for (const pid of found.keys()) for (const child of children.get(pid) ?? []) found.set(child.pid, child)
  return found
}

/** The kernel gives a process whose parent has ended to process 1, or to an ancestor of `run`. */
function orphanTest({ rows, ownPid }: ProcessTable): (row: ProcessRow) => boolean {
  const parents = new Map(rows.map(({ pid, parent }) => [pid, parent]))
  const ancestors = new Set([1, ownPid])
  // The iteration reaches the entries that it adds.
  for (const pid of ancestors) ancestors.add(parents.get(pid) ?? 1)
  return ({ pid, parent }) => !ancestors.has(pid) && (ancestors.has(parent) || !parents.has(parent))
}
