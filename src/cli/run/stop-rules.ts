/**
 * Decides which processes belong to the command of `run`, and which signal each gets when the command is stopped. Pure.
 *
 * The command shares the process group of `run`, so that it keeps the terminal. A signal to that group could reach
 * other programs. So the rules follow the links from parent to child, and name each process by its pid and start time.
 */
import { groupBy } from '../../base/maps.js'

export interface ProcessRow {
  /** The pid and the start time. The system reuses pids. */
  readonly id: string
  readonly pid: number
  readonly parent: number
  readonly group: number
  readonly session: number
  readonly catchesTerm: boolean
}

/** The processes that ran at one look. */
export interface ProcessTable {
  readonly rows: readonly ProcessRow[]
  /** The process that has looked. */
  readonly ownPid: number
  /** Whether the process was started with the `MANDATE_*` values of the command. */
  isMarked(pid: number): boolean
}

/**
 * When a process gets TERM, once its parent has gone. `late` is at half the grace: the process may have had a signal
 * already, and many programs cut their cleanup short at a second one.
 */
type TermTime = 'soon' | 'late' | 'sent'

export interface Relative extends Pick<ProcessRow, 'id' | 'pid' | 'parent' | 'group'> {
  readonly term: TermTime
}

/** The command and its descendants, as of the last look. */
export interface Family {
  /** The POSIX session and the process group of `run`. */
  readonly session: number
  readonly group: number
  readonly commandId?: string | undefined
  readonly relatives: readonly Relative[]
  /** The ids of the orphans from before the stop, and of their descendants. Absent until the first look. */
  readonly spared?: readonly string[]
}

/** Instants on one clock. */
export interface StopTimes {
  readonly lateAt: number
  readonly killAt: number
}

export interface Sending {
  readonly pid: number
  readonly signal: 'SIGTERM' | 'SIGKILL'
}

/** The family without the processes that have gone, and with those that have come. */
export function follow(family: Family, table: ProcessTable): Family {
  const { rows } = table
  const known = new Map(family.relatives.map(({ id, term }) => [id, term]))
  const staying = rows.filter((row) => row.id === family.commandId || (known.has(row.id) && !isDaemon(row)))
  const orphans = markedOrphans(family, table).filter(({ id }) => id !== family.commandId && !known.has(id))
  // The command has set earlier orphans free on purpose. If it has gone already, they may be its workers.
  const sparedIds = new Set(family.spared ?? (staying.length > 0 ? orphans.map(({ id }) => id) : []))
  const adopted = new Set(orphans.filter(({ id }) => !sparedIds.has(id)))
  const found = withDescendants([...staying, ...adopted], rows)
  const relatives = [...found.values()].map((row): Relative => {
    const { id, pid, parent, group } = row
    const before = known.get(id) ?? 'soon'
    // A parent with a handler may pass TERM on. The parent of an adopted orphan is unknown, and may have done so too.
    const mayHaveHadIt = adopted.has(row) || found.get(parent)?.catchesTerm === true
    return { id, pid, parent, group, term: before === 'soon' && mayHaveHadIt ? 'late' : before }
  })
  const stillSpared = rows.filter(({ id }) => sparedIds.has(id))
  return { ...family, relatives, spared: [...withDescendants(stillSpared, rows).values()].map(({ id }) => id) }
}

/** The family that `run` has seen just before it sends `signal` to the command. */
export function beforeOwnSignal(family: Family, table: ProcessTable, signal: NodeJS.Signals): Family {
  const getsTerm = ({ id }: Relative): boolean => signal === 'SIGTERM' && id === family.commandId
  return withTerms(follow(family, table), (relative) => (getsTerm(relative) ? 'sent' : relative.term))
}

/** The family after the whole group has had `signal`. It has ended parents before any look, so no orphan is spared. */
export function afterGroupSignal(family: Family, table: ProcessTable, signal: NodeJS.Signals): Family {
  // A process in another group has had the signal from systemd, but not from `kill` or a terminal.
  const hadTerm = ({ group, term }: Relative): boolean =>
    term === 'sent' || (signal === 'SIGTERM' && group === family.group)
  return withTerms(follow({ ...family, spared: [] }, table), (relative) => (hadTerm(relative) ? 'sent' : 'late'))
}

/** The signals that are due, and the family once they are sent. A parent stops its children in its own order. */
export function dueSignals(
  family: Family,
  { lateAt, killAt }: StopTimes,
  now: number,
): { readonly sendings: readonly Sending[]; readonly family: Family } {
  const { relatives } = family
  if (now >= killAt) return { sendings: relatives.map(({ pid }) => ({ pid, signal: 'SIGKILL' })), family }
  const pids = new Set(relatives.map(({ pid }) => pid))
  const isDue = ({ parent, term }: Relative): boolean =>
    !pids.has(parent) && (term === 'soon' || (term === 'late' && now >= lateAt))
  return {
    sendings: relatives.filter(isDue).map(({ pid }) => ({ pid, signal: 'SIGTERM' })),
    family: withTerms(family, (relative) => (isDue(relative) ? 'sent' : relative.term)),
  }
}

/** The times of a stop whose grace begins now. Of two stops, the earlier times count. */
export function stopTimes(earlier: StopTimes | undefined, now: number, graceMs: number): StopTimes {
  return {
    lateAt: Math.min(now + graceMs / 2, earlier?.lateAt ?? Number.POSITIVE_INFINITY),
    killAt: Math.min(now + graceMs, earlier?.killAt ?? Number.POSITIVE_INFINITY),
  }
}

function withTerms(family: Family, termOf: (relative: Relative) => TermTime): Family {
  return { ...family, relatives: family.relatives.map((relative) => ({ ...relative, term: termOf(relative) })) }
}

/** A process that has begun a session of its own, as by `setsid`, means to outlive its parent. */
function isDaemon({ pid, session }: ProcessRow): boolean {
  return session === pid
}

/** The command's processes whose parent has ended. The kernel gives them to process 1, or to an ancestor of `run`. */
function markedOrphans({ session }: Family, { rows, ownPid, isMarked }: ProcessTable): readonly ProcessRow[] {
  const parents = new Map(rows.map(({ pid, parent }) => [pid, parent]))
  const ancestors = new Set([1, ownPid])
  // The iteration reaches the entries that it adds.
  for (const pid of ancestors) ancestors.add(parents.get(pid) ?? 1)
  const isOrphan = ({ pid, parent }: ProcessRow): boolean =>
    !ancestors.has(pid) && (ancestors.has(parent) || !parents.has(parent))
  return rows.filter((row) => row.session === session && isOrphan(row) && isMarked(row.pid))
}

/** By pid. Leaves out each daemon below the roots, with its descendants. */
function withDescendants(roots: readonly ProcessRow[], rows: readonly ProcessRow[]): ReadonlyMap<number, ProcessRow> {
  const children = groupBy(
    rows.filter((row) => !isDaemon(row)),
    ({ parent }) => parent,
  )
  const found = new Map(roots.map((row) => [row.pid, row]))
  for (const pid of found.keys()) for (const child of children.get(pid) ?? []) found.set(child.pid, child)
  return found
}
