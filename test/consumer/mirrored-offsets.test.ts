/** A reader warns if a mirror has put another cluster's offset over its own position. */
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { ask, createTopics, group, numbers, write } from '../support/input-topic.js'
import { clock, cluster, newClient, useCluster } from '../support/memory.js'

useCluster()
beforeEach(() => createTopics(1))

const ofOtherCluster = 'mandate other AAAA __coordination_notes partitions=1'

/** A new leader without a logger reads to the end. */
async function read(): Promise<{ count: number; warnings: unknown[] }> {
  const emitted = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  onTestFinished(() => emitted.mockRestore())
  emitted.mockClear()
  const reading = async (): Promise<number> => {
    await using client = newClient({ logger: undefined })
    const leadership = await client.acquire('reader')
    let count = 0
    for await (const { messages, offsets } of leadership.read('in', { ...group, from: 'earliest', until: 'end' })) {
      await leadership.send([], { offsets })
      count += messages.length
    }
    return count
  }
  const count = await clock.settle(reading())
  return { count, warnings: emitted.mock.calls.map(([text]) => text) }
}

function overwrite(offset: bigint, metadata: string): Promise<unknown> {
  const topics = [{ topic: 'in', partitions: [{ partition: 0, offset, metadata }] }]
  return ask({ api: 'OffsetCommit', ...group, generationId: -1, memberId: '', topics })
}

test.each([
  [200n, ofOtherCluster, 0, 'skips'],
  [5n, ofOtherCluster, 195, 'repeats'],
  [190n, 'mandate-landmark other 1:2:3 partitions=1', 10, 'skips'],
  [190n, 'mandate-count other partitions=1', 10, 'skips'],
])(
  "the offset %i with the metadata '%s' wins over the position 20, with a warning",
  async (offset, offsetMetadata, count, effect) => {
    write(0, numbers(20))
    await read()
    write(0, numbers(180))
    await overwrite(offset, offsetMetadata)
    const text = `offset 20 of the group 'billing' in in-0 with ${offset} .* ${effect} .* Exclude .* --to-offset 20 `
    expect(await read()).toEqual({ count, warnings: [expect.stringMatching(text)] })
    await overwrite(20n, '')
    expect(await read()).toEqual({ count: 180, warnings: [] })
  },
)

test('the first reader on a mirror begins at the mirrored offset without a warning', async () => {
  write(0, numbers(20))
  await overwrite(15n, ofOtherCluster)
  expect(await read()).toEqual({ count: 5, warnings: [] })
})

test.each([
  ['is the same', 20n, false],
  ['is of a deleted topic', 15n, true],
])('there is no warning if the position %s', async (_, offset, isDeleted) => {
  write(0, numbers(20))
  await read()
  if (isDeleted) {
    cluster.deleteTopic('in')
    cluster.createTopic('in', { partitions: 1 })
    write(0, numbers(20))
  }
  await overwrite(offset, ofOtherCluster)
  expect(await read()).toEqual({ count: 20 - Number(offset), warnings: [] })
})
