/** Measures this process's load (0 to 1) since the last measurement. */

import { badValueError } from '../../base/config-errors.js'
import { isPromise } from '../../base/is-promise.js'
import type { Runtime } from '../../base/runtime.js'
import type { Axes } from '../../format/fleet/load.js'
import type { Member } from '../member/member.js'
import type { Tally } from '../member/traffic.js'
import { longestSendMs } from '../placement/saturation.js'

/** The user's measures of load. A limit that is not set is infinite. */
export interface Capacity {
  readonly load: () => number
  readonly maxBytesPerSecond: number
  readonly maxHandles: number
}

export interface MeterOptions {
  readonly runtime: Pick<Runtime, 'monotonicNow' | 'usage'>
  readonly member: Pick<Member, 'traffic' | 'sendProgress'>
  readonly capacity: Capacity
  /** Called when the user's `load` function throws or returns no number. Consecutive failures cause only one call. */
  failed(error: unknown): void
}

const resources = ['custom', 'processor', 'sends', 'bytes', 'handles'] as const

export interface Measurement {
  /** `custom` is the greatest of the user's measures, so that the load row carries them in one axis. */
  readonly axes: Axes
  readonly scarcest: (typeof resources)[number]
  /** The time of the event loop or of all threads, whichever is more. */
  readonly processorMs: number
  /** The part of a core, or of its CPU limit, that the process got while it wanted to run. Below 1 on a busy host. */
  readonly coreShare: number
  /** The part of the time in which the loop was not idle, even if the process was stopped. */
  readonly activity: number
  readonly handles: number
  readonly seconds: number
  readonly total: Readonly<Tally>
  readonly tallies: ReadonlyMap<string, Readonly<Tally>>
}

type ProcessorUse = Pick<Axes, 'event_loop' | 'cpu'> & Pick<Measurement, 'processorMs' | 'coreShare' | 'activity'>

const unmeasured: ProcessorUse = { event_loop: 0, cpu: 0, processorMs: 0, coreShare: 1, activity: 0 }
export const nothing: Readonly<Tally> = { calls: 0, records: 0, bytes: 0, httpBytes: 0, loopMs: 0 }

/** A process that got less than this part of a core while its loop counted as busy was stopped, not starved. */
const stoppedBelow = 1 / 32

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
    const { runtime, member, capacity } = this.#options
    const now = runtime.monotonicNow()
    const ms = now - this.#measuredAt
    this.#measuredAt = now
    const tallies = member.traffic.take()
    const total = { ...nothing }
    for (const { calls, records, bytes, httpBytes, loopMs } of tallies.values()) {
      total.calls += calls
      total.records += records
      total.bytes += bytes
      total.httpBytes += httpBytes
      total.loopMs += loopMs
    }
    const seconds = ms / 1_000
    const { handles } = member.traffic
    const { event_loop, cpu, ...times } = this.#processor(ms, total.loopMs)
    const uses = {
      custom: this.#custom(),
      processor: Math.max(event_loop, cpu),
      sends: this.#sends(now),
      bytes: clamped((total.bytes + total.httpBytes) / seconds / capacity.maxBytesPerSecond),
      handles: clamped(handles / capacity.maxHandles),
    }
    const scarcest = resources.reduce((most, resource) => (uses[resource] > uses[most] ? resource : most))
    const axes = { event_loop, cpu, sends: uses.sends, custom: Math.max(uses.custom, uses.bytes, uses.handles) }
    return { axes, scarcest, ...times, handles, seconds, total, tallies }
  }

  #processor(ms: number, loopMs: number): ProcessorUse {
    const [before, usage] = [this.#usage, this.#options.runtime.usage?.()]
    this.#usage = usage
    if (before === undefined || usage === undefined) return unmeasured
    const cpuMs = usage.cpuMs - before.cpuMs
    const activeMs = usage.busyMs - before.busyMs
    // Waiting for a core is load, because calls wait too. But Node also counts an idle loop as busy while the process
    // is stopped. Then only the time is believed that was computed, or spent in the entities' callbacks.
    const wasStopped = cpuMs <= activeMs * stoppedBelow
    const busyMs = wasStopped ? Math.min(activeMs, Math.max(cpuMs, loopMs)) : activeMs
    return {
      event_loop: clamped(busyMs / ms),
      cpu: clamped(cpuMs / usage.cores / ms),
      processorMs: Math.max(busyMs, cpuMs),
      coreShare: busyMs > 0 ? clamped(cpuMs / busyMs / Math.min(usage.cores, 1)) : 1,
      activity: clamped(activeMs / ms),
    }
  }

  #sends(now: number): number {
    const { begun, settled } = this.#options.member.sendProgress
    const samples = this.#backlog.at(-1)?.begun === begun ? this.#backlog : [...this.#backlog, { at: now, begun }]
    this.#backlog = samples.filter((sample) => sample.begun > settled)
    return clamped((now - (this.#backlog[0]?.at ?? now)) / longestSendMs)
  }

  #custom(): number {
    const { capacity, failed } = this.#options
    const { load } = capacity
    try {
      const value: unknown = load()
      if (isPromise(value)) value.catch(() => undefined)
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

function clamped(use: number): number {
  return Math.min(Math.max(use, 0), 1)
}
