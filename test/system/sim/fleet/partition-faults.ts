/** The further faults of a fleet that is owned by partition: what moves partitions, and what makes an index lag. */
import type { ArrivedRequest } from '../../../../src/testing/memory/fault-rules.js'
import { durableFaults, type Fault, nothing, oneOf, putToSleep, refuseInquiries } from './faults.js'
import type { FleetLife } from './life.js'
import { stateTopic } from './names.js'
import type { FleetWorld } from './world.js'

/** Lets a running member make an operator's request about some member. */
function operate(
  world: FleetWorld,
  what: string,
  ask: (fleet: FleetLife['fleet'], member: string) => Promise<unknown>,
): (() => void) | undefined {
  const running = world.living.filter(({ process }) => process.isRunning)
  const [operator, member] = [oneOf(world, running), oneOf(world, world.living)?.client.memberId]
  if (operator === undefined || member === undefined) return undefined
  world.tell(`${operator.name} asks for ${what}, and picks ${member}`)
  void operator.operate(what, (fleet) => ask(fleet, member))
  return nothing
}

const someShard = (world: FleetWorld): string => world.rowOf(oneOf(world, world.entities) ?? '')

const forcedMove: Fault = (world) =>
  operate(world, 'forced move', (fleet) => fleet.move(someShard(world), { force: true }))

const move: Fault = (world) => operate(world, 'move', (fleet, to) => fleet.move(someShard(world), { to }))

const weight: Fault = (world) =>
  operate(world, 'setWeight', (fleet, member) => fleet.setWeight(member, world.random() < 0.5 ? 0.1 : 10))

const drain: Fault = (world) => {
  let drained = ''
  const asked = operate(world, 'drain', (fleet, member) => {
    drained = member
    return fleet.drain(member, { keepServing: false })
  })
  return asked && (() => operate(world, 'cancelDrain', (fleet) => fleet.cancelDrain(drained)))
}

const join: Fault = (world) => {
  world.bear(`m${world.lives.length + 1}`)
  return nothing
}

/** The fleet's log comes on time, so a member can own a partition whose index lags. */
const lateIndexes: Fault = (world, ms) => {
  const late = world.running.filter(() => world.random() < 0.7)
  for (const { network } of late) network.weather.statePollMs = 100 + world.random() * 3_000
  world.tell(`${late.map(({ name }) => name).join(' ')} read the state late for ${ms.toFixed(0)} ms`)
  return () => {
    for (const { network } of late) network.weather.statePollMs = world.setting.lateIndexMs ?? 0
  }
}

export const lateMarkers: Fault = (world, ms) => {
  world.lateMarkerMs = 200 + world.random() * 1_500
  world.tell(`markers are up to ${world.lateMarkerMs.toFixed(0)} ms late for ${ms.toFixed(0)} ms`)
  return () => {
    world.lateMarkerMs = 0
  }
}

/** A process is frozen before it hears that an erasure is committed. It wakes with a call to forget that entity again. */
const asleepInErasure: Fault = (world) => {
  const entity = oneOf(world, world.entities) ?? ''
  const life = world.ownerOf(entity)
  if (life === undefined) return undefined
  let eraser: bigint | undefined
  const when = ({ request }: ArrivedRequest): boolean => {
    if (request.api !== 'Produce') return request.api === 'EndTxn' && request.producerId === eraser
    const batches = request.topics.flatMap(({ topic, partitions }) => (topic === stateTopic ? partitions : []))
    eraser ??= batches.find(({ batch }) => batch.records.some(({ value }) => value === null))?.batch.producerId
    return false
  }
  const rule = world.cluster.rule({ when }, { do: 'delayAnswer', ms: 5 })
  let wake: (() => void) | undefined
  void rule.hit().then(() => {
    if (life.process.isRunning) wake = putToSleep(world, life, true)
  })
  void life.forget(entity)
  return () => {
    rule.remove()
    if (wake === undefined) return
    world.counts.note('fault: woken in an erasure')
    void life.forget(entity)
    wake()
  }
}

/**
 * Commits of state lose their responses, and their repeats are refused as fenced. So updates end with `COMMIT_UNKNOWN` within a
 * few ms, and their entities are loaded again before the index has that commit.
 */
const quickDoubts: Fault = (world) => {
  const [writing, unanswered] = [new Set<bigint>(), new Set<bigint>()]
  const isFirstEnd = ({ request }: ArrivedRequest): boolean => {
    if (request.api === 'Produce') {
      const batch = request.topics.find(({ topic }) => topic === stateTopic)?.partitions[0]?.batch
      if (batch !== undefined && world.random() < 0.3) writing.add(batch.producerId)
    }
    if (request.api !== 'EndTxn' || !writing.delete(request.producerId)) return false
    unanswered.add(request.producerId)
    return true
  }
  const isRepeat = ({ request }: ArrivedRequest): boolean =>
    request.api === 'EndTxn' && unanswered.delete(request.producerId)
  const producerFenced = 90
  const rules = [
    world.cluster.rule({ when: isFirstEnd, times: 1_000 }, { do: 'cutAnswer' }),
    world.cluster.rule({ when: isRepeat, times: 1_000 }, { do: 'answer', errorCode: producerFenced }),
    refuseInquiries(world),
  ]
  world.tell('commits of state end in doubt')
  return () => {
    for (const rule of rules) rule.remove()
  }
}

export function together(...faults: readonly Fault[]): Fault {
  return (world, ms) => {
    const ends = faults.map((fault) => fault(world, ms))
    return () => {
      for (const end of ends) end?.()
    }
  }
}

export const partitionFaults: typeof durableFaults = [
  ...durableFaults,
  { name: 'move forced', weight: 16, begin: forcedMove },
  { name: 'partition moved', weight: 8, begin: move },
  { name: 'weight set', weight: 6, begin: weight },
  { name: 'member drained', weight: 8, begin: drain },
  { name: 'member joins', weight: 4, begin: join },
  { name: 'indexes late', weight: 12, begin: lateIndexes },
  { name: 'markers late', weight: 6, begin: lateMarkers },
  { name: 'erasure awaited', weight: 12, begin: asleepInErasure, leases: 2.5 },
  { name: 'in doubt with late indexes', weight: 10, begin: together(quickDoubts, lateIndexes), leases: 1.5 },
  { name: 'in doubt with late markers', weight: 10, begin: together(quickDoubts, lateMarkers), leases: 1.5 },
]
