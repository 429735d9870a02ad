/** Builds the records that an entity writes to its partition of the state topic. */
import type { PreparedSend } from '../../client/internals.js'
import type { EntityName } from '../../format/fleet/names.js'
import { idsHeader, idsKey } from '../../format/fleet/state.js'
import type { StateRecord } from './storage.js'

export interface StatePlace {
  readonly topic: string
  readonly partition: number
  readonly entity: EntityName
  /** The entity's name in UTF-8. */
  readonly key: Uint8Array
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
