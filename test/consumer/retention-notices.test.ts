/** `client.health()` has a notice when retention has deleted records before a loop read them. */
import { beforeEach, expect, test } from 'vitest'
import type { CoordinationClient } from '../../src/index.js'
import { Notices } from '../../src/services/notices.js'
import { ask, createTopics, group, numbers, write } from '../support/input-topic.js'
import { clock, useCluster, watchedClient } from '../support/memory.js'

useCluster()
beforeEach(() => createTopics(1))

const deleteBefore = (offset: bigint) => ask({ api: 'DeleteRecords', topic: 'in', partition: 0, offset })

/** Reads to the end in a term of its own. Returns the number of messages. */
function read(client: CoordinationClient): Promise<number> {
  const reading = async (): Promise<number> => {
    await using leadership = await client.acquire('reader')
    let count = 0
    for await (const { messages, offsets } of leadership.read('in', { ...group, from: 'earliest', until: 'end' })) {
      await leadership.send([], { offsets })
      count += messages.length
    }
    return count
  }
  return clock.settle(reading())
}

test('a group that has lost records reads on, and its healthy client says so after the term too', async () => {
  const { client } = watchedClient()
  write(0, numbers(10))
  await read(client)
  write(0, numbers(90))
  await deleteBefore(90n)
  expect(await read(client)).toBe(10)
  expect(JSON.parse(JSON.stringify(client.health()))).toEqual({
    isHealthy: true,
    roles: [],
    notices: [expect.stringMatching(/^Retention has deleted .* 10 to 89 of in-0 before the group 'billing' read/)],
  })
})

test('a loop without a group gives a notice too', async () => {
  const { client } = watchedClient()
  write(0, numbers(10))
  await deleteBefore(5n)
  await clock.settle(client.read('in', { from: [{ partition: 0, offset: 2 }] }).next())
  expect(client.health().notices).toEqual([expect.stringContaining('2 to 4 of in-0 before a loop read')])
})

test.each([
  ['all deleted records were read', true],
  ['the group is new', false],
])('there is no notice if %s', async (_, hasRead) => {
  const { client } = watchedClient()
  write(0, numbers(10))
  if (hasRead) await read(client)
  await deleteBefore(10n)
  write(0, numbers(10))
  expect(await read(client)).toBe(10)
  expect(client.health()).not.toHaveProperty('notices')
})

test('the newest notice of each of the last 100 subjects stays for a day', async () => {
  const notices = new Notices(clock)
  for (const subject of numbers(100)) notices.add(subject, subject)
  await clock.advance(1_000)
  notices.add('0', 'again')
  notices.add('100', 'new')
  expect(notices.texts).toEqual([...numbers(98, 2), 'again', 'new'])
  await clock.advance(24 * 3_600_000 - 1)
  expect(notices.texts).toEqual(['again', 'new'])
})
