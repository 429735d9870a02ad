/**
 * Holds back the sends of a member's feeds while too many messages are due. They go on in the order in which they came.
 */

import { isCoordinationError } from '../../base/errors.js'
import { withSignal } from '../../base/linked-signal.js'
import { Notifier } from '../../base/notifier.js'
import { sleep } from '../../base/runtime.js'
import { WarningLimit } from '../../base/warning-limit.js'
import type { Services } from '../../client/internals.js'
import type { MessageReport } from '../../format/fleet/message-report.js'
import type { Membership } from '../member/membership.js'
import { DueEstimate } from './due-estimate.js'

/** For one member. So many messages take about 60 MB of its index. */
export const maxDueMessages = 500_000
const refreshEveryMs = 500
const longPauseMs = 300_000
/** The part of the bound that a process may send before it knows the backlog. */
const blindShare = 0.01

export class Backpressure {
  readonly #services: Services
  readonly #fleet: string
  readonly #maxDue: number
  readonly #estimate: DueEstimate
  readonly #waiting: { readonly topic: string; readonly since: number }[] = []
  readonly #left = new Notifier()
  readonly #alerts: WarningLimit
  #refreshedAt = Number.NEGATIVE_INFINITY

  constructor(member: Membership, services: Services, maxDue: number, ownReport: () => MessageReport | undefined) {
    this.#services = services
    this.#fleet = member.fleet
    this.#maxDue = maxDue
    this.#estimate = new DueEstimate(member, ownReport)
    this.#alerts = new WarningLimit({ runtime: services.runtime, everyMs: longPauseMs })
  }

  get notice(): string | undefined {
    const [first] = this.#waiting
    if (first === undefined) return undefined
    return `The feed of '${first.topic}' has paused for ${Math.round(this.#pausedMs / 1_000)} s, because a member may have a backlog of ${this.#maxDue} due messages or more. It resumes when that shrinks. ${this.#estimate.text}; see docs/guides/feeds.md#when-the-entities-fall-behind`
  }

  get problem(): string | undefined {
    return this.#pausedMs < longPauseMs ? undefined : this.notice
  }

  refresh(): void {
    const now = this.#services.runtime.monotonicNow()
    if (now - this.#refreshedAt < refreshEveryMs) return
    this.#refreshedAt = now
    this.#estimate.refresh(now)
    const { problem } = this
    if (problem !== undefined && this.#alerts.allows())
      this.#services.diagnostics.alert({ fleet: this.#fleet }, problem)
  }

  /** Calls `send`, which sends `count` messages, when there is room. @throws the signal's reason; what `send` throws */
  async admit(topic: string, count: number, signal: AbortSignal, send: () => Promise<unknown>): Promise<void> {
    const { runtime } = this.#services
    const waiter = { topic, since: runtime.monotonicNow() }
    this.#waiting.push(waiter)
    try {
      while (this.#waiting[0] !== waiter) await withSignal(this.#left.wait(), signal)
      while (!this.#hasRoom(count)) await sleep(runtime, refreshEveryMs, signal)
    } finally {
      this.#waiting.splice(this.#waiting.indexOf(waiter), 1)
      this.#left.notify()
    }
    this.#estimate.trackSending(count)
    try {
      await send()
      this.#estimate.trackSettled(count)
    } catch (error) {
      if (isCoordinationError(error, 'COMMIT_UNKNOWN')) this.#estimate.trackSettled(count)
      else this.#estimate.trackUnsent(count)
      throw error
    }
  }

  get #pausedMs(): number {
    const now = this.#services.runtime.monotonicNow()
    return now - (this.#waiting[0]?.since ?? now)
  }

  #hasRoom(wanted: number): boolean {
    this.refresh()
    const { count, isInformed } = this.#estimate
    return isInformed ? count < this.#maxDue : count + wanted <= blindShare * this.#maxDue
  }
}
