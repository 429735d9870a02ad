/**
 * Messages to entities, and requests to discard them. `golden-vectors/messages.md` describes them.
 *
 * Both lie in the state partition of their entity. The key has all that an owner needs until the message is due.
 */
import { utf8, utf8Text } from '../bytes.js'
import { formatVersion } from '../version.js'
import { documentIn } from './document.js'
import { isMessageOrDiscard, keyKind } from './key-kind.js'
import { type EntityName, entityNamed, type FleetName } from './names.js'

export interface MessageKey {
  /** The message is due this long after its append. A timer has more than 0. */
  readonly afterMs: number
  /** Random. It is empty in a record that has not been sent yet. */
  readonly id: string
  readonly entity: EntityName
  /** Set for a named timer. It has no record of its own, and its `afterMs` means nothing. */
  readonly isNamed?: true | undefined
}

/** A hundred years. */
export const longestAfterMs: number = 36_525 * 86_400_000
export const messageIdBytes = 16

const slash = 0x2f
const messageKeyPattern = /^\/[a-z]\/(t|0|[1-9]\d{0,12})\/([\w-]{1,64})\/(.+)$/s
const idCharacters = utf8('0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz')

export function encodeMessageKey({ afterMs, id, entity }: MessageKey): string {
  return `/m/${afterMs}/${id}/${entity}`
}

/** The key of the request to discard this message. */
export function encodeDiscardKey(message: MessageKey): string {
  return `/d/${messagePath(message)}`
}

/** The part of a key that says to which message the record belongs. */
export function messagePath({ afterMs, id, entity, isNamed }: MessageKey): string {
  return `${isNamed ? 't' : afterMs}/${id}/${entity}`
}

export function isMessageId(id: unknown): id is string {
  return typeof id === 'string' && /^[\w-]{1,64}$/.test(id)
}

/** The value of a request to discard. Readers only ask whether its key has a value. */
export const discardValue: string = `{"version":${formatVersion}}`

/** A header of the tombstone of a request to discard. Its value is a `DiscardOutcome`. Old records lack it. */
export const discardOutcomeHeader = 'mandate-outcome'
/**
 * `too-late`: the message was no longer pending, so nothing was discarded. `stopped`: it had come back below the
 * watermark.
 */
export const discardOutcomes = ['discarded', 'too-late', 'stopped'] as const
export type DiscardOutcome = (typeof discardOutcomes)[number]

/** A quick test for the key of a message without a delay. */
export function isUndelayedKey(key: Uint8Array): boolean {
  return keyKind(key) === 'message' && key[3] === 0x30
}

/** Undefined for any key that neither `encodeMessageKey` nor `encodeDiscardKey` makes. */
export function parseMessageKey(
  fleet: FleetName,
  key: Uint8Array,
): (MessageKey & { readonly isDiscard: boolean }) | undefined {
  const kind = keyKind(key)
  const named = isMessageOrDiscard(kind) ? messageNamedBy(fleet, key) : undefined
  const isDiscard = kind === 'discard'
  if (named?.isNamed) return { ...named, isDiscard }
  return named && { afterMs: named.afterMs, id: named.id, entity: named.entity, isDiscard }
}

/** The message to which a key of any kind belongs: the message's own, or that of a record about it. */
export function messageNamedBy(fleet: FleetName, key: Uint8Array): MessageKey | undefined {
  const parts = messageKeyPattern.exec(utf8Text(key) ?? '')
  if (parts === null) return undefined
  const { 1: after, 2: id = '', 3: name } = parts
  const afterMs = Number(after)
  const entity = entityNamed(fleet, name)
  if (entity === undefined || afterMs > longestAfterMs) return undefined
  if (after !== 't') return { afterMs, id, entity }
  return keyKind(key) === 'message' ? undefined : { afterMs: 0, id, entity, isNamed: true }
}

/** Whether the key is that of a message which has no id yet. */
export function isUnsentMessageKey(key: Uint8Array | null): key is Uint8Array {
  if (key === null || keyKind(key) !== 'message' || key[2] !== slash) return false
  const idAt = key.indexOf(slash, 3) + 1
  return idAt > 0 && key[idAt] === slash
}

/** An id has only letters and digits, so that no command line takes it for a flag. */
export function messageIdOf(random: Uint8Array): string {
  let id = ''
  for (const byte of random) id += String.fromCharCode(idCharacterOf(byte))
  return id
}

function idCharacterOf(byte: number): number {
  return idCharacters[byte % idCharacters.length] ?? 0
}

/** Gives an id to a key that has none. */
export function withMessageId(key: Uint8Array, random: Uint8Array): Uint8Array {
  const at = entityAt(key) - 1
  const whole = new Uint8Array(key.length + random.length)
  for (let index = 0; index < key.length; index++) whole[index < at ? index : index + random.length] = key[index] ?? 0
  for (let index = 0; index < random.length; index++) whole[at + index] = idCharacterOf(random[index] ?? 0)
  return whole
}

/** The entity's name in a key, by which the record is placed. */
export function entityBytesOf(key: Uint8Array): Uint8Array {
  // A view would move a small array's bytes out of the heap, which costs more than this copy.
  return key.slice(entityAt(key))
}

function entityAt(key: Uint8Array): number {
  return key.indexOf(slash, key.indexOf(slash, 3) + 1) + 1
}

/** `body` is JSON. */
export function encodeMessageValue(body: string): string {
  return `{"version":${formatVersion},"body":${body}}`
}

/** The body. @throws `FORMAT` */
export function decodeMessageValue(bytes: Uint8Array): unknown {
  const { fields, refusal } = documentIn('message', bytes)
  if (fields.body === undefined) throw refusal('body', 'it is missing')
  return fields.body
}
