/** The topics and the clients of a fleet for the benchmark. */
import { parseFleetName } from '../../../src/format/fleet/names.js'
import { fleetPartitions, fleetTopic } from '../../../src/format/fleet/topic.js'
import { rolePartition } from '../../../src/format/partition.js'
import { CoordinationClient } from '../../../src/index.js'
import { kafkaAt } from '../../../test/support/kafkajs.js'
import { leadersOf } from '../../../test/support/placement.js'
import { makeTopics } from '../../../test/support/topics.js'
import { freshName } from '../place.js'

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
