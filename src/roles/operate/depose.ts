/**
 * Ends a term for an operator. Two epoch bumps invalidate the holder's token, and tombstones then let the next member
 * lead at once. The rules of succession do not apply, because the operator wants the holder gone, healthy or not. It
 * must not lead.
 */
import { retriableError } from '../../base/errors.js'
import { isBeingFinished } from '../../election/lookup.js'
import type { LeadershipStatus } from '../../election/status.js'
import { holderOf } from '../../election/succession.js'
import type { Role } from '../../format/names.js'
import type { FencingToken } from '../../format/token.js'
import { type Bumped, bumpTwice } from '../../kafka/requests/bump-twice.js'
import { type Deadline, isPast, pause } from '../../kafka/requests/deadline.js'
import { LookupFailure, type ProducerIdAndEpoch, type TransactionLookup } from '../../kafka/requests/epoch-bump.js'
import { transportError } from '../../kafka/requests/failures.js'
import { backoffMs, concurrentTransactionsDelayMs } from '../../kafka/requests/retry.js'
import { isFencedFailure, missingPermissionIn } from '../../kafka/requests/transaction.js'
import { replicationTimeoutMs } from '../../options/timeouts.js'
import type { Services } from '../../services/services.js'
import type { CoordinationLog } from '../../topics/coordination-log.js'
import { observeRole } from '../observe/describe.js'
import { type Blockage, blockageAfter, stuckError } from '../stuck-transaction.js'
import { vacate } from '../vacate.js'

/**
 * Ends the term of whoever holds the role, and returns the state that was ended. With `only`, a term under another
 * token is left alone, and its state returned.
 */
export async function deposeHolder(
  services: Services,
  role: Role,
  deadline: Deadline,
  only?: FencingToken,
): Promise<LeadershipStatus> {
  try {
    const log = await services.log(deadline)
    const { status, isExplained } = await observeRole(services, role, deadline)
    // There is nobody to depose, and an epoch bump would make the next challenger wait for a stranger.
    if (status.state === 'vacant' && isExplained) return status
    if (only !== undefined && status.token?.equals(only) !== true) return status
    const idAndEpoch = await bumpUntilResponse(services, role, deadline)
    // Undefined if another member bumped the epoch in between. That deposed the holder as well, and the next lease is
    // that member's.
    if (idAndEpoch !== undefined) await vacateDeposed(services, log, role, idAndEpoch)
    return status
  } catch (error) {
    if (deadline.signal?.aborted) throw deadline.signal.reason
    throw missingPermissionIn(error) ?? transportError(error)
  }
}

/** Deposes the role's holder with two epoch bumps. Returns undefined if somebody else bumped the epoch between them. */
export async function bumpUntilResponse(
  services: Services,
  role: Role,
  deadline: Deadline,
): Promise<ProducerIdAndEpoch | undefined> {
  const { runtime } = services
  let blockage: Blockage | undefined
  for (let failures = 0, busy = 0; ; ) {
    const bumped = await bumpUnderLock(services, role, deadline)
    if (bumped.kind === 'bumped') return bumped.idAndEpoch
    if (bumped.kind === 'overtaken') return undefined
    let delayMs: number
    if (bumped.kind === 'failed') {
      if (isPast(runtime, deadline)) throw bumped.cause
      blockage = undefined
      delayMs = backoffMs(runtime, failures++)
    } else {
      blockage = blockageAfter(blockage, bumped.lookup, runtime.monotonicNow())
      const stuck = stuckError(services, role, blockage)
      if (stuck?.code === 'WEDGED') throw stuck
      if (isPast(runtime, deadline)) {
        throw stuck ?? new LookupFailure(`The last transaction of '${role}' is still ending; try again`, undefined)
      }
      delayMs = concurrentTransactionsDelayMs(busy++)
    }
    await pause(runtime, delayMs, deadline)
  }
}

/** Takes the lock anew for each attempt: other roles wait for the same broker, and the coordinator may move. */
async function bumpUnderLock(
  services: Services,
  role: Role,
  deadline: Deadline,
): Promise<Exclude<Bumped, { kind: 'busy' }> | { readonly kind: 'busy'; readonly lookup: TransactionLookup }> {
  const lock = await services.epochBumps.takeLock(role, 'challenge', deadline)
  try {
    const lookup = await lock.describeTransaction(deadline)
    if (isBeingFinished(lookup)) return { kind: 'busy', lookup }
    deadline.signal?.throwIfAborted()
    const { transactionTimeoutMs } = services.settings.policy
    const bumped = await bumpTwice(services, lock, role, transactionTimeoutMs, deadline, () => untilVacant(services))
    return bumped.kind === 'busy' ? { kind: 'busy', lookup } : bumped
  } catch (error) {
    if (!(error instanceof LookupFailure)) throw error
    return { kind: 'failed', cause: error }
  } finally {
    lock.release()
  }
}

/**
 * The deadline for what follows the first epoch bump. It ignores the caller's time and signal: the holder is deposed by
 * then, and without tombstones the next member would wait for the lease to expire.
 */
export function untilVacant({ cluster, settings }: Services): Deadline {
  return {
    ...cluster.deadline(2),
    responsesUntil: Number.POSITIVE_INFINITY,
    replicationTimeoutMs: replicationTimeoutMs(settings, settings.policy),
  }
}

/**
 * Leaves the role vacant, also where no lease was left: an epoch bump without a record after it would make the next
 * challenger wait.
 */
export async function vacateDeposed(
  services: Services,
  log: CoordinationLog,
  role: Role,
  idAndEpoch: ProducerIdAndEpoch,
): Promise<void> {
  const deadline = untilVacant(services)
  log.nameProducer(role, idAndEpoch.producerId)
  await log.readToEnd(role, deadline)
  const state = log.stateOf(role)
  if (state === undefined) {
    throw retriableError(`The state of '${role}' is being reloaded from the coordination topic; try again`)
  }
  const member = holderOf(state)?.member
  try {
    await vacate(services, log, role, idAndEpoch, { incarnation: undefined, member }, deadline)
  } catch (error) {
    // The next leader bumped the epoch before the tombstones were committed.
    if (isFencedFailure(error)) return
    throw error
  }
}
