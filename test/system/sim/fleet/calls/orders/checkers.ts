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
  /** An id can expire so much too early, because the brokers' clocks differ. */
  readonly spreadMs: number
  readonly slowCommitMs: number
  /** The committed records of attempts, with the times of their appends. */
  readonly attempts: readonly { readonly entity: string; readonly at: number }[]
  readonly counts: Counts
}

/** An owner has stored the outcomes within so long after their run has ended, unless its commits are slow. */
const storingMs = 1_000
/** One commit confirms the failure, and one stores the outcomes. Each may wait for a commit that is under way. */
const storingCommits = 4

export function violationsOfOrder(order: Order, all: Facts): readonly string[] {
  const { number, by, hasId, charges, reaction } = order
  const runs = all.runs.filter((run) => run.order === number)
  const committed = all.committed.filter((entry) => entry.order === number)
  const shipments = committed.filter(({ card }) => card === undefined).length
  return [
    // Nobody releases a held message, so that never ships.
    ...(shipments === 1 ? [] : [`was shipped ${shipments} times`]),
    ...cardsOf(order).flatMap((card) => wrongCharges(order, card, { ...all, runs, committed })),
  ].map((violation) => `order ${number} (${by}, ${hasId ? 'id' : 'no id'}, ${charges}, ${reaction}) ${violation}`)
}

/** Only a kill or an outage of Kafka excuses an owner. A shutdown and a handover do not. */
function mustBeStored({ order, pod, beganAt, endedAt }: Run, facts: Facts): boolean {
  const { kafkaAway, slowCommitMs, attempts } = facts
  const { killedAt = Number.POSITIVE_INFINITY } = pod
  if (endedAt === undefined || killedAt < endedAt + storingMs) return false
  // The window of "A crash stores no outcomes" in docs/reference/entities.md: the kill has come before their commit.
  const isWritten = attempts.some(({ entity, at }) => entity === `order ${order}` && at > endedAt && at <= killedAt)
  if (!isWritten && killedAt < endedAt + storingCommits * slowCommitMs) return false
  return kafkaAway === undefined || endedAt + storingMs < kafkaAway.from || beganAt > kafkaAway.until
}

function wrongCharges({ by, hasId, reaction }: Order, card: string, facts: Facts): readonly string[] {
  const { runs, committed, spreadMs, counts, plan } = facts
  const charges = committed.filter((entry) => entry.card === card)
  const informed = runs.filter(({ receipts }) => receipts.has(card))
  if (informed.some(({ receipts }) => charges.every(({ number }) => number !== receipts.get(card))))
    return [`got a result from '${card}' that is not committed`]
  const stored = informed.find((run) => mustBeStored(run, facts))
  const kept = charges.findIndex(({ number }) => number === stored?.receipts.get(card))
  if (stored !== undefined && kept < charges.length - 1)
    return [`charged '${card}' again, although a run that got entry ${charges[kept]?.number} has ended in order`]
  const gapsMs = charges.slice(1).map(({ at }, index) => at - (charges[index]?.at ?? 0))
  if (gapsMs.some((ms) => ms < idMs - spreadMs)) return [`charged '${card}' again within idMs`]

  if (gapsMs.length > 0) counts.note('order: charged again after idMs, with nothing stored')
  if (informed[0] !== stored && gapsMs.length === 0) counts.note('order: charged once, though a fault met its storing')
  const last = informed.at(-1)
  if (stored === undefined || last === undefined || last.beganAt - stored.beganAt < idMs) return []
  for (const kind of [
    by,
    hasId ? 'with an id' : 'without an id',
    reaction,
    ...(last.pod === stored.pod ? [] : [`moved by ${plan.fault}`]),
  ])
    counts.note(`order: replayed after idMs, ${kind}`)
  return []
}
