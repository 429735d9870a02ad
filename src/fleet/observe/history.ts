/** Finds an entity's earlier owners by scanning the fleet's log, because only the newest row is kept in memory. */
import { retriableError } from '../../base/errors.js'
import type { ClientInternals } from '../../client/internals.js'
import { isSameBytes } from '../../format/bytes.js'
import { decodeEntityRow, type EntityReason } from '../../format/fleet/entity.js'
import { encodeFleetKey } from '../../format/fleet/key.js'
import type { EntityName } from '../../format/fleet/names.js'
import { newWithJson, type WithJson } from '../../format/json.js'
import { isTombstone } from '../../format/tombstone.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import type { SettledRecord } from '../../topics/read/markers.js'
import { scanPartition } from '../../topics/read/scan.js'
import { decoded } from '../../topics/table/rows.js'
import type { LogSource } from '../log/log-source.js'
import { rowNameOf } from '../log/partitions.js'

/**
 * One owner that an entity has had, with its term. `JSON.stringify` works on it: the bigint term becomes a string.
 *
 * @interface
 */
export type PastOwner = WithJson<{
  /** The id of the member that owned the entity. */
  readonly owner: string
  /** The number of that owner's term. Each later owner has a greater one, so it can fence a database. */
  readonly term: bigint
  /** When the owner got the entity, in ms since 1970. */
  readonly since: number
  /** Why this member got the entity, if that was recorded. */
  readonly reason?: EntityReason
}>

type OwnerFields = Omit<PastOwner, 'toJSON'>

const maxTerms = 100

export async function ownersOverTime(
  { services }: ClientInternals,
  source: LogSource,
  entity: EntityName,
  deadline: Deadline,
): Promise<readonly PastOwner[]> {
  const log = await source.find(deadline.signal)
  if (log === undefined) return []
  await log.readCommits(services.runtime, deadline)
  const key = encodeFleetKey({ kind: 'entity', fleet: source.fleet, entity: rowNameOf(log.view, entity) })
  const owners: PastOwner[] = []
  const take = (records: readonly SettledRecord[]): void => {
    for (const record of records) {
      const owner = record.key !== null && isSameBytes(record.key, key) ? ownerIn(record) : undefined
      if (owner !== undefined && owner.term !== owners.at(-1)?.term) owners.push(owner)
      if (owners.length > maxTerms) owners.shift()
    }
  }
  const { problem, refusal } = await scanPartition(services.cluster, log, take, deadline, services.firstReads)
  if (refusal !== undefined) throw refusal
  if (problem === undefined) return owners
  const message = `The history of '${entity}' was not read to its end: ${problem}; try again, and check the brokers if this lasts`
  throw retriableError(message)
}

function ownerIn({ value, offset, transactional }: SettledRecord): PastOwner | undefined {
  const row = !transactional || isTombstone(value) ? undefined : decoded(value, decodeEntityRow).value
  if (row?.owner === undefined) return undefined
  const { owner, term = offset, since, reason } = row
  return newWithJson<OwnerFields>({ owner: owner.member, term, since: Number(since), ...(reason && { reason }) })
}
