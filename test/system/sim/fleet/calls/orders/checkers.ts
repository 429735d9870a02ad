/** Holds the committed entries of an order against the rule that a failed message does not repeat its inner calls. Pure. */
import type { Counts } from '../../../counts.js'
import type { Entry, Run } from './definitions.js'
import { cardsOf, idMs, type Order, type Plan } from './plan.js'

export interface Facts {
  readonly plan: Plan
  readonly runs: readonly Run[]
  readonly committed: readonly Entry[]
  /** When all brokers were stopped. */
  readonly kafkaAway: { readonly from: number; readonly until: number } | undefined
  /** Whether an owner has warned of a second charge. It limits those warnings, so one may stand for several. */
  readonly hasWarned: boolean
  readonly counts: Counts
}

/** An owner has stored the outcomes within so long after their run has ended, unless its commits are slow. */
const storingMs = 1_000

export function violationsOfOrder(order: Order, all: Facts): readonly string[] {
  const { number, by, hasId, charges, reaction } = order
  const runs = all.runs.filter((run) => run.order === number)
  const committed = all.committed.filter((entry) => entry.order === number)
  const shipments = committed.filter(({ card }) => card === undefined).length
  return [
    // Nobody releases a held message, so that never ships.
    ...(shipments === 1 ? [] : [`was shipped ${shipments} times`]),
    ...staleLocks(runs, all.counts),
    ...cardsOf(order).flatMap((card) => wrongCharges(order, card, { ...all, runs, committed })),
  ].map(
    (violation) =>
      `${all.plan.areCardsBusy ? 'busy ' : ''}order ${number} (${by}, ${hasId ? 'id' : 'no id'}, ${charges}, ${reaction}) ${violation}`,
  )
}

/** Whether the run's outcomes were stored, so that a later run needs no id. A kill or an outage of Kafka may prevent that. */
function hasStored({ pod, beganAt, endedAt }: Run, { kafkaAway }: Facts): boolean {
  const { killedAt = Number.POSITIVE_INFINITY } = pod
  if (endedAt === undefined || killedAt < endedAt + storingMs) return false
  return kafkaAway === undefined || endedAt + storingMs < kafkaAway.from || beganAt > kafkaAway.until
}

/** A call with `onRetry: 'repeat'` never gets the answer of an earlier run. */
function staleLocks(runs: readonly Run[], counts: Counts): readonly string[] {
  const locked = runs.filter(({ lockedAt }) => lockedAt !== undefined)
  if (locked.length > 1) counts.note('order: locked anew')
  const stale = locked.find(({ lockedAt = 0, beganAt }) => lockedAt < beganAt)
  return stale === undefined ? [] : [`worked under a lock that an earlier run took at ${stale.lockedAt?.toFixed(0)}`]
}

function wrongCharges(order: Order, card: string, facts: Facts): readonly string[] {
  const { runs, committed } = facts
  const charges = committed.filter((entry) => entry.card === card)
  const informed = runs.filter(({ receipts }) => receipts.has(card))
  if (informed.some(({ receipts }) => charges.every(({ number }) => number !== receipts.get(card))))
    return [`got a result from '${card}' that is not committed`]
  if (followsCutOffCall(card, charges, facts)) return []
  if (charges.length !== 1) return [`charged '${card}' ${charges.length} times`]
  countRepeats(order, informed, charges[0]?.at ?? 0, facts)
  return []
}

/**
 * The window of "What the library cannot see" in docs/reference/entities.md. A shutdown has aborted a run that awaited
 * the first charge, nobody ran the order for `idMs`, and the busy card has dropped the id. The next owner must warn.
 */
function followsCutOffCall(card: string, [first, second, third]: readonly Entry[], facts: Facts): boolean {
  if (!facts.plan.areCardsBusy || first === undefined || second === undefined || third !== undefined) return false
  const [cut, next] = facts.runs.slice(facts.runs.findLastIndex(({ beganAt }) => beganAt <= first.at))
  if (cut?.pod.isStopping !== true || !cut.isAborted || next === undefined || next.beganAt < first.at + idMs)
    return false
  const isHeard = facts.runs.some(({ receipts }) => receipts.get(card) === first.number)
  return !isHeard && facts.hasWarned
}

/** Counts what has kept the later runs from charging again. */
function countRepeats(order: Order, informed: readonly Run[], chargedAt: number, facts: Facts): void {
  const { counts, plan } = facts
  const id = order.hasId ? 'with an id' : 'without an id'
  const stored = informed.find((run) => hasStored(run, facts))
  if (informed[0] !== stored) counts.note('order: charged once, though a fault met its storing')
  if (plan.areCardsBusy && stored !== undefined && stored.beganAt > chargedAt + idMs)
    counts.note(`order: outlasted ${plan.fault}, ${id}`)
  const last = informed.at(-1)
  if (stored === undefined || last === undefined || last.beganAt - stored.beganAt < idMs) return
  for (const kind of [
    order.by,
    id,
    order.reaction,
    ...(order.isPooled ? ['in a pool'] : []),
    ...(order.isLarge ? ['from a large journal'] : []),
    ...(last.pod === stored.pod ? [] : [`moved by ${plan.fault}`]),
  ])
    counts.note(`order: replayed after idMs, ${kind}`)
}
