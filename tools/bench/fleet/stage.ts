/** Members of a fleet for the benchmark: in the subject's process, or in one of their own. */
import { subscribe } from 'node:diagnostics_channel'
import type { FleetOptions, OwnedEntity } from '../../../src/fleet/index.js'
import { Fleet } from '../../../src/fleet/index.js'
import { parseFleetName } from '../../../src/format/fleet/names.js'
import { fleetPartitions, fleetTopic } from '../../../src/format/fleet/topic.js'
import { rolePartition } from '../../../src/format/partition.js'
import { CoordinationClient } from '../../../src/index.js'
import { diagnosticChannelName } from '../../../src/telemetry/diagnostics.js'
import { Child } from '../../../test/support/child.js'
import { kafkaAt } from '../../../test/support/kafkajs.js'
import { leadersOf } from '../../../test/support/placement.js'
import { makeTopics } from '../../../test/support/topics.js'
import { freshName, nameCoordinatedBy } from '../place.js'

/** A fleet with topics of its own. One broker leads its log and `topic`, and coordinates its members: see `place.ts`. */
export interface Stage {
  readonly brokers: readonly string[]
  readonly coordinationTopic: string
  /** For users' records, with one partition. */
  readonly topic: string
  readonly fleet: string
  readonly nodeId: number | undefined
  readonly leaseMs: number
}

/** With the default `leaseMs` no renewal falls into a measure. */
export async function stageOn(brokers: readonly string[], leaseMs = 900_000): Promise<Stage> {
  const [topic, coordinationTopic] = [freshName(), freshName()]
  await makeTopics(brokers, [{ topic }])
  const [nodeId] = await leadersOf(brokers, topic)
  await using client = clientOf({ brokers, coordinationTopic, leaseMs }, 'operator')
  await client.prepareTopic({ fleet: true })
  const leaders = await leadersOf(brokers, fleetTopic(coordinationTopic))
  for (;;) {
    const fleet = parseFleetName(freshName())
    const isThere = leaders[rolePartition(fleet, fleetPartitions)] === nodeId
    if (isThere) return { brokers, coordinationTopic, topic, fleet, nodeId, leaseMs }
  }
}

export function clientOf(
  { brokers, coordinationTopic, leaseMs }: Pick<Stage, 'brokers' | 'coordinationTopic' | 'leaseMs'>,
  memberId: string,
  Client: typeof CoordinationClient = CoordinationClient,
): CoordinationClient {
  return new Client({ kafka: kafkaAt(brokers), topic: coordinationTopic, partitions: 1, memberId, leaseMs })
}

/** A member that has not joined yet. It takes every vacant entity that it is asked for. */
export async function memberOn(
  stage: Stage,
  options: Pick<FleetOptions<void>, 'start' | 'idleMs'> = {},
): Promise<{ readonly client: CoordinationClient; readonly fleet: Fleet<void> }> {
  const client = clientOf(stage, await nameCoordinatedBy(stage.brokers, stage.nodeId, `${stage.fleet}/`))
  return { client, fleet: new Fleet({ client, name: stage.fleet, placement: 'here', idleMs: 900_000, ...options }) }
}

/** Starts `peer.ts`, which has not joined yet. */
export function startPeer(stage: Stage): Child {
  return Child.start('tools/bench/fleet/peer.js', {
    arguments: [JSON.stringify(stage)],
    nodeArguments: ['--expose-gc'],
  })
}

/** Opens `count` entities named `PREFIX-NUMBER` at once. */
export function openAll(fleet: Fleet<void>, prefix: string, count: number, from = 0): Promise<OwnedEntity<void>[]> {
  return Promise.all(Array.from({ length: count }, (_, index) => fleet.open(`${prefix}-${from + index}`)))
}

/** Ms on a clock that all processes of the machine share. */
export function machineNow(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

/** Counts the transactions that this process ends. */
export function watchTransactions(): { count: number } {
  const ended = { count: 0 }
  subscribe(diagnosticChannelName('transaction'), () => {
    ended.count++
  })
  return ended
}
