/**
 * The words of the errors with which a campaign or a term ends.
 *
 * It must not decide that a term has ended.
 */
import { type CoordinationError, coordinationError, type FencedReason, type TermDetails } from '../base/errors.js'
import type { Successor } from '../election/loss.js'
import type { Superseding } from '../election/succession.js'
import type { TransactionLookup } from '../kafka/requests/epoch-bump.js'

const fencedWords: { readonly [Reason in FencedReason]: string } = {
  takeover: 'another member took over and has given the role up since, or an operator deposed this one',
  'transaction-timeout': 'a transaction outlived transactionTimeoutMs and the coordinator aborted it',
  'external-mint': 'another producer bumped the epoch of its transactional id',
  unknown: 'the reason could not be looked up in time, or the transactional id has expired',
}

export function fencedError(term: TermDetails, reason: FencedReason, successor?: Successor): CoordinationError {
  const { role, token } = term
  const refused = `The broker no longer accepts the token ${token} of '${role}'`
  if (successor === undefined) {
    return coordinationError('FENCED', `${refused}: ${fencedWords[reason]}. ${afterTerm}`, { ...term, reason })
  }
  const { member, token: successorToken, term: successorTerm } = successor
  return coordinationError('FENCED', `${refused}: '${member}' leads. ${afterTerm}`, {
    ...term,
    reason,
    successor: { member, token: successorToken.toString(), term: successorTerm },
  })
}

const afterTerm =
  'Stop the work of this term. lead() and schedule() rejoin the election by themselves; after acquire(), call it again'

export function leaseExpiredError(term: TermDetails, cause: unknown): CoordinationError {
  const message = `The lease of '${term.role}' expired without a confirmed renewal. ${afterTerm}. If this repeats, look for a blocked event loop or a Kafka outage`
  return coordinationError('LEASE_EXPIRED', message, term, { cause })
}

export function termEndedError(term: TermDetails, why: string, cause?: unknown): CoordinationError {
  const message = `The term of '${term.role}' ended, because ${why}. ${afterTerm}`
  return coordinationError('TERM_ENDED', message, term, { cause })
}

export function resignedError(term: TermDetails): CoordinationError {
  return coordinationError('RESIGNED', `The leadership of '${term.role}' was resigned; stop its work`, term)
}

export function supersededError(
  role: string,
  member: string,
  by: Pick<Superseding, 'source' | 'offset'>,
): CoordinationError {
  return coordinationError(
    'SUPERSEDED',
    `A newer process has joined the election for '${role}' as member '${member}' (its ${by.source} is at offset ${by.offset}); give each process its own memberId`,
    { role, member },
  )
}

/**
 * After this time, in ms, a transaction that the coordinator has not finished is no longer taken for normal: the role
 * is wedged.
 */
export const wedgedAfterMs = 5_000

/** What the coordinator says of a transaction that it has not finished. */
export type Unfinished = Pick<TransactionLookup, 'state' | 'partitions'>

export function wedgedError(role: string, lookup: Unfinished | undefined): CoordinationError {
  const partitions = lookup?.partitions ?? []
  return coordinationError(
    'WEDGED',
    `The broker has not finished the last transaction of '${role}' (${lookup?.state ?? 'CONCURRENT_TRANSACTIONS'}): a partition of it is offline or cannot store the transaction marker: ${partitions.join(', ') || 'unknown'}; bring it back, or follow the runbook in docs/operations/runbooks.md#wedged`,
    { role, partitions },
  )
}
