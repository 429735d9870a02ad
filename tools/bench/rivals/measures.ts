/** What becomes of a role whose leader dies or stands still, and what many roles cost: this library and its rivals. */
import { setTimeout as delay } from 'node:timers/promises'
import type { Measure, Subject } from '../measure.js'
import type { Ending, Rival, Term } from './rival.js'
import { type RivalName, rivals } from './rivals.js'
import { freshRole, leaseMs, type Members, subjectsOf, type Timeouts } from './subjects.js'

/** Long enough for all rivals to enter their queue. */
const queueMs = 1_500
const killedLeaders = 6
const stoppedRoles = 20
const heldRoles = 200
const wonTogether = 20
/** Each rival renews at least once in this time. */
const heldMs = leaseMs
/** First renewals come early, and V8 still compiles what the acquiring has run. */
const settleMs = leaseMs / 3

/** Subjects whose rounds need the `next` leader in their own process, and may start the one before it in another. */
function subjectsWith(
  names: readonly RivalName[],
  round: (next: Rival, startLeader: Members['startLeader']) => Promise<readonly number[]>,
  timeouts?: Timeouts,
): readonly Subject[] {
  return subjectsOf(
    names,
    async ({ open, startLeader }) => {
      const next = await open('second')
      return { round: () => round(next, startLeader), close: () => next.close() }
    },
    timeouts,
  )
}

/** The time from the `end` of a leader, or else its `kill -9`, until the next one leads. The end comes at any moment between two renewals. */
async function timeToReplace(
  next: Rival,
  startLeader: Members['startLeader'],
  end?: Ending,
  waitMs = queueMs + (Math.random() * leaseMs) / 3,
): Promise<number> {
  const role = freshRole()
  const leader = await startLeader([role])
  const won = next.campaign(role)
  await delay(waitMs)
  const killedAt = performance.now()
  if (end === undefined) await leader.kill()
  else leader.send({ end })
  const term = await won
  const took = performance.now() - killedAt
  await term.resign()
  return took
}

function timesToReplace(next: Rival, startLeader: Members['startLeader'], end?: Ending): Promise<readonly number[]> {
  return Promise.all(Array.from({ length: killedLeaders }, () => timeToReplace(next, startLeader, end)))
}

/** Stops a leader after it has checked that it leads, lets the next one write, and counts which writes of the old one are accepted then. */
async function acceptedLateWrites(next: Rival, startLeader: Members['startLeader']): Promise<number> {
  const roles = Array.from({ length: stoppedRoles }, freshRole)
  const leader = await startLeader(roles)
  const won = roles.map((role) => next.campaign(role))
  leader.send({})
  const terms = await Promise.all(won)
  const resign = (): Promise<unknown> => Promise.all(terms.map((term) => term.resign()))
  if (leader.events.some(({ event }) => event === 'lost')) {
    await resign()
    return await acceptedLateWrites(next, startLeader)
  }
  await Promise.all(terms.map((term) => term.write(Buffer.from('of the next leader'))))
  leader.continue()
  const { accepted } = await leader.next('wrote')
  await leader.kill()
  await resign()
  return Number(accepted)
}

/** The share of a core that this process needs to keep its roles, in percent. */
async function cpuOfHeldRoles(member: Rival): Promise<number> {
  const terms: Term[] = []
  while (terms.length < heldRoles) {
    terms.push(...(await Promise.all(Array.from({ length: wonTogether }, () => member.campaign(freshRole())))))
  }
  await delay(settleMs)
  const [before, startedAt] = [process.cpuUsage(), performance.now()]
  await delay(heldMs)
  const { user, system } = process.cpuUsage(before)
  const elapsedMs = performance.now() - startedAt
  await Promise.all(terms.map((term) => term.resign()))
  return (user + system) / 10 / elapsedMs
}

const names: readonly RivalName[] = [
  'mandate',
  'etcd',
  'zookeeper',
  'postgresql',
  'redlock',
  'redisSemaphore',
  'transactionalGroup',
]

/** In ms: the least that the server or the client accepts by default. One without a minimum gets the 2 s that we advise. */
const shortestTimeouts: Timeouts = {
  mandate: 2_000,
  etcd: 2_000,
  zookeeper: 2_000,
  postgresql: 2_000,
  redlock: 600,
  redisSemaphore: 2_000,
  transactionalGroup: 6_000,
}

const leases = `leases of ${leaseMs / 1_000} s`

export const lateWrites: Measure = {
  name: 'late-writes',
  title: `A leader is stopped before ${stoppedRoles} writes, replaced, and resumed: accepted writes`,
  unit: 'writes',
  better: 'lower',
  rounds: 1,
  isConcurrent: true,
  subjects: subjectsWith([...names, 'plainGroup'], async (next, startLeader) => [
    await acceptedLateWrites(next, startLeader),
  ]),
}

export const rivalMeasures: readonly Measure[] = [
  lateWrites,
  {
    name: 'kill',
    title: `From kill -9 of a leader until the next one leads, ${leases}`,
    unit: 'ms',
    better: 'lower',
    rounds: 1,
    subjects: subjectsWith(names, timesToReplace),
  },
  {
    name: 'kill-shortest',
    partOf: 'kill',
    title: 'From kill -9 of a leader until the next one leads, each at its shortest timeout',
    unit: 'ms',
    better: 'lower',
    rounds: 1,
    subjects: subjectsWith(names, timesToReplace, shortestTimeouts),
  },
  {
    name: 'crash',
    title: `From an uncaught exception in a leader until the next one leads, ${leases}`,
    unit: 'ms',
    better: 'lower',
    rounds: 1,
    subjects: subjectsWith(['mandateWithNotice', 'etcd', 'zookeeper', 'postgresql'], (next, startLeader) =>
      timesToReplace(next, startLeader, 'exception'),
    ),
  },
  {
    name: 'crash-shard',
    title: `From an uncaught exception in a member until the next one has its shard, ${leases}`,
    unit: 'ms',
    better: 'lower',
    rounds: 1,
    subjects: subjectsWith(['mandateShard', 'transactionalGroup'], (next, startLeader) =>
      timesToReplace(next, startLeader, 'exception'),
    ),
  },
  {
    name: 'crash-ways',
    title: 'From the end of a leader with exitNotice until the next one leads, leases of 30 s',
    unit: 'ms',
    better: 'lower',
    rounds: 15,
    subjects: (['resignation', 'exception', 'rejection', 'exit'] as const).flatMap((end) =>
      subjectsWith(
        ['mandateWithNotice'],
        async (next, startLeader) => [await timeToReplace(next, startLeader, end, 300)],
        {
          mandateWithNotice: 30_000,
        },
      ).map((subject) => ({ ...subject, name: `mandate, ${end}` })),
    ),
  },
  {
    name: 'held-roles',
    title: `CPU time of a process that leads ${heldRoles} roles, ${leases}`,
    unit: '% of a core',
    better: 'lower',
    warmUpRounds: 5,
    rounds: 5,
    subjects: subjectsWith(names, async (member) => [await cpuOfHeldRoles(member)]).map((subject) => ({
      ...subject,
      // Each row takes a minute and a half, and the page of performance shows neither of these.
      isOptional: [rivals.redisSemaphore.name, rivals.transactionalGroup.name].includes(subject.name),
    })),
  },
]
