/** The log of a fleet with 100 members and 100,000 entities. The members only lead their roles: as `Fleet`s each would keep all rows in memory. */

import { systemRuntime } from '../../../src/base/runtime.js'
import { termOf } from '../../../src/client/internals.js'
import { rowWriter } from '../../../src/fleet/log/rows.js'
import type { EntityReason } from '../../../src/format/fleet/entity.js'
import { parseEntityName, parseFleetName } from '../../../src/format/fleet/names.js'
import { fleetPartitions } from '../../../src/format/fleet/topic.js'
import type { MemberId } from '../../../src/format/names.js'
import { parseMemberId } from '../../../src/format/names.js'
import { rolePartition } from '../../../src/format/partition.js'
import type { Leadership } from '../../../src/index.js'
import { CoordinationClient } from '../../../src/index.js'
import type { ProducedRecord } from '../../../src/kafka/requests/record-types.js'
import { MemoryCluster } from '../../../src/testing/index.js'

export const hottest = '<img src=x> a+b&c#d'

const fleet = parseFleetName('tenants')
const rows = rowWriter(fleet, systemRuntime)
const idOf = (pod: number): MemberId => parseMemberId(`pod-${String(pod).padStart(2, '0')}`)

export class LargeFleet {
  readonly #kafka = new MemoryCluster()
  readonly #clients: CoordinationClient[] = []
  #writer: Leadership | undefined

  clientOf(memberId: string): CoordinationClient {
    const client = new CoordinationClient({ kafka: this.#kafka, memberId, leaseMs: 600_000, renewIntervalMs: 20_000 })
    this.#clients.push(client)
    return client
  }

  async fill(): Promise<void> {
    await this.clientOf('admin').prepareTopic({ fleet: true })
    for (let pod = 0; pod < 100; pod++) {
      this.#writer = await this.clientOf(idOf(pod)).acquire(`${fleet}/${idOf(pod)}`)
      const names = Array.from({ length: 1_000 }, (_, index) => `tenant-${String(index * 100 + pod).padStart(5, '0')}`)
      await this.#write([...memberRows(pod), ...names.map((name) => entityRow(name, pod, 'placement'))])
    }
    await this.#write([rows.request({ kind: 'decommission', member: idOf(17) }, {})])
    await this.handOff(hottest, 17, 'placement')
    await this.handOff(hottest, 8, 'drain')
    await this.handOff(hottest, 42, 'load')
  }

  async handOff(entity: string, pod: number, reason: EntityReason): Promise<void> {
    await this.#write([entityRow(entity, pod, reason)])
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close({ timeoutMs: 0 })))
  }

  async #write(records: readonly ProducedRecord[]): Promise<void> {
    const partition = rolePartition(fleet, fleetPartitions)
    if (this.#writer === undefined) throw new Error('The fleet has not been filled')
    await termOf(this.#writer).producer.runTransaction((transaction, deadline) =>
      transaction.send([{ topic: '__coordination_fleet', partition, records }], deadline),
    )
  }
}

/** The drain of pod 17 is blocked, and pod 42 is stranded. */
function memberRows(pod: number): readonly ProducedRecord[] {
  const [session, isDraining, isSaturated] = [BigInt(pod), pod === 17, pod === 42]
  const axes = { event_loop: isSaturated ? 0.97 : ((pod * 37) % 80) / 100, cpu: 0.1, sends: 0, custom: 0 }
  return [
    rows.member(idOf(pod), {
      session,
      isDraining,
      isSaturated,
      isGone: false,
      isJoined: true,
      protocolLevel: 0,
      shardSets: new Map(),
      weight: 1 + (pod % 2),
      address: `http://10.0.3.${pod}:3000`,
      location: `zone-${pod % 3}`,
      programVersion: '1.4.2',
      blocked: isDraining ? "'tenant-00017': `finish` has not succeeded" : undefined,
    }),
    rows.load(idOf(pod), {
      session,
      bytes: 1,
      records: 1,
      axes,
      hottest: [],
      stranded: isSaturated ? hottest : undefined,
    }),
  ]
}

function entityRow(name: string, pod: number, reason: EntityReason): ProducedRecord {
  const owner = { member: idOf(pod), session: BigInt(pod) }
  return rows.entity(parseEntityName(fleet, name), { owner, since: BigInt(Date.now()), isClean: false, reason })
}
