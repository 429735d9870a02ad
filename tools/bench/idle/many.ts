/** The rate of requests that find their entity idle, beside PostgreSQL and served entities. */
import { defaultPartitions, longIdleMs } from '../durable/accounts.js'
import { type Load, withCallers } from '../durable/callers.js'
import { inPostgresql } from '../durable/postgresql.js'
import { many, updating } from '../durable/updates.js'
import type { Measure, Subject } from '../measure.js'
import { missingJava } from '../writes.js'
import { bankOf, soleMemberOf } from './bank.js'
import { byEntity, byPartition, type IdleFleet, million, storedFleet, withLargeCache, withoutCache } from './fleets.js'

const load: Load = { ...many, entities: million, hasDefaults: true }

function requesting(fleet: IdleFleet): Subject {
  return {
    name: fleet.name,
    missing: missingJava,
    async open(bench) {
      const { stage, accounts } = await storedFleet(bench, fleet)
      // This spares the row by entity its releases, which would fall into the turns of the others.
      const stored = { accounts, stage: fleet === byEntity ? { ...stage, idleMs: longIdleMs } : stage }
      const member = await soleMemberOf(stored)
      return await withCallers(bench, load, { ...(await bankOf(member, stored)), close: () => member.client.close() })
    },
  }
}

const otherCounts = [16, 32, 64]
  .filter((partitions) => partitions !== defaultPartitions('partition'))
  .map((partitions) => ({
    ...byPartition,
    name: `mandate, by partition, ${partitions} partitions`,
    options: { ...byPartition.options, partitions },
  }))

export const idleMany: Measure = {
  name: 'idle-many',
  title: 'Requests of 512 callers to one member, each to a random one of a million stored entities',
  unit: 'requests/s',
  better: 'higher',
  rounds: 3,
  subjects: [
    inPostgresql(load, 'on'),
    updating('mandate, 1,000 served entities', { ...many, hasDefaults: true }),
    ...[byEntity, byPartition, withLargeCache, withoutCache, ...otherCounts].map(requesting),
  ],
}
