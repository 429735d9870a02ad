/**
 * Decides which processes a stop of the command of `run` reaches, and which signal each gets. Pure.
 *
 * The command shares the process group of `run`, so that it keeps the terminal. A signal to that group could reach
 * other programs. So the rules follow the links from parent to child, and name each process by its pid and start time.
 */
import {
  isDaemon,
  type Lineage,
  orphansOf,
  type ProcessRow,
  type ProcessTable,
  trace,
  withDescendants,
} from './lineage.js'

/**
 * When a process gets SIGTERM, once its parent has gone. `late` is at half the grace: the process may have had a signal
 * already, and many programs cut their cleanup short at a second one.
 */
type SigtermTime = 'soon' | 'late' | 'sent'

export interface Relative extends Pick<ProcessRow, 'id' | 'pid' | 'parent' | 'group'> {
  readonly sigterm: SigtermTime
  /** The id of the nearest ancestor that had a handler for SIGTERM, and so may pass the signal on. */
  readonly handler: string | undefined
}

export interface Family extends Lineage {
  /** The processes that a stop reaches, as of its last look. */
  readonly relatives: readonly Relative[]
  /** The ids of the processes that the stop leaves alone, with their descendants. Absent until its first look. */
  readonly spared?: readonly string[] | undefined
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
export function updateFamily(before: Family, table: ProcessTable): Family {
  const family = trace(before, table)
  const rows = table.rows.filter((row) => !isDaemon(row, family))
  const known = new Map(family.relatives.map((relative) => [relative.id, relative]))
  const staying = rows.filter((row) => row.id === family.commandId || known.has(row.id))
  const orphans = orphansOf(family, table).filter(({ id }) => id !== family.commandId && !known.has(id))
  // The command has set earlier orphans free on purpose. If it has gone already, they may be its workers.
  const sparedIds = new Set(
    family.spared ?? (staying.length > 0 ? orphans.map(({ id }) => id) : freedApart(before, table)),
  )
  const adopted = new Set(orphans.filter(({ id }) => !sparedIds.has(id)))
  const found = withDescendants(
    [...staying, ...adopted],
    rows.filter(({ id }) => !sparedIds.has(id)),
  )
  const relatives = new Map<number, Relative>()
  for (const row of found.values()) {
    const { id, pid, parent, group } = row
    const { sigterm = 'soon', handler: formerHandler } = known.get(id) ?? {}
    const ownHandler = found.get(parent)?.catchesSigterm ? found.get(parent)?.id : undefined
    const handler = ownHandler ?? relatives.get(parent)?.handler ?? formerHandler
    // An ancestor such as `timeout` signals a whole group. The parent of an adopted orphan is unknown.
    const mayHaveHadIt =
      ownHandler !== undefined || (handler !== undefined && group !== family.group) || adopted.has(row)
    relatives.set(pid, {
      id,
      pid,
      parent,
      group,
      handler,
      sigterm: sigterm === 'soon' && mayHaveHadIt ? 'late' : sigterm,
    })
  }
  const stillSpared = table.rows.filter(({ id }) => sparedIds.has(id))
  const spared = [...withDescendants(stillSpared, rows).values()].map(({ id }) => id)
  return { ...family, relatives: [...relatives.values()], spared }
}

/** The family that `run` has seen just before it sends `signal` to the command. */
export function beforeOwnSignal(family: Family, table: ProcessTable, signal: NodeJS.Signals): Family {
  const getsSigterm = ({ id }: Relative): boolean => signal === 'SIGTERM' && id === family.commandId
  return withSigterms(updateFamily(family, table), (relative) => (getsSigterm(relative) ? 'sent' : relative.sigterm))
}

/** The family after the whole group has had `signal`. It has ended parents before any look, so new orphans count. */
export function afterGroupSignal(family: Family, table: ProcessTable, signal: NodeJS.Signals): Family {
  // A process in another group has had the signal from systemd, but not from `kill` or a terminal.
  const hadSigterm = ({ group, sigterm }: Relative): boolean =>
    sigterm === 'sent' || (signal === 'SIGTERM' && group === family.group)
  return withSigterms(updateFamily({ ...family, spared: freedApart(family, table) }, table), (relative) =>
    hadSigterm(relative) ? 'sent' : 'late',
  )
}

/**
 * The family after the command has died of a signal that `run` did not send. All its orphans count, because none can be
 * told from a worker. `hadHangup`: the whole group has had SIGHUP, which a process under `nohup` means to survive.
 */
export function afterDeath(family: Family, table: ProcessTable, signal: NodeJS.Signals, hadHangup: boolean): Family {
  const hungUp = new Set(hadHangup ? trace(family, table).seen : [])
  const spared = table.rows.filter(({ id, ignoresHup }) => ignoresHup && hungUp.has(id)).map(({ id }) => id)
  // A command such as `timeout` passes these on to its own process group, and then dies of them.
  const mayBePassedOn = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM'].includes(signal)
  const mayHaveHadIt = ({ group }: Relative): boolean => (group === family.group ? hadHangup : mayBePassedOn)
  return withSigterms(updateFamily({ ...family, spared }, table), (relative) =>
    mayHaveHadIt(relative) ? 'late' : 'soon',
  )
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
  // A live ancestor with a handler, such as an inner `mandate run`, may be about to send SIGTERM itself.
  const isDue = ({ parent, sigterm, handler }: Relative): boolean =>
    !pids.has(parent) && sigterm !== 'sent' && (now >= lateAt || (sigterm === 'soon' && !ids.has(handler)))
  return {
    sendings: relatives.filter(isDue).map(({ pid }) => ({ pid, signal: 'SIGTERM' })),
    family: withSigterms(family, (relative) => (isDue(relative) ? 'sent' : relative.sigterm)),
  }
}

/** The times of a stop whose grace begins now. Of two stops, the earlier times count. */
export function stopTimes(earlier: StopTimes | undefined, now: number, graceMs: number): StopTimes {
  return {
    lateAt: Math.min(now + graceMs / 2, earlier?.lateAt ?? Number.POSITIVE_INFINITY),
    killAt: Math.min(now + graceMs, earlier?.killAt ?? Number.POSITIVE_INFINITY),
  }
}

/**
 * The orphans that every stop by `run` spares. Released programs rely on the survival of those that only an earlier
 * look can find: the ones without the variables, or in another session.
 */
function freedApart({ freed = [], session }: Family, { rows, hasCommandVariables }: ProcessTable): readonly string[] {
  const ids = new Set(freed)
  return rows
    .filter((row) => ids.has(row.id) && !(row.session === session && hasCommandVariables(row.pid)))
    .map(({ id }) => id)
}

function withSigterms(family: Family, sigtermOf: (relative: Relative) => SigtermTime): Family {
  return { ...family, relatives: family.relatives.map((relative) => ({ ...relative, sigterm: sigtermOf(relative) })) }
}
