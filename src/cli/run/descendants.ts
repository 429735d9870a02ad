/**
 * Keeps track of the processes that the command of `run` has started. Stops them by the rules of `stop-rules.ts`, waits
 * for their end, and names those that run on.
 */
import { groupBy } from '../../base/maps.js'
import { passes } from '../../base/passes.js'
import { machineNow, sleep, systemRuntime } from '../../base/runtime.js'
import { printMessage } from '../output/print-message.js'
import { printable } from '../output/printable.js'
import { leftovers, type ProcessRow, type ProcessTable, pidOf, trace } from './lineage.js'
import { processTable, programName } from './process-table.js'
import { dueSignals, type Family, type StopTimes, stopTimes, updateFamily } from './stop-rules.js'

/** All that another process needs in order to continue a stop. */
export interface StopState {
  /** The command's `MANDATE_*` variables, as `NAME=value`. */
  readonly commandVariables: readonly string[]
  readonly family: Family
  /** On the clock of `machineNow`. Absent until the stop begins. */
  readonly times?: StopTimes
  /** The pids that a stop would reach, as of the last `track`. */
  readonly reached?: readonly number[]
}

const lookEveryMs = 50
/** A process that outlasts SIGKILL for so long belongs to another user, or hangs in the kernel. */
const killedWithinMs = 1_000
/** A helper such as `tee` ends by itself just after the command, and is not worth a warning. */
const helpersEndWithinMs = 250

export class Descendants {
  #state: StopState
  readonly #changed: (state: StopState) => void
  #stopped: Promise<void> | undefined

  constructor(state: StopState, changed: (state: StopState) => void = () => undefined) {
    this.#state = state
    this.#changed = changed
  }

  /** Resolves when the stop is over, or at once if none has begun. */
  get stopped(): Promise<void> {
    return this.#stopped ?? Promise.resolve()
  }

  /** The family that `rule` finds among the processes that run now. */
  look(rule: (family: Family, table: ProcessTable) => Family = updateFamily): Family {
    return rule(this.#state.family, processTable(this.#state.commandVariables))
  }

  /** Finds the command's processes among these, and returns their pids. It does not decide yet whom a stop spares. */
  track(pids: readonly number[]): readonly number[] {
    const { commandVariables, family } = this.#state
    const { relatives, spared: _, ...lineage } = updateFamily(family, processTable(commandVariables, pids))
    this.#update({ family: { ...family, ...lineage }, reached: relatives.map(({ pid }) => pid) })
    return (lineage.seen ?? []).map(pidOf)
  }

  /** Makes `family` the one that later looks and the stop begin with. */
  keep(family: Family): void {
    this.#update({ family })
  }

  /** Begins the stop, or shortens its grace. */
  stopWithin(graceMs: number): void {
    const times = stopTimes(this.#state.times, machineNow(), graceMs)
    this.#update({ times })
    this.#stopped ??= this.#untilGone(times)
  }

  /** Warns of the processes that run on. Call it when the command has ended, and any stop is over. */
  async nameLeftovers(ranForMs?: number): Promise<void> {
    const warnAt = machineNow() + helpersEndWithinMs
    // One look misses a child whose parent forks and exits during that look.
    const find = (): readonly ProcessRow[] => {
      const rows = this.#leftovers(ranForMs)
      return rows.length > 0 ? rows : this.#leftovers(ranForMs)
    }
    for (let rows = find(); rows.length > 0; rows = find()) {
      if (machineNow() >= warnAt) return printMessage(leftoversWarning(rows))
      await sleep(systemRuntime, lookEveryMs)
    }
  }

  /** Without those that a stop has named already. */
  #leftovers(ranForMs: number | undefined): readonly ProcessRow[] {
    const table = processTable(this.#state.commandVariables)
    const family = trace(this.#state.family, table)
    this.keep(family)
    const named = new Set(this.#stopped && family.relatives.map(({ id }) => id))
    return leftovers(family, table, ranForMs).filter(({ id }) => !named.has(id))
  }

  async #untilGone(firstTimes: StopTimes): Promise<void> {
    let killedAt = Number.POSITIVE_INFINITY
    // One look misses a child whose parent forks and exits during that look.
    while (this.#findsAny() || this.#findsAny()) {
      const { times = firstTimes } = this.#state
      const now = machineNow()
      const { sendings, family } = dueSignals(this.#state.family, times, now)
      for (const { pid, signal } of sendings) passes(() => process.kill(pid, signal))
      this.keep(family)
      if (now - killedAt > killedWithinMs) return nameSurvivors(family)
      if (now >= times.killAt) killedAt = Math.min(killedAt, now)
      await sleep(systemRuntime, now < times.killAt ? Math.min(lookEveryMs, times.killAt - now) : lookEveryMs)
    }
  }

  #findsAny(): boolean {
    this.keep(this.look())
    return this.#state.family.relatives.length > 0
  }

  #update(change: Partial<StopState>): void {
    this.#state = { ...this.#state, ...change }
    this.#changed(this.#state)
  }
}

function leftoversWarning(rows: readonly ProcessRow[]): string {
  const byName = [...groupBy(rows, programName)]
  const list = byName.map(([name, alike]) => `${printable(name)} (pid ${alike.map(({ pid }) => pid).join(', ')})`)
  return `The command has left these processes running: ${list.join(', ')}. They may run beside the next leader's command; unless you want that, end them, and keep workers in the foreground`
}

/** Leaves out the command itself, for which `Command` has a message and keeps waiting. */
function nameSurvivors({ relatives, commandId }: Family): void {
  const pids = relatives.filter(({ id }) => id !== commandId).map(({ pid }) => pid)
  if (pids.length === 0) return
  printMessage(
    `These processes of the command still run after SIGKILL: pid ${pids.join(', ')}. They probably belong to another user, or hang in the kernel. mandate does not wait for them; end them yourself, because they can work beside the next leader`,
  )
}
