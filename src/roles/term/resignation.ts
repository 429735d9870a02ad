/**
 * The two steps of a resignation: the seal, after which the term's token is dead, and the tombstones, which let the
 * next member lead at once.
 *
 * No transaction of the term may be open: `term.ts` waits until the producer is idle. These steps must not end the
 * term: `term.ts` does.
 */

import { registrationOf } from '../../election/role-state.js'
import { compareIncarnations } from '../../format/headers.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { bumpExpecting, type ProducerIdAndEpoch } from '../../kafka/requests/epoch-bump.js'
import { abortStrayTransaction } from '../../kafka/requests/transaction.js'
import type { Services } from '../../services/services.js'
import { vacate } from '../vacate.js'
import type { WonTerm } from './won-term.js'

/**
 * Invalidates our token with a conditional InitProducerId (I3, own token). Returns undefined if we were already fenced.
 */
export async function seal(
  { epochBumps, coordinators, cluster }: Services,
  { role, token, epoch, policy }: WonTerm,
  deadline: Deadline,
): Promise<ProducerIdAndEpoch | undefined> {
  // While a transaction is open, transaction version 0 rejects the seal as if somebody else had bumped the epoch.
  await abortStrayTransaction(cluster, epoch, deadline)
  const lock = await epochBumps.takeLock(role, 'seal', deadline)
  try {
    return await bumpExpecting(coordinators, role, token, policy.transactionTimeoutMs, deadline)
  } finally {
    lock.release()
  }
}

/** Leaves the role vacant. A registration that a later process wrote under the same member id stays. */
export async function vacateSealed(
  services: Services,
  { role, log, incarnation }: WonTerm,
  sealed: ProducerIdAndEpoch,
  deadline: Deadline,
): Promise<void> {
  const { memberId } = services.settings
  const state = log.stateOf(role)
  const present = state === undefined ? undefined : registrationOf(state, memberId)
  const isOwn = present?.incarnation !== undefined && compareIncarnations(present.incarnation, incarnation) === 0
  await vacate(services, log, role, sealed, { incarnation, member: isOwn ? memberId : undefined }, deadline)
}
