/** Builds the records that an entity writes to its partition of the state topic. */
import type { PreparedSend } from '../../client/internals.js'
import type { EntityName } from '../../format/fleet/names.js'
import { idsHeader, idsKey } from '../../format/fleet/state.js'
import { keyPartition } from '../../format/partition.js'
import type { ProducedRecord } from '../../kafka/requests/record-types.js'
import type { StateStore } from './state-store.js'
import type { StateRecord } from './storage.js'

export interface StatePlace {
  readonly topic: string
  readonly partition: number
  readonly entity: EntityName
  /** The entity's name in UTF-8. */
  readonly key: Uint8Array
}

export function statePlace({ topic, partitionCount }: StateStore, entity: EntityName): StatePlace {
  const key = Buffer.from(entity)
  return { topic, partition: keyPartition(key, partitionCount), entity, key }
}

/** The records of `stateSend`, for a write that belongs to no term and so has no stamp. */
export function producedRecords(
  { entity, key }: StatePlace,
  records: readonly StateRecord[],
  timestamp: bigint,
): readonly ProducedRecord[] {
  return records.map(({ number, value, idsHeader: ids }) => ({
    key: number === undefined ? key : Buffer.from(idsKey(entity, number)),
    value: typeof value === 'string' ? Buffer.from(value) : value,
    headers: ids === undefined ? [] : [[idsHeader, Buffer.from(ids)] as const],
    timestamp,
  }))
}

export function stateSend(
  { topic, partition, entity, key }: StatePlace,
  records: readonly StateRecord[],
  timestamp: bigint,
): PreparedSend {
  const messages = records.map(({ number, value, idsHeader: ids }) => ({
    partition,
    key: number === undefined ? key : Buffer.from(idsKey(entity, number)),
    value,
    headers: ids === undefined ? [] : [[idsHeader, ids] as const],
    timestamp,
  }))
  return { topic, messages, partitionsNamed: partition + 1 }
}
