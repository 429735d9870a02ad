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
  /** The id of the nearest ancestor that had a handler for TERM, and so may pass the signal on. */
  readonly handler: string | undefined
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
  const known = new Map(family.relatives.map((relative) => [relative.id, relative]))
  const staying = rows.filter((row) => row.id === family.commandId || (known.has(row.id) && !isDaemon(row)))
  const orphans = markedOrphans(family, table).filter(({ id }) => id !== family.commandId && !known.has(id))
  // The command has set earlier orphans free on purpose. If it has gone already, they may be its workers.
  const sparedIds = new Set(family.spared ?? (staying.length > 0 ? orphans.map(({ id }) => id) : []))
  const adopted = new Set(orphans.filter(({ id }) => !sparedIds.has(id)))
  const found = withDescendants([...staying, ...adopted], rows)
  const relatives = new Map<number, Relative>()
  for (const row of found.values()) {
    const { id, pid, parent, group } = row
    const { term = 'soon', handler: formerHandler } = known.get(id) ?? {}
    const ownHandler = found.get(parent)?.catchesTerm ? found.get(parent)?.id : undefined
    const handler = ownHandler ?? relatives.get(parent)?.handler ?? formerHandler
    // An ancestor such as `timeout` signals a whole group. The parent of an adopted orphan is unknown.
    const mayHaveHadIt =
      ownHandler !== undefined || (handler !== undefined && group !== family.group) || adopted.has(row)
    relatives.set(pid, { id, pid, parent, group, handler, term: term === 'soon' && mayHaveHadIt ? 'late' : term })
  }
  const stillSpared = rows.filter(({ id }) => sparedIds.has(id))
  const spared = [...withDescendants(stillSpared, rows).values()].map(({ id }) => id)
  return { ...family, relatives: [...relatives.values()], spared }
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
  const ids = new Set<string | undefined>(relatives.map(({ id }) => id))
  // A live ancestor with a handler, such as an inner `mandate run`, may be about to send TERM itself.
  const isDue = ({ parent, term, handler }: Relative): boolean =>
    !pids.has(parent) && term !== 'sent' && (now >= lateAt || (term === 'soon' && !ids.has(handler)))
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
