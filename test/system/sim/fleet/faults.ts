/** What may happen to a fleet: each fault begins, and ends by itself, so that the world is whole afterwards. */
import type { ArrivedRequest, Rule } from '../../../../src/testing/memory/fault-rules.js'
import { endProcess } from './exits.js'
import type { FleetLife } from './life.js'
import { effectsTopic, fleetName, fleetPartition, fleetTopic, stateTopic } from './names.js'
import type { FleetWorld } from './world.js'

/** Begins a fault that lasts about `ms`; returns how it ends, or undefined where nothing could happen. */
export type Fault = (world: FleetWorld, ms: number) => (() => void) | undefined

export const nothing = (): void => undefined

export function oneOf<T>(world: FleetWorld, choices: readonly T[]): T | undefined {
  return choices[Math.floor(world.random() * choices.length)]
}

const stop: Fault = (world, ms) => {
  const running = world.running.filter(({ process }) => process.isRunning)
  const found = oneOf(world, running)
  if (found === undefined) return undefined
  found.process.stop()
  world.tell(`${found.process.name} is stopped for ${ms.toFixed(0)} ms`)
  return () => found.process.continue()
}

/** A process is stopped with a request on its way: between the check of its claims and their commit, or after the commit. */
const stopAtRequest: Fault = (world, ms) => {
  const api = oneOf(world, ['EndTxn', 'Produce', 'ListOffsets'] as const)
  const life = oneOf(world, world.living)
  if (api === undefined || life === undefined) return undefined
  const role = `${fleetName}/${life.client.memberId}`
  const isOwn = (request: object): boolean => !('transactionalId' in request) || request.transactionalId === role
  const rule = world.cluster.rule({ api, when: ({ request }) => isOwn(request) }, { do: 'delay', ms: ms / 2 })
  void rule.hit().then(() => {
    life.process.stop()
    world.tell(`${life.name} is stopped with its ${api}, which arrives ${(ms / 2).toFixed(0)} ms later`)
    world.counts.note(`fault: stopped at ${api}`)
  })
  return () => {
    rule.remove()
    life.process.continue()
  }
}

const kill: Fault = (world) => {
  const life = oneOf(world, world.living)
  if (life === undefined) return undefined
  endProcess(world, life)
  const { memberId } = life.client
  return () => world.bear(world.random() < 0.7 ? memberId : `m${world.lives.length + 1}`)
}

const storm: Fault = (world, ms) => {
  const weather = { breaks: 0.02 + world.random() * 0.1, late: world.random() * 0.1 }
  for (const { network } of world.running) Object.assign(network.weather, weather)
  world.tell(`a storm for ${ms.toFixed(0)} ms`)
  return () => {
    for (const { network } of world.running) Object.assign(network.weather, { breaks: 0, late: 0 })
  }
}

/** Responses are lost after the request was applied, or requests before it. */
const unanswered: Fault = (world) => {
  const api = oneOf(world, ['EndTxn', 'EndTxn', 'Produce', 'AddPartitionsToTxn', 'InitProducerId'] as const)
  const fault = oneOf(world, [{ do: 'dropAnswer' }, { do: 'cutAnswer' }, { do: 'drop' }, { do: 'cut' }] as const)
  if (api === undefined || fault === undefined) return undefined
  const rule = world.cluster.rule({ api, times: 1 + Math.floor(world.random() * 4) }, fault)
  world.tell(`the next ${api} meets ${fault.do}`)
  return () => {
    if (rule.treated.length > 0) world.counts.note(`fault: ${api} unanswered`)
    rule.remove()
  }
}

/** What some processes read of the fleet's log comes late. */
const lateReaders: Fault = (world, ms) => {
  const late = world.running.filter(() => world.random() < 0.5)
  for (const { network } of late) network.weather.fleetPollMs = 50 + world.random() * 400
  world.tell(`${late.map(({ process }) => process.name).join(' ')} read late for ${ms.toFixed(0)} ms`)
  return () => {
    for (const { network } of late) network.weather.fleetPollMs = 0
  }
}

/**
 * A process stands still until others have evicted it, and reads that late when it goes on. If its machine was frozen with both clocks, only the
 * broker can stop it.
 */
const sleeper: Fault = (world) => {
  const life = oneOf(world, world.living)
  if (life?.process.isRunning !== true) return undefined
  return putToSleep(world, life, world.random() < 0.6)
}

/** Returns what wakes the process. */
export function putToSleep(world: FleetWorld, life: FleetLife, isFrozen: boolean): () => void {
  const { process, network } = life
  const [wallBefore, since] = [process.wallNow(), world.clock.monotonicNow()]
  if (isFrozen) process.suspend()
  else process.stop()
  network.weather.fleetPollMs = 400
  world.tell(`${life.name} is ${isFrozen ? 'frozen with its clocks' : 'stopped for long'}`)
  return () => {
    world.tell(`${life.name} wakes`)
    if (isFrozen) {
      life.frozenMs += world.clock.monotonicNow() - since
      process.stepWall(wallBefore - process.wallNow())
      process.wake()
    } else process.continue()
    world.clock.setTimer(3_000, () => {
      network.weather.fleetPollMs = 0
    })
  }
}

/** A member hands its entities off while requests still come. Then it joins again, or a new process takes its place. */
const leave: Fault = (world) => {
  const life = oneOf(world, world.living)
  if (life?.process.isRunning !== true) return undefined
  world.tell(`${life.name} leaves`)
  life.isRetired = world.random() < 0.5
  if (life.isRetired) world.bear(`m${world.lives.length + 1}`)
  void life.leave().then(() => life.join())
  return nothing
}

/** A second process starts with the id of a member. Either may stay, so a third one replaces both in the end. */
const twin: Fault = (world) => {
  const first = oneOf(world, world.living)
  if (first === undefined) return undefined
  const twins = [first, world.bear(first.client.memberId)]
  for (const life of twins) life.isRetired = true
  return () => {
    for (const { process } of twins) process.kill()
    world.bear(first.client.memberId)
  }
}

const stepClock: Fault = (world) => {
  const life = oneOf(world, world.running)
  if (life === undefined) return undefined
  const drawn = (world.random() - 0.5) * (world.random() < 0.5 ? 10_000 : 7_200_000)
  // Kafka refuses a timestamp that is over an hour ahead of its own clock, so such a process could never write again.
  const slowest = world.clock.wallNow() + Math.min(...world.brokerClocks.aheadMs.values())
  const ms = Math.min(drawn, slowest + 3_500_000 - life.process.wallNow())
  life.process.stepWall(ms)
  if (ms > 0) life.jumpedAt = world.clock.monotonicNow()
  world.tell(`the wall clock of ${life.name} steps by ${ms.toFixed(0)} ms`)
  return nothing
}

const compact: Fault = (world) => {
  world.compact()
  return nothing
}

const brokerDown: Fault = (world, ms) => {
  const node = oneOf(world, world.cluster.nodes)?.id
  if (node === undefined || !world.cluster.accepts(node)) return undefined
  world.tell(`broker ${node} is away for ${ms.toFixed(0)} ms`)
  world.cluster.stopBroker(node)
  return () => world.cluster.startBroker(node)
}

/** Another broker, and so another clock, stamps the fleet's log or a partition of the state topic. */
const moveLeader: Fault = (world) => {
  const { cluster, setting } = world
  const ofState = Array.from({ length: setting.statePartitions }, (_, partition) => ({
    topic: stateTopic,
    partition,
  }))
  const place = oneOf(world, [{ topic: fleetTopic, partition: fleetPartition }, ...ofState])
  if (place === undefined) return undefined
  const { topic, partition } = place
  const { leaderId } = cluster.position(topic, partition)
  const node = oneOf(
    world,
    cluster.nodes.filter(({ id }) => id !== leaderId && cluster.isAlive(id)),
  )?.id
  if (node === undefined || leaderId < 0) return undefined
  world.tell(`broker ${node} leads ${topic}-${partition}`)
  cluster.moveLeader(topic, partition, node)
  return nothing
}

const refusedEffects: Fault = (world) => {
  const when = ({ request }: ArrivedRequest): boolean => {
    const isRefused = request.api === 'Produce' && request.topics.some(({ topic }) => topic === effectsTopic)
    if (isRefused) world.history.refusals.push(world.clock.wallNow())
    return isRefused
  }
  const invalidRecord = 87
  const rule = world.cluster.rule({ when, times: 5 }, { do: 'answer', errorCode: invalidRecord })
  world.tell('the records of updates are refused')
  return () => rule.remove()
}

/** All processes lose their leases, with commits in doubt, and nobody is left to evict them. */
const darkness: Fault = (world) => {
  const commits = world.cluster.rule({ api: 'EndTxn', times: 1_000 }, { do: 'dropAnswer' })
  const reads = world.cluster.rule({ api: 'Fetch', times: 1_000 }, { do: 'drop' })
  world.tell('no commit and no Fetch is answered')
  return () => {
    commits.remove()
    reads.remove()
  }
}

/** No member may read the outcome of a commit. */
export function refuseInquiries(world: FleetWorld): Rule {
  // Indexes and loads wait for a byte, and a join reads from offset 0.
  const isInquiry = ({ request }: ArrivedRequest): boolean =>
    request.api === 'Fetch' &&
    request.minBytes === 0 &&
    request.topics.some(
      ({ topic, partitions }) => [stateTopic, effectsTopic].includes(topic) && partitions[0]?.offset !== 0n,
    )
  const when = (arrived: ArrivedRequest): boolean => {
    const isRefused = isInquiry(arrived)
    if (isRefused) world.denials.trackRefusal()
    return isRefused
  }
  const topicAuthorizationFailed = 29
  return world.cluster.rule({ when, times: 1_000 }, { do: 'answer', errorCode: topicAuthorizationFailed })
}

/** The commit of an update never gets a response, and its member may not read the outcome. So the entity's term goes on in doubt. */
const unreadableOutcome: Fault = (world) => {
  let writer: { readonly producerId: bigint; readonly producerEpoch: number } | undefined
  const isOfWriter = ({ request }: ArrivedRequest): boolean => {
    if (request.api === 'Produce') {
      writer ??= request.topics.find(({ topic }) => topic === stateTopic)?.partitions[0]?.batch
    }
    return (
      request.api === 'EndTxn' &&
      request.producerId === writer?.producerId &&
      request.producerEpoch === writer.producerEpoch
    )
  }
  const commits = world.cluster.rule({ when: isOfWriter, times: 1_000 }, { do: 'dropAnswer' })
  const reads = refuseInquiries(world)
  world.tell('a commit is not answered, and its outcome cannot be read')
  return () => {
    commits.remove()
    reads.remove()
  }
}

/** Every fault, with how often it is drawn relative to the others, and for how many leases it lasts at least. */
export const faults: readonly {
  readonly name: string
  readonly weight: number
  readonly begin: Fault
  readonly leases?: number
}[] = [
  { name: 'process stopped', weight: 3, begin: stop },
  { name: 'stop awaited', weight: 6, begin: stopAtRequest },
  { name: 'process killed', weight: 4, begin: kill },
  { name: 'storm', weight: 3, begin: storm },
  { name: 'loss awaited', weight: 6, begin: unanswered },
  { name: 'readers late', weight: 8, begin: lateReaders },
  { name: 'process asleep', weight: 6, begin: sleeper, leases: 2 },
  { name: 'member leaves', weight: 16, begin: leave },
  { name: 'twin born', weight: 2, begin: twin },
  { name: 'wall clock set', weight: 3, begin: stepClock },
  { name: 'log compacted', weight: 2, begin: compact },
  { name: 'broker away', weight: 1, begin: brokerDown },
  { name: 'leader moved', weight: 8, begin: moveLeader },
]

export const durableFaults: typeof faults = [
  ...faults,
  { name: 'records refused', weight: 8, begin: refusedEffects },
  { name: 'commits in doubt', weight: 6, begin: darkness, leases: 1.5 },
  { name: 'outcome unreadable', weight: 6, begin: unreadableOutcome, leases: 1 },
  { name: 'log compacted', weight: 6, begin: compact },
]
