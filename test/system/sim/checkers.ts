/**
 * What must hold of every world, judged from its raw logs and its history alone: nothing of the code under test is used but the
 * decoders of the frozen format.
 */
import { compareIncarnations } from '../../../src/format/headers.js'
import { exitViolations, withExits } from './exit-checkers.js'
import type { Attempt, History, SentBump, Tenure } from './history.js'
import { coordinationTopic, groupId, guardedTopic } from './names.js'
import type { CommittedLease } from './raw-lease.js'
import { committedLeases, decided } from './raw-lease.js'
import { leaseholderOf, queueAt, registeredBelow } from './raw-registration.js'
import type { World } from './world.js'

export interface CommittedWrite {
  readonly partition: number
  readonly offset: bigint
  readonly markerOffset: bigint
  readonly key: string
  readonly value: string
  readonly role: string
  readonly term: bigint
  readonly token: string
  readonly batchToken: string
}

/** How old what a challenger acts on may be (I10, fresh knowledge): its read, the lookup and the epoch bump lie within this. */
const knowledgeMs = 2_000
const roundingMs = 2
/** The default of `staggerMs`. */
const staggersInLease = 6

/** Everything that did not hold, in words. */
export function violationsOf(world: World): string[] {
  const writes = committedWrites(world)
  const leases = leasesOf(world)
  return [
    ...world.history.violations,
    ...staleWrites(world.history, writes),
    ...unorderedTerms(writes),
    ...sharedTokens(world.history),
    ...lostOrTornWrites(world.history, writes),
    ...passedWrites(world.history, writes),
    ...strayOffsets(world, writes),
    ...unorderedLeases(leases),
    ...earlyChallenges(world.history, leases),
    ...falseDescriptions(world.history),
    ...borrowedTokens(world.history, writes),
    ...toldTooEarly(world.history, leases),
    ...unreadSuccessors(world),
    ...passedBy(world, leases),
    ...(world.setting.hasExits ? exitViolations(world, leases) : []),
  ]
}

function text(bytes: Uint8Array | null | undefined): string {
  return Buffer.from(bytes ?? []).toString()
}

export function committedWrites({ setting, logs }: World): CommittedWrite[] {
  const writes: CommittedWrite[] = []
  for (let partition = 0; partition < setting.guardedPartitions; partition += 1) {
    for (const { batch, marker } of decided(logs.of(guardedTopic, partition))) {
      if (marker?.control !== 'commit') continue
      for (const { offset, key, value, headers } of batch.records) {
        const header = new Map(headers)
        writes.push({
          partition,
          offset,
          markerOffset: marker.baseOffset,
          key: text(key),
          value: text(value),
          role: text(header.get('mandate-role')),
          term: BigInt(text(header.get('mandate-term')) || '-1'),
          token: text(header.get('mandate-token')),
          batchToken: `${batch.producerId}:${batch.producerEpoch}`,
        })
      }
    }
  }
  return writes
}

/** Nobody but the life that leads under a token writes under it. */
function borrowedTokens({ tenures }: History, writes: readonly CommittedWrite[]): string[] {
  const lifeOf = new Map(tenures.map(({ token, life }) => [token, life]))
  return writes.flatMap(({ value, batchToken }) => {
    const life = lifeOf.get(batchToken)
    return life === undefined || value.startsWith(`${life}#`) ? [] : [`${value} was written under the token of ${life}`]
  })
}

/** A holder is told only once its lease is committed. */
function toldTooEarly(history: History, leases: readonly CommittedLease[]): string[] {
  const told = [
    ...history.descriptions.map(({ role, to, status }) => ({ role, at: to, status })),
    ...[...history.watched].flatMap(([role, statuses]) => statuses.map(({ at, status }) => ({ role, at, status }))),
  ]
  return told.flatMap(({ role, at, status }) => {
    const token = status.token?.toString()
    if (token === undefined) return []
    const isCommitted = leases.some((lease) => lease.role === role && lease.token === token && lease.decidedAt <= at)
    return isCommitted ? [] : [`${token} was told as the holder of ${role} at ${at}, without a committed lease`]
  })
}

/** A write that was committed after a newer epoch of its role had been handed out. */
function staleWrites(history: History, writes: readonly CommittedWrite[]): string[] {
  return writes.flatMap((write) => {
    // A port's record carries no stamp.
    if (write.role === '') return []
    const own = history.bumped.findIndex(({ role, token }) => role === write.role && token === write.token)
    if (write.token !== write.batchToken)
      return [`${write.value} is stamped ${write.token} in a batch of ${write.batchToken}`]
    if (own < 0) return [`${write.value} is stamped with ${write.token}, which nobody issued`]
    const newer = history.bumped.slice(own + 1).find(({ role, token }) => role === write.role && token !== write.token)
    if (newer === undefined || write.markerOffset < (newer.ends[write.partition] ?? 0n)) return []
    return [`${write.value} under ${write.token} was committed after ${newer.token} had been issued`]
  })
}

/** Along each partition the terms of a role never go down, and a token has one term. */
function unorderedTerms(writes: readonly CommittedWrite[]): string[] {
  const newest = new Map<string, CommittedWrite>()
  const termOfToken = new Map<string, bigint>()
  return writes.flatMap((write) => {
    const found: string[] = []
    if (write.role === '') return found
    const key = `${write.role} ${write.partition}`
    const before = newest.get(key)
    if (before !== undefined && write.term < before.term) {
      found.push(`${write.value} of term ${write.term} lies behind ${before.value} of term ${before.term}`)
    }
    newest.set(key, write)
    const known = termOfToken.get(`${write.role} ${write.token}`)
    if (known !== undefined && known !== write.term) {
      found.push(`token ${write.token} of ${write.role} has the terms ${known} and ${write.term}`)
    }
    termOfToken.set(`${write.role} ${write.token}`, write.term)
    return found
  })
}

/**
 * No two process lives, and no two handles, ever lead under one token. Terms rise in the order of the epoch bumps, because a
 * frozen process may get its handle after its successor.
 */
function sharedTokens({ tenures, bumped }: History): string[] {
  const bumpOf = ({ role, token }: Tenure): number =>
    bumped.findIndex((one) => one.role === role && one.token === token)
  const seen = new Map<string, string>()
  const newest = new Map<string, bigint>()
  return tenures
    .toSorted((a, b) => bumpOf(a) - bumpOf(b))
    .flatMap(({ role, token, term, life }) => {
      const found: string[] = []
      const other = seen.get(`${role} ${token}`)
      if (other !== undefined) found.push(`${life} and ${other} both led ${role} under ${token}`)
      seen.set(`${role} ${token}`, life)
      const before = newest.get(role) ?? -1n
      if (term <= before) found.push(`${life} leads ${role} in term ${term}, after a term ${before}`)
      newest.set(role, term > before ? term : before)
      return found
    })
}

function lostOrTornWrites({ attempts }: History, writes: readonly CommittedWrite[]): string[] {
  const counts = new Map<string, number>()
  for (const { value } of writes) counts.set(value, (counts.get(value) ?? 0) + 1)
  const lawful = (attempt: Attempt): readonly number[] => {
    if (attempt.outcome === 'acked') return [attempt.records]
    if (attempt.outcome === 'refused') return [0]
    return [0, attempt.records]
  }
  return attempts.flatMap((attempt) => {
    const count = counts.get(attempt.id) ?? 0
    if (lawful(attempt).includes(count)) return []
    const told = `${attempt.outcome}${attempt.error === undefined ? '' : ` (${attempt.error})`}`
    return [`${attempt.id} of ${attempt.records} record(s) was told as ${told} and is there ${count} times`]
  })
}

/** An offset commits with its records. So those are in the log only if each write for which it did not wait is too. */
function passedWrites({ attempts }: History, writes: readonly CommittedWrite[]): string[] {
  const committed = new Set(writes.map(({ value }) => value))
  return attempts
    .filter(({ id }) => committed.has(id))
    .flatMap(({ id, behind = [] }) =>
      behind
        .filter((one) => !committed.has(one.id))
        .map((one) => `the offset of ${id} has passed ${one.id}, which failed`),
    )
}

/**
 * The group's place is that of a transaction that was committed, and of none before one that was acknowledged. A life asks for its offsets in
 * order, also where calls share a transaction.
 */
function strayOffsets({ cluster, history }: World, writes: readonly CommittedWrite[]): string[] {
  const [place] = cluster.committedOffsets(groupId)
  const attempts = history.attempts.filter(({ offset }) => offset !== undefined)
  const found = attempts.findIndex(({ offset }) => offset === place?.offset)
  const { id, token, settledAt = Number.POSITIVE_INFINITY } = attempts[found] ?? {}
  if (id !== undefined && !writes.some(({ value }) => value === id)) {
    return [`the group stands at ${place?.offset} of ${id}, which was not committed`]
  }
  const later = attempts.find(
    (other, index) =>
      other.outcome === 'acked' &&
      (id === undefined || other.at > settledAt || (other.token === token && index > found)),
  )
  return later === undefined
    ? []
    : [`the group stands at ${place?.offset}, before that of ${later.id}, which was acknowledged`]
}

export function leasesOf(world: World): readonly CommittedLease[] {
  const { setting, history, logs } = world
  const isBumped = (role: string, token: string): boolean =>
    history.bumped.some((one) => one.role === role && one.token === token)
  const hasHadId = (role: string, id: bigint): boolean =>
    history.producerIds.some((one) => one.role === role && one.id === id)
  const leases = Array.from({ length: setting.coordinationPartitions }, (_, partition) =>
    committedLeases(logs.of(coordinationTopic, partition), isBumped, hasHadId),
  ).flat()
  return setting.hasExits ? withExits(world, leases) : leases
}

function endOf({ appendedAt, lengthMs, exitedAt = Number.POSITIVE_INFINITY }: CommittedLease): number {
  return Math.min(appendedAt + lengthMs, exitedAt)
}

/** Along the log, once a token's lease follows another's, the earlier token never has one again. */
function unorderedLeases(leases: readonly CommittedLease[]): string[] {
  const newest = new Map<string, string>()
  const past = new Set<string>()
  return leases.flatMap(({ role, token, member, offset }) => {
    if (member === undefined) return []
    const before = newest.get(role)
    if (before !== undefined && before !== token) past.add(`${role} ${before}`)
    newest.set(role, token)
    return past.has(`${role} ${token}`) ? [`the lease of ${role} at ${offset} is of ${token} again`] : []
  })
}

/** Nobody bumps a role's epoch before the lease that it must know of has run out, but for its own and an operator's. */
function earlyChallenges(history: History, leases: readonly CommittedLease[]): string[] {
  return history.sentBumps.flatMap((bump) => {
    const { role, memberId, isPlain, isDeposal, at, life } = bump
    if (!isPlain || isDeposal) return []
    const known = leases.findLast((lease) => lease.role === role && lease.decidedAt <= at - knowledgeMs)
    if (known?.member === undefined || known.member === memberId) return []
    const endsAt = endOf(known)
    if (at >= endsAt - roundingMs) return []
    // A forgotten id, or one whose epoch a stranger bumped, is nobody's lease any more.
    if (history.forced.some((forcedAt) => forcedAt >= known.appendedAt && forcedAt <= at)) return []
    if (isBeyondProof(history, known, bump)) return []
    // A tombstone or another member's lease, or a further term with its notice, may have come in between.
    const later = leases.filter((lease) => lease.role === role && lease.offset > known.offset && lease.decidedAt <= at)
    if (later.some((lease) => lease.member !== known.member || endOf(lease) <= at)) return []
    return [
      `${life} bumped ${role} ${(endsAt - at).toFixed(0)} ms before the lease of ${known.member} at ${known.offset} ran out`,
    ]
  })
}

/**
 * Whether the sender of a bump cannot tell the lease from a forged one (I7, proven lease). An earlier bump, or a port's EndTxn at the last epoch, has
 * given the role a new producer id, and no coordinator has ever named the old id to the sender.
 */
function isBeyondProof({ producerIds }: History, lease: CommittedLease, { role, at, confirmedIds }: SentBump): boolean {
  const id = BigInt(lease.token.slice(0, lease.token.indexOf(':')))
  const isReplaced = producerIds.some(
    (one) => one.role === role && one.at >= lease.appendedAt && one.at < at && one.id !== id,
  )
  return isReplaced && !confirmedIds.includes(id)
}

/** Whoever registered later waits one stagger for each who stands in front, so that who comes back is last. */
function passedBy(world: World, leases: readonly CommittedLease[]): string[] {
  const { history, setting, counts } = world
  return history.sentBumps.flatMap((bump) => {
    const { role, memberId, isPlain, isDeposal, at, life } = bump
    if (!isPlain || isDeposal) return []
    const known = knownLeases(leases, role, at)
    // Its own role a member takes back at once.
    if (known.length === 0 || known.some(({ member }) => member === memberId)) return []
    const vacantAt = Math.min(...known.map(endOf))
    if (history.forced.some((forcedAt) => forcedAt >= vacantAt - setting.leaseMs && forcedAt <= at)) return []
    if (known.some((lease) => isBeyondProof(history, lease, bump))) return []
    // The holder stands behind everybody.
    const inFront = inFrontOf(world, bump).filter((member) => !known.some((lease) => lease.member === member))
    if (inFront.length === 0) return []
    counts.note('state: minted with others in front')
    // One length is the most that anybody waits.
    const waitMs = Math.min((inFront.length * setting.leaseMs) / staggersInLease, setting.leaseMs)
    if (at >= vacantAt + waitMs - roundingMs) return []
    return [
      `${life} bumped ${role} ${(at - vacantAt).toFixed(0)} ms after it fell vacant, with ${inFront.join(' ')} in front`,
    ]
  })
}

/** Who registered before the sender of an epoch bump, and has stood there for so long that it must know. */
function inFrontOf(world: World, { role, memberId, at }: SentBump): readonly string[] {
  const log = world.logs.of(coordinationTopic, world.partitionOf(role))
  const [before, now] = [queueAt(log, role, at - knowledgeMs), queueAt(log, role, at)]
  const own = before.get(memberId) ?? now.get(memberId)
  // Who was swept stands behind the last one.
  const isInFront = (place: bigint): boolean => own === undefined || place < own
  return [...now].flatMap(([member, place]) => (before.get(member) === place && isInFront(place) ? [member] : []))
}

/** What a challenger may take for the role's newest lease, or its tombstone: the one that it must know of, and each later one. */
function knownLeases(leases: readonly CommittedLease[], role: string, at: number): readonly CommittedLease[] {
  const ofRole = leases.filter((lease) => lease.role === role && lease.decidedAt <= at)
  const oldest = ofRole.findLastIndex(({ decidedAt }) => decidedAt <= at - knowledgeMs)
  return oldest < 0 ? [] : ofRole.slice(oldest)
}

/** Nobody leads who had not read, behind its epoch bump, that a later process uses its id (I5, lease before leading). */
function unreadSuccessors(world: World): string[] {
  return world.history.tenures.flatMap(({ role, life, memberId, token }) => {
    const log = world.logs.of(coordinationTopic, world.partitionOf(role))
    const own = leaseholderOf(log, token)
    const bumped = world.history.bumped.find((one) => one.role === role && one.token === token)
    if (own === undefined || bumped === undefined) return []
    const standing = registeredBelow(log, role, memberId, bumped.readBelow)
    if (standing === undefined || compareIncarnations(standing, own) <= 0) return []
    return [`${life} leads ${role}, though a later process had registered as ${memberId} before its epoch bump`]
  })
}

/** No description calls an epoch current that was dead before it was asked, nor superseded one that nothing came after. */
function falseDescriptions(history: History): string[] {
  return history.descriptions.flatMap(({ role, from, status, newest }) => {
    if (status.authority === 'unknown' || status.token === undefined) return []
    const token = status.token.toString()
    const own = history.bumped.findIndex((one) => one.role === role && one.token === token)
    if (own < 0) return [`a description called ${token} of ${role} ${status.authority}, which nobody issued`]
    const newer = history.bumped.slice(own + 1).find((one) => one.role === role && one.token !== token)
    if (status.authority === 'superseded') {
      return newest === token ? [`a description called ${token} superseded, which is the newest`] : []
    }
    return newer !== undefined && newer.at < from ? [`a description called ${token} current after ${newer.token}`] : []
  })
}
