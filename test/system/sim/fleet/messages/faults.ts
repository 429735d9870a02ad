/** The further faults of a fleet with messages: what makes a member look at its pending messages anew. */
import type { ArrivedRequest } from '../../../../../src/testing/memory/fault-rules.js'
import { type Fault, nothing, oneOf } from '../faults.js'
import { isPollOfState, stateTopic } from '../names.js'
import { lateMarkers, partitionFaults, together } from '../partition-faults.js'
import type { FleetWorld } from '../world.js'
import { discardWhere } from './discards.js'
import { loggedMessages } from './log.js'
import { sendAs } from './senders.js'
import { watermarkKey } from './watermarks.js'

/** Indexes read their partitions again from the start, in small pieces. So they see messages long before their tombstones. */
const secondReads: Fault = (world) => {
  const offsetOutOfRange = 1
  const when = ({ request }: ArrivedRequest): boolean => isPollOfState(request) && world.random() < 0.2
  const rule = world.cluster.rule({ when, times: 4 }, { do: 'answer', errorCode: offsetOutOfRange })
  if (world.random() < 0.3) world.compact()
  world.pollBytes = 4_000
  world.tell('indexes read their partitions again')
  return () => {
    world.counts.note('fault: second read', rule.treated.length)
    rule.remove()
    world.pollBytes = undefined
  }
}

/** Calls `act` ten times within 1.5 s, unless the fault ends before. */
function often(world: FleetWorld, act: (turn: number) => void): () => void {
  const timers = Array.from({ length: 10 }, (_, turn) => world.clock.setTimer(150 * turn, () => act(turn)))
  return () => {
    for (const timer of timers) timer.cancel()
  }
}

/** Entities of all members set short timers for one entity. With late markers, a later timer is seen before an earlier one. */
const racingTimers: Fault = (world) => {
  const { entities } = world
  const timer = { entity: oneOf(world, entities) ?? '', kind: 'plain', afterMs: 10, pauseMs: 0 } as const
  // A late index would get both markers at once.
  const setLateIndexes = (ms: number): void => {
    for (const { network } of world.running) network.weather.statePollMs = ms
  }
  setLateIndexes(0)
  const end = often(world, (turn) => void sendAs(world, entities[turn % entities.length] ?? '', [timer]))
  return () => {
    end()
    setLateIndexes(world.setting.lateIndexMs ?? 0)
  }
}

/** Messages queue up behind a slow `receive` while their partition changes its leader. Each has a slower clock. */
const restlessLeader: Fault = (world) => {
  const { cluster, entities, brokerClocks } = world
  if (!brokerClocks.differ) return undefined
  const [sender = '', entity = ''] = [oneOf(world, entities), oneOf(world, entities)]
  const partition = world.partitionOf(entity)
  const aheadFirst = [...brokerClocks.aheadMs].sort(([, one], [, next]) => next - one).map(([node]) => node)
  return often(world, (turn) => {
    const node = turn % 3 === 0 ? aheadFirst[turn / 3] : undefined
    const { leaderId } = cluster.position(stateTopic, partition)
    if (node !== undefined && leaderId >= 0 && leaderId !== node && cluster.isAlive(node)) {
      cluster.moveLeader(stateTopic, partition, node)
    }
    void sendAs(world, sender, [{ entity, kind: 'plain', afterMs: 0, pauseMs: turn === 0 ? 1_200 : 0 }])
  })
}

const allDown: Fault = (world) => {
  const { living } = world
  if (living.length === 0) return undefined
  for (const { process } of living) process.kill()
  world.tell('all members are killed')
  return () => {
    for (const { client } of living) world.bear(client.memberId)
  }
}

const discards: Fault = (world) =>
  discardWhere(world, ({ letter }) => letter.kind === 'bad' || world.random() < 0.3) > 0 ? nothing : undefined

/** A copy of a topic has such a watermark. If it counted, it would stop all pending messages. */
const foreignWatermark: Fault = (world) => {
  const partition = loggedMessages(world).findLast(({ deletions }) => deletions.length > 0)?.partition
  if (partition === undefined) return undefined
  const offset = Number(world.cluster.position(stateTopic, partition).endOffset)
  const watermark = { version: 0, topicId: 'f'.repeat(32), offset, dueAt: 2 ** 50, except: [] }
  world.history.foreignWatermarks.push({
    partition,
    offset: world.append(partition, watermarkKey, JSON.stringify(watermark)),
  })
  world.tell(`partition ${partition} gets the watermark of another topic`)
  return nothing
}

export const messageFaults: typeof partitionFaults = [
  ...partitionFaults,
  { name: 'second reads awaited', weight: 30, begin: secondReads, leases: 0.5 },
  { name: 'timers race', weight: 30, begin: together(racingTimers, lateMarkers), leases: 0.5 },
  { name: 'leader restless', weight: 40, begin: restlessLeader, leases: 0.5 },
  { name: 'all members down', weight: 8, begin: allDown },
  { name: 'messages discarded', weight: 16, begin: discards },
  { name: 'mark of another topic', weight: 10, begin: foreignWatermark },
  // Only these put messages in doubt, or behind an open transaction.
  ...partitionFaults.filter(({ name }) => /in doubt|markers late/.test(name)),
]
