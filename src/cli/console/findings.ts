/**
 * Finds problems of a role in its status.
 *
 * A healthy role has no findings of these rules. `CoordinationClient.verify` finds more, but it asks the brokers too
 * much for a page that refreshes every two seconds.
 */
import type { LeadershipStatus } from '../../election/status.js'
import type { PastRun } from '../../index.js'
import { type JobState, jobStatesOf } from '../job-states.js'

/**
 * - `expired`: the lease has expired and nobody took over.
 * - `nobody-leads`: members wait and the role is vacant, for longer than a hand-over takes.
 * - `superseded`: the broker takes another token for the newest than the one in the lease.
 * - `unreadable`: the lease cannot be decoded.
 * - `job-overdue` to `trigger-waits`: the job has that `JobState`.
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
  | 'job-overdue'
  | 'job-fails'
  | 'job-interrupted'
  | 'job-paused'
  | 'pause-unconfirmed'
  | 'trigger-waits'
  | 'no-standby'
  | 'authority-unknown'
  | 'holder-waits'
  | 'epoch-near-exhaustion'

export interface RoleFinding {
  readonly code: RoleFindingCode
  readonly severity: 'error' | 'warning' | 'info'
}

/**
 * A vacant role with waiting members is reported after this time. It is the default lease; a normal hand-over takes
 * milliseconds.
 */
const longestHandOverMs = 30_000
/** The last epoch is 32767. */
const lastEpochs = 30_000

const jobFindings: Readonly<Record<JobState, RoleFinding>> = {
  overdue: { code: 'job-overdue', severity: 'error' },
  failing: { code: 'job-fails', severity: 'error' },
  interrupted: { code: 'job-interrupted', severity: 'error' },
  paused: { code: 'job-paused', severity: 'info' },
  'pause-unconfirmed': { code: 'pause-unconfirmed', severity: 'info' },
  'trigger-waits': { code: 'trigger-waits', severity: 'info' },
}

/** The findings of a job with these runs, which are newest first. The worst finding comes first. */
export function jobFindingsOf(runs: readonly PastRun[]): readonly RoleFinding[] {
  return jobStatesOf(runs).map((state) => jobFindings[state])
}

export interface FindingContext {
  /**
   * Whether the coordinator was asked about the token for this status. Otherwise the authority `unknown` is no finding.
   */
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
  const rules: [code: RoleFindingCode, severity: RoleFinding['severity'], applies: boolean][] = [
    ['expired', 'error', state === 'expired'],
    ['nobody-leads', 'error', state === 'vacant' && roster.length > 0 && unchangedMs >= longestHandOverMs],
    ['superseded', 'error', authority === 'superseded'],
    ['unreadable', 'error', state === 'unreadable'],
    ['no-standby', 'warning', leads && roster.length === 0],
    ['authority-unknown', 'warning', leads && wasAsked && authority === 'unknown'],
    ['holder-waits', 'warning', roster.some(({ memberId }) => memberId === holder)],
    ['epoch-near-exhaustion', 'info', token !== undefined && token.producerEpoch > lastEpochs],
  ]
  return rules.flatMap(([code, severity, applies]) => (applies ? [{ code, severity }] : []))
}
