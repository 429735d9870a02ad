/**
 * Runs the command of `run` in one term: passes signals on, and stops the command with its descendants when it must
 * end.
 */
import { systemRuntime } from '../../base/runtime.js'
import type { Leadership } from '../../index.js'
import { type ExitStatus, exitCodes } from '../exit-codes.js'
import { Command } from './command.js'
import { Descendants } from './descendants.js'
import type { Grace } from './grace.js'
import { type CommandStop, untilEnding } from './lease-guard.js'
import { Lookout } from './lookout.js'
import { processRow } from './process-table.js'
import type { Signals } from './signals.js'
import { afterDeath, afterGroupSignal, beforeOwnSignal, type Family } from './stop-rules.js'
import { Watchdog } from './watchdog.js'

export interface CommandEnd {
  readonly status: ExitStatus
  /** Set if the command had to end because the role was lost, or because its lease could not be renewed in time. */
  readonly ending: CommandStop | undefined
}

export interface Supervision {
  readonly leaseMs: number
  readonly grace: Grace
  readonly signals: Signals
  /** Whether standard error is to get no messages. */
  readonly isSilent: boolean
}

interface Received {
  readonly signal: NodeJS.Signals
  readonly at: number
}

/** A signal such as SIGHUP that was passed on. If it ends the command, the stop spares the orphans from before. */
interface Reload extends Received {
  readonly family: Family
}

/** The command is killed up to this long before the end of the lease, because a busy machine kills late. */
const longestMarginMs = 2_000
/** Signals that ask a running command to end. The others, such as SIGHUP, may ask it to read its files again. */
const stopSignals: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM', 'SIGQUIT']

/** Resolves when the command has ended. Each of its descendants has then ended too, or a warning has named it. */
export async function supervise(
  leadership: Leadership,
  [name, ...words]: readonly [string, ...string[]],
  variables: Readonly<Record<string, string>>,
  supervision: Supervision,
): Promise<CommandEnd> {
  const environment = {
    ...variables,
    MANDATE_ROLE: leadership.role,
    MANDATE_MEMBER: leadership.memberId,
    MANDATE_TOKEN: leadership.token.toString(),
    MANDATE_TERM: leadership.term.toString(),
  }
  const commandVariables = Object.entries(environment).map((entry) => entry.join('='))
  const { session = 0, group = 0 } = processRow(process.pid) ?? {}
  const unborn: Family = { session, group, leadsGroup: group === process.pid, relatives: [] }
  // Nobody renews the lease of a dead `run`, so the grace of a loss applies.
  const watchdog = new Watchdog(supervision.grace.onLossMs, supervision.isSilent)
  const descendants = new Descendants({ commandVariables, family: unborn }, (state) => watchdog.tell(state))
  const lookout = new Lookout((pids) => descendants.track(pids))
  const startedAt = systemRuntime.monotonicNow()
  let end: CommandEnd
  try {
    // If this process dies before it knows the command's pid, the watchdog finds the command by its variables.
    descendants.keep(unborn)
    const command = Command.start(name, words, environment)
    const row = command.pid === undefined ? undefined : processRow(command.pid, 'also a zombie')
    descendants.keep({ ...unborn, commandId: row?.id, since: row?.startedAt })
    end = await untilEnded(leadership, command, descendants, supervision)
  } finally {
    lookout.close()
    watchdog.dismiss()
  }
  await descendants.nameLeftovers(systemRuntime.monotonicNow() - startedAt)
  return end
}

async function untilEnded(
  leadership: Leadership,
  command: Command,
  descendants: Descendants,
  { leaseMs, grace, signals }: Supervision,
): Promise<CommandEnd> {
  let isAskedToEnd = false
  const reloads = new Map<NodeJS.Signals, Reload>()
  /** The last SIGHUP to the whole group, as from a closed terminal. */
  let hangup: Received | undefined

  function askToEnd(signal: NodeJS.Signals, hadIt: boolean): void {
    isAskedToEnd = true
    const rule = hadIt ? afterGroupSignal : beforeOwnSignal
    descendants.keep(descendants.look((family, table) => rule(family, table, signal)))
    if (!hadIt) command.send(signal)
  }

  /** `command` needs no table of processes, so the command itself is killed also where the system gives none. */
  function killWithin(graceMs: number): void {
    command.killAt(systemRuntime.monotonicNow() + graceMs)
    descendants.stopWithin(graceMs)
  }

  /** Stops the descendants of the ended command, unless it has ended by itself. Resolves with whether it does. */
  async function stopLeftovers(status: ExitStatus): Promise<boolean> {
    await signals.passedOn()
    if (!isAskedToEnd) {
      const family = familyToStop(status)
      if (family === undefined) return false
      descendants.keep(family)
    }
    descendants.stopWithin(grace.onRequestMs)
    return true
  }

  /** Undefined if the command has ended by itself. SIGPIPE counts as that: it only says that a reader has gone. */
  function familyToStop(status: ExitStatus): Family | undefined {
    const before = [...reloads.values()].find((reload) => hasEnded(reload, status, grace))?.family
    if (before !== undefined) {
      return descendants.look((family) => ({ ...family, relatives: before.relatives, spared: before.spared }))
    }
    if (typeof status === 'number' || status === 'SIGPIPE') return undefined
    const hadHangup = hangup !== undefined && hasEnded(hangup, status, grace)
    return descendants.look((family, table) => afterDeath(family, table, status, hadHangup))
  }

  const release = signals.passTo((signal, hadIt) => {
    const at = systemRuntime.monotonicNow()
    if (stopSignals.includes(signal)) askToEnd(signal, hadIt)
    else if (hadIt) {
      reloads.delete(signal)
      if (signal === 'SIGHUP') hangup = { signal, at }
    } else {
      reloads.set(signal, { signal, at, family: descendants.look() })
      command.send(signal)
    }
    // Only SIGTERM surely asks a command to end.
    if (signal === 'SIGTERM') killWithin(grace.onRequestMs)
  })
  const over = new AbortController()
  let ending: CommandStop | undefined
  let stopsLeftovers: Promise<boolean> | undefined
  const guard = { graceMs: grace.onLossMs, marginMs: Math.min(longestMarginMs, leaseMs / 20) }
  void untilEnding(systemRuntime, leadership, guard, over.signal).then(async (found) => {
    if (found === undefined) return
    // A loss after the command's own end must not stop its leftovers, or let `--restart` start it again.
    const hasEndedByItself = !isAskedToEnd && (await stopsLeftovers) === false
    if (hasEndedByItself || over.signal.aborted) return
    ending = found
    askToEnd('SIGTERM', false)
    killWithin(found.killAt - systemRuntime.monotonicNow())
  })
  try {
    const status = await command.ended
    stopsLeftovers = stopLeftovers(status)
    await stopsLeftovers
    await descendants.stopped
    return { status, ending }
  } finally {
    over.abort()
    release()
  }
}

/** Whether the signal has ended the command: directly, or through a trap such as `trap 'exit 1' HUP`. */
function hasEnded({ signal, at }: Received, status: ExitStatus, { onRequestMs }: Grace): boolean {
  return status === signal || (status !== exitCodes.ok && systemRuntime.monotonicNow() - at < onRequestMs)
}
