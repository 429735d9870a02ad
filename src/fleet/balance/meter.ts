/** Measures this process's load (0 to 1) since the last measurement, and estimates how much each entity caused. */
import { badValueError } from '../../base/config-errors.js'
import type { Runtime } from '../../base/runtime.js'
import { type Axes, utilisationOf } from '../../format/fleet/load.js'
import type { Member } from '../member/member.js'
import type { Tally } from '../member/traffic.js'
import type { EntityLoad } from '../placement/moves.js'
import { longestSendMs } from '../placement/saturation.js'

export interface MeterOptions {
  readonly runtime: Pick<Runtime, 'monotonicNow' | 'usage'>
  readonly member: Pick<Member, 'traffic' | 'sendProgress'>
  readonly load: () => number
  /** Called when the user's `load` function throws or returns no number. Consecutive failures cause only one call. */
  failed(error: unknown): void
}

export interface Measurement {
  readonly axes: Axes
  readonly seconds: number
  readonly total: Readonly<Tally>
  readonly tallies: ReadonlyMap<string, Readonly<Tally>>
}

const nothing: Readonly<Tally> = { calls: 0, records: 0, bytes: 0 }

export class Meter {
  readonly #options: MeterOptions
  #measuredAt: number
  #usage: ReturnType<Required<Runtime>['usage']> | undefined
  // Used to estimate how long the oldest unsettled send has waited. Each entry says that `begun` sends had been started
  // in total by the time `at`. An entry is dropped once that many sends have settled.
  #backlog: readonly { readonly at: number; readonly begun: number }[] = []
  #hasFailed = false

  constructor(options: MeterOptions) {
    this.#options = options
    this.#measuredAt = options.runtime.monotonicNow()
    this.#usage = options.runtime.usage?.()
  }

  measure(): Measurement {
    const { runtime, member } = this.#options
    const now = runtime.monotonicNow()
    const ms = now - this.#measuredAt
    this.#measuredAt = now
    const tallies = member.traffic.take()
    const total = { ...nothing }
    for (const { calls, records, bytes } of tallies.values()) {
      total.calls += calls
      total.records += records
      total.bytes += bytes
    }
    const axes = { ...this.#processor(ms), sends: this.#sends(now), custom: this.#custom() }
    return { axes, seconds: ms / 1_000, total, tallies }
  }

  #processor(ms: number): Pick<Axes, 'event_loop' | 'cpu'> {
    const [before, usage] = [this.#usage, this.#options.runtime.usage?.()]
    this.#usage = usage
    if (before === undefined || usage === undefined) return { event_loop: 0, cpu: 0 }
    const cpuMs = usage.cpuMs - before.cpuMs
    // Node counts the event loop as busy even while the process is paused or waits for a core. That would look like
    // load, so the busy time is capped at the CPU time that the process really used.
    const busyMs = Math.min(usage.busyMs - before.busyMs, cpuMs)
    return { event_loop: clamped(busyMs / ms), cpu: clamped(cpuMs / usage.cores / ms) }
  }

  #sends(now: number): number {
    const { begun, settled } = this.#options.member.sendProgress
    const marks = this.#backlog.at(-1)?.begun === begun ? this.#backlog : [...this.#backlog, { at: now, begun }]
    this.#backlog = marks.filter((mark) => mark.begun > settled)
    return clamped((now - (this.#backlog[0]?.at ?? now)) / longestSendMs)
  }

  #custom(): number {
    const { load, failed } = this.#options
    try {
      const value: unknown = load()
      if (value instanceof Promise) value.catch(() => undefined)
      if (typeof value !== 'number' || Number.isNaN(value)) throw badValueError('load()', value, 'a number from 0 to 1')
      this.#hasFailed = false
      return clamped(value)
    } catch (error) {
      if (!this.#hasFailed) failed(error)
      this.#hasFailed = true
      return 0
    }
  }
}

/**
 * Estimates how much of the member's load each entity causes, and returns the entities with the highest load first.
 *
 * The load is split in proportion to each entity's calls + records + KiB sent. An entity that is in use gets one extra
 * call per second. If the member's load is the value of the user's `load` option, half of it is split equally instead,
 * because that value may measure memory, which idle entities occupy too.
 */
export function entityLoads(
  { axes, seconds, total, tallies }: Measurement,
  entities: readonly (Pick<EntityLoad, 'entity' | 'row'> & { readonly isInUse: boolean })[],
): readonly EntityLoad[] {
  const load = utilisationOf({ axes })
  const allWork = workOf(total) + seconds * entities.filter(({ isInUse }) => isInUse).length
  const evenPart = load === axes.custom ? 0.5 : 0
  return entities
    .map(({ entity, row, isInUse }) => {
      const tally = tallies.get(entity) ?? nothing
      const byWork = allWork === 0 ? 1 / entities.length : (workOf(tally) + (isInUse ? seconds : 0)) / allWork
      return {
        entity,
        row,
        load: load * (evenPart / entities.length + (1 - evenPart) * byWork),
        bytes: tally.bytes / seconds,
      }
    })
    .sort((a, b) => b.load - a.load)
}

function workOf({ calls, records, bytes }: Readonly<Tally>): number {
  return calls + records + bytes / 1_024
}

function clamped(use: number): number {
  return Math.min(Math.max(use, 0), 1)
}
