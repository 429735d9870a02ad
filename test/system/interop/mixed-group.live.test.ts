/**
 * A mixed group of all implementations through many take-overs, crashes and resignations, while every leader writes and an observer of
 * ours describes: then the raw log must show that the role's terms did not mix, and that nobody was told anything else.
 * The "ports" are our own members in Go and Java, and not the real ones (see README.md).
 *
 * Some take-overs come unasked: ports challenge after a resignation whatever their rank, so two may bump the epoch, and the first one's term
 * ends at once. That is theirs to have; whose writes count must be as clear as ever, so the checker forgives nothing for it.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { type RoleInLog, tokensInOrder } from '../../support/coordination-topic.js'
import { rounds, tell } from '../../support/form.js'
import { describeWithKafka } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { Contest, deadlineOf, shortLease, tellTimes } from './contest.js'
import { type Observation, violationsOf } from './group-checker.js'
import { discardGroupAfterEach, type GroupMember, type Implementation, type Written } from './group-member.js'
import { type GroupTerm, GroupTerms } from './group-terms.js'
import { describeWithPorts, ports } from './port-program.js'

const takeOvers = rounds(6, 50)
/** Leaves the processor to the members. */
const betweenDescribesMs = 5
/** What each leader writes at least before it is to go. */
const minWritten = 3
const group: readonly (readonly [memberId: string, implementation: Implementation])[] = [
  ['ours-1', 'mandate'],
  ...ports.map((port) => [port, port] as const),
  ['ours-2', 'mandate'],
]

const longestMs = 600_000 + takeOvers * 15_000

interface TakeOver {
  readonly way: 'kill' | 'resign'
  /** When it was killed, or told to resign. */
  readonly askedAt: number
  readonly from: GroupTerm
  readonly to: GroupTerm
}

describe.each(kinds())('mixed group: $name', ({ name, kind }) => {
  describeWithKafka('on one role', kind, (cluster) => {
    let contest: Contest
    beforeEach(async () => {
      contest = await Contest.open(cluster().bootstrap)
    })
    afterEach(() => contest.close())
    discardGroupAfterEach()

    /** On transaction.version 2 the token of a port is called current only from a renewal to the next write: that takes luck to see. */
    const staysCurrent = ({ implementation }: GroupMember): boolean =>
      implementation === 'mandate' || kind.transactionVersion < 2

    describeWithPorts(`of ours, ${ports.join(' and ')}`, ports, () => {
      test(`keeps its terms apart over ${takeOvers} take-overs`, { timeout: longestMs }, async () => {
        const terms = new GroupTerms(longestMs)
        const living = new Set<GroupMember>()
        const everyone: GroupMember[] = []
        const start = async (memberId: string, implementation: Implementation): Promise<void> => {
          const member = await contest.start(implementation, memberId, shortLease)
          living.add(member)
          everyone.push(member)
          terms.track(member)
        }
        for (const [memberId, implementation] of group) await start(memberId, implementation)
        const watching = watch(contest)
        const done: TakeOver[] = []
        // Who went last stays away over the next take-over, or two ports would pass the role to and fro.
        let comeBack = async (): Promise<unknown> => undefined
        let leader = await terms.after(undefined)
        while (done.length < takeOvers) {
          const { by, token } = leader
          const overtaken = terms.after(leader)
          // A term that ends unasked has perhaps no such write, and was perhaps never seen.
          const hasShown = Promise.all([
            by.hasWritten(token, minWritten),
            staysCurrent(by) ? watching.seesCurrent(token) : undefined,
          ]).then(() => undefined)
          hasShown.catch(() => undefined)
          const unasked = await Promise.race([overtaken, hasShown])
          if (unasked !== undefined) {
            leader = unasked
            continue
          }
          // Half-way out of step, because who leads next goes round as evenly: else a port would only ever be killed, or only resign.
          const step = done.length + (done.length < takeOvers / 2 ? 0 : 1)
          const way = step % 2 === 0 ? 'kill' : 'resign'
          const askedAt = Date.now()
          if (way === 'kill') {
            living.delete(by)
            await by.kill()
          } else if ((await by.ask({ do: 'resign' })).error !== undefined) {
            // Its term had ended before it could.
            leader = await overtaken
            continue
          }
          done.push({ way, askedAt, from: leader, to: await overtaken })
          leader = await overtaken
          await comeBack()
          comeBack = () => (way === 'kill' ? start(by.memberId, by.implementation) : by.call({ do: 'contend' }))
        }
        const observations = await watching.end()
        for (const member of living) await member.end()

        const role = await contest.log()
        const commands = await readCommittedLog(contest.bootstrap, contest.commands)
        const told = everyone.flatMap(toldBy)
        const ours = new Set(group.filter(([, one]) => one === 'mandate').map(([memberId]) => memberId))
        expect(violationsOf({ role, commands, told, ours, observations })).toEqual([])

        const order = tokensInOrder(role)
        report(name, done, role, observations)
        tell(`${order.length} terms, ${told.length} writes told, ${observations.length} statuses`)
        expect(order.length).toBeGreaterThan(takeOvers)
        expect(told.length).toBeGreaterThanOrEqual(minWritten * takeOvers)
        const led = new Set(
          everyone.filter((member) => member.said('leading').length > 0).map((one) => one.implementation),
        )
        expect([...led].sort(), 'each has led').toEqual(['mandate', ...ports].sort())
        const current = new Set(
          observations.filter(({ authority }) => authority === 'current').map(({ token }) => token),
        )
        const seen = done.filter(({ from }) => staysCurrent(from.by)).map(({ from }) => from.token)
        expect(seen).not.toEqual([])
        expect([...current], 'the observer saw what it was to judge').toEqual(expect.arrayContaining(seen))
      })
    })
  })
})

function toldBy(member: GroupMember): readonly Written[] {
  return member.said('wrote').map(({ token, n }) => ({ member: member.memberId, token: String(token), n: Number(n) }))
}

interface Watch {
  /** Resolves once the token has been called current. */
  seesCurrent(token: string): Promise<void>
  end(): Promise<readonly Observation[]>
}

/** Describes the role without an end, until `end`. */
function watch(contest: Contest): Watch {
  const observations: Observation[] = []
  const current = new Set<string>()
  const waiters = new Map<string, () => void>()
  let isOver = false
  const watching = (async () => {
    while (!isOver) {
      const startedAt = Date.now()
      const { token, authority } = await contest.describe()
      const seen = { startedAt, endedAt: Date.now(), token: token?.toString(), authority }
      observations.push(seen)
      if (seen.token !== undefined && authority === 'current') {
        current.add(seen.token)
        waiters.get(seen.token)?.()
      }
      await delay(betweenDescribesMs)
    }
  })()
  return {
    seesCurrent: (token) =>
      current.has(token) ? Promise.resolve() : new Promise((resolve) => waiters.set(token, resolve)),
    end: async () => {
      isOver = true
      await watching
      return observations
    },
  }
}

/**
 * Prints how long each kind of take-over took: from the call of a resignation, and from the deadline of a dead leader's last lease. Who
 * led before that deadline had bumped the epoch before the leader was dead.
 */
function report(name: string, done: readonly TakeOver[], role: RoleInLog, observations: readonly Observation[]): void {
  const times = new Map<string, number[]>()
  let early = 0
  for (const { way, askedAt, from, to } of done) {
    const label = `${name}, ${way}: ${from.by.implementation} to ${to.by.implementation}`
    const took = to.at - (way === 'resign' ? askedAt : deadlineOf(role, from.token))
    if (took < 0) early += 1
    else times.set(label, [...(times.get(label) ?? []), took])
  }
  for (const [label, list] of [...times].sort()) tellTimes(label, list)
  const counts = new Map<string, number>()
  for (const { authority } of observations) counts.set(authority, (counts.get(authority) ?? 0) + 1)
  tell(`${early} were in flight before a kill; described: ${[...counts].map((count) => count.join(' ')).join(', ')}`)
}
