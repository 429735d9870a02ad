/** Writes an operator's request to forget an entity, and finds out how its owner has carried it out. */
import { wallNow } from '../../base/runtime.js'
import type { ClientInternals } from '../../client/internals.js'
import { utf8 } from '../../format/bytes.js'
import { type ForgetOutcome, forgetOutcomes, forgetWindowMs, receiptKey } from '../../format/fleet/erasure.js'
import type { EntityName, FleetName } from '../../format/fleet/names.js'
import type { AskOptions, CoordinationClient } from '../../index.js'
import { logSourceOf } from '../log/log-source.js'
import { partitionOf } from '../log/partitions.js'
import { findStateTopic } from '../observe/stored-state.js'
import { firstOutcome, type SentRequest } from './discard.js'
import { Operator } from './operator.js'

/** Where the receipt of a request will lie. */
export interface AskedErasure extends Omit<SentRequest, 'offset'> {
  /** When the broker appended the request, in ms since 1970. */
  readonly askedAt: number
  readonly hasMembers: boolean
}

/** @throws `TOPIC` if the fleet is not durable; `CONFIG` if it has never had a member; as `Operator.move` */
export async function requestForget(
  client: ClientInternals,
  fleet: FleetName,
  { entity, withMessages }: { readonly entity: EntityName; readonly withMessages: boolean },
  options: AskOptions,
): Promise<AskedErasure> {
  const { services } = client
  return await client.ask(options, `forget('${entity}')`, async (deadline) => {
    const { topic, partitions } = await findStateTopic(services, fleet, deadline)
    const id = Buffer.from(services.runtime.randomBytes(8)).readBigUInt64BE() >> 1n
    const operator = new Operator(client, logSourceOf(services, fleet))
    const { requests, members } = await operator.forget(entity, { subject: id, withMessages }, deadline)
    return {
      ...{ topic, partition: partitionOf(entity, partitions), key: utf8(receiptKey(id)) },
      askedAt: requests.forget.newest.get(entity)?.row?.askedAt ?? Number(wallNow(services.runtime)),
      hasMembers: [...members.newest.values()].some(({ row }) => row?.isGone !== true),
    }
  })
}

/** Waits for the receipt. @throws the signal's reason; as `CoordinationClient.read`. */
export function forgetOutcome(
  client: CoordinationClient,
  asked: AskedErasure,
  signal: AbortSignal,
): Promise<ForgetOutcome | undefined> {
  // The receipt has the time of another broker, whose clock may be behind.
  return firstOutcome(client, asked, { from: asked.askedAt - forgetWindowMs, signal }, forgetOutcomes)
}
