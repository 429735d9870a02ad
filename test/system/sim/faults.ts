/**
 * Everything that a schedule may do to a world: each fault begins, lasts, and ends by itself, so that the world is whole afterwards. What
 * would need an operator to end, such as a forged epoch that wedges a role, is staged on brokers and not here.
 */
import { isDeepStrictEqual } from 'node:util'
import { encodeKey } from '../../../src/format/key.js'
import { encodeLease } from '../../../src/format/lease.js'
import { parseMemberId, parseRole } from '../../../src/format/names.js'
import { FencingToken } from '../../../src/format/token.js'
import { missingPartition } from '../../../src/kafka/requests/request-limits.js'
import { code } from '../../../src/testing/memory/codes.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import type { ServedRequest } from '../../../src/testing/memory/served.js'
import { isUnfinished } from '../../../src/testing/memory/transactional-id.js'
import type { MemberLife } from './member-life.js'
import { coordinationTopic, guardedTopic, newcomerId } from './names.js'
import type { World } from './world.js'

/** Begins a fault that lasts about `ms`; returns how it ends. */
export type Fault = (world: World, ms: number) => (() => void) | undefined

const nothing = (): void => {}

export function oneOf<T>(world: World, choices: readonly T[]): T | undefined {
  return choices[Math.floor(world.random() * choices.length)]
}

/** A member: the watcher and the observer live through everything but bad networks and clocks. */
function runningLife(world: World): MemberLife | undefined {
  return oneOf(
    world,
    world.living.filter(({ process, roles }) => process.isRunning && roles.length > 0),
  )
}

function anyLife(world: World): MemberLife | undefined {
  return oneOf(
    world,
    world.living.filter(({ process }) => process.isRunning),
  )
}

/** A leader where there is one: faults are most interesting there. */
export function likelyLeader(world: World): MemberLife | undefined {
  const leaders = world.living.filter(
    (life) => life.process.isRunning && world.setting.roles.some((role) => life.leadership(role) !== undefined),
  )
  return world.random() < 0.7 && leaders.length > 0 ? oneOf(world, leaders) : runningLife(world)
}

function someRole(world: World): string {
  return oneOf(world, world.setting.roles) ?? 'orders'
}

function someNode(world: World): number {
  return oneOf(world, world.cluster.nodes)?.id ?? 1
}

const stop: Fault = (world, ms) => {
  const life = likelyLeader(world)
  if (life === undefined) return undefined
  life.process.stop()
  world.tell(`${life.process.name} is stopped for ${ms.toFixed(0)} ms`)
  return () => life.process.continue()
}

const suspend: Fault = (world, ms) => {
  const life = likelyLeader(world)
  if (life === undefined) return undefined
  life.process.suspend()
  world.tell(`the machine of ${life.process.name} is suspended for ${ms.toFixed(0)} ms`)
  return () => life.process.wake()
}

/** A machine is suspended with a request in flight: when it wakes, the response is there and looks new. */
const suspendedAtRequest: Fault = (world) => {
  const api = oneOf(world, ['EndTxn', 'InitProducerId', 'DescribeTransactions', 'ListOffsets'] as const)
  if (api === undefined) return undefined
  let suspended: MemberLife | undefined
  const forget = world.atNextRequest(api, (life) => {
    suspended = life
    life.process.suspend()
    world.tell(`the machine of ${life.process.name} is suspended with its ${api}`)
    world.counts.note(`fault: suspended at ${api}`)
  })
  return () => {
    forget()
    suspended?.process.wake()
  }
}

const kill: Fault = (world) => {
  const life = likelyLeader(world)
  if (life === undefined) return undefined
  world.kill(life)
  const memberId = world.random() < 0.7 ? life.memberId : `${life.memberId}x`
  return () => {
    world.counts.note('state: reborn')
    world.bear(memberId)
  }
}

const leave: Fault = (world) => {
  const life = likelyLeader(world)
  if (life === undefined) return undefined
  world.tell(`${life.process.name} closes`)
  void life.close().then(() => {
    world.counts.note('state: closed')
    life.process.kill()
  })
  return () => {
    world.bear(life.memberId)
  }
}

const twin: Fault = (world) => {
  const life = likelyLeader(world)
  if (life === undefined || world.members.length > world.setting.members) return undefined
  if (world.random() < 0.5) life.process.stop()
  world.bear(life.memberId)
  return () => life.process.continue()
}

/** Somebody registers under the id of a member whose epoch bump is on its way, and the log reaches that member late. */
const twinAtBump: Fault = (world) => {
  let older: MemberLife | undefined
  const forget = world.atNextRequest('InitProducerId', (life) => {
    if (world.members.length > world.setting.members) return
    older = life
    life.network.weather.pollMs = 200
    world.cluster.rule({ api: 'InitProducerId' }, { do: 'delay', ms: 100 })
    world.bear(life.memberId)
    world.counts.note('fault: twin born at a mint')
  })
  return () => {
    forget()
    if (older !== undefined) older.network.weather.pollMs = 0
  }
}

const silence: Fault = (world, ms) => {
  const life = world.random() < 0.2 ? anyLife(world) : likelyLeader(world)
  if (life === undefined) return undefined
  const directions = oneOf(world, [['toBroker'], ['toClient'], ['toBroker', 'toClient']] as const) ?? ['toBroker']
  const nodes = world.random() < 0.6 ? world.cluster.nodes.map(({ id }) => id) : [someNode(world)]
  for (const direction of directions) for (const node of nodes) life.network.silence(direction, node)
  world.tell(`${life.process.name} hears nothing ${directions.join(' ')} ${nodes.join(' ')} for ${ms.toFixed(0)} ms`)
  return () => life.network.lift()
}

const storm: Fault = (world, ms) => {
  const lives = world.random() < 0.5 ? world.living : [likelyLeader(world)].flatMap((life) => life ?? [])
  const breaks = 0.02 + world.random() * 0.2
  const late = world.random() * 0.15
  for (const { network } of lives) Object.assign(network.weather, { breaks, late })
  world.tell(`a storm over ${lives.map(({ process }) => process.name).join(' ')} for ${ms.toFixed(0)} ms`)
  return () => {
    for (const { network } of lives) Object.assign(network.weather, { breaks: 0, late: 0 })
  }
}

const transactionApis = [
  'InitProducerId',
  'AddPartitionsToTxn',
  'Produce',
  'EndTxn',
  'AddOffsetsToTxn',
  'TxnOffsetCommit',
] as const

/** A leader is cut off at the worst moment: with the next request of one API, which is applied or not. */
const silencedAtRequest: Fault = (world) => {
  const api = oneOf(world, transactionApis)
  const fault = oneOf(world, [{ do: 'drop' }, { do: 'dropAnswer' }] as const)
  if (api === undefined || fault === undefined) return undefined
  const role = someRole(world)
  const rule = world.cluster.rule({ api, when: ({ request }) => isOf(role, request) }, fault)
  let cutOff: MemberLife | undefined
  void rule.hit().then(() => {
    cutOff = world.living.find((life) => life.leadership(role) !== undefined) ?? likelyLeader(world)
    world.tell(`${cutOff?.process.name} is cut off with its ${api} (${fault.do})`)
    world.counts.note(`fault: cut off at ${api} ${fault.do}`)
    for (const { id } of world.cluster.nodes) {
      for (const direction of ['toBroker', 'toClient'] as const) cutOff?.network.silence(direction, id)
    }
  })
  return () => {
    rule.remove()
    cutOff?.network.lift()
  }
}

/** Nobody reaches a broker any more while a transaction of a leader is open: only its timeout can end it. */
const outageInTransaction: Fault = (world) => {
  const role = someRole(world)
  const rule = world.cluster.rule({ api: 'EndTxn', when: ({ request }) => isOf(role, request) }, { do: 'drop' })
  let cutOff: readonly MemberLife[] = []
  void rule.hit().then(() => {
    cutOff = world.members
    world.tell(`all members are cut off in a transaction of ${role}`)
    world.counts.note('fault: all cut off in a transaction')
    for (const { network } of cutOff) {
      for (const { id } of world.cluster.nodes) {
        for (const direction of ['toBroker', 'toClient'] as const) network.silence(direction, id)
      }
    }
  })
  return () => {
    rule.remove()
    for (const { network } of cutOff) network.lift()
  }
}

/** A request is applied and its response lost; the copy that follows on another connection is held up there, and arrives much later. */
const copied: Fault = (world) => {
  // A late end does the greatest harm: it ends the transaction that is open by then.
  const draw = world.random()
  const drawn = draw < 0.5 ? 'EndTxn' : oneOf(world, transactionApis)
  // A late Produce can add records to a later transaction, so it is more frequent than the rest.
  const api = draw > 0.8 ? 'Produce' : drawn
  const loss = oneOf(world, [{ do: 'dropAnswer' }, { do: 'cutAnswer' }] as const)
  if (api === undefined || loss === undefined) return undefined
  const role = someRole(world)
  const rules = [world.cluster.rule({ api, when: ({ request }) => isOf(role, request) && !isPlainBump(request) }, loss)]
  void rules[0]?.hit().then(({ request: first }) => {
    // Longer than its sender waits for it, who has then gone on.
    const ms = world.setting.requestTimeoutMs + world.random() * 1_500
    const copy = world.cluster.rule(
      { api, when: ({ request }) => isDeepStrictEqual(request, first) },
      { do: 'delay', ms },
    )
    rules.push(copy)
    void copy.hit().then(() => {
      world.tell(`a copy of an ${api} of ${role} arrives after ${ms.toFixed(0)} ms`)
      world.counts.note('fault: request delivered twice')
      world.counts.note(`fault: ${api} delivered twice`)
    })
  })
  return () => {
    for (const rule of rules) rule.remove()
  }
}

function isOf(role: string, request: ServedRequest): boolean {
  return 'transactionalId' in request && request.transactionalId === role
}

/** A new observer must not use up a fault that is meant for the members. */
function isOfMember({ clientId }: ArrivedRequest): boolean {
  return clientId !== newcomerId
}

/** It is never sent again: after a lookup there may be another, with the same bytes. */
function isPlainBump(request: ServedRequest): boolean {
  return request.api === 'InitProducerId' && request.producerId < 0n
}

/** The response to the next requests of one API is lost, or comes very late. */
const withoutResponse: Fault = (world) => {
  const api = oneOf(world, [...transactionApis, 'DescribeTransactions', 'ListOffsets', 'Fetch'] as const)
  if (api === undefined) return undefined
  const fault = oneOf(world, [
    { do: 'dropAnswer' },
    { do: 'cutAnswer' },
    { do: 'drop' },
    { do: 'cut' },
    { do: 'delay', ms: 200 + world.random() * 4_000 },
    { do: 'delayAnswer', ms: 200 + world.random() * 4_000 },
  ] as const)
  if (fault === undefined) return undefined
  world.tell(`the next ${api} meets ${fault.do}`)
  const rule = world.cluster.rule({ api, when: isOfMember, times: 1 + Math.floor(world.random() * 2) }, fault)
  return () => {
    if (rule.treated.length > 0) world.counts.note(`fault: ${api} ${fault.do}`)
    rule.remove()
  }
}

const refusal: Fault = (world) => {
  const [api, errorCode] = oneOf(world, [
    ['InitProducerId', code.concurrentTransactions],
    ['InitProducerId', code.coordinatorLoadInProgress],
    ['AddPartitionsToTxn', code.notCoordinator],
    ['AddPartitionsToTxn', code.concurrentTransactions],
    ['Produce', code.notLeaderOrFollower],
    ['Produce', code.notEnoughReplicas],
    ['EndTxn', code.coordinatorNotAvailable],
    ['EndTxn', code.notCoordinator],
    ['Fetch', code.notLeaderOrFollower],
    ['ListOffsets', code.leaderNotAvailable],
    ['DescribeTransactions', code.coordinatorLoadInProgress],
  ] as const) ?? ['Fetch', code.notLeaderOrFollower]
  const rule = world.cluster.rule(
    { api, when: isOfMember, times: 1 + Math.floor(world.random() * 4) },
    { do: 'answer', errorCode },
  )
  return () => {
    if (rule.treated.length > 0) world.counts.note(`fault: ${api} ${errorCode}`)
    rule.remove()
  }
}

const brokerDown: Fault = (world, ms) => {
  const node = someNode(world)
  if (!world.cluster.accepts(node)) return undefined
  const how = oneOf(world, ['stop', 'kill', 'pause'] as const)
  world.tell(`broker ${node}: ${how} for ${ms.toFixed(0)} ms`)
  if (how === 'stop') world.cluster.stopBroker(node)
  else if (how === 'kill') world.cluster.killBroker(node)
  else world.cluster.pauseBroker(node)
  return () => (how === 'pause' ? world.cluster.resumeBroker(node) : world.cluster.startBroker(node))
}

const moveLeader: Fault = (world) => {
  if (world.setting.brokers === 1) return undefined
  const isCoordination = world.random() < 0.6
  const topic = isCoordination ? coordinationTopic : guardedTopic
  const partition = isCoordination ? world.partitionOf(someRole(world)) : Math.floor(world.random() * 2)
  const node = someNode(world)
  const { leaderId, endOffset, highWatermark } = world.cluster.position(topic, partition)
  if (leaderId === node || leaderId < 0 || !world.cluster.isAlive(node)) return undefined
  const losesUnreplicated = world.random() < 0.5
  if (losesUnreplicated && endOffset > highWatermark) world.counts.note('state: unreplicated records lost')
  world.cluster.moveLeader(topic, partition, node, { losesUnreplicated })
  if (world.cluster.position(topic, partition).highWatermark < highWatermark) {
    world.counts.note('state: high watermark went back')
  }
  return nothing
}

/** The leader is lost with the next Produce to it, which only it has got. */
const leaderLostAtProduce: Fault = (world) => {
  if (world.setting.brokers === 1) return undefined
  const rule = world.cluster.rule({ api: 'Produce' }, { do: 'delayAnswer', ms: 0 })
  void rule.hit().then(({ request }) => {
    const named = request.api === 'Produce' ? request.topics[0] : undefined
    const partition = named?.partitions[0]?.partition
    if (named === undefined || partition === undefined || partition === missingPartition) return
    const { leaderId, endOffset, highWatermark } = world.cluster.position(named.topic, partition)
    const next = world.cluster.nodes.find(({ id }) => id !== leaderId && world.cluster.isAlive(id))
    if (next === undefined || endOffset === highWatermark) return
    world.counts.note('state: unreplicated records lost')
    world.tell(`the leader of ${named.topic} ${partition} is lost with a Produce`)
    world.cluster.moveLeader(named.topic, partition, next.id, { losesUnreplicated: true })
  })
  return () => rule.remove()
}

const moveCoordinator: Fault = (world) => {
  if (world.setting.brokers === 1) return undefined
  const node = someNode(world)
  if (!world.cluster.isAlive(node)) return undefined
  world.cluster.moveCoordinator(someRole(world), node)
  return nothing
}

const exhaustEpoch: Fault = (world) => {
  const role = someRole(world)
  const known = world.cluster.transactionalId(role)
  // A fence can raise the epoch to 32,767, which is past the last one that a producer gets.
  if (known === undefined || isUnfinished(known) || known.producerEpoch > 32_766) return undefined
  world.trackForce()
  world.cluster.ageTransactionalId(role, Math.max(known.producerEpoch, 32_762 + Math.floor(world.random() * 5)))
  world.tell(`the epoch of ${role} is near its end`)
  return nothing
}

const forgetId: Fault = (world) => {
  const role = someRole(world)
  const known = world.cluster.transactionalId(role)
  if (known === undefined || isUnfinished(known)) return undefined
  world.trackForce()
  world.cluster.forgetTransactionalId(role)
  world.tell(`${role} is forgotten`)
  return nothing
}

const compact: Fault = (world) => {
  const partition = world.partitionOf(someRole(world))
  const before = world.cluster.batches(coordinationTopic, partition).length
  const { endOffset } = world.cluster.position(coordinationTopic, partition)
  world.logs.gather()
  world.cluster.clean(coordinationTopic, partition, endOffset - BigInt(Math.floor(world.random() * 4)))
  if (world.cluster.batches(coordinationTopic, partition).length < before) world.counts.note('state: compacted')
  world.tell(`partition ${partition} is compacted`)
  return nothing
}

/** The coordinator forgets the id and another one, whose block of producer ids may lie lower, makes a new one. */
const smallerId: Fault = (world, ms) => {
  const hasId = world.cluster.transactionalId(someRole(world)) !== undefined
  if (!hasId || forgetId(world, ms) === undefined) return undefined
  moveCoordinator(world, ms)
  return nothing
}

/** Somebody with WRITE on the topic writes what no member would. */
const poison: Fault = (world) => {
  const role = someRole(world)
  const partition = world.partitionOf(role)
  const leaseKey = encodeKey({ kind: 'lease', role: parseRole(role) })
  const now = BigInt(Math.trunc(world.clock.wallNow()))
  const forged = encodeLease({
    member: parseMemberId('forger'),
    token: FencingToken.of(world.cluster.transactionalId(role)?.producerId ?? 7n, 32_000),
    grantedAt: now,
    deadline: now + 600_000n,
  })
  const record = oneOf(world, [
    { key: Buffer.from('no key of ours'), value: Buffer.from('x') },
    { key: leaseKey, value: Buffer.from([0, 0, 0]) },
    { key: leaseKey, value: forged },
    { key: leaseKey, value: null },
  ])
  if (record === undefined) return undefined
  const transactional = world.random() < 0.3
  world.tell(`somebody writes ${record.value?.length ?? 'null'} bytes under a key of ${record.key.length}`)
  world.cluster.append(coordinationTopic, partition, {
    transactional,
    records: [{ ...record, headers: [], timestamp: now }],
  })
  return nothing
}

const stepClock: Fault = (world) => {
  const life = anyLife(world)
  if (life === undefined) return undefined
  life.process.stepWall(Math.round((world.random() - 0.5) * 2 * 3_600_000))
  return nothing
}

const strangerBumps: Fault = (world) => {
  const role = someRole(world)
  world.cluster.mint(role).then(
    (idAndEpoch) => {
      world.trackBump(role, idAndEpoch)
      world.counts.note('state: a stranger minted')
    },
    () => {},
  )
  return nothing
}

const portJoins: Fault = (world) => {
  const port = world.join(someRole(world))
  return () => port.end()
}

const depose: Fault = (world) => {
  world.trackForce()
  void runningLife(world)?.depose(someRole(world))
  return nothing
}

const describe: Fault = (world) => {
  void anyLife(world)?.describe(someRole(world))
  return nothing
}

/** Every fault, with how often it is drawn relative to the others. */
export const faults: readonly { readonly name: string; readonly weight: number; readonly begin: Fault }[] = [
  { name: 'process stopped', weight: 5, begin: stop },
  { name: 'machine suspended', weight: 2, begin: suspend },
  { name: 'machine suspended at a request', weight: 3, begin: suspendedAtRequest },
  { name: 'process killed', weight: 5, begin: kill },
  { name: 'process closed', weight: 2, begin: leave },
  { name: 'twin born', weight: 2, begin: twin },
  { name: 'twin awaited', weight: 3, begin: twinAtBump },
  { name: 'network silent', weight: 4, begin: silence },
  { name: 'network stormy', weight: 4, begin: storm },
  { name: 'cut off at a request', weight: 8, begin: silencedAtRequest },
  { name: 'outage awaited', weight: 4, begin: outageInTransaction },
  { name: 'copy awaited', weight: 6, begin: copied },
  { name: 'request unanswered', weight: 10, begin: withoutResponse },
  { name: 'request refused', weight: 4, begin: refusal },
  { name: 'broker away', weight: 4, begin: brokerDown },
  { name: 'leader moved', weight: 4, begin: moveLeader },
  { name: 'leader lost at a Produce', weight: 3, begin: leaderLostAtProduce },
  { name: 'coordinator moved', weight: 4, begin: moveCoordinator },
  { name: 'epoch near its end', weight: 2, begin: exhaustEpoch },
  { name: 'id forgotten', weight: 2, begin: forgetId },
  { name: 'log compacted', weight: 4, begin: compact },
  { name: 'smaller producer id', weight: 2, begin: smallerId },
  { name: 'record poisoned', weight: 3, begin: poison },
  { name: 'wall clock set', weight: 2, begin: stepClock },
  { name: 'stranger mints', weight: 1, begin: strangerBumps },
  { name: 'port joins', weight: 6, begin: portJoins },
  { name: 'operator deposes', weight: 1, begin: depose },
  { name: 'role described', weight: 4, begin: describe },
]

/** Sets faults at random instants, each with its end; returns what ends those that have not ended. */
export function scheduleFaults(world: World): readonly (() => void)[] {
  const { setting, random, counts, clock } = world
  const total = faults.reduce((sum, { weight }) => sum + weight, 0)
  return Array.from({ length: setting.faults }, () => {
    let drawn = random() * total
    const fault = faults.find(({ weight }) => {
      drawn -= weight
      return drawn < 0
    })
    const at = 500 + random() * (setting.faultMs - 1_000)
    const ms = random() < 0.5 ? random() * 1_500 : random() * 3 * setting.leaseMs
    let end: (() => void) | undefined
    const finish = (): void => {
      const ending = end
      end = undefined
      ending?.()
    }
    clock.setTimer(at, () => {
      end = fault?.begin(world, ms)
      if (end !== undefined) counts.note(`fault: ${fault?.name}`)
      clock.setTimer(ms, finish)
    })
    return finish
  })
}
