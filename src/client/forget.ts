/**
 * Removes what a role has left in Kafka: its note and runs, an expired lease, and the queue entries of dead members.
 *
 * It wins the role by the rules of the election, and resigns. A roll call before the win removes the dead members, and
 * the resignation removes the lease. So it deposes nobody, and its term is an ordinary one.
 */
import { isCoordinationError } from '../base/errors.js'
import { sleep, wallNow } from '../base/runtime.js'
import { expiryOf, isLiveByWallClocks } from '../election/lease-entry.js'
import type { RoleState } from '../election/role-state.js'
import { holdsAnything } from '../election/status.js'
import { roster } from '../election/succession.js'
import type { Role } from '../format/names.js'
import type { Deadline } from '../kafka/requests/deadline.js'
import type { Campaigns } from '../roles/campaign/campaigns.js'
import { describeRole } from '../roles/observe/describe.js'
import { type Leadership, termOf } from '../roles/term/leadership.js'
import type { Services } from '../services/services.js'

export interface ForgetContext {
  readonly services: Services
  readonly campaigns: Campaigns
  /** The caller's signal, or the closing of the client. */
  readonly signal: AbortSignal
  ask<T>(question: (deadline: Deadline) => Promise<T>): Promise<T>
}

/** The shortest pause. Each try writes a registration and its tombstone; jitter keeps two callers out of step. */
const tryAgainMs = 500

export async function forgetRole(
  context: ForgetContext,
  role: Role,
): Promise<'removed' | 'nothing' | 'not-free' | 'no-topic'> {
  const { services, ask } = context
  if (!(await ask((deadline) => services.notes.readIfPresent([], deadline)))) {
    await removeDeadMembers(context, role)
    return 'no-topic'
  }
  const leadership = await leadAfterTheQueue(context, role)
  if (leadership === undefined) return 'not-free'
  try {
    return (await termOf(leadership).notes.forget()) ? 'removed' : 'nothing'
  } finally {
    await leadership.resign()
  }
}

/** Without a notes topic, `forget` requires neither a member's permissions nor a usable coordination topic. */
async function removeDeadMembers(context: ForgetContext, role: Role): Promise<void> {
  const { services, ask } = context
  try {
    if (!(await ask((deadline) => looksAbandoned(services, role, deadline)))) return
    await (await leadAfterTheQueue(context, role))?.resign()
  } catch (error) {
    if (!isCoordinationError(error, 'UNAUTHORIZED') && !isCoordinationError(error, 'TOPIC')) throw error
    const message = `If crashed members of '${role}' have left a lease or queue entries, those stay: ${error.message}`
    services.diagnostics.warn({ role, err: error }, message)
  }
}

async function looksAbandoned(services: Services, role: Role, deadline: Deadline): Promise<boolean> {
  // Opening the log would create a missing topic.
  if ((await services.metadata.fetchMetadata(services.settings.topic, deadline)).kind === 'absent') return false
  // For its lookup, without which the lease does not count.
  await describeRole(services, role, deadline)
  const state = (await services.log(deadline)).stateOf(role)
  return state !== undefined && holdsAnything(state) && !hasLiveLease(services, state)
}

/**
 * As `tryAcquire`, but waits up to one lease for the members in the queue to challenge. Any new record under the lease
 * key shows a live member, and ends the wait.
 */
async function leadAfterTheQueue(
  { services, campaigns, signal, ask }: ForgetContext,
  role: Role,
): Promise<Leadership | undefined> {
  const { runtime, settings } = services
  const atOnce = await campaigns.tryAcquireAbandoned(role, { signal })
  if (atOnce !== undefined) return atOnce
  const log = await ask((deadline) => services.log(deadline))
  const lastLease = log.newestLeaseOffset(role)
  const isQueueInTheWay = (): boolean => {
    const state = log.stateOf(role)
    if (state === undefined || log.newestLeaseOffset(role) !== lastLease || hasLiveLease(services, state)) return false
    return roster(state).some(({ memberId }) => memberId !== settings.memberId)
  }
  const giveUpAt = runtime.monotonicNow() + settings.policy.leaseMs
  while (isQueueInTheWay() && runtime.monotonicNow() < giveUpAt) {
    await sleep(runtime, tryAgainMs * (1 + runtime.random()), signal)
    const leadership = isQueueInTheWay() ? await campaigns.tryAcquireAbandoned(role, { signal }) : undefined
    if (leadership !== undefined) return leadership
  }
  return undefined
}

/** Also under this client's member id, because a campaign would supersede a live process with that id. */
function hasLiveLease({ runtime, settings }: Services, { lease }: RoleState): boolean {
  if (lease === undefined || lease.kind === 'tombstone') return false
  const [now, { leaseMs }] = [runtime.monotonicNow(), settings.policy]
  return now < (expiryOf(lease, undefined, leaseMs) ?? now) && isLiveByWallClocks(lease, leaseMs, wallNow(runtime))
}
