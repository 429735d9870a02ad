/**
 * Finds out why the broker refused a token: reads the log to its end and, without a successor, asks the coordinator.
 *
 * It takes a second at most, and must not send anything under the token.
 */
import type { CoordinationError, FencedReason, TermDetails } from '../../base/errors.js'
import { withSignal } from '../../base/linked-signal.js'
import { isTimeoutAbort } from '../../election/lookup.js'
import type { LossSeen } from '../../election/loss.js'
import type { FencingToken } from '../../format/token.js'
import type { TransactionLookup } from '../../kafka/requests/epoch-bump.js'
import type { Services } from '../../services/services.js'
import { fencedError, supersededError } from '../term-errors.js'
import type { WonTerm } from './won-term.js'

const longestInquiryMs = 1_000

export interface LossKnown {
  /** What the log shows above the term's last lease. */
  seenInLog(): LossSeen | undefined
  /** Ms since a renewal was confirmed. A transaction that is open began later. */
  readonly confirmedMsAgo: number
}

export async function inquireFence(
  services: Services,
  won: WonTerm,
  details: TermDetails,
  { seenInLog, confirmedMsAgo }: LossKnown,
): Promise<CoordinationError> {
  const { runtime, epochBumps } = services
  const { role, log, token, policy } = won
  const mayHaveTimedOut = confirmedMsAgo >= policy.transactionTimeoutMs
  const timeout = new AbortController()
  const timer = runtime.setTimer(longestInquiryMs, () => timeout.abort())
  const deadline = {
    expiresAt: runtime.monotonicNow() + longestInquiryMs,
    responsesUntil: Number.POSITIVE_INFINITY,
    signal: timeout.signal,
  }
  const inquire = async (): Promise<CoordinationError> => {
    await log.readToEnd(role, deadline)
    const found = lossError(details, seenInLog())
    if (found !== undefined) return found
    const lookup = await epochBumps.describeTransaction(role, deadline)
    log.applyLookup(role, lookup)
    return lossError(details, seenInLog()) ?? fencedError(details, reasonOf(lookup, token, mayHaveTimedOut))
  }
  try {
    return await withSignal(inquire(), timeout.signal)
  } catch {
    return fencedError(details, 'unknown')
  } finally {
    timer.cancel()
  }
}

/**
 * A coordinator that has forgotten the transactional id proves nothing. An abort by timeout looks the same as an abort
 * that somebody's epoch bump has caused, so it is believed only where a transaction can have been open for that long.
 */
function reasonOf(lookup: TransactionLookup, token: FencingToken, mayHaveTimedOut: boolean): FencedReason {
  if (!lookup.found) return 'unknown'
  return mayHaveTimedOut && isTimeoutAbort(lookup, token) ? 'transaction-timeout' : 'external-mint'
}

/** The error of a loss that the log proves; undefined where it proves none. */
export function lossError(details: TermDetails, seen: LossSeen | undefined): CoordinationError | undefined {
  if (seen?.kind === 'superseded') return supersededError(details.role, details.member, seen.by)
  return seen?.kind === 'fenced' ? fencedError(details, 'takeover', seen.successor) : undefined
}
