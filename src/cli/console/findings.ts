/**
 * Finds problems of a role in its status.
 *
 * A healthy role has no findings of these rules. `CoordinationClient.verify` finds more, but it asks the brokers too much for a page that refreshes
 * every two seconds.
 */
import type { LeadershipStatus } from '../../election/status.js'

/**
 * - `expired`: the lease has expired and nobody took over.
 * - `nobody-leads`: members wait and the role is vacant, for longer than a hand-over takes.
 * - `superseded`: the broker takes another token for the newest than the one in the lease.
 * - `unreadable`: the lease cannot be decoded.
 * - `no-standby`: somebody leads and nobody waits.
 * - `authority-unknown`: neither log nor coordinator could tell whether the holder's token is the newest.
 * - `holder-waits`: the holder's name stands in the queue too.
 * - `epoch-near-exhaustion`: the producer id is in one of its last epochs.
 */
export type RoleFindingCode =
  | 'expired'
  | 'nobody-leads'
  | 'superseded'
  | 'unreadable'
  | 'no-standby'
  | 'authority-unknown'
  | 'holder-waits'
  | 'epoch-near-exhaustion'

export interface RoleFinding {
  readonly code: RoleFindingCode
  readonly severity: 'error' | 'warning' | 'info'
}

const severities: Readonly<Record<RoleFindingCode, RoleFinding['severity']>> = {
  expired: 'error',
  'nobody-leads': 'error',
  superseded: 'error',
  unreadable: 'error',
  'no-standby': 'warning',
  'authority-unknown': 'warning',
  'holder-waits': 'warning',
  'epoch-near-exhaustion': 'info',
}

/** A vacant role with waiting members is reported after this time. It is the default lease; a normal hand-over takes milliseconds. */
const longestHandOverMs = 30_000
/** The last epoch is 32767. */
const lastEpochs = 30_000

export interface FindingContext {
  /** Whether the coordinator was asked about the token for this status. Otherwise the authority `unknown` is no finding. */
  readonly wasAsked: boolean
  /** For how many ms the console has seen no change of holder, state or term. */
  readonly unchangedMs: number
}

/** The problems of a role, worst first. */
export function findingsOf(
  status: LeadershipStatus,
  { wasAsked, unchangedMs }: FindingContext,
): readonly RoleFinding[] {
  const { state, holder, token, roster, authority } = status
  const leads = state === 'held' || state === 'unproven'
  const codes: [RoleFindingCode, boolean][] = [
    ['expired', state === 'expired'],
    ['nobody-leads', state === 'vacant' && roster.length > 0 && unchangedMs >= longestHandOverMs],
    ['superseded', authority === 'superseded'],
    ['unreadable', state === 'unreadable'],
    ['no-standby', leads && roster.length === 0],
    ['authority-unknown', leads && wasAsked && authority === 'unknown'],
    ['holder-waits', roster.some(({ memberId }) => memberId === holder)],
    ['epoch-near-exhaustion', token !== undefined && token.producerEpoch > lastEpochs],
  ]
  return codes.flatMap(([code, applies]) => (applies ? [{ code, severity: severities[code] }] : []))
}
