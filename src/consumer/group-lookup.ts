/**
 * Looks up where a group of shards stands in one topic, without reading that. Each call retries until the signal
 * aborts.
 */

import { fleetTopic } from '../format/fleet/topic.js'
import { nameOf, offsetAt, persist, type Source } from '../kafka/requests/source.js'
import type { Services } from '../services/services.js'
import { sharedReading } from './reading.js'
import { type StoredStart, storedStart } from './start.js'

export interface OffsetsPlace extends Omit<Source, 'partition'> {
  readonly groupId: string
}

export interface GroupLookup {
  /** Where a loop would go on. Undefined if it would begin as `from` says. */
  start(partition: number): Promise<StoredStart | undefined>
  /** When a shard last committed an offset, on the brokers' clock. */
  committedAt(partition: number): Promise<number | undefined>
  bound(partition: number, which: 'earliest' | 'latest' | 'stable'): Promise<bigint>
}

export function groupLookup(services: Services, { groupId, ...place }: OffsetsPlace): GroupLookup {
  const { cluster, settings } = services
  const [reading, positionsTopic] = [sharedReading(services), fleetTopic(settings.topic)]
  return {
    start: (partition) =>
      storedStart(
        { cluster, reading, warn: () => undefined, isLookup: true },
        { ...place, partition },
        reading.group(groupId),
        positionsTopic,
      ),
    async committedAt(partition) {
      const source = { ...place, partition }
      const positions = await persist(cluster, source, () => reading.positions.ofGroup(positionsTopic, groupId))
      return positions.get(nameOf(source))?.committedAt
    },
    bound: (partition, which) => offsetAt(cluster, { ...place, partition }, which),
  }
}
