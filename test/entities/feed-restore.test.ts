/** A feed of an imported fleet goes on where its backup ends, or refuses to start. */

import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { savedOffset } from '../../src/fleet/feeds/start-rules.js'
import type { FeedOptions } from '../../src/fleet/index.js'
import { entriesOf, exported, imported } from '../fleet/backup/backups.js'
import { ask, createTopics, numbers, openTransaction, recordOf, write } from '../support/input-topic.js'
import { clock, cluster, pause } from '../support/memory.js'
import { defineAccount, processOf, served, stateTopic, useAccounts } from './accounts.js'

useAccounts()
beforeEach(() => createTopics(2))

let copyWarnings: string[]
beforeEach(() => {
  copyWarnings = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((text) => {
    if (String(text).includes('applied twice')) copyWarnings.push(String(text))
  })
  onTestFinished(() => spy.mockRestore())
})

/** Runs members until they are idle. Resolves with the number of applied records, or the feed's error. */
async function run(name: string, options: FeedOptions = {}, isLoop = false, topic = 'in'): Promise<unknown> {
  const Definition = defineAccount({ name, partitions: undefined })
  const processes = ['a', 'b'].map((member) => processOf(member, { logger: undefined }))
  const members = await clock.settle(Promise.all(processes.map(({ client }) => Definition.serve({ client }))))
  const toMessage = () => Definition.message('bob').deposit(1)
  let refusal: unknown
  for (const { fleet, feed } of members) {
    if (!isLoop) feed(topic, toMessage, options).catch((error) => (refusal = error))
    else
      void fleet.lead('in', 2, async (shard) => {
        for await (const { messages, offsets } of shard.read('in', {
          groupId: options.groupId ?? `mandate-feed-${name}`,
        }))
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

/** The backup has ten records, the lost fleet twenty, and the topic thirty. A loop records no feed, as in old data. */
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

function reset(
  fleet: string,
  offset: bigint,
  metadata: string | null = null,
  only = [0, 1],
  topic = 'in',
): Promise<unknown> {
  const partitions = only.map((partition) => ({ partition, offset, metadata }))
  return ask({
    api: 'OffsetCommit',
    groupId: `mandate-feed-${fleet}`,
    generationId: -1,
    memberId: '',
    topics: [{ topic, partitions }],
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

  test('a feed goes on where a loop has fed the imported fleet', async () => {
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

/** The timestamps of the records that `writeAt` has put into each partition of `in`. */
type Times = readonly (readonly number[])[]

function writeAt(times: Times, topic = 'in'): void {
  for (const [partition, some] of times.entries())
    for (const at of some) cluster.append(topic, partition, { records: [{ ...recordOf('x'), timestamp: BigInt(at) }] })
}

/** Gives the topic another id and the same records, as on another cluster. */
function mirror(times: Times): void {
  cluster.deleteTopic('in')
  cluster.createTopic('in', { partitions: 2 })
  writeAt(times)
}

/** Does what the command in the feed's error does. */
async function obey(fleet: string, refusal: unknown, times: Times, topic = 'in'): Promise<void> {
  expect(refusal).toMatchObject({
    code: 'CONFIG',
    message: expect.stringContaining(`-${fleet} --topic ${topic} --reset`),
  })
  const at = Date.parse(/--to-datetime (\S+)/.exec(Object(refusal).message)?.[1] ?? '')
  for (const [partition, some] of times.entries()) {
    const first = [...some, at].findIndex((time) => time >= at)
    await reset(fleet, BigInt(first), '', [partition], topic)
  }
}

/** The fleet has applied these four records. */
const applied: Times = [
  [10, 20],
  [11, 21],
]
const withApplied = (later: Times): Times => applied.map((some, partition) => [...some, ...(later[partition] ?? [])])

async function applyFour(): Promise<void> {
  await clock.settle((await served()).fleet.leave())
  writeAt(applied)
  expect(await run('accounts')).toBe(4)
}

describe('a restore on a mirrored cluster', { timeout: 60_000 }, () => {
  test.each([
    'mandate other AAAA __coordination_fleet partitions=2',
    'mandate-landmark other 1:2:3 __coordination_fleet partitions=2',
    'mandate-count other __coordination_fleet partitions=2',
  ])("does not take an offset with the metadata '%s' for a reset", async (offsetMetadata) => {
    await applyFour()
    const { text } = await exported({}, 'accounts')
    const later = Array.from({ length: 50 }, () => Math.ceil(clock.wallNow()))
    const times = withApplied([later, later])
    mirror(times)
    await reset('copy', 52n, offsetMetadata)
    await imported(text)
    await obey('copy', await run('copy'), times)
    expect(await run('copy')).toBe(104)
  })

  test("back on the first cluster, the backup's offsets win over mirrored ones", async () => {
    await imported(await disaster())
    await reset('copy', 15n, 'mandate other AAAA __coordination_fleet partitions=2')
    expect(await run('copy')).toBe(30)
  })

  test.each([null, '', 'reset by hand'])('a reset with the metadata %o wins over the backup', async (metadata) => {
    await imported(await disaster())
    await reset('copy', 14n, metadata)
    expect(await run('copy')).toBe(12)
  })
})

describe('a restore on a mirror that renames the topic', { timeout: 60_000 }, () => {
  const times = withApplied([[100, 101], [102]])
  const bothCommands =
    /copy of 'in', run `.* --to-datetime 1970-01-01T00:00:00.100Z .*truly new, run `.* --to-earliest /

  /** The backup has applied four of the seven records of `in`, which `topic` has too. */
  async function restoreBeside(topic: string): Promise<string> {
    await applyFour()
    writeAt([[100, 101], [102]])
    const { text } = await exported({}, 'accounts')
    await imported(text)
    cluster.createTopic(topic, { partitions: 2 })
    writeAt(times, topic)
    return text
  }

  test.each([
    { topic: 'primary.in', hasOriginal: false, isSynced: false },
    { topic: 'primary.in', hasOriginal: false, isSynced: true },
    { topic: 'primary.in', hasOriginal: true, isSynced: false },
    { topic: 'eu.primary.in', hasOriginal: true, isSynced: true },
    { topic: 'primary_in', hasOriginal: false, isSynced: false },
    { topic: 'replica', hasOriginal: false, isSynced: true },
  ])(
    'is refused, and the command for a copy applies each record once: %o',
    async ({ topic, hasOriginal, isSynced }) => {
      await restoreBeside(topic)
      if (!hasOriginal) cluster.deleteTopic('in')
      if (isSynced) await reset('copy', 3n, 'mandate other AAAA __coordination_fleet partitions=2', [0, 1], topic)
      const refusal = await run('copy', { from: 'earliest' }, false, topic)
      expect(Object(refusal).message).toMatch(bothCommands)
      await obey('copy', refusal, times, topic)
      expect([await run('copy', {}, false, topic), copyWarnings]).toEqual([7, []])
    },
  )

  test('a topic that is truly new is fed whole after a reset to its oldest record', async () => {
    await restoreBeside('eu.in')
    await reset('copy', 0n, '', [0, 1], 'eu.in')
    expect([await run('copy', {}, false, 'eu.in'), copyWarnings]).toEqual([11, []])
  })

  test.each(['primary_in', 'replica'])(
    '%s beside the original causes a warning, whose command mends it',
    async (topic) => {
      const backup = await restoreBeside(topic)
      mirror([])
      expect(await run('copy', { from: 'earliest' }, false, topic)).toBe(11)
      const [message, ...ofOtherMember] = copyWarnings.splice(0)
      expect(message).toMatch(new RegExp(`'copy' begins to feed '${topic}'.* copy of 'in'`))
      expect(ofOtherMember.length).toBeLessThan(2)
      writeAt([[103]], topic)
      expect(await run('copy', {}, false, topic)).toBe(12)
      cluster.deleteTopic('__coordination_fleet-copy')
      await imported(backup)
      await obey('copy', { code: 'CONFIG', message }, times, topic)
      expect([await run('copy', {}, false, topic), copyWarnings]).toEqual([8, []])
    },
  )

  test.each([true, false])('a topic that fills after a restart warns only of old records: %s', async (isOld) => {
    await restoreBeside('other')
    cluster.createTopic('late', { partitions: 1 })
    await run('copy', {}, false, 'late')
    writeAt([[isOld ? 100 : Math.ceil(clock.wallNow())]], 'late')
    expect([await run('copy', {}, false, 'late'), copyWarnings.length]).toEqual([5, Number(isOld)])
  })

  test('the listed topic, and a feed from the end, cause no warning', async () => {
    await restoreBeside('new')
    expect([await run('copy', { from: 'latest' }, false, 'new'), await run('copy'), copyWarnings]).toEqual([4, 7, []])
  })

  test.each(['login', 'in.eu'])('%s is new while the cluster has the fed topic', async (topic) => {
    await restoreBeside(topic)
    expect(await run('copy', { from: 'earliest' }, false, topic)).toBe(11)
  })

  test('a new topic needs no permission for the fed topics on the cluster of the backup', async () => {
    await restoreBeside('new')
    cluster.rule(
      { when: ({ request }) => request.api === 'Metadata' && request.topics?.includes('in') === true },
      { do: 'answer', errorCode: 29 },
    )
    expect(await run('copy', { from: 'earliest' }, false, 'new')).toBe(11)
  })

  test('a later backup has no offsets for the original, whose records it has applied from the copy', async () => {
    await restoreBeside('primary.in')
    await obey('copy', await run('copy', {}, false, 'primary.in'), times, 'primary.in')
    await run('copy', {}, false, 'primary.in')
    await imported((await exported({}, 'copy')).text, { fleet: 'back' })
    expect(await run('back')).toMatchObject(refused)
  })
})

test("a backup has the feed's own position, and not the offset that a mirror has put over it", async () => {
  await applyFour()
  writeTen()
  await reset('accounts', 7n, 'mandate other AAAA __coordination_fleet partitions=2')
  await imported((await exported({}, 'accounts')).text)
  expect(await run('copy')).toBe(14)
})

describe('an export with the default timeout', { timeout: 60_000 }, () => {
  test.each([false, true])('waits a few seconds in all for open transactions (live: %s)', async (isLive) => {
    await applyFour()
    const topics = ['second', 'third', 'fourth']
    for (const topic of topics) {
      cluster.createTopic(topic, { partitions: 1 })
      write(0, ['x'], topic)
      await run('accounts', { from: 'earliest' }, false, topic)
    }
    for (const topic of topics) await openTransaction(topic, { topic, partition: 0, values: ['x'] })
    const before = clock.wallNow()
    const { text, feedProblems } = await exported({ isLive }, 'accounts')
    expect(clock.wallNow() - before).toBeLessThan(isLive ? 8_000 : 5_000)
    expect(feedProblems).toEqual(topics.map(() => expect.stringMatching(/lacks the time .* an open transaction/)))
    expect(entriesOf(text).at(-1)).toMatchObject({
      feeds: { length: 4 },
      fedTopics: { in: expect.any(Number), second: null, third: null, fourth: null },
    })
  })

  test('waits longer for a topic that is only slow', async () => {
    await applyFour()
    writeAt([[100]])
    const until = clock.wallNow() + 15_000
    cluster.rule(
      {
        when: ({ request }) =>
          request.api === 'Fetch' && clock.wallNow() < until && request.topics.some(({ topic }) => topic === 'in'),
      },
      { do: 'answer', errorCode: 6 },
    )
    const { text } = await exported({}, 'accounts')
    expect(entriesOf(text).at(-1)).toMatchObject({ fedTopics: { in: 100 } })
  })
})

describe('the command of a refused feed skips no record', { timeout: 60_000 }, () => {
  const fifty = Array.from({ length: 50 }, (_, n) => 100 + n)

  test.each<[string, Times, number]>([
    ['none', [], 4],
    ['50 in one partition', [fifty], 54],
    ['some whose times fall', [[300, 30], [200]], 7],
    ['one that is older than an applied one, which is repeated', [[21]], 6],
  ])('of those that wait at the backup: %s', async (_, waiting, balance) => {
    await applyFour()
    writeAt(waiting)
    const { text } = await exported({}, 'accounts')
    mirror(withApplied(waiting))
    await imported(text, { fleet: 'between' })
    await clock.advance(60_000)
    await imported((await exported({}, 'between')).text)
    await obey('copy', await run('copy'), withApplied(waiting))
    expect(await run('copy')).toBe(balance)
  })

  test('of those in a transaction that is open during the backup, for which the export waits within its timeout', async () => {
    await applyFour()
    const end = await openTransaction('other', { partition: 0, values: ['x'] })
    const hurried = await exported({ timeoutMs: 2_000 }, 'accounts')
    expect(hurried.feedProblems).toEqual([expect.stringContaining('lacks the time of the oldest unapplied record')])
    expect(entriesOf(hurried.text).at(-1)).toMatchObject({ feeds: [{ offsets: ['2', '2'] }], fedTopics: { in: null } })
    await end(true)
    const { text } = await exported({}, 'accounts')
    expect(entriesOf(text).at(-1)).toMatchObject({ fedTopics: { in: Number(recordOf('x').timestamp) } })
  })

  test('of those that the feed applies during a live backup', async () => {
    await applyFour()
    writeAt([fifty])
    const Definition = defineAccount({ name: 'accounts', partitions: undefined })
    let isStarted = false
    const startFeed = async (text: string): Promise<void> => {
      if (isStarted || !text.includes('"entity":"bob"')) return
      isStarted = true
      await using client = processOf('c').client
      const { feed } = await Definition.serve({ client })
      cluster.createTopic('new', { partitions: 1 })
      for (const topic of ['in', 'new']) feed(topic, () => Definition.message('bob').deposit(1)).catch(() => undefined)
      await pause(15_000)
    }
    const { text } = await exported({ isLive: true, write: startFeed }, 'accounts')
    const end = entriesOf(text).at(-1)
    expect(end).toMatchObject({ isSnapshot: false, fedTopics: { in: 100, new: null }, hasAllFedTopics: true })
    expect(end).not.toHaveProperty('feeds')
    await imported(text)
    await obey('copy', await run('copy'), withApplied([fifty]))
    expect(await run('copy')).toBe(54)
  })

  test('or says that it may, if the export could not read the topic. The offsets are saved all the same', async () => {
    await applyFour()
    writeAt([fifty])
    let isDenied = true
    cluster.rule(
      {
        when: ({ request }) =>
          request.api === 'Fetch' && isDenied && request.topics.some(({ topic }) => topic === 'in'),
      },
      { do: 'answer', errorCode: 29 },
    )
    const { text, feedProblems } = await exported({}, 'accounts')
    isDenied = false
    expect(feedProblems).toEqual([expect.stringContaining("lacks the time of the oldest unapplied record of 'in'")])
    await imported(text)
    expect(await run('copy')).toBe(54)
    mirror(applied)
    await imported(text, { fleet: 'third' })
    expect(await run('third')).toMatchObject({ message: expect.stringContaining('may repeat or skip') })
  })
})

describe('a topic that is new to an imported fleet', { timeout: 60_000 }, () => {
  beforeEach(() => {
    cluster.createTopic('new', { partitions: 1 })
    write(0, numbers(3), 'new')
  })

  test.each([
    [{}, 7],
    [{ from: 'earliest', groupId: 'own' }, 7],
    [{ from: 'latest' }, 4],
  ] as const)('is fed with %o as in any fleet, also in a copy of the copy', async (options, balance) => {
    await applyFour()
    await imported((await exported({}, 'accounts')).text, { fleet: 'between' })
    await imported((await exported({}, 'between')).text)
    expect(await run('copy', options, false, 'new')).toBe(balance)
  })

  test('is fed if the fleet had no feed', async () => {
    await clock.settle((await served()).fleet.leave())
    await imported((await exported({}, 'accounts')).text)
    expect(await run('copy', { from: 'earliest' }, false, 'new')).toBe(3)
  })

  test('is refused if the lost fleet has fed it after the backup, and the command begins at the oldest record', async () => {
    await applyFour()
    const { text } = await exported({}, 'accounts')
    await run('accounts', {}, false, 'new')
    cluster.deleteTopic(stateTopic)
    await imported(text, { fleet: 'accounts' })
    expect(await run('accounts', {}, false, 'new')).toMatchObject({
      message: expect.stringContaining('--topic new --reset-offsets --to-earliest --execute'),
    })
  })

  test('is not assumed for an unrecorded feed with a group of its own', async () => {
    await imported(await disaster({ groupId: 'own' }, true))
    expect(await run('copy', { groupId: 'other', from: 'earliest' })).toMatchObject({ code: 'CONFIG' })
  })
})
