/** The JSON of a fleet, by path. Names stand in the query, because browsers remove `.` and `..` from a path. */
import type { ObservedFleet } from './fleet-registry.js'

export type FleetAnswer = (fleet: ObservedFleet, query: URLSearchParams, signal: AbortSignal) => Promise<object>

export const fleetAnswers: ReadonlyMap<string, FleetAnswer> = new Map<string, FleetAnswer>([
  ['/api/fleet/members', async (fleet, _, signal) => ({ members: await fleet.members({ signal }) })],
  [
    '/api/fleet/entities',
    (fleet, query, signal) => {
      const { owner, contains, after } = Object.fromEntries(query)
      return fleet.entities({ owner, contains, after, signal })
    },
  ],
  ['/api/fleet/entity', (fleet, query, signal) => fleet.describe(query.get('entity') ?? '', { signal })],
  [
    '/api/fleet/history',
    async (fleet, query, signal) => ({ owners: await fleet.history(query.get('entity') ?? '', { signal }) }),
  ],
])
