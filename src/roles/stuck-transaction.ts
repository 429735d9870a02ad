/** Judges a transaction that its coordinator keeps finishing: is the role wedged, or has a broker just crashed? */
import { addressOf } from '../base/broker-list.js'
import { type CoordinationError, retriableError } from '../base/errors.js'
import { isBeingFinished } from '../election/lookup.js'
import type { TransactionLookup } from '../kafka/requests/epoch-bump.js'
import type { Services } from '../services/services.js'
import { wedgedAfterMs, wedgedError } from './term-errors.js'

/** Most transactions are finished within this time, and cost no probe of the brokers. */
const probeAfterMs = 1_000

/** The fields of a lookup that do not change while a transaction is stuck. */
const stuckFields = ['state', 'producerId', 'producerEpoch', 'startTimeMs'] as const

/** The transaction that keeps a coordinator busy. */
export interface Blockage {
  /** The newest lookup of the transaction. */
  readonly lookup: TransactionLookup
  /** When the transaction was first found in this state, in monotonic ms. */
  readonly since: number
}

/** Another transaction or another state shows that the coordinator works, so the time then counts anew. */
export function blockageAfter(last: Blockage | undefined, lookup: TransactionLookup, now: number): Blockage {
  const isSame = last !== undefined && stuckFields.every((field) => last.lookup[field] === lookup[field])
  return { lookup, since: isSame ? last.since : now }
}

/**
 * Undefined while the wait is still normal. After that `TRANSPORT` if a broker was silent lately, else `WEDGED`. Call
 * it after each lookup of the wait.
 */
export function stuckError(
  { runtime, silentBrokers }: Services,
  role: string,
  { lookup, since }: Blockage,
): CoordinationError | undefined {
  const now = runtime.monotonicNow()
  if (now - since < probeAfterMs) return undefined
  const silent = silentBrokers.since(now - wedgedAfterMs)
  // This process may have been suspended since the lookup, which says nothing about that time.
  if (lookup.sentAt - since <= wedgedAfterMs) return undefined
  if (silent === undefined) return wedgedError(role, isBeingFinished(lookup) ? lookup : undefined)
  const message = `The last transaction of '${role}' is not finished, and broker ${silent.id} at ${addressOf(silent)} does not answer; try again when Kafka has gone on without it`
  return retriableError(message)
}
