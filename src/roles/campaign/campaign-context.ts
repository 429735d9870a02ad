/** What all parts of one campaign share. */
import type { LeasePolicy } from '../../election/policy.js'
import type { Role } from '../../format/names.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import type { CampaignHealth } from '../../services/health.js'
import type { ClientServices } from '../../services/services.js'
import type { CoordinationLog } from '../../topics/coordination-log.js'

export interface CampaignContext {
  readonly services: ClientServices
  readonly log: CoordinationLog
  readonly role: Role
  readonly policy: LeasePolicy
  /** Ends the campaign when it aborts. */
  readonly signal: AbortSignal
  readonly health: Pick<CampaignHealth, 'failed' | 'succeeded' | 'waits'>
}

/** The deadline for the requests of one step. A step that is repeated gets a new one. */
export function stepDeadline({ services: { firstReads, settings }, signal }: CampaignContext): Deadline {
  return firstReads.deadline(2 * settings.requestTimeoutMs, { signal })
}
