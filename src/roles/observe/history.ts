/**
 * Reads the earlier terms of a role that the log still has records of.
 *
 * The tailed state has only the newest lease, so the role's partition is read from the start again.
 * It must not write.
 */
import { isCoordinationError, retriableError } from '../../base/errors.js'
import { entryOf } from '../../base/maps.js'
import { type PastTerm, TermHistory } from '../../election/history.js'
import { readRecord } from '../../election/record.js'
import type { Role } from '../../format/names.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { describeTransactions, type ObservedLookup } from '../../kafka/requests/describe-transactions.js'
import { transportError } from '../../kafka/requests/failures.js'
import type { Services } from '../../services/services.js'
import { scanPartition } from '../../topics/read/scan.js'
import { readLateMarkers } from '../late-markers.js'

/** Limits the memory for a role that changes hands all the time. */
const maxTerms = 1_000

type Histories = ReadonlyMap<Role, readonly PastTerm[]>

/** The terms of the role that its partition still has records of, oldest first, the newest thousand. */
export async function historyOf(services: Services, role: Role, deadline: Deadline): Promise<readonly PastTerm[]> {
  const lookUp = async () => new Map([[role, await services.lookups.lookUp(role, deadline)]])
  return (await readHistories(services, [role], lookUp, deadline)).get(role) ?? []
}

/**
 * As `historyOf`, with one scan for all roles of a partition. The result lacks a role whose coordinator did not
 * respond, or that this client may not describe.
 */
export function historiesOf(services: Services, roles: readonly Role[], deadline: Deadline): Promise<Histories> {
  return readHistories(services, roles, () => describeTransactions(services.cluster, roles, deadline), deadline)
}

async function readHistories(
  services: Services,
  roles: readonly Role[],
  lookUp: () => Promise<ReadonlyMap<string, ObservedLookup>>,
  deadline: Deadline,
): Promise<Histories> {
  try {
    const log = await services.log(deadline)
    await log.readAllToEnd(roles, deadline)
    await readLateMarkers(services, log, roles, deadline)
    const lookups = await lookUp()
    const partitions = new Map<number, Map<Role, TermHistory>>()
    for (const role of roles) {
      const lookup = lookups.get(role)
      if (lookup === undefined || isCoordinationError(lookup)) continue
      // The lookup names the role's producer id. Leases under an id that nobody has named do not count (I7, proven
      // lease).
      log.applyLookup(role, lookup)
      const history = new TermHistory(role, log.stateOf(role)?.named ?? [], maxTerms)
      entryOf(partitions, log.partitionOf(role), () => new Map()).set(role, history)
    }
    const terms = new Map<Role, readonly PastTerm[]>()
    for (const [partition, histories] of partitions) {
      await scanInto(histories, services, partition, deadline)
      for (const [role, history] of histories) terms.set(role, history.terms())
    }
    return terms
  } catch (error) {
    if (deadline.signal?.aborted) throw deadline.signal.reason
    throw transportError(error)
  }
}

async function scanInto(
  histories: ReadonlyMap<Role, TermHistory>,
  { cluster, settings, firstReads }: Services,
  partition: number,
  deadline: Deadline,
): Promise<void> {
  const { problem, refusal } = await scanPartition(
    cluster,
    { topic: settings.topic, partition },
    (records, settledBelow) => {
      for (const record of records) {
        const read = readRecord(record)
        if (read.kind !== 'unreadable-key') histories.get(read.role)?.take(read, settledBelow)
      }
    },
    deadline,
    firstReads,
  )
  if (refusal !== undefined) throw refusal
  if (problem === undefined) return
  const [role] = histories.keys()
  const message = `The history of role '${role}' was not read to its end: ${problem}; try again, and check the brokers if this lasts`
  throw retriableError(message)
}
