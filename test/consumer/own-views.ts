/** The library's views of its compacted topics, in one shape: each of a few names has a row with a serial number, or none. */
import type { Services } from '../../src/client/internals.js'
import { PositionLookups } from '../../src/consumer/positions.js'
import { StateStore } from '../../src/fleet/durable/store/state-store.js'
import { FleetLog } from '../../src/fleet/log/fleet-log.js'
import { encodeEntityRow } from '../../src/format/fleet/entity.js'
import { encodeFleetKey } from '../../src/format/fleet/key.js'
import { parseEntityName, parseFleetName } from '../../src/format/fleet/names.js'
import { encodeStoreKey } from '../../src/format/fleet/store-key.js'
import { encodeLeaseRow } from '../../src/format/fleet/store-rows.js'
import { parseMemberId, parseRole, type Role } from '../../src/format/names.js'
import { encodeNotesKey } from '../../src/format/notes/key.js'
import { encodeNoteRow, encodeRunRow } from '../../src/format/notes/rows.js'
import { rolePartition } from '../../src/format/partition.js'
import { encodePositionKey, encodePositionRow } from '../../src/format/position.js'
import { encodeRegistration } from '../../src/index.js'
import type { Deadline } from '../../src/kafka/requests/deadline.js'
import { StoreLog } from '../../src/leases/table/log.js'
import { rowName } from '../../src/leases/table/view.js'
import { CoordinationLog } from '../../src/topics/coordination-log.js'
import { notesRules } from '../../src/topics/notes-view.js'
import type { Tailer } from '../../src/topics/read/tailer.js'
import { TableView } from '../../src/topics/table/table-view.js'
import type { ProducerIdAndEpoch } from '../support/hand-made.js'
import { leaseKey, leaseRecord, registrationKey } from '../support/hand-writer.js'

export const partitionCount = 16
export const producerIds: readonly bigint[] = [9_001n, 9_002n, 9_003n]

/** Reads to the end, and gives the serial number of the name's row. */
export type Lookup = (name: number, deadline: Deadline) => Promise<number | undefined>

export interface OwnView {
  /** The only producer id that writes the name's rows, where that is a role's. */
  writerOf?(name: number): bigint | undefined
  /** A lookup waits while the name has a row without a marker. */
  readonly waitsForMarkers?: true
  key(partition: number, name: number): Uint8Array
  value(serial: number, name: number, idAndEpoch: ProducerIdAndEpoch): Uint8Array | string | null
  open(services: Services, tailer: Tailer): (partition: number) => Lookup
}

function roleIn(partition: number, name = 0): Role {
  for (let suffix = 0; ; suffix++) {
    const role = parseRole(`r${name}-${suffix}`)
    if (rolePartition(role, partitionCount) === partition) return role
  }
}

const ownerOf = (name: number): bigint => producerIds[name % producerIds.length] ?? -1n
const numberOf = (value: bigint | string | undefined): number | undefined =>
  value === undefined ? undefined : Number(value)
const author = { memberId: parseMemberId('m'), term: 1n }
const fleetIn = (partition: number) => parseFleetName(roleIn(partition))
const entityOf = (name: number) => parseEntityName(fleetIn(0), `e${name}`)
const storeKeyOf = (name: number) => ({ kind: 'lease', group: 'g', partition: name }) as const

function ofRoles(serialOf: (log: CoordinationLog, partition: number, name: number) => bigint | string | undefined) {
  return ({ runtime, diagnostics }: Services, tailer: Tailer) => {
    const log = new CoordinationLog(tailer, runtime, diagnostics)
    return (partition: number): Lookup =>
      async (name, deadline) => {
        await log.readToEnd(roleIn(partition), deadline)
        return numberOf(serialOf(log, partition, name))
      }
  }
}

export const ownViews: Readonly<Record<string, OwnView>> = {
  leases: {
    writerOf: ownerOf,
    key: (partition, name) => leaseKey(roleIn(partition, name)),
    value: (serial, _, idAndEpoch) => leaseRecord('r', idAndEpoch, { member: `${serial}` }).value,
    open: ofRoles((log, partition, name) => {
      log.nameProducer(roleIn(partition, name), ownerOf(name))
      const lease = log.stateOf(roleIn(partition, name))?.lease
      return lease?.kind === 'lease' ? lease.member : undefined
    }),
  },
  registrations: {
    key: (partition, name) => registrationKey(roleIn(partition), `m${name}`),
    value: (serial, name) => encodeRegistration({ member: parseMemberId(`m${name}`), registeredAt: BigInt(serial) }),
    open: ofRoles(
      (log, partition, name) =>
        log.stateOf(roleIn(partition))?.registrations.find(({ member }) => member === `m${name}`)?.registeredAt,
    ),
  },
  notes: {
    writerOf: ownerOf,
    key: (partition, name) =>
      encodeNotesKey({ role: roleIn(partition, name), ...(name < 3 ? { kind: 'note' } : { kind: 'run', slot: 0 }) }),
    value: (serial, name) =>
      name < 3
        ? encodeNoteRow({ ...author, text: `${serial}` })
        : encodeRunRow({ ...author, dueAt: 0, number: serial, attempt: 1, outcome: 'done' }),
    open:
      ({ diagnostics }, tailer) =>
      (partition) => {
        const table = new TableView({ tailer, partition, diagnostics }, notesRules)
        return async (name, deadline) => {
          await table.readToEnd(deadline)
          const rows = table.view.roles.get(roleIn(partition, name))
          return numberOf(rows?.note?.text) ?? rows?.runs[0]?.number
        }
      },
  },
  positions: {
    key: (partition, name) => encodePositionKey({ group: roleIn(partition), topic: 'in', partition: name }),
    value: (serial) => encodePositionRow({ offset: BigInt(serial), leaderEpoch: 0, topicId: undefined }),
    open:
      ({ cluster }, { topic }) =>
      (partition) => {
        const lookups = new PositionLookups(cluster, () => undefined)
        return async (name) => numberOf((await lookups.ofGroup(topic, roleIn(partition))).get(`in-${name}`)?.offset)
      },
  },
  fleet: {
    key: (partition, name) => encodeFleetKey({ kind: 'entity', fleet: fleetIn(partition), entity: entityOf(name) }),
    value: (serial) => encodeEntityRow({ since: BigInt(serial), isClean: true }),
    open:
      ({ runtime, diagnostics }, tailer) =>
      (partition) => {
        const log = new FleetLog(tailer, fleetIn(partition), diagnostics, runtime)
        return async (name, deadline) => {
          await log.readToEnd(deadline)
          return numberOf(log.view.entities.newest.get(entityOf(name))?.row?.since)
        }
      },
  },
  state: {
    waitsForMarkers: true,
    key: (_, name) => Buffer.from(`e${name}`),
    value: (serial) => `${serial}`,
    open: (services, tailer) => {
      const store = new StateStore(services, parseFleetName('any'), tailer, partitionCount, {
        timeoutMs: 60_000,
        cacheBytes: 0,
        receive: undefined,
        // By partition only the owner writes canaries, so this store adds nothing to the log that the test models.
        isByPartition: true,
      })
      return (partition) => async (name, deadline) => {
        const value = (await store.newest(partition, Buffer.from(`e${name}`), deadline))?.value
        return value ? Number(Buffer.from(value)) : undefined
      }
    },
  },
  store: {
    key: (_, name) => encodeStoreKey(storeKeyOf(name)),
    value: (serial) => encodeLeaseRow({ owner: `${serial}`, ttlMs: 1_000, writtenAt: 0n, epoch: undefined }),
    open: (services, tailer) => (partition) => {
      const log = new StoreLog(services, tailer, partition)
      return async (name, deadline) => {
        await log.readToEnd(deadline)
        const row = log.view.rows.newest.get(rowName(storeKeyOf(name)))?.row
        return row?.kind === 'lease' ? Number(row.owner) : undefined
      }
    },
  },
}
