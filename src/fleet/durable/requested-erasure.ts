/** Decides whether an operator's request to forget an entity still holds, and builds the records that it adds to an erasure. */
import { isSameBytes, utf8, utf8Text } from '../../format/bytes.js'
import { mayBeAttemptsKey } from '../../format/fleet/attempts.js'
import { type ForgetOutcome, type ForgetRequest, hasLapsed, receiptKey } from '../../format/fleet/erasure.js'
import { discardOutcomeHeader, mayBeMessageKey, messageNamedBy } from '../../format/fleet/message.js'
import type { FleetName } from '../../format/fleet/names.js'
import { mayBeIdsKey, parseIdsKey } from '../../format/fleet/state.js'
import type { GuardedMessage } from '../../index.js'
import type { Membership } from '../member/membership.js'
import type { StatePlace } from './state-records.js'
import type { StateStore } from './state-store.js'

/**
 * False if the request has lapsed, or if any owner has carried it out. It reads the partition to its end, so the index
 * has the entity's messages afterwards. @throws as `StateStore.newest`
 */
export async function isInForce(
  { store, membership }: { readonly store: StateStore; readonly membership: Membership },
  { partition }: StatePlace,
  request: ForgetRequest,
): Promise<boolean> {
  const erasures = await store.erasuresAtEnd(partition, utf8(receiptKey(request.id)), store.loadDeadline())
  return !erasures.hasReceipt(request.id) && !hasLapsed(request, membership.brokerNow())
}

export function receiptOf({ id }: ForgetRequest, outcome: ForgetOutcome): GuardedMessage {
  return { key: receiptKey(id), value: null, headers: { [discardOutcomeHeader]: outcome } }
}

/** The tombstones for those of `keys` that are the entity's messages, their attempts, or requests to discard them. */
export function messageTombstones(fleet: FleetName, place: StatePlace, keys: Iterable<Uint8Array>): GuardedMessage[] {
  const isOfEntity = (key: Uint8Array): boolean =>
    (mayBeMessageKey(key) || mayBeAttemptsKey(key)) &&
    isSameBytes(key.subarray(-place.key.length), place.key) &&
    messageNamedBy(fleet, key)?.entity === place.entity
  return tombstonesFor(keys, isOfEntity).map((tombstone) =>
    tombstone.key.startsWith('/d/') ? { ...tombstone, headers: { [discardOutcomeHeader]: 'discarded' } } : tombstone,
  )
}

/** The tombstones for those of `keys` that are the entity's id records. They hold the results of its updates. */
export function idTombstones(fleet: FleetName, { entity }: StatePlace, keys: Iterable<Uint8Array>): GuardedMessage[] {
  return tombstonesFor(keys, (key) => mayBeIdsKey(key) && parseIdsKey(fleet, key)?.entity === entity)
}

function tombstonesFor(keys: Iterable<Uint8Array>, isWanted: (key: Uint8Array) => boolean) {
  const tombstones: { readonly key: string; readonly value: null }[] = []
  for (const key of keys) if (isWanted(key)) tombstones.push({ key: utf8Text(key) ?? '', value: null })
  return tombstones
}
