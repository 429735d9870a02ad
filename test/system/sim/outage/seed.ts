/**
 * One seed of a short lease: some processes lead a role and share entities on three brokers, and one thing fails.
 *
 * The other worlds judge safety. This one judges who leads afterwards, and how soon.
 */
import { sleep } from '../../../../src/base/runtime.js'
import { ManualClock } from '../../../../src/testing/clock.js'
import { MemoryCluster } from '../../../../src/testing/memory/cluster.js'
import { seededRandom } from '../../../../src/testing/seeded-random.js'
import { BrokerClocks } from '../broker-clocks.js'
import { Counts } from '../counts.js'
import type { Verdict } from '../seed.js'
import { leaseMs, outputTopic, type Seen, Service } from './service.js'

const staggerMs = leaseMs / 6
const failoverMs = 2_500
/** From the end of an outage. */
const comebackMs = 2_000
const successionMs = 5_000
/** A challenge that takes no longer than this looks like any other. */
const unnoticedStallMs = 1_000

/** Whether the last standby's challenge time can come after the outage or just before its end. It then gives no head start. */
export function mayGoUnnoticed(outageMs: number, members: number): boolean {
  return outageMs < leaseMs + (members - 2) * staggerMs + unnoticedStallMs
}

export async function runOutageSeed(seed: number): Promise<Verdict> {
  const random = seededRandom(seed)
  const pick = <T>(...choices: readonly T[]): T => choices[Math.floor(random() * choices.length)] as T
  const upTo = (most: number) => () => random() * most
  const setting = {
    seed,
    transactionVersion: pick(0, 2) as 0 | 2,
    // `stalling`: a replica that these clients never talk to has crashed, so they see no error.
    fault: pick('killed', 'killed', 'frozen', 'frozen', 'stalling', 'stopped', 'none'),
    broker: pick(0, 1, 2),
    sessionMs: 3_000 + random() * 8_000,
    // Whether the crashed broker has a replica of the topics, and of the transaction log. In a large cluster it may not.
    stalls: pick(['topics', 'states'], ['topics', 'states'], ['topics'], ['states'], [] as string[]),
    leaderDies: random() < 0.3,
    members: pick(2, 3, 3, 8),
  }
  const clock = new ManualClock({ seed })
  let endsAt = 0
  const replicated = (what: string) => () =>
    random() * 2 + (setting.stalls.includes(what) ? Math.max(0, endsAt - clock.monotonicNow()) : 0)
  const cluster = new MemoryCluster({
    runtime: clock,
    brokers: 3,
    transactionVersion: setting.transactionVersion,
    internalPartitions: 4,
    timings: {
      stateWriteMs: replicated('states'),
      markerMs: upTo(10),
      completeMs: upTo(10),
      replicationMs: replicated('topics'),
      loadMs: upTo(300),
      sessionTimeoutMs: setting.sessionMs,
    },
  })
  cluster.createTopic(outputTopic, { partitions: 3 })
  const counts = new Counts()
  const brokerClocks = new BrokerClocks(cluster, seed)
  if (brokerClocks.differ) counts.note("brokers' clocks differ")
  const story = [JSON.stringify(setting), String(brokerClocks)]
  const seen: Seen = { commits: [], owners: new Map(), tell: (line) => story.push(`${clock.monotonicNow()} ${line}`) }
  const services = Array.from(
    { length: setting.members },
    (_, index) => new Service(`m${index}`, { seed: seed * 100 + index, clock, cluster, random, counts, seen }),
  )
  await clock.advance(4_000 + random() * 1_000)
  const before = seen.commits.at(-1)?.member
  const leader = services.find(({ name }) => name === before)
  const node = cluster.nodes[setting.broker]?.id ?? 0
  const beganAt = clock.monotonicNow()
  const isCrash = setting.fault !== 'stopped' && setting.fault !== 'none'
  endsAt = beganAt + (isCrash ? setting.sessionMs : 0)
  const dies = setting.leaderDies || setting.fault === 'none'
  seen.tell(`broker ${node} is ${setting.fault}`)
  if (setting.fault === 'killed') cluster.killBroker(node)
  if (setting.fault === 'frozen') cluster.pauseBroker(node)
  if (setting.fault === 'stopped') cluster.stopBroker(node)
  if (dies) void sleep(clock, random() * (endsAt - beganAt)).then(() => leader?.process.kill())
  await clock.advance(endsAt - beganAt + successionMs + 1_000)
  for (const { process } of services) process.kill()

  const after = seen.commits.filter(({ at }) => at > endsAt + 100)
  const limitMs = !dies ? comebackMs : setting.fault === 'none' ? failoverMs : successionMs
  const tookMs = (after[0]?.at ?? Number.POSITIVE_INFINITY) - endsAt
  const violations = tookMs > limitMs ? [`the next commit came after ${tookMs} ms, and not within ${limitMs}`] : []
  const other = after.find(({ member }) => member !== before)
  // If only a part of the cluster stalls, a challenge in its last second looks like any other.
  const mayMiss = isCrash && setting.stalls.length < 2
  const isUnnoticed = isCrash && mayGoUnnoticed(setting.sessionMs, setting.members)
  if (!dies && other !== undefined && !mayMiss && !isUnnoticed)
    violations.push(`${other.member} took the role from ${before}, who was alive`)
  for (const [entity, owners] of seen.owners) {
    if (owners.size === 1 || (dies && owners.has(before ?? ''))) continue
    if (mayMiss) counts.note('a part stalled, and an entity moved')
    else violations.push(`${entity} moved: ${[...owners]}`)
  }
  counts.note(`broker ${setting.fault}${dies ? ', leader dead' : ''}`)
  if (!dies && after[0]?.term !== seen.commits[0]?.term) {
    counts.note(
      `${mayMiss ? 'a part stalled, and ' : ''}${other === undefined ? 'the former leader' : 'another'} led next`,
    )
  }
  for (const violation of violations) seen.tell(`VIOLATION ${violation}`)
  return { seed, violations, counts, story }
}
