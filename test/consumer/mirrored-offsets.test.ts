/** A reader refuses to begin if a mirror has put another cluster's offset over its own position. */
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { lead } from '../fleet/shards/leaders.js'
import { ask, createTopics, group, numbers, offsetOf, write } from '../support/input-topic.js'
import { clock, cluster, failure, newClient, until, useCluster } from '../support/memory.js'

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
  [200n, ofOtherCluster, 'skip', 20n],
  [5n, ofOtherCluster, 'repeat', 5n],
  [190n, 'mandate-landmark other 1:2:3 partitions=1', 'skip', 190n],
  [190n, 'mandate-count other partitions=1', 'skip', 20n],
])(
  "the offset %i with the metadata '%s' over the position 20 is refused until a reset",
  async (offset, offsetMetadata, effect, resetTo) => {
    write(0, numbers(20))
    await read()
    write(0, numbers(180))
    await overwrite(offset, offsetMetadata)
    const text = `offset 20 of the group 'billing' in in-0 with ${offset} .* Exclude .* --group billing --topic in:0 .*--to-offset 20.*--to-offset ${offset}. to ${effect} `
    for (const _ of [1, 2])
      await expect(read()).rejects.toMatchObject({ code: 'CONFIG', message: expect.stringMatching(text) })
    expect(offsetOf(0)).toBe(offset)
    await overwrite(resetTo, '')
    expect(await read()).toEqual({ count: 200 - Number(resetTo), warnings: [] })
  },
)

test('a shard refuses too, and goes on after the reset', async () => {
  let count = 0
  const start = (memberId: string) =>
    lead(memberId, 1, async (shard) => {
      for await (const { messages, offsets } of shard.read('in', { ...group, from: 'earliest' })) {
        await shard.send([], { offsets })
        count += messages.length
      }
    })
  write(0, numbers(20))
  const first = start('a')
  await until(() => count === 20)
  await clock.settle(first.fleet.leave())
  write(0, numbers(180))
  await overwrite(190n, ofOtherCluster)
  const refusal = { code: 'CONFIG', message: expect.stringContaining('A mirror has overwritten') }
  expect([await failure(start('b').led), count]).toMatchObject([refusal, 20])
  await overwrite(20n, '')
  start('c')
  await until(() => count === 200, 60_000)
})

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
