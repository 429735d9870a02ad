/** The events and log lines in which a campaign says what it waits for. */
import { seemsBraked } from '../../election/exit-notice.js'
import { standbyEvent } from '../../telemetry/diagnostics.js'
import type { CampaignContext } from './campaign-context.js'

export class CampaignReport {
  readonly #context: CampaignContext
  /** When the last `challenge` event was emitted, in monotonic ms. */
  #emittedAt: number
  #hasLoggedStandby = false
  /** The last term for which `logBrake` has logged. */
  #brakedTerm: bigint | undefined

  constructor(context: CampaignContext) {
    this.#context = context
    this.#emittedAt = context.services.runtime.monotonicNow()
  }

  /** Emits a `challenge` event. */
  emit(outcome: string, reason: string): void {
    const { services, role } = this.#context
    this.#emittedAt = services.runtime.monotonicNow()
    services.diagnostics.emit('challenge', { role, member: services.settings.memberId, by: 'rules', outcome, reason })
  }

  /** Emits `waiting` after a whole lease without an event, so that a long wait is not silent. */
  emitIfSilent(now: number): void {
    const { log, role, policy } = this.#context
    if (now - this.#emittedAt < policy.leaseMs) return
    const lease = log.stateOf(role)?.lease
    const reason = lease?.kind === 'lease' ? `held by '${lease.member}' under ${lease.token}` : 'waiting for its slot'
    this.emit('waiting', reason)
  }

  /** Logs the holder once. Otherwise a process that starts behind a dead leader would be silent for a whole lease. */
  logStandby(): void {
    const { services, log, role } = this.#context
    const lease = log.stateOf(role)?.lease
    if (this.#hasLoggedStandby || lease?.kind !== 'lease') return
    this.#hasLoggedStandby = true
    const { member: holder, lengthMs: leaseMs } = lease
    services.diagnostics.info(
      { event: standbyEvent, role, member: services.settings.memberId, holder, leaseMs },
      `Waiting as a standby for role '${role}': '${holder}' holds a lease of ${leaseMs} ms`,
    )
  }

  /** Logs why the holder's exit did not hand the role over. A standby does so, because an exiting process cannot. */
  logBrake(leaseExpiry: number | undefined): void {
    const { services, log, role } = this.#context
    const state = log.stateOf(role)
    if (state?.lease?.kind !== 'lease') return
    const { member: holder, term } = state.lease
    if (term === this.#brakedTerm || !seemsBraked(state.lease, state.registrations)) return
    this.#brakedTerm = term
    const waitMs = Math.round((leaseExpiry ?? 0) - services.runtime.monotonicNow())
    const fields = { role, member: services.settings.memberId, holder, waitMs }
    services.diagnostics.alert(
      fields,
      `'${holder}' has left role '${role}' without resigning, and the standbys wait ${waitMs} ms for its lease to expire. An exit notice does not end a lease within one lease of a takeover from a crash, so that one bad input cannot crash every replica at once; see docs/guides/production.md#hand-over-at-a-crash`,
    )
  }
}
