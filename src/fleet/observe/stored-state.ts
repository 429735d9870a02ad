/** Reads the newest committed record of one durable entity, for a process that is no member. It writes nothing. */
import { isCoordinationError } from '../../base/errors.js'
import { internalsOf, readLayout, stateTopicSpec } from '../../client/internals.js'
import { parseEntityName, parseFleetName } from '../../format/fleet/names.js'
import { decodeIdsHeader, idsHeader } from '../../format/fleet/state.js'
import { keyPartition } from '../../format/partition.js'
import type { AskOptions, CoordinationClient, ReadMessage, ReadOptions } from '../../index.js'
import { countPartitions } from '../../kafka/requests/topic.js'

export interface StoredState {
  readonly topic: string
  readonly partition: number
  /** Undefined if the entity has no state. */
  readonly message: ReadMessage | undefined
}

/** @throws `TOPIC`, with the setting `existence` if the topic is missing; `CONFIG`; as `CoordinationClient.read`. */
export async function storedState(
  client: CoordinationClient,
  fleetName: string,
  entityName: string,
  options: AskOptions = {},
): Promise<StoredState> {
  const { services, ask } = internalsOf(client)
  const fleet = parseFleetName(fleetName)
  const key = Buffer.from(parseEntityName(fleet, entityName))
  const spec = stateTopicSpec(services.settings, fleet, false)
  const { topic } = spec
  return await ask(options, `The read of '${topic}', which waits for open transactions,`, async (deadline) => {
    const partitionCount = await countPartitions(services.cluster, spec, deadline)
    const layout = await readLayout(services.cluster, { topic, partitionCount }, deadline)
    const partition = keyPartition(key, layout?.partitions ?? partitionCount)
    let newest: ReadMessage | undefined
    let from: ReadOptions['from'] = 'earliest'
    // During a long pass, compaction may remove the record for a newer one behind that pass's end. The second finds it.
    for (let pass = 0; pass < 2; pass++) {
      const reading: ReadOptions = { partitions: [partition], from, until: 'end', signal: deadline.signal }
      for await (const { messages, nextOffset } of client.read(topic, reading)) {
        newest = messages.findLast((message) => message.key?.equals(key)) ?? newest
        from = [{ partition, offset: nextOffset }]
      }
    }
    return { topic, partition, message: newest?.value ? newest : undefined }
  })
}

/** How many id records the entity's record names, and how many ids it holds itself. Undefined if that cannot be decoded. */
export function idCountsOf({
  headers,
}: ReadMessage): { readonly records: number; readonly inHeader: number } | undefined {
  const value = [headers[idsHeader]].flat().at(-1)
  if (!value) return { records: 0, inHeader: 0 }
  try {
    const { first, next, ids } = decodeIdsHeader(value)
    return { records: next - first, inHeader: ids.length }
  } catch (error) {
    if (!isCoordinationError(error, 'FORMAT')) throw error
    return undefined
  }
}
