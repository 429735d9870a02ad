/** What the functions of a story of hangs did and were told. */
import type { RoleActivity } from '../../../../src/index.js'
import type { JobCall } from '../jobs/history.js'
import type { MemberLife } from '../member-life.js'

/**
 * Something that bears on the progress clock. A loop `waits` for records, `holds` a batch, or `leaves`. A table `loads`
 * until it is `loaded`.
 */
export interface Act {
  readonly what: 'progress' | 'waits' | 'holds' | 'leaves' | 'loads' | 'loaded'
  readonly loop?: object | undefined
  readonly at: number
}

/** One call of a leader's function or of a job. Its times are those of its process's monotonic clock. */
export interface Call {
  readonly life: MemberLife
  readonly term: bigint
  readonly token: string
  /** Undefined without the option. */
  readonly timeoutMs: number | undefined
  readonly run: JobCall | undefined
  readonly at: number
  readonly acts: Act[]
  hang?: string
  /** The `transact` in which it hangs. */
  openWrite?: string
  hasFailed?: boolean
  settledAt?: number
  /** Also set if the signal aborts after the call has settled, but before the term's next run. */
  abort?: { readonly at: number; readonly reason: unknown }
}

/** A result of `health()`. */
export interface Probe {
  readonly life: MemberLife
  readonly at: number
  readonly activity: RoleActivity | undefined
  readonly problem: string | undefined
}

/** How a call of `lead` or `schedule` has settled. */
export interface Ending {
  readonly life: MemberLife
  readonly at: number
  readonly error: unknown
}

export class HangHistory {
  readonly calls: Call[] = []
  readonly probes: Probe[] = []
  readonly endings: Ending[] = []
}

export function isTimeout(error: unknown): error is Error {
  return Object(error).name === 'TimeoutError'
}
