/**
 * What the simulated processes did and were told, in the order of the simulation's clock: what the checkers judge.
 *
 * It records and never judges.
 */
import type { LeadershipStatus } from '../../../src/index.js'

export type AttemptOutcome = 'under-way' | 'acked' | 'refused' | 'unknown'

/** One guarded write, as the process that asked for it knows it. */
export interface Attempt {
  /** Is the value of every record of the write. */
  readonly id: string
  readonly role: string
  /** The process life that asked. */
  readonly life: string
  readonly token: string
  readonly term: bigint
  readonly records: number
  readonly at: number
  /** Of the group's one input partition, where it was committed in the same transaction. */
  readonly offset?: bigint
  /** The writes of the same term that had not settled at this call, and that have no `skipIf`. */
  readonly behind?: readonly Attempt[]
  outcome: AttemptOutcome
  settledAt?: number
  error?: string
}

/** A handle that was given out. */
export interface Tenure {
  readonly role: string
  readonly life: string
  readonly memberId: string
  readonly token: string
  readonly term: bigint
  readonly from: number
  until?: number
  endedBy?: string
}

/** A plain or compared epoch bump, when it was sent. */
export interface SentBump {
  readonly role: string
  readonly life: string
  readonly memberId: string
  readonly isPlain: boolean
  readonly at: number
  /** An operator's, who need not wait. */
  readonly isDeposal: boolean
  /** The producer ids that a coordinator had named to the sender by then. */
  readonly confirmedIds: readonly bigint[]
}

/** A producer id and epoch that a coordinator handed out, and how far the logs were then. */
export interface Bumped {
  readonly role: string
  readonly token: string
  readonly at: number
  /** Partition of the guarded topic -> its end. */
  readonly ends: readonly bigint[]
  /** What its minter must have read of the role's partition before it leads (I5, lease before leading). */
  readonly readBelow: bigint
}

/** A leader's exit notice, when it was sent. */
export interface SentNotice {
  readonly role: string
  readonly life: string
  readonly term: bigint
  readonly at: number
}

export interface Description {
  readonly role: string
  readonly from: number
  readonly to: number
  readonly status: LeadershipStatus
  /** The epoch that the coordinator took for the newest when the status was told. */
  readonly newest: string | undefined
}

export class History {
  readonly attempts: Attempt[] = []
  readonly tenures: Tenure[] = []
  readonly sentBumps: SentBump[] = []
  readonly sentNotices: SentNotice[] = []
  readonly bumped: Bumped[] = []
  /** Each producer id that a role has had, and the wall time at which it was first seen. */
  readonly producerIds: { readonly role: string; readonly id: bigint; readonly at: number }[] = []
  readonly descriptions: Description[] = []
  /** Wall times of what ends a term whatever its lease says: a forgotten id, a stranger's epoch bump, a deposal. */
  readonly forced: number[] = []
  /** Role -> everything that the watch told, and when. */
  readonly watched: Map<string, { readonly at: number; readonly status: LeadershipStatus }[]> = new Map()
  /** What went wrong in a way that no rule allows, found where it happened. */
  readonly violations: string[] = []
  readonly #lines: string[] = []

  /** A line of the story, for reading a failed seed and for comparing two runs of one. */
  tell(at: number, line: string): void {
    this.#lines.push(`${at.toFixed(3)} ${line}`)
  }

  get story(): readonly string[] {
    return this.#lines
  }
}
