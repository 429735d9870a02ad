/** What an export leaves out, and what it makes of writes and compaction that run beside it. */
import { expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { encodeWatermark } from '../../../src/format/fleet/watermark.js'
import { topicIdOf } from '../../../src/kafka/requests/source.js'
import { clock, cluster, failure, pause, useCluster, withOrders } from '../../support/memory.js'
import { overwrite, stateTopic, stored } from '../durable/wallets.js'
import { sender } from '../messages/inboxes.js'
import { add, member, nameIn, namesIn } from '../partitions/pods.js'
import { copyTopic, entriesOf, exported, imported } from './backups.js'

useCluster(withOrders)

const recordsOf = (text: string) => entriesOf(text).slice(1, -1)
/** A live export writes its first line after it has read the feeds, and before it reads the entities. */
const isHead = (text: string): boolean => entriesOf(text).length === 1
const body = '{"version":0,"body":1}'

/** Runs `act` once, when the export has written a text that `matches`. */
function once(matches: (text: string) => boolean, act: () => Promise<unknown>): (text: string) => Promise<void> {
  let isDone = false
  return async (text) => {
    if (isDone || !matches(text)) return
    isDone = true
    await act()
  }
}

test('leaves out watermarks, mere announcements, and all that is stopped, void, discarded or misplaced', async () => {
  const { client } = await member('first')
  const topicId = topicIdOf(internalsOf(client).services.cluster, stateTopic) ?? ''
  await clock.settle(client.close())
  const [a = '', b = '', c = '', d = ''] = namesIn(1, 4)
  const timers = (...ids: string[]): string =>
    JSON.stringify({ version: 0, timers: ids.map((id) => [1_000, `name-${id}`, id, null]) })
  const records = [
    [`/m/0/stopped/${a}`, body],
    [`/t/${c}`, timers('covered')],
    ['/received', encodeWatermark({ topicId, offset: 2, dueAt: Math.floor(clock.wallNow()) + 60_000, except: [] })],
    ...[a, c, d].map((name) => [name, '{}']),
    [`/m/0/kept/${a}`, body],
    [`/a/0/kept/${a}`, '{"version":0}'],
    [`/m/0/discarded/${a}`, body],
    [`/d/0/discarded/${a}`, '{"version":0}'],
    [`/t/${a}`, timers('one', 'two')],
    [`/d/t/one/${a}`, '{"version":0}'],
    [`/t/${b}`, timers('stateless')],
    [`/ids/0/${b}`, '{"version":0,"ids":[]}'],
    [`/t/${d}`, timers()],
    [nameIn(2), '{}'],
    ['/unknown', '{}'],
  ]
  for (const [key = '', value = ''] of records) await overwrite(key, value, 1)
  const { text, skipped } = await exported()
  expect(skipped).toBe(2)
  expect(recordsOf(text)).toMatchObject([
    ...[a, c, d].map((entity) => ({ kind: 'state', entity })),
    { kind: 'timers', entity: a, value: timers('two') },
    { kind: 'message', id: 'kept' },
  ])
})

test('carries what it cannot decode, byte for byte', async () => {
  await clock.settle((await member('first')).client.close())
  const name = nameIn(0)
  const odd = Buffer.of(0xff, 0)
  const records = [name, `/ids/0/${name}`, `/m/0/x/${name}`, `/t/${name}`].map((key) => ({
    ...{ key: Buffer.from(key), value: odd, timestamp: 0n },
    headers: key === name ? [['mandate-ids', odd] as const] : [],
  }))
  cluster.append(stateTopic, 0, { records })
  await imported((await exported()).text)
  const contents = (topic: string) =>
    cluster.committed(topic).flatMap(({ key, value, headers }) => (value?.equals(odd) ? [{ key, headers }] : []))
  expect(contents(copyTopic)).toHaveLength(4)
  expect(contents(copyTopic)).toEqual(contents(stateTopic))
})

test.each([0, 3])(
  'a write to partition %i during the export leaves no file that imports, unless it is live',
  async (at) => {
    const pod = await member('first')
    await clock.settle(add(pod, nameIn(1), 1))
    const write = () =>
      once(
        (text) => text.includes(nameIn(1)),
        () => add(pod, nameIn(at), 1),
      )
    const failed = await exported({ write: write() })
    expect(failed.isSnapshot).toBe(false)
    expect(await failure(imported(failed.text))).toMatchObject({
      message: expect.stringContaining('its export failed'),
    })
    const live = await exported({ write: write(), isLive: true })
    expect(await imported(live.text)).toMatchObject({ isSnapshot: false })
    expect(await exported({ isLive: true })).toMatchObject({ isSnapshot: true })
  },
)

test.each([false, true])(
  'the deletion of expired ids is no change, and hides none (changed: %s)',
  async (isChanged) => {
    const pod = await member('first', { idMs: 10_000 })
    const name = nameIn(3)
    for (let count = 0; count < 30; count++) await clock.settle(add(pod, name, 1, `${'x'.repeat(50)}${count}`))
    const hasIdRecords = async (): Promise<boolean> =>
      [...(await stored()).keys()].some((key) => key.startsWith('/ids/'))
    expect(await hasIdRecords()).toBe(true)
    const write = once(Boolean, async () => {
      await pause(600_000)
      if (isChanged) await add(pod, name, 1)
    })
    expect(await exported({ write })).toMatchObject({ isSnapshot: !isChanged })
    expect(await hasIdRecords()).toBe(false)
  },
)

test('takes a transaction whole or not at all, and waits for one that is open', async () => {
  await clock.settle((await member('first')).client.close())
  const [name, writer, other] = [nameIn(0), await sender(), await sender('other')]
  const record = (key: string, value: string) => ({ topic: stateTopic, messages: [{ key, value, partition: 0 }] })
  const inHalves = (by: typeof writer, id: string, delayMs: number) =>
    pause(delayMs).then(() =>
      by.transact(async (transaction) => {
        await transaction.send(record(`/m/0/${id}1/${name}`, body))
        await pause(2_000)
        await transaction.send(record(`/m/0/${id}2/${name}`, body))
      }),
    )
  let both: Promise<unknown> = Promise.resolve()
  const write = once(isHead, () => {
    both = Promise.all([inHalves(writer, 'open', 0), inHalves(other, 'later', 1_500)])
    return pause(1_000)
  })
  const { text } = await exported({ isLive: true, write })
  expect(recordsOf(text).map(({ id }) => id)).toEqual(['open1', 'open2'])
  await clock.settle(both)
})

test('lists an entity again whose record is compacted between the two passes', async () => {
  const pod = await member('first')
  const name = nameIn(0)
  const handle = await clock.settle(pod.fleet.open(name))
  const step = (balance: number) =>
    handle.update((state, turn) => {
      state.balance = balance
      turn.send(pod.fleet.message(name, balance))
    })
  await clock.settle(step(1))
  // Only the second pass reads committed records.
  let hasBegun = false
  const isSecondPass = ({ request }: { request: object }): boolean => hasBegun && Object(request).isolation === 1
  const rule = cluster.rule({ api: 'Fetch', when: isSecondPass }, { do: 'delay', ms: 1_000 })
  const overtaken = rule.hit().then(async () => {
    await step(2)
    await pause(100)
    cluster.clean(stateTopic, 0)
  })
  const { text } = await exported({ isLive: true, write: once(isHead, async () => (hasBegun = true)) })
  await overtaken
  expect(recordsOf(text).map(({ kind }) => kind)).toEqual(['message', 'again', 'state', 'message', 'message'])
  expect(await imported(text)).toMatchObject({ entities: 1, messages: 2 })
  const values = cluster
    .committed(copyTopic)
    .flatMap(({ key, value }) => (String(key).endsWith(name) ? String(value) : []))
  expect(values).toEqual(['{"balance":2}', body, '{"version":0,"body":2}'])
})
