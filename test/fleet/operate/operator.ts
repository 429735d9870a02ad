/** An operator beside the members of `members.ts`. */
import type { MemberStatus } from '../../../src/fleet/index.js'
import { Fleet } from '../../../src/fleet/index.js'
import { decodeFleetKey } from '../../../src/format/fleet/key.js'
import { clock, cluster, newClient } from '../../support/memory.js'

export const never = (): Promise<never> => new Promise(() => undefined)

export function operatorOf(name = 'tenants'): Fleet {
  return new Fleet({ client: newClient(), name })
}

/** Awaits a request, and gives the members time for it. */
export async function carryOut(request: Promise<unknown>, ms = 500): Promise<void> {
  await clock.settle(request)
  await clock.advance(ms)
}

export const membersOf = (fleet: Pick<Fleet, 'members'>): Promise<readonly MemberStatus[]> =>
  clock.settle(fleet.members())

/** The kinds of the requests that compaction would keep. */
export function standingRequests(): readonly string[] {
  const newest = new Map(cluster.committed('__coordination_fleet').map((record) => [String(record.key), record]))
  return [...newest.values()]
    .flatMap(({ key, value }) => (key === null || value === null ? [] : decodeFleetKey(key).kind))
    .filter((kind) => !['member', 'entity', 'load'].includes(kind))
}
