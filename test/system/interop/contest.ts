/**
 * One role on one topic for which members of several implementations contend, and an observer of ours that looks on.
 *
 * What it waits for is what members and log show; it waits for no time to pass.
 */
import { CoordinationClient, decodeLease, type LeadershipStatus } from '../../../src/index.js'
import { type RoleInLog, roleInLog } from '../../support/coordination-topic.js'
import { percentile, tell } from '../../support/form.js'
import { freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { guardedTopic, partitionOfRole } from '../../support/live-member.js'
import { GroupMember, type GroupMemberSetup, type GroupStatus, type Implementation } from './group-member.js'

export type Timings = Pick<GroupMemberSetup, 'leaseMs' | 'renewMs' | 'staggerMs'>

/** Nobody leads because a lease expired. */
export const longLease: Timings = { leaseMs: 60_000, renewMs: 20_000, staggerMs: 1_000 }
/** Crashes are taken over soon; a busy machine may end a term as well. */
export const shortLease: Timings = { leaseMs: 3_000, renewMs: 700, staggerMs: 500 }
/** Where terms end by crashes alone: while other processes start, a leader may stand still for 2 s and renew for another. */
export const steadyLease: Timings = { ...shortLease, leaseMs: 6_000 }
/**
 * For a queue whose order is judged. A fresh JVM takes up to half a second from its challenge time to its first lease, more on a busy machine,
 * and bumps the epoch even where the next in the queue has led meanwhile.
 */
export const longTurns: Timings = { ...steadyLease, staggerMs: steadyLease.leaseMs }

export class Contest {
  readonly bootstrap: readonly string[]
  readonly topic: string
  readonly role: string
  /** That of the role. */
  readonly partition: number
  /** Where leaders write to, every 20 ms. */
  readonly commands: string
  readonly observer: CoordinationClient

  private constructor(bootstrap: readonly string[], commands: string) {
    this.bootstrap = bootstrap
    this.commands = commands
    this.topic = freshName('coordination')
    this.role = freshName('group')
    this.partition = partitionOfRole(this.role)
    const kafka = kafkaAt(bootstrap)
    this.observer = new CoordinationClient({ kafka, topic: this.topic, memberId: 'observer' })
  }

  /** Makes the topics; the observer tails the role from before its first record. End it by `close`. */
  static async open(bootstrap: readonly string[]): Promise<Contest> {
    const contest = new Contest(bootstrap, await guardedTopic(bootstrap))
    await contest.observer.describe(contest.role)
    return contest
  }

  start(implementation: Implementation, memberId: string, timings: Timings): Promise<GroupMember> {
    const { bootstrap, topic, role, partition, commands } = this
    const setup = { bootstrap, topic, partition, role, memberId, commands, writeEveryMs: 20, ...timings }
    return GroupMember.start(implementation, setup)
  }

  /** What the observer says of the role now. */
  describe(): Promise<LeadershipStatus> {
    return this.observer.describe(this.role)
  }

  /** Describes until `isReached`; every status on the way goes to `check`. */
  async until(
    isReached: (status: LeadershipStatus) => boolean,
    check: (status: LeadershipStatus) => void = () => undefined,
  ): Promise<LeadershipStatus> {
    for (;;) {
      const status = await this.describe()
      check(status)
      if (isReached(status)) return status
    }
  }

  /** Resolves when exactly these members wait, in this order. */
  async untilQueue(queue: readonly string[]): Promise<void> {
    await this.until(({ roster }) => roster.map(({ memberId }) => memberId).join() === queue.join())
  }

  /** Resolves with the first view of the member that is the observer's too; nothing may be in flight that goes on changing it. */
  async untilAgreed(member: GroupMember): Promise<GroupStatus> {
    for (;;) {
      const [seen, described] = [await member.status(), asSeen(await this.describe())]
      if (JSON.stringify(withoutHolder(seen)) === JSON.stringify(described)) return seen
    }
  }

  log(): Promise<RoleInLog> {
    return roleInLog(this.bootstrap, this.topic, this.role)
  }

  async close(): Promise<void> {
    await this.observer.close()
  }
}

/** Ours as a port tells its own: no field of it may say something else. */
export function asSeen({ holder, token, term, lease, roster }: LeadershipStatus): GroupStatus {
  return {
    holder: holder ?? null,
    token: token?.toString() ?? null,
    term: term?.toString() ?? null,
    deadline: lease?.deadline.toString() ?? null,
    roster: roster.map(({ memberId, offset, rank }) => ({ memberId, offset: offset.toString(), rank })),
  }
}

/** Those who wait; `describe` tells of no others. */
function withoutHolder(status: GroupStatus): GroupStatus {
  const { holder, token, term, deadline, roster } = status
  return { holder, token, term, deadline, roster: roster.filter(({ rank }) => rank !== null) }
}

/** The deadline that the last committed lease of a token names, in ms since 1970. */
export function deadlineOf({ leases }: RoleInLog, token: string | undefined): number {
  const value = leases.findLast((lease) => lease.token === token)?.raw.value
  if (value == null) throw new Error(`no lease of ${token}`)
  return Number(decodeLease(value).deadline)
}

/** Prints durations of a kind. */
export function tellTimes(what: string, times: readonly number[]): void {
  const [least, median, most] = [0, 0.5, 1].map((share) => percentile(times, share).toFixed(0))
  tell(`${what}: min ${least}, median ${median}, max ${most} ms (${times.length})`)
}
