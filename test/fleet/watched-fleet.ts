/** Members on the cluster in memory whose networks can be cut and whose warnings are kept. Each owns the entity of its own name. */
import type { OwnedEntity } from '../../src/fleet/index.js'
import { Fleet } from '../../src/fleet/index.js'
import { decodeFleetKey } from '../../src/format/fleet/key.js'
import type { MemoryLink } from '../../src/testing/memory/connection.js'
import { silentLogger } from '../support/logger.js'
import { clock, cluster, newClient } from '../support/memory.js'

export const leaseMs = 6_000

export interface Watched {
  readonly fleet: Fleet
  readonly link: MemoryLink
  readonly entity: OwnedEntity<undefined>
  readonly warnings: readonly object[]
}

/** The kinds of the committed tombstones. */
export function removedRows(): readonly string[] {
  const records = cluster.committed('__coordination_fleet')
  return records.flatMap(({ key, value }) => (key !== null && value === null ? decodeFleetKey(key).kind : []))
}

export async function joinWatched(memberId: string): Promise<Watched> {
  const link = cluster.link()
  const warnings: object[] = []
  const warn = (fields: object, message: string): void => void warnings.push({ ...fields, message })
  const logger = { ...silentLogger, warn, error: warn }
  const client = newClient({ kafka: link, memberId, leaseMs, logger })
  const fleet = new Fleet({ client, name: 'tenants', placement: 'here' })
  await clock.settle(fleet.join())
  const entity = await clock.settle(fleet.open(memberId))
  warnings.length = 0
  return { fleet, link, entity, warnings }
}
