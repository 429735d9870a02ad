/** Positions whose transaction has ended without a marker in the fleet topic. */
import { expect, test } from 'vitest'
import type { Shard } from '../../../src/fleet/index.js'
import { keyPartition } from '../../../src/format/partition.js'
import { decodePositionRow } from '../../../src/format/position.js'
import { lead } from '../../fleet/shards/leaders.js'
import { copied, createTopics, write } from '../../support/input-topic.js'
import { loseMarkers } from '../../support/lost-markers.js'
import { clock, cluster, until, useCluster, withOrders } from '../../support/memory.js'

useCluster(withOrders)

const groupId = 'copies'
const [topic, partition] = ['__coordination_fleet', keyPartition(Buffer.from(groupId), 16)]

async function copy(shard: Shard): Promise<void> {
  for await (const { messages, offsets } of shard.read('in', { groupId, from: 'earliest' })) {
    await shard.send({ topic: 'out', messages }, { offsets })
  }
}

async function copyOne(): Promise<void> {
  const before = copied().length
  write(0, ['x'])
  await until(() => copied().length > before)
  await clock.advance(50)
}

test("a restarted member's next position does not commit it", async () => {
  createTopics(1)
  const first = lead('a', 1, copy)
  await copyOne()
  loseMarkers(cluster, topic, partition)
  await copyOne()
  await clock.settle(first.client.close())
  const { warnings } = lead('a', 1, copy)
  await copyOne()
  const rows = cluster.committed(topic).filter((record) => record.partition === partition)
  expect(rows.map(({ value }) => value && decodePositionRow(value).offset)).toEqual([0n, 1n, 3n])
  expect(warnings).toEqual([expect.stringContaining('without a marker')])
})
