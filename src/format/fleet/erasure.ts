/**
 * Requests to forget an entity, and the two tombstones that serve erasure. `golden-vectors/erasure.md` describes them.
 *
 * Neither tombstone's key ever has a value, so neither has to be deleted again.
 */
import { utf8Text } from '../bytes.js'
import { keyKind } from './key-kind.js'

/** A request to forget an entity is void this long after the broker has appended it. */
export const forgetWindowMs = 60_000

export interface ForgetRequest {
  /** Random. Its receipt in the state topic has the same. */
  readonly id: bigint
  readonly withMessages: boolean
  /** When the broker appended the request, in ms since 1970. */
  readonly askedAt: number
}

export function hasLapsed({ askedAt }: ForgetRequest, brokerNow: number): boolean {
  return brokerNow >= askedAt + forgetWindowMs
}

/** Kafka ends a segment only at an append, and never cleans the last one. A tombstone of this key is such an append. */
export const rollKey = '/segment'

/** The values of a receipt's header `mandate-outcome`. `absent`: the entity had no state. */
export const forgetOutcomes = ['erased', 'absent'] as const
export type ForgetOutcome = (typeof forgetOutcomes)[number]

/** The key of the tombstone that is committed with the erasure for which the request with this id has asked. */
export function receiptKey(id: bigint): string {
  return `/f/${id}`
}

/** The id of the request. Undefined for any key that `receiptKey` does not make. */
export function parseReceiptKey(key: Uint8Array): bigint | undefined {
  if (keyKind(key) !== 'receipt') return undefined
  const [, id] = /^\/f\/(0|[1-9]\d{0,18})$/.exec(utf8Text(key) ?? '') ?? []
  return id === undefined ? undefined : BigInt(id)
}
