/**
 * Writes an operator's request to discard a message, and finds out how the owner of its partition has carried it out.
 */
import { coordinationError } from '../../base/errors.js'
import { wallNow } from '../../base/runtime.js'
import type { ClientInternals } from '../../client/internals.js'
import { isSameBytes, utf8 } from '../../format/bytes.js'
import {
  type DiscardOutcome,
  discardOutcomeHeader,
  discardOutcomes,
  discardValue,
  encodeDiscardKey,
  type MessageKey,
} from '../../format/fleet/message.js'
import type { FleetName } from '../../format/fleet/names.js'
import type { AskOptions, CoordinationClient, ReadOptions } from '../../index.js'
import type { TopicPartition } from '../../kafka/requests/at-leader.js'
import { appendPlain } from '../../kafka/requests/plain-append.js'
import { type MessageEntry, messageEntries } from '../observe/stored-messages.js'

type Named = Pick<MessageKey, 'entity' | 'id'>

/** Where a request lies in the state topic. */
export interface SentRequest extends TopicPartition {
  readonly key: Uint8Array
  readonly offset: bigint
}

export interface DiscardRequest extends SentRequest {
  readonly messageOffset: bigint
  readonly timerName: string | undefined
}

/**
 * The request is not fenced. That is safe, because the owner also deletes a request whose message is gone.
 *
 * @throws `CONFIG` if the message is not pending; as `messageEntries` and `appendPlain`.
 */
export async function requestDiscard(
  client: ClientInternals,
  fleet: FleetName,
  named: Named,
  options: AskOptions,
): Promise<DiscardRequest> {
  const { cluster, runtime } = client.services
  return await client.ask(options, `discard('${named.entity}', '${named.id}')`, async (deadline) => {
    const { signal } = deadline
    const { key, record, timer } = await findMessage(client, fleet, named, { signal, timeoutMs: options.timeoutMs })
    const { topic, partition } = record
    const request = { key: utf8(encodeDiscardKey(key)), value: utf8(discardValue) }
    const records = [{ ...request, headers: [], timestamp: wallNow(runtime) }]
    const messageOffset = BigInt(record.message.offset)
    const targets = [{ topic, partition, records }]
    const [offset = messageOffset] = await appendPlain(cluster, 'a request to discard a message', targets, deadline)
    return { topic, partition, key: request.key, offset, messageOffset, timerName: timer?.name }
  })
}

/**
 * Waits until the owner has deleted the request. Undefined if the tombstone names no known outcome.
 * @throws the signal's reason; as `CoordinationClient.read`.
 */
export async function discardOutcome(
  client: CoordinationClient,
  request: DiscardRequest,
  signal: AbortSignal,
): Promise<DiscardOutcome | undefined> {
  const firstFrom = (offset: bigint): Promise<DiscardOutcome | undefined> =>
    firstOutcome(client, request, { from: [{ partition: request.partition, offset }], signal }, discardOutcomes)
  const outcome = await firstFrom(request.offset)
  // An earlier request for the same message, or a doubled write of this one, may have discarded it.
  return outcome === 'too-late' ? await firstFrom(request.messageOffset) : outcome
}

/** Waits for a tombstone of the key, and returns the outcome in its header if that is one of `outcomes`. */
export async function firstOutcome<Outcome extends string>(
  client: CoordinationClient,
  { topic, partition, key }: Omit<SentRequest, 'offset'>,
  options: Pick<ReadOptions, 'from' | 'signal'>,
  outcomes: readonly Outcome[],
): Promise<Outcome | undefined> {
  for await (const { messages } of client.read(topic, { ...options, partitions: [partition] })) {
    const tombstone = messages.find((one) => one.value === null && one.key !== null && isSameBytes(one.key, key))
    if (tombstone === undefined) continue
    const outcome = String(tombstone.headers[discardOutcomeHeader])
    return outcomes.find((known) => known === outcome)
  }
  return undefined
}

async function findMessage(
  client: ClientInternals,
  fleet: FleetName,
  { entity, id }: Named,
  options: AskOptions,
): Promise<MessageEntry> {
  for await (const entries of messageEntries(client, fleet, entity, options)) {
    const found = entries.find(({ kind, key }) => kind === 'message' && key.id === id)
    if (found !== undefined) return found
  }
  const message = `No message '${id}' is pending for '${entity}' of '${fleet}', so nothing was discarded. It was processed or discarded already, or the id is wrong; \`mandate fleet messages\` lists the ids`
  throw coordinationError('CONFIG', message, { option: 'id' })
}
