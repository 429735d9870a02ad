/** What many roles and a long log cost the process that leads, follows or reads them. */
import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { encodeTerm, termHeader } from '../../src/format/headers.js'
import { Child } from '../../test/support/child.js'
import { HandWriter, leaseRecord, registrationRecord } from '../../test/support/hand-writer.js'
import { kafkaAt } from '../../test/support/kafkajs.js'
import { BareMember, type BareTerm } from './floor.js'
import type { ReadingSetup } from './fresh-reader.js'
import { loadLibrary, type Measure, type OpenSubject, type Subject } from './measure.js'
import { compactedTopic } from './place.js'

const ledRoles = 1_000
const followedRoles = 10_000
/** So long that nothing is renewed but by `renew`. */
const longLease = { leaseMs: 900_000, renewIntervalMs: 600_000 }
/** As far apart as the renewals of so many roles are with the default lease. */
const renewalEveryMs = 10
const renewalsOfRound = 200
const idleMs = 10_000

/** CPU time of this process in ms. */
export async function cpuMsOf(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1_000
}

/** Begins `work` for one element after the other. */
export async function inTurn<T>(all: readonly T[], everyMs: number, work: (one: T) => Promise<unknown>): Promise<void> {
  const startedAt = performance.now()
  const begun: Promise<unknown>[] = []
  for (const one of all) {
    await delay(Math.max(0, startedAt + begun.length * everyMs - performance.now()))
    begun.push(work(one))
  }
  await Promise.all(begun)
}

/** Renews each lease once to warm up. Each round then renews the next ones, and answers the CPU time of a renewal in µs. */
async function renewing<T>(all: readonly T[], renew: (one: T) => Promise<unknown>): Promise<OpenSubject['round']> {
  for (let from = 0; from < all.length; from += 10) await Promise.all(all.slice(from, from + 10).map(renew))
  const queue = [...all]
  return async () => {
    const next = queue.splice(0, renewalsOfRound)
    queue.push(...next)
    return [(1_000 * (await cpuMsOf(() => inTurn(next, renewalEveryMs, renew)))) / next.length]
  }
}

const names: readonly string[] = Array.from({ length: ledRoles }, () => `led-${randomBytes(6).toString('hex')}`)

const ledByRequests: Subject = {
  name: 'the requests alone: AddPartitions, Produce, EndTxn',
  async open(bench) {
    const member = await BareMember.open(bench.brokers, await compactedTopic(bench.brokers))
    const terms: BareTerm[] = []
    for (const role of names) {
      await member.meet(role)
      terms.push(await member.mint(role))
    }
    return {
      round: await renewing(terms, (term) => member.lease(term, longLease.leaseMs)),
      close: async () => member.close(),
    }
  },
}

const ledByMandate: Subject = {
  name: 'mandate',
  usesLibrary: true,
  async open(bench) {
    const { CoordinationClient } = await loadLibrary(bench.library)
    const kafka = kafkaAt(bench.brokers)
    const client = new CoordinationClient({ kafka, topic: await compactedTopic(bench.brokers), ...longLease })
    const leaderships = await Promise.all(names.map((role) => client.acquire(role)))
    return { round: await renewing(leaderships, (leadership) => leadership.renew()), close: () => client.close() }
  },
}

function following(count: number): Subject {
  return {
    name: count === 1 ? 'mandate, 1 role' : `mandate, ${count} roles`,
    usesLibrary: true,
    async open(bench) {
      const topic = await compactedTopic(bench.brokers)
      const roles = Array.from({ length: count }, (_, index) => `followed-${index}`)
      const writer = await HandWriter.open(bench.brokers, topic)
      for (let from = 0; from < count; from += 1_000) {
        const records = roles.slice(from, from + 1_000).map((role) => registrationRecord(role, 'somebody'))
        await writer.transaction(topic, [records])
      }
      writer.close()
      const { CoordinationClient } = await loadLibrary(bench.library)
      const client = new CoordinationClient({ kafka: kafkaAt(bench.brokers), topic })
      const watch = client.watch()[Symbol.asyncIterator]()
      for (let seen = 0; seen < count; seen++) await watch.next()
      void watch.next().catch(() => undefined)
      await delay(idleMs)
      return {
        round: async () => [await cpuMsOf(() => delay(idleMs))],
        close: () => client.close(),
      }
    },
  }
}

const renewalsOfBatch = 10
const batchesOfTransaction = 500
const renewals = 1_000_000n

/** Writes the log once for all subjects of a run, which have one parent process. */
async function millionRenewals(brokers: readonly string[]): Promise<Pick<ReadingSetup, 'topic' | 'role'>> {
  const topic = await compactedTopic(brokers, `bench-renewals-${process.ppid}`)
  const role = `read-${topic}`
  const writer = await HandWriter.open(brokers, role)
  const lease = leaseRecord(role, writer.pair, { lengthMs: 60_000n })
  const [term = -1n] = await writer.transaction(topic, [[lease]])
  const renewal = { ...lease, headers: [[termHeader, encodeTerm(term)]] as const }
  const batch = Array.from({ length: renewalsOfBatch }, () => renewal)
  const batches = Array.from({ length: batchesOfTransaction }, () => batch)
  for (let end = term; end < renewals; end += BigInt(renewalsOfBatch * batchesOfTransaction)) {
    await writer.transaction(topic, batches)
  }
  writer.close()
  return { topic, role }
}

/** A process that reads a million renewals. `figure` is what it tells of that. */
function reader(figure: 'tookMs' | 'megabytes'): Subject {
  return {
    name: 'mandate, describe(role) in a new process',
    usesLibrary: true,
    async open(bench) {
      const setup: ReadingSetup = { ...bench, ...(await millionRenewals(bench.brokers)) }
      return {
        async round() {
          const child = Child.start('tools/bench/fresh-reader.js', { arguments: [JSON.stringify(setup)] })
          const told = await child.next('read', 120_000)
          await child.ended
          return [Number(told[figure])]
        },
        close: async () => undefined,
      }
    },
  }
}

export const scaleMeasures: readonly Measure[] = [
  {
    name: 'led-roles',
    title: `CPU time of renewing ${ledRoles} leases every 10 s`,
    unit: 'µs/renewal',
    better: 'lower',
    rounds: 5,
    subjects: [ledByRequests, ledByMandate],
  },
  {
    name: 'followed-roles',
    title: 'CPU time in 10 s of watching roles that do not change',
    unit: 'ms',
    better: 'lower',
    rounds: 2,
    isConcurrent: true,
    subjects: [following(1), following(followedRoles)],
  },
  {
    name: 'start',
    title: 'Reading a million renewals at the start',
    unit: 'ms',
    better: 'lower',
    rounds: 3,
    subjects: [reader('tookMs')],
  },
  {
    name: 'start-memory',
    title: 'Additional memory while a million renewals are read at the start',
    unit: 'MB',
    better: 'lower',
    rounds: 3,
    subjects: [reader('megabytes')],
  },
]
