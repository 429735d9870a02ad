/** Fences a dead member, and then deletes its lease, its registration and its rows in one transaction. */
import { bumpUntilResponse, type CoordinationLog, type Services, untilVacant, vacate } from '../../client/internals.js'
import { memberRole } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { abortHanging } from '../../kafka/requests/hanging.js'
import type { FleetLog } from '../log/fleet-log.js'
import { lastRowsOf, rowWriter } from '../log/rows.js'

export interface FleetLogs {
  readonly services: Services
  readonly log: FleetLog
  readonly coordination: CoordinationLog
}

/** `isDead` is asked before and after the fencing. Resolves with whether the member was removed. */
export async function takeDown(
  { services, log, coordination }: FleetLogs,
  peer: MemberId,
  isDead: () => boolean,
  bumpBy: Deadline,
): Promise<boolean> {
  const role = memberRole(log.view.fleet, peer)
  const rows = rowWriter(log.view.fleet, services.runtime)
  // The lookup waits out an absence of the peer's coordinator, which would also explain why the peer has not renewed.
  await services.epochBumps.describeTransaction(role, bumpBy, 'Write')
  // If the peer has renewed or rejoined, fencing it would hit a live member.
  await Promise.all([coordination.readToEnd(role, bumpBy), log.readToEnd(bumpBy)])
  if (!isDead()) return false
  const idAndEpoch = await bumpUntilResponse(services, role, bumpBy)
  // Another process bumped the peer's epoch meanwhile: either another evicting member, or the peer, which is alive.
  if (idAndEpoch === undefined) return false
  const deadline = untilVacant(services)
  coordination.nameProducer(role, idAndEpoch.producerId)
  await Promise.all([coordination.readToEnd(role, deadline), log.readToEnd(deadline)])
  // Fencing has ended the peer's transaction. If the log still shows uncommitted rows of the peer, Kafka has lost
  // their commit or abort marker. The eviction commits under the peer's producer id, which would commit those rows
  // too. So abort them now, and evict the peer at the next check.
  if ([...log.openRows()].some(({ producerId }) => producerId === idAndEpoch.producerId)) {
    await abortHanging(services.cluster, role, idAndEpoch, [log], deadline)
    return false
  }
  // The peer may have renewed or rejoined while it was being fenced. So delete its rows only if it is still dead.
  const tombstone = { topic: log.topic, partition: log.partition, records: lastRowsOf(rows, log.view, peer) }
  const more = isDead() ? [tombstone] : []
  await vacate(services, coordination, role, idAndEpoch, { incarnation: undefined, member: peer }, deadline, more)
  return more.length > 0
}
