/** Makes each kind of fault, and heals it again. */
import { setTimeout as delay } from 'node:timers/promises'
import type { Kafka } from 'kafkajs'
import type { Fleet } from '../../../src/fleet/index.js'
import { keyPartition } from '../../../src/format/partition.js'
import type { CoordinationClient } from '../../../src/index.js'
import type { KafkaCluster } from '../../../tools/brokers/cluster.js'
import type { Direction } from '../../support/frame-proxy.js'
import { holdsWithin } from '../../support/holds-within.js'
import { electPreferred, leadersOf, reorderReplicas, transactionState, untilInSync } from '../../support/placement.js'
import type { Target } from './checker/evidence.js'
import type { Pod } from './pod.js'
import { type Fault, pick } from './schedule.js'
import { staleBroker } from './transfers/stale-broker.js'
import { outageMs } from './transfers/workload.js'
import { type KillPoint, killInWrite } from './wallets/kill-in-write.js'
import { hotWalletOf, partitionShards, walletFleet, walletsOf } from './wallets/workload.js'
import { busyEntities, fleetName, roles, topics } from './workload.js'

export interface Stage {
  readonly cluster: KafkaCluster
  readonly members: readonly Pod[]
  /** Undefined if only the wallets run. Then the roles, the plain fleet and their topics are missing too. */
  readonly watcher: Pod | undefined
  /** The topics whose leaders move, besides those of the coordinators. */
  readonly topics: readonly string[]
  readonly hasGroups: boolean
  readonly hasCalls: boolean
  readonly leaseMs: number
  /** These reach the brokers without a proxy, as an operator does. */
  readonly kafka: Kafka
  readonly client: CoordinationClient
  readonly fleet: Fleet
  readonly walletFleet: Fleet
}

export interface Injection extends Target {
  /**
   * Resolves when the fault is over. Rejects if it could not be made, as when another lane has taken a broker away.
   * A fault that finds its victim only while it runs names it by `aim`.
   */
  readonly run: (aim: (target: Target & { readonly beganAt?: number }) => void) => Promise<unknown>
}

const healingMs = 120_000
const moveMs = 10_000
/** A forced move waits 5 s, so what hangs returns on a member that has lost the partition and still has a valid token. */
const hangMs = 7_000
/** A definition has no `finish` that could hang, so a method has to begin before the move does. */
const methodBeginsMs = 500
const backlogMs = 3_000
const answerMs = 30_000
/** Others take over and respond in this time, so a frozen pod wakes with stale state. */
const beyondLeaseMs = 8_000
const skewsMs = [-86_400_000, -600_000, -20_000, -2_000, 2_000, 20_000, 600_000, 86_400_000]

export function injectionOf(stage: Stage, { kind, forMs, victim, variant }: Fault): Injection {
  const { cluster, members, watcher, client, fleet } = stage
  const node = pick(cluster.nodes, victim)
  const pod = pick(members, victim)
  const member = pod.memberId
  const watchers = watcher === undefined ? [] : [watcher]
  const unlessAlone = <T>(...items: T[]): T[] => (watcher === undefined ? [] : items)
  const some = (names: readonly string[]): string[] => [0, 7, 14].map((step) => pick(names, victim + step))
  const outage = (begin: () => Promise<void>, ms: number, end: () => Promise<void>): Injection => ({
    detail: `broker ${node.id}`,
    run: async () => {
      await begin()
      await delay(ms)
      await end()
      await untilInSync(stage.kafka)
    },
  })
  const replace = (signal: 'SIGKILL' | 'SIGTERM', ms: number): Injection => {
    const id = pick(['same id', 'new id'] as const, variant)
    return {
      member,
      detail: id,
      run: () =>
        pod
          .end(signal)
          .then(() => delay(ms))
          .then(() => pod.startAgain(id)),
    }
  }
  const killAt = (point: KillPoint): Injection => ({
    run: async (aim) => {
      let killed: Pod | undefined
      try {
        await killInWrite(cluster.bootstrap, members, point, (found) => {
          killed = found
          aim({ member: found.memberId })
        })
        await delay(forMs / 2)
      } finally {
        await killed?.startAgain(pick(['same id', 'new id'] as const, variant))
      }
    },
  })
  switch (kind) {
    case 'kill broker':
      return outage(
        () => node.kill(),
        forMs / 2,
        () => node.start(),
      )
    case 'pause broker':
      return outage(
        () => node.pause(),
        forMs,
        () => node.resume(),
      )
    case 'restart broker':
      return outage(
        () => node.stop(),
        0,
        () => node.start(),
      )
    case 'stale broker':
      return { detail: `broker ${node.id}`, run: (aim) => staleBroker(stage, node, aim) }
    case 'move leaders':
      return { run: () => moveLeaders(cluster, stage.topics) }
    case 'move coordinators':
      return { run: () => moveLeaders(cluster, [transactionState, ...(stage.hasGroups ? [topics.offsets] : [])]) }
    case 'kill member':
      return replace('SIGKILL', forMs)
    case 'throw':
    case 'reject':
    case 'exit':
      return {
        run: async (aim) => {
          // Roles gather on the oldest member, so a random one seldom leads.
          const status = await client.describe(pick(roles, victim)).catch(() => undefined)
          const leader = members.find(({ memberId }) => memberId === status?.holder) ?? pod
          aim({ member: leader.memberId, beganAt: Date.now() })
          await leader.crash(kind)
          await delay(forMs / 3)
          await leader.startAgain(pick(['same id', 'new id'] as const, variant))
        },
      }
    case 'kill before EndTxn':
      return killAt('before EndTxn')
    case 'kill after EndTxn':
      return killAt('after EndTxn')
    case 'kill all members':
      return { run: (aim) => killAll(members, variant, aim) }
    case 'freeze member':
      return { member, run: () => pause(pod, stage.leaseMs + beyondLeaseMs) }
    case 'deploy':
      return {
        run: async () => {
          for (const each of members) await each.deploy()
        },
      }
    case 'restart member':
      return replace('SIGTERM', 0)
    case 'pause member':
      return { member, run: () => pause(pod, forMs) }
    case 'silence requests':
      return { member, run: () => silence(pod, 'toBroker', forMs) }
    case 'silence answers':
      return { member, run: () => silence(pod, 'toClient', forMs) }
    case 'drain':
      return { member, run: () => drain([...unlessAlone(fleet), stage.walletFleet], member, forMs / 2) }
    case 'step clock': {
      const stepped = pick([...members, ...watchers], victim)
      const skewMs = pick(skewsMs, variant)
      return { detail: `${stepped.memberId} is off by ${skewMs} ms`, run: () => stepClock(stepped, skewMs) }
    }
    case 'resign':
      return {
        streams: some(roles),
        run: async () => {
          for (const each of members) each.send({ do: 'resign', roles: some(roles) })
        },
      }
    case 'hand off':
      return forStreams(some(busyEntities), (entity) => fleet.move(entity, { force: variant % 2 === 0 }))
    case 'move wallet':
    case 'force wallet': {
      const wallets = walletsOf('partition')
      // The hot wallet nearly always has a write in flight.
      const wallet = variant % 3 === 0 ? pick(wallets, victim) : hotWalletOf(wallets)
      return moveOf(stage, wallet, victim, kind === 'force wallet')
    }
    case 'depose role':
      return forStreams(some(roles), (role) => client.depose(role))
    case 'depose member':
      return forStreams([`${watcher === undefined ? walletFleet : fleetName}/${member}`], (role) => client.depose(role))
    case 'pause watcher':
      return { run: () => pause(pick(watchers, 0), forMs) }
    case 'silence watcher':
      return { run: () => silence(pick(watchers, 0), pick(['toBroker', 'toClient'] as const, variant), forMs) }
  }
}

function forStreams(streams: readonly string[], call: (stream: string) => Promise<unknown>): Injection {
  return { streams, run: () => Promise.all(streams.map(call)) }
}

/** The fault counts only if the wallet's partition arrives at the chosen member. */
function moveOf(
  { walletFleet: fleet, members, hasCalls }: Stage,
  wallet: string,
  choice: number,
  force: boolean,
): Injection {
  const shard = pick(partitionShards, keyPartition(Buffer.from(wallet), partitionShards.length))
  const run: Injection['run'] = async (aim) => {
    const { owner } = await fleet.describe(wallet)
    const taking = (await fleet.members()).filter(({ state }) => state === 'live' || state === 'unproven')
    const others = taking.filter(({ memberId }) => memberId !== owner)
    if (others.length === 0) throw new Error('No other member is alive')
    const to = pick(others, choice).memberId
    if (force) members.find(({ memberId }) => memberId === owner)?.send({ do: 'hang', wallet, forMs: hangMs })
    if (force && hasCalls) await delay(methodBeginsMs)
    await fleet.move(shard, { to, force })
    const hasArrived = await holdsWithin(moveMs, async () => (await fleet.describe(wallet)).owner === to)
    if (hasArrived) return
    aim({ unfinished: { from: owner, to } })
    const [{ owner: present }, all] = await Promise.all([fleet.describe(wallet), fleet.members()])
    const states = all.map(({ memberId, state }) => `${memberId} is ${state}`).join(', ')
    throw new Error(
      `${shard} did not get from ${owner} to ${to} within ${moveMs} ms: ${present ?? 'nobody'} has it; ${states}`,
    )
  }
  return { streams: [shard], run }
}

/** The hot wallet hangs first, so that undelayed messages are pending too. */
async function killAll(pods: readonly Pod[], variant: number, aim: (target: Target) => void): Promise<void> {
  for (const pod of pods) pod.send({ do: 'hang', wallet: hotWalletOf(walletsOf('partition')), forMs: hangMs })
  await delay(backlogMs)
  await Promise.all(pods.map((pod) => pod.end('SIGKILL')))
  const from = Date.now()
  await delay(outageMs)
  aim({ allDown: { from, until: Date.now() } })
  await Promise.all(pods.map((pod, index) => pod.startAgain(pick(['same id', 'new id'] as const, variant + index))))
}

async function pause({ child }: Pod, ms: number): Promise<void> {
  child.stop()
  await delay(ms)
  child.continue()
}

async function silence({ proxy }: Pod, direction: Direction, ms: number): Promise<void> {
  const silent = proxy.silence(direction)
  await delay(ms)
  silent.lift()
}

async function stepClock(pod: Pod, skewMs: number): Promise<void> {
  pod.send({ do: 'step clock', skewMs })
  await pod.child.nextWhere((event) => event.skewMs === skewMs, 'step of its clock', answerMs)
}

async function drain(fleets: readonly Fleet[], member: string, ms: number): Promise<void> {
  try {
    for (const fleet of fleets) await fleet.drain(member, { keepServing: false })
    await delay(ms)
  } finally {
    // A drain whose call failed may have been written.
    await holdsWithin(healingMs, () =>
      Promise.all(fleets.map((fleet) => fleet.cancelDrain(member))).then(
        () => true,
        () => false,
      ),
    )
  }
}

/** Gives every partition of the topics another leader. */
async function moveLeaders({ bootstrap, nodes }: KafkaCluster, names: readonly string[]): Promise<void> {
  const move = async (topic: string): Promise<void> => {
    const before = await leadersOf(bootstrap, topic)
    // Ids begin with 1, so a leader's id is the index of the next node.
    const replicas = (partition: number): number[] =>
      nodes.map((_, rank) => pick(nodes, pick(before, partition) + (partition % 2) + rank).id)
    await reorderReplicas(bootstrap, topic, before.length, replicas)
    const hasMoved = await holdsWithin(answerMs, async () => {
      await electPreferred(pick(bootstrap, 0), topic, [...before.keys()])
      return (await leadersOf(bootstrap, topic)).every((leader, partition) => leader !== before[partition])
    })
    if (!hasMoved) throw new Error(`The leaders of ${topic} did not move`)
  }
  await Promise.all(names.map(move))
}
