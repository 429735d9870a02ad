/** Decides whether a partition still holds the log that a reader was in, and where to go on if not. Pure. */
import type { ReadPosition } from '../../kafka/requests/source.js'

export interface LogChange {
  /** `removed`: retention has deleted records before they were read. `replaced`: offsets now name other records. */
  readonly kind: 'removed' | 'replaced'
  readonly to: bigint
  readonly why: string
}

/** The partition as its leader has it now. */
export interface LogFacts {
  readonly topicId: string | undefined
  readonly start: bigint
  readonly end: bigint
  /** Where the leader's log leaves the epoch that the reader was in, if a Fetch has reported that (KIP-595). */
  readonly cutAt: bigint | undefined
  /** The log no longer has the last batch that was read, but another one or its end. */
  readonly isLandmarkDisplaced?: boolean
}

export function isOtherTopic(before: string | undefined, now: string | undefined): boolean {
  return before !== undefined && now !== undefined && before !== now
}

/** Chooses so that no record that exists is skipped. Undefined: the reader can stay where it is. */
export function changeOf({ offset, topicId }: ReadPosition, log: LogFacts): LogChange | undefined {
  const { start, end, cutAt } = log
  if (isOtherTopic(topicId, log.topicId)) return { kind: 'replaced', to: start, why: 'the topic was recreated' }
  if (offset < start) {
    return { kind: 'removed', to: start, why: `${start - offset} records were removed before they were read` }
  }
  if (cutAt !== undefined && cutAt < offset) {
    // biome-ignore lint/complexity/useMathMinMax: these are bigints.
    return { kind: 'replaced', to: cutAt < start ? start : cutAt, why: 'a leader change truncated the partition' }
  }
  if (offset > end) return { kind: 'replaced', to: start, why: 'the topic was recreated or truncated' }
  if (log.isLandmarkDisplaced === true) {
    return { kind: 'replaced', to: start, why: 'the topic was recreated, or its records were replaced' }
  }
  return undefined
}
