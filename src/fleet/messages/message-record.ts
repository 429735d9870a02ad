/** Makes the record that sends a message to an entity. */
import { coordinationError } from '../../base/errors.js'
import type { MessageRecord } from '../../client/internals.js'
import { encodeMessageKey, encodeMessageValue } from '../../format/fleet/message.js'
import { type FleetName, parseEntityName } from '../../format/fleet/names.js'
import { stateTopic } from '../../format/fleet/state.js'
import type { DurableSettings } from '../durable/options.js'
import { encodeJson } from '../durable/turns/encoding.js'

/** Options of `message`. */
export interface MessageOptions {
  /**
   * Makes the message a timer: it runs no earlier than this many ms after the broker has appended it. It cannot be
   * cancelled, unlike a timer of `turn.setTimer`. Default 0.
   */
  readonly afterMs?: number | undefined
}

/** @throws `CONFIG`, `SCHEMA` */
export function messageRecord(
  coordinationTopic: string,
  { fleet, durable }: { readonly fleet: FleetName; readonly durable: DurableSettings | undefined },
  name: string,
  body: unknown,
  { afterMs = 0 }: MessageOptions,
): MessageRecord {
  checkTakesMessages(fleet, durable)
  const entity = parseEntityName(fleet, name)
  const key = encodeMessageKey({ afterMs: Math.ceil(afterMs), id: '', entity })
  const value = encodeMessageValue(encodeJson({ fleet, entity }, 'body', body))
  return { topic: stateTopic(coordinationTopic, fleet), messages: [{ key, value }], isMessage: true }
}

/** @throws `CONFIG` */
export function checkTakesMessages(fleet: FleetName, durable: DurableSettings | undefined): void {
  if (durable?.isByPartition === false) {
    const message = `Only the entities of a fleet with placement: 'partition' take messages, and '${fleet}' does not use that placement; see docs/guides/durable.md#change-the-way-of-owning`
    throw coordinationError('CONFIG', message, { option: 'placement' })
  }
}
