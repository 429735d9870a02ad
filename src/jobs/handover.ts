/**
 * Decides when a job that keeps failing moves to a standby, because the fault may lie in this machine. Pure: all times
 * are arguments, in monotonic ms.
 */

/** The runs that have failed in a row in this process. */
export interface FailedRuns {
  readonly count: number
  readonly firstBeganAt: number
  readonly lastEndedAt: number
}

/** The last time that this process resigned, so that a standby could take the job. */
export interface Offer {
  readonly at: number
  /** The offset at which the last standby had registered. A member that has led since then has registered anew. */
  readonly lastStandby: bigint
}

/** A standby that did not take over is probably dead, and each offer to it leaves the role vacant for a while. */
const offerAgainMs = 600_000

export function withFailure(before: FailedRuns | undefined, beganAt: number, endedAt: number): FailedRuns {
  return { count: (before?.count ?? 0) + 1, firstBeganAt: before?.firstBeganAt ?? beganAt, lastEndedAt: endedAt }
}

/** Dead standbys can leave the role vacant for a lease, so the failures must have lasted as long. */
export function keepsFailing(failed: FailedRuns | undefined, leaseMs: number): failed is FailedRuns {
  return failed !== undefined && failed.count >= 2 && failed.lastEndedAt - failed.firstBeganAt >= leaseMs
}

/** Standbys that have let an offer pass get another only after a later failure, so an idle job does not move. */
export function isWorthOffering(failed: FailedRuns, lastStandby: bigint, before: Offer | undefined): boolean {
  return before === undefined || lastStandby > before.lastStandby || failed.lastEndedAt - before.at >= offerAgainMs
}
