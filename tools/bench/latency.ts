/** How long it takes to acquire, renew and pass on a role, beside the bare requests that each of them owes. */
import { setTimeout as delay } from 'node:timers/promises'
import type { CoordinationClient } from '../../src/index.js'
import { kafkaAt } from '../../test/support/kafkajs.js'
import { BareMember } from './floor.js'
import { loadLibrary, type Measure, type OpenSubject, type Subject } from './measure.js'
import { compactedTopic } from './place.js'
import { freshRole } from './rivals/subjects.js'

const roundMs = 500
const rounds = { warmUpRounds: 24, rounds: 8 }
/** A round has only a few samples that wait for the end of a lease, so those warm up side by side. */
const failOverWarmUps = 100
const leaseMs = 10_000
/** So short that a round does not take long, and so long that its holder can be replaced within it. */
const lostLeaseMs = 200

/** Between two samples, so that the coordinator has finished the transaction before. */
const restMs = 5

/** Repeats the sample for the time of a round. `sample` gets a role that nobody has led, and returns ms. */
export async function timesOfRound(sample: (role: string) => Promise<number>, pauseMs = 0): Promise<readonly number[]> {
  const times: number[] = []
  for (const end = performance.now() + roundMs; performance.now() < end; ) {
    if (pauseMs > 0) await delay(pauseMs)
    times.push(await sample(freshRole()))
  }
  return times
}

/** Runs `warmUps` samples, ten at a time, and resolves with the subject's round. */
async function warmRound(sample: (role: string) => Promise<number>, warmUps: number): Promise<OpenSubject['round']> {
  for (let left = warmUps; left > 0; left -= 10) {
    await Promise.all(Array.from({ length: 10 }, () => sample(freshRole())))
  }
  return () => timesOfRound(sample, restMs)
}

async function timeOf(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now()
  await work()
  return performance.now() - startedAt
}

/** A subject of bare requests. `sample` is given two connected members. */
function bare(
  requests: string,
  sample: (role: string, first: BareMember, second: BareMember) => Promise<number>,
  warmUps = 0,
): Subject {
  return {
    name: `the requests alone: ${requests}`,
    async open(bench) {
      const topic = await compactedTopic(bench.brokers)
      const first = await BareMember.open(bench.brokers, topic)
      const second = await BareMember.open(bench.brokers, topic)
      return {
        round: await warmRound(async (role) => {
          await Promise.all([first.meet(role), second.meet(role)])
          return await sample(role, first, second)
        }, warmUps),
        async close() {
          first.close()
          second.close()
        },
      }
    },
  }
}

/** The library. `sample` is given two connected clients, and a member that leads by bare requests. */
function library(
  sample: (role: string, first: CoordinationClient, second: CoordinationClient, other: BareMember) => Promise<number>,
  warmUps = 0,
): Subject {
  return {
    name: 'mandate',
    usesLibrary: true,
    async open(bench) {
      const topic = await compactedTopic(bench.brokers)
      const { CoordinationClient } = await loadLibrary(bench.library)
      const open = (memberId: string): CoordinationClient => {
        return new CoordinationClient({ kafka: kafkaAt(bench.brokers), memberId, topic, leaseMs })
      }
      const [first, second] = [open('first'), open('second')]
      const other = await BareMember.open(bench.brokers, topic)
      return {
        round: await warmRound((role) => sample(role, first, second, other), warmUps),
        async close() {
          other.close()
          await Promise.all([first.close(), second.close()])
        },
      }
    },
  }
}

const acquire: Measure = {
  name: 'acquire',
  title: 'Acquire a role that nobody leads',
  unit: 'ms',
  better: 'lower',
  ...rounds,
  subjects: [
    bare('register, lookup, epoch bump, lease', async (role, member) => {
      return await timeOf(async () => {
        await member.register(role)
        await member.lookup(role)
        await member.lease(await member.bump(role), leaseMs)
      })
    }),
    library(async (role, client) => {
      const startedAt = performance.now()
      const leadership = await client.acquire(role)
      const took = performance.now() - startedAt
      await leadership.resign()
      return took
    }),
    bare('all that mandate sends', async (role, member) => {
      member.tail()
      const startedAt = performance.now()
      await Promise.all([member.findCoordinator(role), member.end()])
      await Promise.all([member.register(role), member.lookup(role)])
      await member.lease(await member.bump(role), leaseMs)
      return performance.now() - startedAt
    }),
  ],
}

const renew: Measure = {
  name: 'renew',
  title: 'Renew a lease',
  unit: 'ms',
  better: 'lower',
  ...rounds,
  subjects: [
    bare('lease', async (role, member) => {
      const term = await member.bump(role)
      await member.lease(term, leaseMs)
      await delay(restMs)
      return await timeOf(() => member.lease(term, leaseMs))
    }),
    library(async (role, client) => {
      const leadership = await client.acquire(role)
      await delay(restMs)
      const took = await timeOf(() => leadership.renew())
      await leadership.resign()
      return took
    }),
  ],
}

const handOver: Measure = {
  name: 'hand-over',
  title: 'Resign, until the next member leads',
  unit: 'ms',
  better: 'lower',
  ...rounds,
  subjects: [
    bare('epoch bump, vacate; lookup, epoch bump, lease', async (role, leader, next) => {
      const term = await leader.bump(role)
      await leader.lease(term, leaseMs)
      await delay(restMs)
      const end = await next.end()
      return await timeOf(async () => {
        const seen = next.untilCommitted(end)
        await leader.vacate(await leader.bump(role, term.idAndEpoch))
        await seen
        await next.lookup(role)
        await next.lease(await next.bump(role), leaseMs)
      })
    }),
    library(async (role, first, second) => {
      const leadership = await first.acquire(role)
      const next = second.acquire(role)
      await untilWaiting(second, role)
      const took = await timeOf(async () => {
        const resigned = leadership.resign()
        await next
        void resigned
      })
      await (await next).resign()
      return took
    }),
  ],
}

const failOver: Measure = {
  name: 'fail-over',
  title: 'From the end of a dead leader’s lease until the next member leads',
  unit: 'ms',
  better: 'lower',
  rounds: 10,
  subjects: [
    bare(
      'lookup, epoch bump, lease',
      async (role, leader, next) => {
        const writtenAt = await leader.lease(await leader.bump(role), lostLeaseMs)
        await delay(lostLeaseMs - (performance.now() - writtenAt))
        await next.lookup(role)
        await next.lease(await next.bump(role), leaseMs)
        return performance.now() - writtenAt - lostLeaseMs
      },
      failOverWarmUps,
    ),
    library(async (role, client, _, dead) => {
      await dead.meet(role)
      const term = await dead.bump(role)
      await dead.lease(term, leaseMs)
      // A lease counts from its receipt, so the next member has to wait already when the last one is written.
      const next = client.acquire(role)
      await untilWaiting(client, role)
      const writtenAt = await dead.lease(term, lostLeaseMs)
      const leadership = await next
      const took = performance.now() - writtenAt - lostLeaseMs
      await leadership.resign()
      return took
    }, failOverWarmUps),
  ],
}

/** Resolves when the client's member stands in the queue of the role. */
async function untilWaiting(client: CoordinationClient, role: string): Promise<void> {
  for (;;) {
    const { roster } = await client.describe(role)
    if (roster.length > 0) return
    await delay(1)
  }
}

export const latencyMeasures: readonly Measure[] = [acquire, renew, handOver, failOver]
