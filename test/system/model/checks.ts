/**
 * What must always hold in the model, and what must be reached sometimes.
 *
 * Each check is a sentence of the design on its own, from the log and the ticks of receipt, not by the rule that it checks. A breach says who, when, and what was promised.
 */
import type { LeasePolicy } from '../../../src/election/policy.js'
import { type Evaluation, evaluate, roster } from '../../../src/election/succession.js'
import { compareIncarnations } from '../../../src/format/headers.js'
import type { MemberId } from '../../../src/format/names.js'
import {
  greatestOf,
  interleaves,
  leaseEntryOf,
  type Registered,
  registrationsOf,
  type Settled,
  settledIn,
  termOf,
} from './log-truth.js'
import {
  type Bounds,
  type HeldTerm,
  isIdAndEpoch,
  msAt,
  type Process,
  selfOf,
  tickMs,
  type World,
  wallStart,
} from './world.js'

type Challenge = Extract<Evaluation, { decision: 'challenge' }>

/** Between whom a member waits: everything in monotonic ms of its own clock. */
interface Turn {
  /** When the last term ended, as far as the member knows; undefined where it knows of none. */
  readonly anchor: number | undefined
  readonly ownSeen: number
  readonly firstSeen: number
  /** Registrations in front, the holder's aside. */
  readonly front: number
}

export class Checks {
  readonly #bounds: Bounds
  readonly #policy: LeasePolicy

  constructor(bounds: Bounds, policy: LeasePolicy) {
    this.#bounds = bounds
    this.#policy = policy
  }

  /** The rank of the process among those who wait, by the library; undefined where it is not among them. */
  rankOf({ state, memberId, incarnation }: Process): number | undefined {
    return roster(state).find(
      ({ memberId: id, registration }) =>
        id === memberId &&
        registration.incarnation !== undefined &&
        compareIncarnations(registration.incarnation, incarnation) === 0,
    )?.rank
  }

  /** `process` stops because a greater incarnation uses its id: there must be one. */
  superseded({ log }: World, { memberId, incarnation, read }: Process): readonly string[] {
    const greatest = greatestOf(settledIn(log, read), memberId)
    if (greatest !== undefined && compareIncarnations(greatest, incarnation) > 0) return []
    return [`${memberId} stops as superseded, but it is the latest incarnation of its id`]
  }

  /** `process` bumps the epoch: its instant must have come, and nobody else's healthy term may end by it. */
  bump(world: World, index: number, process: Process, { by }: Challenge): readonly string[] {
    const { tick, log, coordinator } = world
    const { memberId, endedTokens } = process
    const settled = settledIn(log, process.read)
    const told = leaseEntryOf(settled, (producerId) => process.state.named.has(producerId))
    if (by === 'predecessor') {
      const isOwn = told?.record.kind === 'lease' && told.record.lease.member === memberId
      const earlier = told?.record.kind === 'lease' ? told.record.incarnation : undefined
      const isEarlier = earlier !== undefined && compareIncarnations(earlier, process.incarnation) < 0
      return isOwn && isEarlier ? [] : [`${memberId} takes back a lease that no earlier incarnation of it wrote`]
    }
    if (by === 'ended-token') {
      const claimed = told?.record.kind === 'lease' ? told.record.lease.token : undefined
      const isOwn = claimed !== undefined && endedTokens.some((token) => token.equals(claimed))
      return isOwn ? [] : [`${memberId} takes back a term that was not its own`]
    }
    const breaches: string[] = []
    const turn = this.#turnOf(world, process)
    if (turn !== undefined) {
      const earliest = this.#earliest(turn)
      if (msAt(tick) < earliest) {
        breaches.push(
          `${memberId} bumps the epoch at ${msAt(tick)} ms, and its challenge time does not come before ${earliest} ms`,
        )
      }
    }
    const newest = leaseEntryOf(settled, () => true)
    if (newest?.record.kind === 'lease' && isIdAndEpoch(newest.record.lease.token, coordinator)) {
      const endsAt = (log.ticks[newest.batch] ?? 0) + this.#bounds.leaseTicks
      if (tick < endsAt) {
        breaches.push(
          `${memberId} deposes ${newest.record.lease.member}, whose lease at ${newest.offset} it could read and which lasts to tick ${endsAt}`,
        )
      }
    }
    for (const other of othersOf(world, index)) {
      const term = heldBy(other, world)
      if (term !== undefined && isReadable(settled, term) && tick < term.deadline) {
        breaches.push(`${memberId} deposes ${other.memberId} before the end of the lease that this one counts itself`)
      }
      const isFresh = (other.phase.at === 'bumped' || other.phase.at === 'winning') && !other.wasLate
      const isCurrent = isFresh && isIdAndEpoch(other.phase.token, coordinator)
      if (isCurrent && process.stranger === undefined) {
        breaches.push(`${memberId} bumps the epoch over the bump that ${other.memberId} made in this tick`)
      }
    }
    return breaches
  }

  bumpSights(world: World, index: number, process: Process, { by, challengeAt }: Challenge): readonly string[] {
    const sights: string[] = []
    for (const other of othersOf(world, index)) {
      const term = heldBy(other, world)
      if (term === undefined) continue
      sights.push('a holder deposed that is alive')
      if (by === 'schedule' && world.tick < term.deadline) sights.push('a renewal between the read and the mint')
    }
    const turn = this.#turnOf(world, process)
    if (by !== 'schedule' || turn === undefined) return sights
    const { anchor, ownSeen, front } = turn
    const longest = Math.max(anchor ?? ownSeen, ownSeen) + this.#policy.leaseMs
    if (front > 0 && challengeAt === longest) sights.push('a whole length waited behind others')
    return sights
  }

  /** `winner` commits its first lease: it must not have met its successor. */
  firstLease({ log }: World, winner: Process): readonly string[] {
    const { memberId, incarnation } = winner
    const breaches: string[] = []
    const settled = settledIn(log, winner.read)
    const standing = registrationsOf(settled).find(({ member }) => member === memberId)?.incarnation
    const told = leaseEntryOf(settled, (producerId) => winner.state.named.has(producerId))?.record
    const held = told?.kind === 'lease' && told.lease.member === memberId ? told.incarnation : undefined
    for (const other of [standing, held]) {
      // One that was overwritten registers again, and is believed then.
      if (other === undefined || compareIncarnations(other, incarnation) <= 0) continue
      breaches.push(`${memberId} goes on to lead, though a later incarnation of its id stands in what it has read`)
    }
    return breaches
  }

  /** `winner` writes its first lease, sweeping: nobody whose challenge time has not come. */
  sweep({ tick, log, places }: World, winner: Process, swept: readonly MemberId[]): readonly string[] {
    const { memberId } = winner
    const breaches = swept.includes(memberId) ? [`${memberId} sweeps itself`] : []
    const read = settledIn(log, winner.read)
    for (const { process } of places) {
      if (process === undefined || process.wasLate || !swept.includes(process.memberId)) continue
      if (process.phase.at !== 'contending') continue
      const { lease } = process.state
      // A lease under an id that no look names any more is unknown to whoever came after that (I7, proven lease), and so is who waits for its end.
      if (lease !== undefined && !winner.state.named.has(lease.header.producerId)) continue
      // A lease that was committed between the winner's read and its epoch bump gives challenge times that the winner cannot know.
      if (lease !== undefined && !read.some(({ offset }) => offset === lease.offset)) continue
      const own = evaluate(process.state, selfOf(process), msAt(tick), this.#policy)
      if (own.decision === 'wait' && process.ownRegistration !== undefined && process.read === log.batches.length) {
        breaches.push(`${memberId} sweeps ${process.memberId}, whose challenge time comes at ${own.until} ms`)
      }
    }
    return breaches
  }

  sweepSights(world: World, winner: Process, swept: readonly MemberId[]): readonly string[] {
    const { lease } = winner.state
    return swept.flatMap((member) => {
      const isAlive = world.places.some(({ process }) => process?.memberId === member)
      const isHolder = lease?.kind === 'lease' && lease.member === member
      return [isHolder ? 'the holder swept' : 'a waiting member swept', ...(isAlive ? ['a living member swept'] : [])]
    })
  }

  /** `process` believes that it leads from now on: nobody else's term may be current. */
  lead(world: World, index: number, process: Process): readonly string[] {
    const others = othersOf(world, index).filter((other) => heldBy(other, world) !== undefined)
    return others.map((other) => `${process.memberId} and ${other.memberId} both hold a token that can commit`)
  }

  /** A contender that did all it could in this tick: it is registered, and has not waited too long. */
  punctual(world: World, process: Process): readonly string[] {
    const { tick, log, coordinator } = world
    const { memberId, incarnation, ownRegistration, waiting } = process
    if (ownRegistration === undefined) return [`${memberId} has not registered in a whole tick`]
    const breaches: string[] = []
    const standing = registrationsOf(settledIn(log, log.batches.length)).find(({ member }) => member === memberId)
    const isStanding =
      standing?.incarnation !== undefined && compareIncarnations(standing.incarnation, incarnation) >= 0
    if (!isStanding) breaches.push(`${memberId} is alive and not registered, and does nothing about it`)
    const turn = this.#turnOf(world, process)
    if (turn !== undefined && waiting === undefined && coordinator.state !== 'PrepareCommit') {
      const { anchor, ownSeen, firstSeen, front } = turn
      const longest = Math.max(anchor ?? ownSeen, ownSeen) + this.#policy.leaseMs
      const latest = front === 0 ? Math.max(anchor ?? firstSeen, firstSeen, ownSeen) : longest
      if (msAt(tick) >= latest)
        breaches.push(`${memberId} still waits at ${msAt(tick)} ms, longer than to ${latest} ms`)
    }
    return breaches
  }

  /** Nothing went wrong for as long as it may take: a lease, the wait for a stranger, the longest wait for others. */
  isLongCalm({ tick, calm, places }: World): boolean {
    const longest = 3 * this.#bounds.leaseTicks + 1
    const since = places.map(({ process }) => Number((process?.incarnation.registeredAt ?? 0n) - wallStart) / tickMs)
    return (
      calm >= longest &&
      places.some(({ process }, at) => process !== undefined && (since[at] ?? tick) <= tick - longest)
    )
  }

  /** In such a calm somebody leads. */
  calm(world: World): readonly string[] {
    const isLed = world.places.some(({ process }) => process !== undefined && process.phase.at !== 'contending')
    return isLed || !this.isLongCalm(world)
      ? []
      : [`nobody leads after ${world.calm} ticks in which nothing went wrong`]
  }

  /** A leader reads that its term is over: it must be. */
  loss(world: World, process: Process, { token }: HeldTerm, kind: 'fenced' | 'superseded'): readonly string[] {
    if (kind === 'superseded') return this.superseded(world, process)
    return isIdAndEpoch(token, world.coordinator) ? [`${process.memberId} reads of a successor, and there is none`] : []
  }

  /** What each reader knows: the truth about what it has read. `index` names the one place that changed; undefined = any. */
  world({ log, places }: World, index: number | undefined): readonly string[] {
    const breaches: string[] = []
    if (interleaves(settledIn(log, log.batches.length)))
      breaches.push('leases of two tokens interleave, so terms do not rise')
    for (const [at, { process }] of places.entries()) {
      if (process !== undefined && (index === undefined || index === at)) breaches.push(...knowledge(log, process))
    }
    return breaches
  }

  #turnOf({ log }: World, process: Process): Turn | undefined {
    const { ownRegistration, memberId, incarnation, receipts, state } = process
    if (ownRegistration === undefined) return undefined
    const settled = settledIn(log, process.read)
    const ownBatch = log.batches.findIndex(({ lastOffset }) => lastOffset >= ownRegistration.offset)
    const seen = (entry: Settled): number => {
      const received = msAt(receipts[entry.batch] ?? 0)
      if (entry.offset > ownRegistration.offset) return received
      const age = msAt((log.ticks[ownBatch] ?? 0) - (log.ticks[entry.batch] ?? 0))
      return Math.min(received, ownRegistration.receivedAt - age)
    }
    const told = leaseEntryOf(settled, (producerId) => state.named.has(producerId))
    let anchor: number | undefined
    if (told !== undefined) anchor = seen(told) + (told.record.kind === 'lease' ? this.#policy.leaseMs : 0)
    const queue = registrationsOf(settled).filter((one) => !isHolders(one, told))
    const own = queue.find(
      (one) =>
        one.member === memberId &&
        one.incarnation !== undefined &&
        compareIncarnations(one.incarnation, incarnation) === 0,
    )
    const front = own === undefined ? queue.length : queue.indexOf(own)
    const [first] = queue
    const ownSeen = ownRegistration.receivedAt
    return { anchor, ownSeen, firstSeen: first === undefined ? ownSeen : seen(first.entry), front }
  }

  /** No earlier than the end of the last term and the first who waits; a stagger for each in front, but one length at the most. */
  #earliest({ anchor, ownSeen, firstSeen, front }: Turn): number {
    const { staggerMs, leaseMs } = this.#policy
    const base = Math.max(anchor ?? firstSeen, firstSeen)
    return Math.min(base + front * staggerMs, Math.max(anchor ?? ownSeen, ownSeen) + leaseMs)
  }
}

function othersOf({ places }: World, index: number): readonly Process[] {
  return places.flatMap(({ process }, at) => (process === undefined || at === index ? [] : [process]))
}

/** The term of a process whose token is the coordinator's newest. */
function heldBy({ phase }: Process, { coordinator }: World): HeldTerm | undefined {
  if (phase.at !== 'leading' && phase.at !== 'renewing') return undefined
  return isIdAndEpoch(phase.term.token, coordinator) ? phase.term : undefined
}

function isReadable(settled: readonly Settled[], { lastLease }: HeldTerm): boolean {
  return settled.some(({ offset }) => offset === lastLease.offset)
}

function isHolders({ member, incarnation }: Registered, told: Settled | undefined): boolean {
  if (told?.record.kind !== 'lease' || told.record.lease.member !== member) return false
  const by = told.record.incarnation
  return by !== undefined && incarnation !== undefined && compareIncarnations(by, incarnation) === 0
}

const told = new WeakMap<Process, readonly string[]>()

/** What is wrong in what the process knows. It has read a part of one log, so the result is its own for ever. */
function knowledge(log: World['log'], process: Process): readonly string[] {
  const breaches = told.get(process) ?? wrongIn(log, process)
  told.set(process, breaches)
  return breaches
}

function wrongIn(log: World['log'], process: Process): readonly string[] {
  const { memberId, state } = process
  const settled = settledIn(log, process.read)
  const breaches: string[] = []
  const standing = registrationsOf(settled)
  const known = state.registrations
  if (known.length !== standing.length || standing.some(({ entry }, at) => known[at]?.offset !== entry.offset)) {
    const offsets = (list: readonly { readonly offset: bigint }[]): string =>
      list.map(({ offset }) => offset).join(', ')
    breaches.push(
      `${memberId} knows the registrations at ${offsets(known)}, and those that stand are at ${offsets(standing.map(({ entry }) => entry))}`,
    )
  }
  const told = leaseEntryOf(settled, (producerId) => state.named.has(producerId))
  const queue = roster(state)
  const waiting = standing.filter((one) => !isHolders(one, told))
  if (queue.length !== waiting.length || waiting.some(({ entry }, rank) => queue[rank]?.offset !== entry.offset)) {
    breaches.push(
      `${memberId} has a queue of ${queue.length}, and ${waiting.map(({ member }) => member).join(', ')} wait`,
    )
  }
  // Whoever came while the other was registered already ranks behind it.
  for (const [rank, { memberId: later, registration }] of queue.entries()) {
    const birth = registration.incarnation?.birth ?? 0n
    const behind = queue.slice(rank + 1).find(({ offset }) => offset < birth)
    if (behind !== undefined) breaches.push(`${memberId} ranks ${later} before ${behind.memberId}, after which it came`)
  }
  if (told?.offset !== state.lease?.offset) {
    breaches.push(
      `${memberId} goes by the lease record at ${state.lease?.offset}, and the newest is at ${told?.offset}`,
    )
  }
  if (state.lease?.kind === 'lease') {
    const { token, term, termExact } = state.lease
    const first = termOf(settled, token)
    if (term !== first || !termExact) {
      breaches.push(
        `${memberId} takes ${term} for the term of ${token}${termExact ? '' : ' and is not sure'}, and it is ${first}`,
      )
    }
  }
  return breaches
}
