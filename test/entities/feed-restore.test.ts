/** A feed of an imported fleet goes on where its backup ends, or refuses to start. */

import { beforeEach, describe, expect, test } from 'vitest'
import { savedOffset } from '../../src/fleet/feeds/start-rules.js'
import type { FeedOptions } from '../../src/fleet/index.js'
import { exported, imported } from '../fleet/backup/backups.js'
import { ask, createTopics, numbers, write } from '../support/input-topic.js'
import { clock, cluster } from '../support/memory.js'
import { defineAccount, processOf, served, stateTopic, useAccounts } from './accounts.js'

useAccounts()
beforeEach(() => createTopics(2))

/** Runs members until they are idle. Resolves with the number of applied records, or the feed's error. */
async function run(name: string, options: FeedOptions = {}, isLoop = false): Promise<unknown> {
  const Definition = defineAccount({ name, partitions: undefined })
  const processes = [processOf('a'), processOf('b')]
  const members = await clock.settle(Promise.all(processes.map(({ client }) => Definition.serve({ client }))))
  const toMessage = () => Definition.message('bob').deposit(1)
  let refusal: unknown
  for (const { fleet, feed } of members) {
    if (!isLoop) feed('in', toMessage, options).catch((error) => (refusal = error))
    else
      void fleet.lead('in', 2, async (shard) => {
        for await (const { messages, offsets } of shard.read('in', { groupId: `mandate-feed-${name}` }))
          await shard.send(messages.map(toMessage), { offsets })
      })
  }
  await clock.advance(15_000)
  const balance = await clock.settle(Promise.resolve(members[0]?.get('bob').balance()))
  await clock.settle(Promise.all(processes.map(({ client }) => client.close())))
  await clock.advance(1_000)
  return refusal ?? balance
}

function writeTen(): void {
  for (const partition of [0, 1]) write(partition, numbers(5))
}

/** The backup has ten records, the lost fleet twenty, and the topic thirty. A loop records no feed, as release 0.6.0. */
async function disaster(options: FeedOptions = {}, isLoop = false): Promise<string> {
  await clock.settle((await served()).fleet.leave())
  if (options.from === 'latest') await run('accounts', options)
  writeTen()
  await run('accounts', options, isLoop)
  const { text, skipped } = await exported({}, 'accounts')
  writeTen()
  expect([skipped, await run('accounts', options, isLoop)]).toEqual([0, 20])
  writeTen()
  cluster.deleteTopic(stateTopic)
  return text
}

function reset(fleet: string, offset: bigint): Promise<unknown> {
  const partitions = [0, 1].map((partition) => ({ partition, offset, metadata: null }))
  return ask({
    api: 'OffsetCommit',
    groupId: `mandate-feed-${fleet}`,
    generationId: -1,
    memberId: '',
    topics: [{ topic: 'in', partitions }],
  })
}

const refused = {
  code: 'CONFIG',
  message: expect.stringMatching(/--group mandate-feed-\w+ --topic in --reset-offsets/),
}

describe.each(['accounts', 'copy'])('under the name %s', { timeout: 60_000 }, (fleet) => {
  test.each([{}, { from: 'latest' }, { groupId: 'own' }] as const)(
    'a feed with %o adopts the offsets once for each import',
    async (options) => {
      const text = await disaster(options)
      await ask({ api: 'CreatePartitions', topic: 'in', count: 3 })
      write(2, ['added'])
      for (const partitions of [4, 1]) {
        const before = cluster.committedOffsets(`mandate-feed-${fleet}`)
        await imported(text, { fleet, partitions })
        expect(cluster.committedOffsets(`mandate-feed-${fleet}`)).toEqual(before)
        expect([await run(fleet, options), await run(fleet, options)]).toEqual([31, 31])
        cluster.deleteTopic(`__coordination_fleet-${fleet}`)
      }
    },
  )

  test('without offsets, a feed refuses until its group is reset, and its own backups have them', async () => {
    await imported(await disaster({}, true), { fleet })
    expect(await run(fleet, { from: 'earliest' })).toMatchObject(refused)
    await reset(fleet, 5n)
    expect(await run(fleet)).toBe(30)
    await ask({ api: 'CreatePartitions', topic: 'in', count: 3 })
    write(2, ['added'])
    await imported((await exported({}, fleet)).text, { fleet: 'third' })
    expect([await run(fleet), await run('third')]).toEqual([31, 31])
  })

  test('a feed goes on where an older release has fed the imported fleet', async () => {
    await imported(await disaster(), { fleet })
    await reset(fleet, 5n)
    expect([await run(fleet, {}, true), await run(fleet)]).toEqual([30, 30])
  })

  test('a feed refuses the offsets of a topic that was created again', async () => {
    await imported(await disaster(), { fleet })
    cluster.deleteTopic('in')
    cluster.createTopic('in', { partitions: 2 })
    writeTen()
    expect(await run(fleet)).toMatchObject(refused)
  })
})

test.each([
  [false, 30],
  [true, expect.objectContaining(refused)],
])('a backup of a restored fleet that has not run is as good as the first (a loop: %s)', async (isLoop, wanted) => {
  await imported(await disaster({}, isLoop), { fleet: 'accounts' })
  const { text } = await exported({}, 'accounts')
  cluster.deleteTopic(stateTopic)
  await imported(text, { fleet: 'accounts' })
  expect(await run('accounts')).toEqual(wanted)
})

test('a copy refuses a group that its source has gone on with', async () => {
  const options = { groupId: 'own' }
  await clock.settle((await served()).fleet.leave())
  await run('accounts', options)
  await imported((await exported({}, 'accounts')).text)
  writeTen()
  await run('accounts', options)
  expect(await run('copy', options)).toMatchObject({
    code: 'CONFIG',
    message: expect.stringContaining('offsets have changed'),
  })
})

test('an export that may not read the offsets succeeds, and says so', async () => {
  await clock.settle((await served()).fleet.leave())
  await run('accounts')
  cluster.rule({ when: ({ request }) => request.api === 'OffsetFetch' }, { do: 'answer', errorCode: 30 })
  const { text, feedProblems } = await exported({}, 'accounts')
  expect(feedProblems).toEqual([expect.stringContaining("lacks the offsets of the feed of 'in'")])
  await imported(text)
  expect(await run('copy')).toMatchObject(refused)
})

test('the offsets of another cluster are of no use, also where topics have no ids', () => {
  const saved = { topic: 'in', groupId: 'g', clusterId: 'first', offsets: ['5'] }
  const offsetIn = (clusterId: string, earliest = 0n) =>
    savedOffset(saved, { clusterId, topicId: undefined, partition: 0, earliest, latest: 9n })
  expect([offsetIn('first'), offsetIn('second'), offsetIn('first', 6n)]).toEqual([
    5n,
    expect.stringContaining('another cluster'),
    expect.stringContaining('no longer'),
  ])
})
