/**
 * Decides which watermark a partition gets next. Pure.
 *
 * A watermark is computed from the pending messages, and relies on no clock. So it stays true for ever,
 * whoever writes it and however late.
 */
import { covers, maxExceptions, type Watermark } from '../../format/fleet/watermark.js'
import { type MessageRef, type RefVisitor, rankOf } from '../durable/store/message-queue.js'

type WatermarkBounds = Pick<Watermark, 'offset' | 'dueAt'>

export interface WatermarkFacts {
  readonly topicId: string
  readonly stored: Watermark | undefined
  /** The index has all committed records below this offset, and no transaction is open below it. */
  readonly settledBelow: number
  readonly brokerNow: number
  /** The greatest offset and due time that a deleted message may have had. */
  readonly deleted: WatermarkBounds
  /** Walks over all messages that may be pending, wherever they wait. */
  walk(visit: RefVisitor): void
  isPending(ref: MessageRef): boolean
}

/** A message that was just received may be due after `brokerNow`, because its broker's clock may be ahead. */
const clockSlackMs = 5_000
const exceptionsPerKind = maxExceptions / 2

/** Undefined if the next watermark would cover no further deletion, or has to wait. */
export function nextWatermark(facts: WatermarkFacts): Watermark | undefined {
  const { topicId, stored, settledBelow, brokerNow, deleted, walk, isPending } = facts
  const before = stored ?? { offset: 0, dueAt: 0, except: [] }
  if (isBeyond(before, deleted) && before.except.length === 0) return undefined
  const undelayed = new Lowest(settledBelow)
  const timers = new Lowest(Math.max(Math.floor(brokerNow) + clockSlackMs, before.dueAt))
  walk((ref) => {
    const lowest = ref.isTimer ? timers : undelayed
    if (rankOf(ref) >= lowest.limit) return false
    if (isPending(ref) && !covers(stored, ref)) lowest.add(ref)
    return true
  })
  const pending = [...undelayed.cut(), ...timers.cut()]
  const [offset, dueAt] = [undelayed.limit, timers.limit]
  // A watermark that went back would let a stopped message through.
  if (offset < before.offset || dueAt < before.dueAt) return undefined
  const except = new Set(pending.map((ref) => ref.offset).filter((one) => one < offset))
  const coversMore =
    (offset > before.offset && deleted.offset >= before.offset) ||
    (dueAt > before.dueAt && deleted.dueAt >= before.dueAt) ||
    before.except.some((one) => !except.has(one))
  return coversMore ? { topicId, offset, dueAt, except: [...except].sort((a, b) => a - b) } : undefined
}

function isBeyond(watermark: WatermarkBounds | undefined, { offset, dueAt }: WatermarkBounds): boolean {
  return (watermark?.offset ?? 0) > offset && (watermark?.dueAt ?? 0) > dueAt
}

/** Collects the messages of one kind whose rank is below `limit`, and lowers the limit until they are few enough. */
class Lowest {
  limit: number
  #byOffset = new Map<number, MessageRef>()

  constructor(limit: number) {
    this.limit = limit
  }

  add(ref: MessageRef): void {
    this.#byOffset.set(ref.offset, ref)
    if (this.#byOffset.size > 2 * exceptionsPerKind) this.cut()
  }

  cut(): readonly MessageRef[] {
    const sorted = [...this.#byOffset.values()].sort((a, b) => rankOf(a) - rankOf(b))
    const firstLeftOut = sorted[exceptionsPerKind]
    if (firstLeftOut !== undefined) this.limit = rankOf(firstLeftOut)
    const kept = sorted.filter((ref) => rankOf(ref) < this.limit)
    this.#byOffset = new Map(kept.map((ref) => [ref.offset, ref]))
    return kept
  }
}
