/** Writes an operator's request to discard a message. The owner of the entity's partition carries it out. */
import { coordinationError } from '../../base/errors.js'
import { wallNow } from '../../base/runtime.js'
import type { ClientInternals } from '../../client/internals.js'
import { utf8 } from '../../format/bytes.js'
import { discardValue, encodeDiscardKey, type MessageKey } from '../../format/fleet/message.js'
import type { FleetName } from '../../format/fleet/names.js'
import type { AskOptions } from '../../index.js'
import { appendPlain } from '../../kafka/requests/plain-append.js'
import { type MessageEntry, messageEntries } from '../observe/stored-messages.js'

type Named = Pick<MessageKey, 'entity' | 'id'>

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
): Promise<void> {
  const { cluster, runtime } = client.services
  await client.ask(options, `discard('${named.entity}', '${named.id}')`, async (deadline) => {
    const { signal } = deadline
    const { key, record } = await findMessage(client, fleet, named, { signal, timeoutMs: options.timeoutMs })
    const { topic, partition } = record
    const request = { key: utf8(encodeDiscardKey(key)), value: utf8(discardValue) }
    const records = [{ ...request, headers: [], timestamp: wallNow(runtime) }]
    await appendPlain(cluster, 'a request to discard a message', [{ topic, partition, records }], deadline)
  })
}

async function findMessage(
  client: ClientInternals,
  fleet: FleetName,
  { entity, id }: Named,
  options: AskOptions,
): Promise<MessageEntry> {
  for await (const entries of messageEntries(client, fleet, entity, options)) {
    const found = entries.find(({ key }) => key.id === id && !key.isDiscard)
    if (found !== undefined) return found
  }
  const message = `No message '${id}' is pending for '${entity}' of '${fleet}', so nothing was discarded. It was received or discarded already, or the id is wrong; \`mandate fleet messages\` lists the ids`
  throw coordinationError('CONFIG', message, { option: 'id' })
}
