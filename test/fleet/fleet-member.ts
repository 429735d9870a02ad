/**
 * A member of a fleet for tests: it leads its role, writes its row, claims entities and gives them up.
 *
 * It does what `src/fleet` asks of whoever uses the log and the claims, and nothing more.
 */

import { internalsOf } from '../../src/client/internals.js'
import type { FleetLog } from '../../src/fleet/log/fleet-log.js'
import { openFleetLog } from '../../src/fleet/log/fleet-log.js'
import type { EntityOwner } from '../../src/fleet/log/fleet-view.js'
import { encodeEntityRow } from '../../src/format/fleet/entity.js'
import { encodeFleetKey } from '../../src/format/fleet/key.js'
import { encodeMemberRow } from '../../src/format/fleet/member.js'
import type { EntityName, FleetName } from '../../src/format/fleet/names.js'
import { memberRole, parseFleetName } from '../../src/format/fleet/names.js'
import type { MemberId } from '../../src/format/names.js'
import { parseMemberId } from '../../src/format/names.js'
import type { CoordinationClient, Leadership } from '../../src/index.js'
import type { Deadline } from '../../src/kafka/requests/deadline.js'
import type { ProducedRecord } from '../../src/kafka/requests/record-types.js'
import { termOf } from '../../src/roles/term/leadership.js'
import type { ClaimOutcome } from '../../src/topics/table/claims.js'
import { Claims } from '../../src/topics/table/claims.js'

export const fleet: FleetName = parseFleetName('tenants')

const timeoutMs = 30_000
const deadlineOf = (client: CoordinationClient): Deadline => ({
  expiresAt: internalsOf(client).services.runtime.monotonicNow() + timeoutMs,
})

const memberOf = (client: CoordinationClient) => parseMemberId(client.memberId)

/** The first row of a member. */
export function memberRecord(client: CoordinationClient): ProducedRecord {
  const row = { isGone: false, weight: 1, protocolLevel: 0, isJoined: true, isDraining: false, isSaturated: false }
  return {
    key: encodeFleetKey({ kind: 'member', fleet, member: memberOf(client) }),
    value: encodeMemberRow({ ...row, shardSets: new Map() }),
    headers: [],
    timestamp: 0n,
  }
}

/** The tombstone of a member's row, which ends its session. */
export function evictionRecord(member: MemberId): ProducedRecord {
  return { key: encodeFleetKey({ kind: 'member', fleet, member }), value: null, headers: [], timestamp: 0n }
}

/** A row that names an owner, or the tombstone of an entity. */
export function entityRecord(
  entity: EntityName,
  owner?: { client: CoordinationClient; session: bigint },
  since = 0n,
): ProducedRecord {
  const value =
    owner &&
    encodeEntityRow({ owner: { member: memberOf(owner.client), session: owner.session }, since, isClean: false })
  return { key: encodeFleetKey({ kind: 'entity', fleet, entity }), value: value ?? null, headers: [], timestamp: 0n }
}

export class FleetMember {
  readonly client: CoordinationClient
  readonly log: FleetLog
  readonly claims: Claims<EntityName, EntityOwner>
  readonly leadership: Leadership
  readonly session: bigint

  private constructor(client: CoordinationClient, log: FleetLog, leadership: Leadership, session: bigint) {
    this.client = client
    this.log = log
    this.leadership = leadership
    this.session = session
    this.claims = new Claims({
      role: leadership.role,
      cluster: internalsOf(client).services.cluster,
      logOf: () => log,
      transact: (job) => termOf(this.leadership).producer.runTransaction(job),
    })
  }

  static async join(client: CoordinationClient): Promise<FleetMember> {
    const leadership = await client.acquire(memberRole(fleet, memberOf(client)))
    const log = await openFleetLog(internalsOf(client).services, fleet, { create: true }, deadlineOf(client))
    const session = await writeRows(client, log, leadership, [memberRecord(client)])
    return new FleetMember(client, log, leadership, session)
  }

  get deadline(): Deadline {
    return deadlineOf(this.client)
  }

  claim(entity: EntityName, deadline: Deadline = this.deadline, since = 0n): Promise<ClaimOutcome<EntityOwner>> {
    const { client } = this
    return this.claims.claim(entity, () => entityRecord(entity, { client, session: this.session }, since), deadline)
  }

  /** Writes rows of this member's own, and reads their marker. Returns the offset of the last one. */
  write(records: readonly ProducedRecord[]): Promise<bigint> {
    return writeRows(this.client, this.log, this.leadership, records)
  }

  release(entity: EntityName): Promise<bigint> {
    return this.write([entityRecord(entity)])
  }
}

async function writeRows(
  client: CoordinationClient,
  log: FleetLog,
  leadership: Leadership,
  records: readonly ProducedRecord[],
): Promise<bigint> {
  const { topic, partition } = log
  const offset = await termOf(leadership).producer.runTransaction(async (transaction, deadline) => {
    const [offsets] = await transaction.send([{ topic, partition, records }], deadline)
    return offsets?.at(-1) ?? -1n
  })
  await log.readMarker(leadership.token.producerId, offset, deadlineOf(client))
  return offset
}
