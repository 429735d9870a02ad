/** Limits how often a process without a logger prints the loss of a role or of data. */
import { entryOf } from '../base/maps.js'
import type { Runtime } from '../base/runtime.js'

/** Each kind has its own limit, so that a flood of one hides no other. */
export type LossKind =
  | 'role'
  | 'running-on'
  | 'two-owners'
  | 'cut-work'
  | 'hanging-transaction'
  | 'unreadable-record'
  | 'dropped'
  | 'skipped-run'
  | 'repeated-run'
  | 'few-replicas'

interface Subject {
  readonly role?: unknown
  readonly fleet?: unknown
  readonly entity?: unknown
  readonly topic?: unknown
}

interface Printed {
  /** When each subject's line of the last interval was printed, in monotonic ms. */
  readonly at: Map<string, number>
  /** How many lines were left out since the last one. */
  omitted: number
}

const intervalMs = 60_000
/** An outage ends all terms of a process at once, and it may have thousands. */
const maxLines = 5

/**
 * Returns a function that gives the text to print, or undefined. In any minute, a kind gets one line for each role,
 * entity or topic, and `maxLines` in all.
 */
export function lossLimit(runtime: Runtime): (kind: LossKind, subject: Subject, message: string) => string | undefined {
  const kinds = new Map<LossKind, Printed>()
  return (kind, { role, fleet, entity, topic }, message) => {
    const now = runtime.monotonicNow()
    const printed = entryOf(kinds, kind, () => ({ at: new Map(), omitted: 0 }))
    for (const [subject, at] of printed.at) if (now - at >= intervalMs) printed.at.delete(subject)
    const subject = JSON.stringify([role, fleet, entity, topic])
    if (printed.at.has(subject) || printed.at.size >= maxLines) {
      printed.omitted += 1
      return undefined
    }
    const { omitted } = printed
    printed.at.set(subject, now)
    printed.omitted = 0
    return omitted === 0 ? message : `${message} (Similar warnings left out: ${omitted}. A logger gets them all.)`
  }
}
