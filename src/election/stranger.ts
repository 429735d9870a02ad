/**
 * How long a challenger waits for a stranger: a process that bumped the epoch just now, so that the coordinator has an
 * epoch that the log does not explain.
 *
 * The stranger gets time to write its first lease. The wait is limited, so that a process which keeps bumping the epoch
 * without a lease does not block the role. Only for lookups that `judgeLookup` calls `stranger`.
 */
import type { ProducerIdAndEpoch } from './lease-entry.js'
import type { Lookup } from './lookup.js'

/** What a challenger remembers of the lookups that showed a stranger. Forget it when a lookup shows none. */
export interface StrangerMemory {
  /** Monotonic ms of the first response that showed any stranger. */
  readonly since: number
  /** -1 and -1 when the coordinator did not know the id. */
  readonly idAndEpoch: ProducerIdAndEpoch
  /** Monotonic ms of the first of the consecutive responses that showed this producer id and epoch. */
  readonly stoodSince: number
  /** Whether the latest lookup came at least one second after that; it counts once the log was read again. */
  readonly stoodLongEnough: boolean
}

/** `bump` in this tick, or `wait` until that monotonic instant (or a new record of the role) for another lookup. */
export interface StrangerJudgement {
  readonly verdict: 'bump' | 'wait'
  readonly until: number
  readonly memory: StrangerMemory
}

/** How long consecutive lookups must show the same producer id and epoch. */
const standMs = 1000

/**
 * Decides whether to bump the epoch or to wait. Call it in the tick of the response to `lookup`, and only after reading
 * the log to its end since the previous lookup. Otherwise the stranger's lease could be in the log, unread.
 *
 * `bump` when the same producer id and epoch were in two earlier lookups at least 1 s apart, the log was read to its
 * end after each, neither partition nor coordinator gave an error since, and they are unchanged; or one lease length
 * after the later of the challenge time and the first stranger.
 */
export function judgeStranger(
  memory: StrangerMemory | undefined,
  lookup: Lookup,
  context: {
    /** Monotonic ms. */
    readonly now: number
    /** Monotonic ms of the last error that the partition or the coordinator gave this process. */
    readonly lastErrorAt: number | undefined
    /** Monotonic ms from which the challenger may challenge. */
    readonly challengeAt: number
    readonly leaseMs: number
  },
): StrangerJudgement {
  const { now, lastErrorAt } = context
  const idAndEpoch: ProducerIdAndEpoch = lookup.found
    ? { producerId: lookup.producerId, producerEpoch: lookup.producerEpoch }
    : { producerId: -1n, producerEpoch: -1 }
  const since = memory?.since ?? lookup.respondedAt
  const giveUpAt = Math.max(context.challengeAt, since) + context.leaseMs
  const verdict = now >= giveUpAt ? 'bump' : 'wait'

  const unbroken =
    memory !== undefined &&
    memory.idAndEpoch.producerId === idAndEpoch.producerId &&
    memory.idAndEpoch.producerEpoch === idAndEpoch.producerEpoch &&
    (lastErrorAt === undefined || lastErrorAt < memory.stoodSince)
  if (!unbroken) {
    const fresh: StrangerMemory = { since, idAndEpoch, stoodSince: lookup.respondedAt, stoodLongEnough: false }
    return { verdict, until: Math.min(lookup.respondedAt + standMs, giveUpAt), memory: fresh }
  }
  if (memory.stoodLongEnough) return { verdict: 'bump', until: now, memory }
  const stoodLongEnough = lookup.sentAt - memory.stoodSince >= standMs
  const until = stoodLongEnough ? now : Math.min(memory.stoodSince + standMs, giveUpAt)
  return { verdict, until, memory: { ...memory, stoodLongEnough } }
}
