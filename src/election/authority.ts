/**
 * Whether a token is the role's current one, as far as the log and one lookup can tell.
 *
 * Three-valued, because other ports' epochs rise with each commit while their leases keep the epoch of the bump. A
 * healthy leader is never called superseded, and a fenced or sealed one never current. It informs; the broker alone
 * decides (I1, newest epoch).
 */
import type { FencingToken } from '../format/token.js'
import { isOwnCommit, type Lookup, referenceOf } from './lookup.js'
import type { RoleState } from './role-state.js'

/**
 * Whether a token is the role's newest: `superseded` once a newer one exists, `unknown` if neither the coordination
 * topic nor the transaction coordinator can tell.
 */
export type Authority = 'current' | 'superseded' | 'unknown'

/**
 * The authority of `token`, by the log's state and a later lookup. Repeat both before you report anything but
 * `current`.
 */
export function authorityOf(
  token: FencingToken,
  state: RoleState,
  lookup: Lookup,
  transactionVersion: number,
): Authority {
  // The coordinator forgets an id only when nobody has used it for days; no token of it can commit any more.
  if (!lookup.found) return 'superseded'
  const { lease } = state
  const above = lookup.producerId === token.producerId ? lookup.producerEpoch - token.producerEpoch : undefined

  if (lease?.kind === 'lease' && lease.token.equals(token)) {
    const { idAndEpoch, risesPerCommit } = referenceOf(lease, transactionVersion)
    const aboveLease =
      lookup.producerId === idAndEpoch.producerId ? lookup.producerEpoch - idAndEpoch.producerEpoch : undefined
    if (aboveLease === 0) return 'current'
    if (risesPerCommit) return aboveLease === 1 && isOwnCommit(lookup.state) ? 'current' : 'unknown'
    // A lease that came after the lookup was sent may stem from an epoch bump that the lookup did not see.
    return lookup.sentAt >= lease.receivedAt ? 'superseded' : 'unknown'
  }
  // The role's lease is not of this token: the token's owner has not led yet, or the token sealed a resignation.
  if (above === 0) return 'unknown'
  // Ids never come back, so the coordinator's own is the later one, however small.
  if (above === undefined) return lookup.sentAt >= (lease?.receivedAt ?? lookup.sentAt) ? 'superseded' : 'unknown'
  if (above < 0) return 'unknown'
  const passedInLog =
    lease !== undefined &&
    lease.header.producerId === token.producerId &&
    lease.header.producerEpoch > token.producerEpoch &&
    lease.kind !== 'unreadable'
  // Until the log shows a later lease, the higher epoch may come from the token's own commits, which raise it in other
  // ports.
  return passedInLog || transactionVersion < 2 ? 'superseded' : 'unknown'
}
