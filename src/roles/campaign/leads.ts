/**
 * The calls of `lead` of one client: runs each, reports its health, and lets `close` wait for the works.
 *
 * How a role is led again and again is in `lead.ts`.
 */
import { withCallerLines } from '../../base/caller-lines.js'
import { linkedSignal } from '../../base/linked-signal.js'
import { isCalledWithin, trackCallback } from '../../base/reentrancy.js'
import type { Role } from '../../format/names.js'
import { type LeadOptions, leaseOptionsOf } from '../../options/call-options.js'
import type { ClientServices } from '../../services/services.js'
import { type Leadership, termOf } from '../term/leadership.js'
import type { Campaigns } from './campaigns.js'
import { leadForEver } from './lead.js'

/** A call of `lead` that has not settled. */
interface Lead {
  readonly role: Role
  /** Resolves when its last work has settled and its role is given up. */
  settled: Promise<unknown>
  /** Aborts when `close` no longer waits for its work. */
  readonly abandoned: AbortController
  /** Whether the work of its newest term was given up. */
  isGivenUp(): boolean
}

export interface AwaitedWorks {
  readonly roles: ReadonlySet<Role>
  readonly settled: Promise<unknown>
  /** Waits for them no longer. */
  abandon(): void
}

export class Leads {
  readonly #services: ClientServices
  readonly #campaigns: Campaigns
  readonly #closing: AbortSignal
  readonly #isStopping: () => boolean
  readonly #leads = new Set<Lead>()

  /** `isStopping`: a shutdown or `close` has begun. A work may end for that well before `closing` aborts. */
  constructor(services: ClientServices, campaigns: Campaigns, closing: AbortSignal, isStopping: () => boolean) {
    this.#isStopping = isStopping
    this.#services = services
    this.#campaigns = campaigns
    this.#closing = closing
  }

  async run<T>(role: Role, work: (leadership: Leadership) => Promise<T>, options: LeadOptions): Promise<T | undefined> {
    const { runtime, diagnostics } = this.#services
    let leadership: Leadership | undefined
    const hang = (): Error | undefined => leadership && termOf(leadership).hang
    const isGivenUp = (): boolean => hang() !== undefined
    const lead: Lead = { role, settled: Promise.resolve(), abandoned: new AbortController(), isGivenUp }
    const health = this.#services.health.lead(role)
    const { signal, unlink } = linkedSignal([options.signal, this.#closing])
    const leaseOptions = leaseOptionsOf(options)
    let tracked = trackCallback(lead, work)
    const run = (one: Leadership): Promise<T> =>
      tracked.run(one).finally(() => {
        health.workEnded()
        if (termOf(one).hang === undefined) return
        // If the hung function wakes and calls `close`, that must still wait for the function of a later term.
        tracked.end()
        tracked = trackCallback(lead, work)
      })
    const retriesWork = options.onError === 'retry'
    let thrown: unknown
    const isHang = (error: unknown): boolean => isGivenUp() && error === hang()
    const leading = leadForEver(
      {
        runtime,
        acquire: async (ending) => {
          leadership = await this.#campaigns.acquire(role, { ...leaseOptions, signal: ending })
          return leadership
        },
        workThrew: (error, leaseMs, isFinal) => {
          thrown = error
          health.workThrew(error, leaseMs)
          for (const observer of diagnostics.observers) observer.termFailed?.(role, 'error')
          if (isFinal) return
          const message = `The leader's function for role '${role}' ${isHang(error) ? 'made no progress within progressTimeoutMs' : 'threw'}; this process has resigned, and rejoins the election by itself. Fix the cause if this repeats`
          diagnostics.alert({ role, err: error }, message)
        },
        workThrewLate: (error) => {
          if (isHang(error)) {
            const message = `The leader's function for role '${role}' has neither stopped nor made progress within progressTimeoutMs, although its signal has aborted; this process no longer waits for it`
            diagnostics.alert({ role, err: error }, message)
            return
          }
          const message = `The leader's function for role '${role}' threw after its signal had aborted; the error is only logged`
          diagnostics.warn({ role, err: error }, message)
        },
      },
      run,
      { signal, abandoned: lead.abandoned.signal, retriesWork, refusesReturn: () => !this.#isStopping() },
    )
    lead.settled = leading.catch(() => undefined)
    this.#leads.add(lead)
    try {
      return await leading
    } catch (error) {
      throw error === thrown ? error : withCallerLines(error, leadership && termOf(leadership).ended)
    } finally {
      tracked.end()
      this.#leads.delete(lead)
      health.settled(signal.aborted)
      unlink()
    }
  }

  /**
   * The works that go on, without those from which this is called: they wait for `close` themselves. A call of `lead`
   * does not wait for a function that was given up, so that function may wait for it.
   */
  awaited(): AwaitedWorks {
    const awaited = [...this.#leads].filter((lead) => lead.isGivenUp() || !isCalledWithin(lead))
    return {
      roles: new Set(awaited.map(({ role }) => role)),
      settled: Promise.all(awaited.map(({ settled }) => settled)),
      abandon() {
        for (const { abandoned } of awaited) abandoned.abort()
      },
    }
  }
}
