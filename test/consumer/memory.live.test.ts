/** The memory use of `read` and `table`, measured in a process of its own. The long form reads more, and prints the sizes. */

import { expect, test } from 'vitest'
import { type BacklogShape, makeBacklog } from '../../tools/bench/backlog.js'
import { Child } from '../support/child.js'
import { isLongForm, rounds, tell, testWhere } from '../support/form.js'
import { describeWithKafka } from '../support/kafka-suites.js'
import type { MemorySetup, MemoryUse } from './programs/memory.js'

describeWithKafka('the memory of reading', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  /** Runs the scenes on one backlog, each in a new process. */
  async function measure<Scene extends MemorySetup['scene']>(
    shape: BacklogShape,
    scenes: readonly Scene[],
    heapLimitMb = 512,
  ): Promise<Record<Scene, MemoryUse>> {
    const brokers = cluster().bootstrap
    const { topic, remove } = await makeBacklog(brokers, shape)
    const uses = {} as Record<Scene, MemoryUse>
    try {
      for (const scene of scenes) {
        const setup: MemorySetup = { brokers, scene, topic, ...shape }
        const child = Child.start('test/consumer/programs/memory.js', {
          arguments: [JSON.stringify(setup)],
          nodeArguments: ['--expose-gc', `--max-old-space-size=${heapLimitMb}`],
        })
        const use = (await child.next('measured').finally(() => void child.kill())).use as MemoryUse
        await child.ended
        tell(
          `${scene}, ${JSON.stringify(shape)}: peak ${use.peakMb.toFixed(1)} MB, kept ${use.keptMb.toFixed(1)} MB, ${use.buffersMb.toFixed(1)} of them in buffers`,
        )
        expect(use.count).toBe(shape.keys ?? shape.partitions * shape.records)
        uses[scene] = use
      }
    } finally {
      await remove()
    }
    return uses
  }

  test('grows neither with the backlog nor with a slow loop', async () => {
    const small = await measure({ partitions: 1, records: 100_000, bytes: 200 }, ['loop'])
    const large = await measure({ partitions: 1, records: 1_000_000, bytes: 200 }, ['loop', 'slow loop'])
    // The larger backlog has 180 MB more. The margin is for a read-ahead that a quick loop never lets fill.
    const boundMb = small.loop.peakMb + 15
    expect(large.loop.peakMb).toBeLessThan(boundMb)
    expect(large['slow loop'].peakMb).toBeLessThan(boundMb)
  })

  test('of a table is that of its newest values', async () => {
    const shape = { partitions: 1, records: rounds(400_000, 1_000_000), keys: 20_000, bytes: 100 }
    const { table } = await measure(shape, ['table'])
    // 2 MB of values, and up to 400 bytes for each key, its entry and its Buffer object. The log has 40 MB or more.
    expect(table.keptMb).toBeLessThan(10)
    // The values, and a response to Fetch that the connection may still hold.
    expect(table.buffersMb).toBeLessThan(4)
  })

  test('of a table with a million keys fits a heap of 224 MB while it is read', async () => {
    const { table } = await measure({ partitions: 1, records: 1_000_000, keys: 1_000_000, bytes: 100 }, ['table'], 224)
    expect(table.keptMb).toBeLessThan(300)
  })

  test('of 100 shards is small once they have caught up', async () => {
    const shape = { partitions: 100, records: 5_000, bytes: 100 }
    const uses = await measure(shape, ['shards', 'shards that keep no batch'], 128)
    // The last batches of all loops together have at most 100,000 messages, of 500 bytes each as objects.
    expect(uses.shards.keptMb).toBeLessThan(60)
    expect(uses['shards that keep no batch'].keptMb).toBeLessThan(25)
  })

  testWhere(isLongForm, 'of 1,000 shards that are behind fits a heap of 512 MB', async () => {
    const { shards } = await measure({ partitions: 1_000, records: 5_000, bytes: 100 }, ['shards'], 512)
    expect(shards.peakMb).toBeLessThan(512)
  })
})
