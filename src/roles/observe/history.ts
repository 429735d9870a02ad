/**
 * Reads the earlier terms of a role that the log still has records of.
 *
 * The state that the follower keeps has the newest lease alone, so the role's partition is read from the start again. It must not write.
 */
import { retriableError } from '../../base/errors.js'
import { type PastTerm, TermHistory } from '../../election/history.js'
import { readRecord } from '../../election/record.js'
import type { Role } from '../../format/names.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { transportError } from '../../kafka/requests/failures.js'
import type { Services } from '../../services/services.js'
import { scanPartition } from '../../topics/read/scan.js'
import { readLateMarkers } from '../late-markers.js'

/** Limits the memory for a role that changes hands all the time. */
const maxTerms = 1_000

/** The terms of the role that its partition still has records of, oldest first, the newest thousand. */
export async function historyOf(services: Services, role: Role, deadline: Deadline): Promise<readonly PastTerm[]> {
  const { lookups, settings, cluster } = services
  try {
    const log = await services.log(deadline)
    await log.readToEnd(role, deadline)
    await readLateMarkers(services, log, [role], deadline)
    // The lookup names the role's producer id. Leases under an id that nobody has named do not count (I7).
    log.applyLookup(role, await lookups.lookUp(role, deadline))
    const history = new TermHistory(role, log.stateOf(role)?.named ?? [], maxTerms)
    const { problem, refusal } = await scanPartition(
      cluster,
      { topic: settings.topic, partition: log.partitionOf(role) },
      (records, settledBelow) => {
        for (const record of records) history.take(readRecord(record), settledBelow)
      },
      deadline,
      services.firstReads,
    )
    if (refusal !== undefined) throw refusal
    if (problem === undefined) return history.terms()
    const message = `The history of role '${role}' was not read to its end: ${problem}; try again, and check the brokers if this lasts`
    throw retriableError(message)
  } catch (error) {
    if (deadline.signal?.aborted) throw deadline.signal.reason
    throw transportError(error)
  }
}
