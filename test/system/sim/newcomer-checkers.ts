/**
 * Judges each `held`, `expired` and `unproven` of a new observer by the true times of the raw log and of the coordinator.
 *
 * A lease's time lies between the start of its transaction and its append. A verdict may be off only by the difference between the
 * clock that stamped such a time and the clock of the coordinator that was asked. The observer's own clock excuses nothing.
 */
import { leasesOf } from './checkers.js'
import { coordinationTopic } from './names.js'
import type { IdEntry, Newcomers, Sighting } from './newcomers.js'
import { type CommittedLease, isCommittedByRole } from './raw-lease.js'
import type { World } from './world.js'

/** The lease of a sighting, as it truly was and as the coordinators' clocks may show it. */
interface Truth {
  readonly lease: CommittedLease
  /** The first and the last instant at which an observer may take the lease to end. */
  readonly endsFrom: number
  readonly endsBy: number
  /** By how much the brokers' clocks can make the lease look older than it is. */
  readonly agedMs: number
  /** Why the coordinator may have been unable to prove either state. */
  readonly doubt: string | undefined
}

const roundingMs = 2
/** How far `expiresInMs` may be off, and so how long after its end a lease may be called `held`. */
const precisionMs = 1_000
/** Within this time of a lease's end, an estimate need not settle on either state. */
const closeMs = 500

function isFirstAfterRotation(world: World, claimed: Parameters<typeof isCommittedByRole>[1]): boolean {
  const isNewId = (role: string, id: bigint): boolean =>
    !claimed.token.startsWith(`${id}:`) && world.history.producerIds.some((one) => one.role === role && one.id === id)
  return isCommittedByRole(world.logs.of(coordinationTopic, world.partitionOf(claimed.role)), claimed, isNewId)
}

export function falseSightings(world: World, { sightings, ids, unsettled }: Newcomers): string[] {
  const leases = leasesOf(world)
  const violations = sightings.flatMap((sighting) => {
    const { name, call, status } = sighting
    const { role, state, token } = status
    if (status.lease === undefined) return []
    const ofRole = leases.filter((one) => one.role === role)
    const lease = ofRole.findLast(
      (one) =>
        one.token === String(token) && one.deadline === Number(status.lease?.deadline) && one.decidedAt <= sighting.to,
    )
    const told = `${call} told ${name} that ${token} of ${role} is ${state}`
    if (lease === undefined) {
      const claimed = { role, token: String(token), deadline: Number(status.lease.deadline) }
      const isKnown = ofRole.some((one) => one.token === claimed.token)
      return !isKnown && isFirstAfterRotation(world, claimed) ? [] : [`${told}, by a lease that was not committed`]
    }
    const truth = truthOf(world, sighting, lease, ids.get(role) ?? [])
    const isSkewed = world.brokerClocks.differ ? ", brokers' clocks differ" : ''
    world.counts.note(`newcomer: ${state}${state === 'unproven' ? `, ${truth.doubt}` : isSkewed}`)
    if (state !== 'unproven') world.counts.note(`newcomer: ${state} by ${call}`)
    const wrong = wrongIn(sighting, truth, ofRole)
    return wrong === undefined ? [] : [`${told}, ${wrong}`]
  })
  return [...violations, ...unsettled.map((name) => `the call of ${name} never settled`)]
}

function wrongIn(sighting: Sighting, truth: Truth, leases: readonly CommittedLease[]): string | undefined {
  const { to, at, status, holderLeftMs, readableBelow } = sighting
  const { lease, endsFrom, endsBy, agedMs, doubt } = truth
  const expiresInMs = status.lease?.expiresInMs
  if (status.state === 'unproven') return doubt === undefined ? 'though the coordinator had the evidence' : undefined
  if (status.state === 'expired') {
    const renewal = leases.find(
      (one) => one.token === lease.token && one.offset > lease.offset && one.markerOffset < readableBelow,
    )
    if (renewal !== undefined) return `by a lease before the renewal at ${renewal.offset}`
    if (holderLeftMs > agedMs + roundingMs) return `while its holder has ${holderLeftMs.toFixed(0)} ms left`
    if (to < Math.min(endsFrom, lease.exitedAt ?? endsFrom) - roundingMs)
      return `${(endsFrom - to).toFixed(0)} ms before its end`
    return expiresInMs === 0 ? undefined : `with expiresInMs ${expiresInMs}`
  }
  if (expiresInMs === undefined || expiresInMs > lease.lengthMs) return `with expiresInMs ${expiresInMs}`
  const offMs = Math.max(at + expiresInMs - endsBy, endsFrom - at - expiresInMs)
  return offMs > precisionMs ? `with an expiresInMs of ${expiresInMs} that is ${offMs.toFixed(0)} ms off` : undefined
}

function truthOf(world: World, sighting: Sighting, lease: CommittedLease, entries: readonly IdEntry[]): Truth {
  const { from, to, at, readableBelow, wasTroubled } = sighting
  const { appendedAt, lengthMs, role, offset } = lease
  const { brokerClocks, logs } = world
  const aheadOf = (entry: IdEntry | undefined): number[] => {
    const aheadMs = brokerClocks.aheadMs.get(entry?.coordinator ?? -1)
    return aheadMs === undefined ? [] : [aheadMs]
  }
  const since = (time: number): readonly IdEntry[] =>
    entries.filter((entry, index) => entry.at <= to && (entries[index + 1]?.at ?? Number.POSITIVE_INFINITY) > time)
  const during = since(from)
  const askedAhead = during.flatMap(aheadOf)

  // A start is first seen at a later request, and the coordinator may have changed in between.
  const startsSeen = during.flatMap(({ startedAt }) => {
    if (startedAt < 0) return []
    const first = entries.findIndex((entry) => entry.startedAt === startedAt)
    const stampedAhead = [...aheadOf(entries[first - 1]), ...aheadOf(entries[first])]
    return stampedAhead.flatMap((stamped) => askedAhead.map((asked) => ({ startedAt, errorMs: stamped - asked })))
  })
  const starts = startsSeen.map(({ startedAt, errorMs }) => startedAt + errorMs)
  const partition = world.partitionOf(role)
  const batch = logs.of(coordinationTopic, partition).find(({ lastOffset }) => lastOffset >= offset)
  const appendAheadMs = batch === undefined ? 0 : brokerClocks.aheadAt(coordinationTopic, partition, batch)
  const appends = askedAhead.map((asked) => appendedAt + appendAheadMs - asked)
  const begunAt =
    entries.findLast(({ startedAt }) => startedAt >= 0 && startedAt <= appendedAt)?.startedAt ?? appendedAt

  // `expired` needs an old start. `expiresInMs` counts from the append, because a lease may come late in its transaction.
  const earliest = Math.min(begunAt, ...starts, ...(sighting.status.state === 'held' ? appends : []))
  const latest = Math.max(
    appendedAt,
    ...appends.map((append) => (append > to + precisionMs ? Math.max(...starts) : append)),
  )
  // An observer dates a lease that arrives while it reads by that arrival.
  const isWatchedLive = lease.markerOffset >= readableBelow

  // An append time from a clock that is behind makes the observer count from the start, though the lease may come late in its transaction.
  const appendAgedMs = Math.min(appendedAt - Math.min(...appends), appendedAt - Math.min(...starts))

  const isYoung = Math.min(...starts, ...appends) + lengthMs > to + closeMs
  const isOld = Math.max(...starts, ...appends) + lengthMs < from - closeMs
  const doubts = {
    'a request failed': wasTroubled,
    'the id has no start': during.some(({ startedAt }) => startedAt < 0),
    'the producer id has changed': during.some(({ producerId }) => !lease.token.startsWith(`${producerId}:`)),
    'the coordinator has changed': new Set(during.map(({ coordinator }) => coordinator)).size > 1,
    "the start lies in the coordinator's future": starts.some((start) => start > to),
    "brokers' clocks differ":
      !isYoung &&
      !isOld &&
      [...startsSeen.map(({ errorMs }) => errorMs), ...appends.map((one) => one - appendedAt)].some(Boolean),
    'near the end, or written without a lease': !isYoung && !isOld,
  }
  return {
    lease,
    endsFrom: earliest + lengthMs,
    endsBy: (isWatchedLive ? Math.max(latest, at) : latest) + lengthMs,
    agedMs: Math.max(0, appendAgedMs, ...startsSeen.map(({ errorMs }) => -errorMs)),
    doubt: Object.entries(doubts).find(([, applies]) => applies)?.[0],
  }
}
