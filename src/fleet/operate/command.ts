/** Writes an operator's command to the partition of an entity, and finds out how its owner has carried it out. */
import { coordinationError } from '../../base/errors.js'
import { wallNow } from '../../base/runtime.js'
import type { ClientInternals } from '../../client/internals.js'
import { utf8 } from '../../format/bytes.js'
import type { Command } from '../../format/fleet/command.js'
import { type CommandOutcome, commandOutcomes, encodeCommand, encodeCommandKey } from '../../format/fleet/command.js'
import type { MemberRow } from '../../format/fleet/member.js'
import { messageIdBytes, messageIdOf } from '../../format/fleet/message.js'
import type { EntityName, FleetName } from '../../format/fleet/names.js'
import type { AskOptions, CoordinationClient } from '../../index.js'
import type { TopicPartition } from '../../kafka/requests/at-leader.js'
import { appendPlain } from '../../kafka/requests/plain-append.js'
import { logSourceOf } from '../log/log-source.js'
import { partitionOf, rowNameOf } from '../log/partitions.js'
import { findStateTopic } from '../observe/stored-state.js'
import { firstOutcome, type SentRequest } from './discard.js'

export interface CommandTarget extends TopicPartition {
  readonly entity: EntityName
  readonly owner: MemberRow
}

/**
 * Undefined if nobody owns the entity.
 * @throws `UNSUPPORTED` unless its owner takes the command; as `findStateTopic`
 */
export async function findTarget(
  { services, ask }: ClientInternals,
  { fleet, entity }: { readonly fleet: FleetName; readonly entity: EntityName },
  kind: 'retry' | 'set',
  options: AskOptions,
): Promise<CommandTarget | undefined> {
  const refusal = (why: string): Error =>
    coordinationError('UNSUPPORTED', `Nothing was written, because ${why}`, { wanted: kind })
  const byHand = 'change the state with a method of your own, or see docs/operations/runbooks.md#repair-one-entity'
  return await ask(options, `The search for the owner of '${entity}'`, async (deadline) => {
    const { topic, partitions, isByPartition } = await findStateTopic(services, fleet, deadline)
    if (!isByPartition)
      throw refusal(`the fleet '${fleet}' is owned by entity; ${kind === 'set' ? byHand : 'it has no messages'}`)
    const log = await logSourceOf(services, fleet).find(deadline.signal)
    await log?.readCommits(services.runtime, deadline)
    const member = log?.ownerOf(rowNameOf(log.view, entity))?.member
    const owner = member && log?.view.members.newest.get(member)?.row
    if (owner === undefined) return undefined
    // The format allows such a member. The command would stay in the topic, and a later owner would carry it out.
    if (owner.commands === undefined) throw refusal(`the owner '${member}' does not carry out commands`)
    if (kind === 'set' && owner.commands === 'retry')
      throw refusal(`the fleet '${fleet}' has a codec, so its states are no plain JSON; ${byHand}`)
    return { topic, partition: partitionOf(entity, partitions), entity, owner }
  })
}

/** With null it appends a tombstone that means nothing. @throws as `appendPlain` */
export async function sendCommand(
  { services: { cluster, runtime }, ask }: ClientInternals,
  { topic, partition, entity }: Omit<CommandTarget, 'owner'>,
  command: Command | null,
  options: AskOptions,
): Promise<SentRequest> {
  const key = utf8(encodeCommandKey({ entity, id: messageIdOf(runtime.randomBytes(messageIdBytes)) }))
  const records = [{ key, value: command && utf8(encodeCommand(command)), headers: [], timestamp: wallNow(runtime) }]
  const [offset = 0n] = await ask(options, `The request for '${entity}'`, (deadline) =>
    appendPlain(cluster, 'a request', [{ topic, partition, records }], deadline),
  )
  return { topic, partition, key, offset }
}

/** Waits until the owner has deleted the command. @throws the signal's reason; as `CoordinationClient.read` */
export function commandOutcome(
  client: CoordinationClient,
  sent: SentRequest,
  signal: AbortSignal,
): Promise<CommandOutcome | undefined> {
  const from = [{ partition: sent.partition, offset: sent.offset }]
  return firstOutcome(client, sent, { from, signal }, commandOutcomes)
}
