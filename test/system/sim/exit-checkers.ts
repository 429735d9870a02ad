/**
 * Judges exit notices by the raw log. A notice shortens only the leases of its own term here, so the other checkers find any
 * epoch bump or status by which it has ended another term.
 */
import { coordinationTopic } from './names.js'
import type { CommittedLease } from './raw-lease.js'
import { noticeIn } from './raw-registration.js'
import type { World } from './world.js'

interface LoggedNotice {
  readonly role: string
  readonly member: string
  /** That of the term which it names. */
  readonly token: string | undefined
  readonly at: number
}

const roundingMs = 2

function loggedNotices(world: World): readonly LoggedNotice[] {
  return world.setting.roles.flatMap((role) =>
    world.logs.of(coordinationTopic, world.partitionOf(role)).flatMap(({ records, maxTimestamp }) =>
      records
        .flatMap((record) => noticeIn(record, role) ?? [])
        .map(({ member, term }) => {
          const tenure = world.history.tenures.find((one) => one.role === role && one.term === term)
          return { role, member, token: tenure?.token, at: Number(maxTimestamp) }
        }),
    ),
  )
}

export function withExits(world: World, leases: readonly CommittedLease[]): readonly CommittedLease[] {
  const notices = loggedNotices(world)
  return leases.map((lease) => {
    const own = notices.find(
      ({ role, member, token }) => role === lease.role && member === lease.member && token === lease.token,
    )
    return own === undefined ? lease : { ...lease, exitedAt: own.at }
  })
}

export function exitViolations(world: World, leases: readonly CommittedLease[]): string[] {
  countEffects(world, leases)
  return [...wrongNotices(world, leases), ...earlyExpiries(world, leases)]
}

/** A process names only a term that it has led, and keeps the brake. */
function wrongNotices({ history, setting }: World, leases: readonly CommittedLease[]): string[] {
  return history.sentNotices.flatMap(({ role, life, term, at }) => {
    const named = `${life} named term ${term} of ${role} in its notice`
    const tenure = history.tenures.find((one) => one.role === role && one.term === term && one.life === life)
    if (tenure === undefined) return [`${named}, which it has not led`]
    const before = leases.findLast((one) => one.role === role && one.offset < term)
    // A lease under an earlier producer id may be beyond proof (I7, proven lease).
    if (before?.member === undefined || before.token.split(':')[0] !== tenure.token.split(':')[0]) return []
    const bump = history.sentBumps.findLast(
      (one) => one.role === role && one.life === life && one.isPlain && !one.isDeposal && one.at <= tenure.from,
    )
    const isBraked = bump !== undefined && at < bump.at + setting.leaseMs - roundingMs
    return isBraked ? [`${named}, within a lease of its takeover from ${before.member}, who had not resigned`] : []
  })
}

/** The watch calls a lease expired only after its length, or after the notice of its own term. */
function earlyExpiries({ history }: World, leases: readonly CommittedLease[]): string[] {
  return [...history.watched.values()].flat().flatMap(({ at, status }) => {
    if (status.state !== 'expired') return []
    const lease = leases.find(
      (one) => one.token === String(status.token) && one.deadline === Number(status.lease?.deadline),
    )
    if (lease === undefined || (lease.exitedAt !== undefined && lease.exitedAt <= at)) return []
    const leftMs = lease.appendedAt + lease.lengthMs - at
    if (leftMs <= roundingMs) return []
    return [
      `the watch called term ${status.term} of ${status.role} expired ${leftMs.toFixed(0)} ms early, without a notice of that term`,
    ]
  })
}

function countEffects(world: World, leases: readonly CommittedLease[]): void {
  for (const { role, member, token, at } of loggedNotices(world)) {
    const ofRole = leases.filter((one) => one.role === role)
    const met = ofRole.findLast(({ appendedAt }) => appendedAt <= at)
    if (met?.member === undefined) continue
    const next = ofRole.find((one) => one.offset > met.offset && one.token !== token)
    if (met.token !== token)
      world.counts.note(`notice: met a later term of ${met.member === member ? 'its' : 'another'} member`)
    else if (next !== undefined && next.member !== member && next.appendedAt < met.appendedAt + met.lengthMs)
      world.counts.note('notice: a standby led within the lease')
  }
}
