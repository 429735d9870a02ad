/** Members that lead the shards of the fleet `billing` on the cluster in memory. */
import { Fleet, type Shard } from '../../../src/fleet/index.js'
import type { CoordinationClient } from '../../../src/index.js'
import type { MemoryLink } from '../../../src/testing/memory/connection.js'
import { group } from '../../support/input-topic.js'
import { withCause } from '../../support/logger.js'
import { cluster, watchedClient } from '../../support/memory.js'

export interface Leader {
  readonly fleet: Fleet
  readonly client: CoordinationClient
  readonly link: MemoryLink
  readonly led: Promise<void>
  /** The shards whose work runs now. */
  readonly serving: Set<number>
  readonly starts: number[]
  readonly warnings: string[]
}

interface LeaderOptions {
  readonly leaseMs?: number
  readonly weight?: number
  readonly version?: string
  readonly signal?: AbortSignal
}

export const leaseMs = 10_000

export function lead(
  memberId: string,
  shards: number,
  work: (shard: Shard) => Promise<unknown>,
  { signal, weight, version, ...lease }: LeaderOptions = {},
): Leader {
  const link = cluster.link()
  const { client, warnings } = watchedClient({ kafka: link, memberId, leaseMs, ...lease }, withCause)
  const fleet = new Fleet({ client, name: 'billing', weight, version })
  const serving = new Set<number>()
  const starts: number[] = []
  const noted = async (shard: Shard): Promise<void> => {
    starts.push(shard.number)
    serving.add(shard.number)
    await work(shard).finally(() => serving.delete(shard.number))
  }
  const led = fleet.lead('set', shards, noted, { signal })
  return { fleet, client, link, led, serving, starts, warnings }
}

/** Copies the topic `in` to `out`. `before` runs between reading and sending. */
export async function copy(shard: Shard, before?: (messages: number) => unknown): Promise<void> {
  for await (const { messages, offsets } of shard.read('in', group)) {
    await before?.(messages.length)
    await shard.send(
      { topic: 'out', messages: messages.map(({ value }) => ({ value, partition: shard.number })) },
      { offsets },
    )
  }
}
