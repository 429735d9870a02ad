/** What an import refuses, and what members and senders make of one that is unfinished. */
import { isDeepStrictEqual } from 'node:util'
import { expect, test } from 'vitest'
import type { BackupText } from '../../../src/fleet/backup/backup-file.js'
import { Fleet } from '../../../src/fleet/index.js'
import { clock, cluster, failure, newClient, pause, useCluster, withOrders } from '../../support/memory.js'
import { balanceOf, joined, wallet } from '../durable/wallets.js'
import { sender } from '../messages/inboxes.js'
import { add, member, partitionPod } from '../partitions/pods.js'
import { copyTopic, exported, imported, importing, inPieces } from './backups.js'

useCluster(withOrders)

const ofCopy = { fleet: { name: 'copy' } }
const refusal = (code: string, text: string) => ({ code, message: expect.stringContaining(text) })
const expectNoTopic = (): void => expect(() => cluster.committed(copyTopic)).toThrow('There is no topic')

async function backup({ messages = 0, afterMs = 0 } = {}): Promise<string> {
  const pod = await member('first')
  for (const name of ['acme', 'bolt']) await clock.settle(add(pod, name, 1))
  const records = Array.from({ length: messages }, (_, n) =>
    pod.fleet.message('acme', [n, 'x'.repeat(50_000)], { afterMs }),
  )
  if (messages > 0) await clock.settle((await sender()).send(records))
  await clock.settle(pod.client.close())
  return (await exported()).text
}

/** Calls `act` halfway through the second reading, in which the import writes. */
function halfway(text: string, act: () => Promise<unknown>): BackupText {
  let readings = 0
  return async function* () {
    readings += 1
    yield text.slice(0, text.length / 2)
    if (readings === 2) await pause(100).then(act)
    yield text.slice(text.length / 2)
  }
}

const interrupted = (text: string): Promise<unknown> =>
  failure(importing(halfway(text, () => Promise.reject(new Error('Interrupted')))))

test('names the line of each cut and each change, and writes nothing', async () => {
  const text = await backup()
  const lines = text.split('\n').slice(0, -1)
  const lineAt = (at: number): number => text.slice(0, at).split('\n').length
  const damaged: (readonly [text: string, line: number])[] = [
    ...lines.map((_, at) => [lines.toSpliced(at, 1).join('\n'), at + 1] as const),
    ...lines.map((line, at) => [lines.toSpliced(at, 0, line).join('\n'), at + 2] as const),
    [text + text, lines.length + 1],
  ]
  for (let at = 0; at < text.length - 1; at += 7) {
    if (text[at] === '\n') continue
    damaged.push([text.slice(0, at), lineAt(at)], [`${text.slice(0, at)}~${text.slice(at + 1)}`, lineAt(at)])
  }
  for (const [changed, line] of damaged) {
    const message = expect.stringMatching(
      new RegExp(`^Line ${line} of the backup .*; use an intact file. This run has written nothing$`),
    )
    expect(await failure(importing(changed)), changed).toMatchObject({ code: 'CONFIG', message })
  }
  const later = await failure(importing(text.replace('"version":0', '"version":1')))
  expect(later).toMatchObject(refusal('CONFIG', 'Line 1 of the backup has version 1'))
  expect(later).toMatchObject({ message: expect.stringMatching(/upgrade mandate. This run has written nothing$/) })
  expectNoTopic()
  expect(await imported(inPieces(`${text}\n`.replaceAll('\n', '\r\n'), 1))).toMatchObject({ entities: 2 })
})

test('changes the placement, unless the target could not hold the messages or the names', async () => {
  expect(await imported(await backup(), { placement: 'entity', partitions: 2 })).toMatchObject({ placement: 'entity' })
  expect(await balanceOf(await wallet(await joined('by-entity', ofCopy)))).toBe(101)
  const { text: byEntity } = await exported({}, 'copy')
  await imported(byEntity, { fleet: 'back', placement: 'partition' })
  expect(await balanceOf(await wallet(await member('back', { fleet: { name: 'back' }, partitions: 2 })))).toBe(101)

  const withMessage = await failure(importing(await backup({ messages: 1 }), { fleet: 'new', placement: 'entity' }))
  expect(withMessage).toMatchObject(refusal('CONFIG', 'use --placement partition'))
  await clock.settle(add(await member('long'), 'n'.repeat(241), 1))
  const withLongName = await failure(importing((await exported()).text, { fleet: 'wallets-2' }))
  expect(withLongName).toMatchObject(refusal('CONFIG', "an entity that the fleet 'wallets-2' cannot hold"))
  expect(withLongName).toMatchObject({
    message: expect.stringMatching(/a shorter name. This run has written nothing$/),
  })
})

test('refuses a target that has a live member, records or another count, and leaves it as it is', async () => {
  const text = await backup()
  const plain = new Fleet({ client: newClient({ memberId: 'plain' }), name: 'copy' })
  await clock.settle(plain.join())
  expect(await failure(importing(text))).toMatchObject(refusal('TOPIC', "the live member 'plain'"))
  expectNoTopic()
  await clock.settle(plain.leave())

  await clock.settle(newClient().prepareTopic({ durable: ['copy'] }))
  expect(await failure(importing(text))).toMatchObject(refusal('TOPIC', 'it is not empty'))
  expect(cluster.committed(copyTopic)).toHaveLength(1)
  cluster.deleteTopic(copyTopic)

  const configs = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }
  cluster.createTopic(copyTopic, { partitions: 3, configs })
  expect(await failure(importing(text, { partitions: 5 }))).toMatchObject(refusal('TOPIC', 'it has 3 partitions'))
  expect(cluster.committed(copyTopic)).toEqual([])
  expect(await imported(text)).toMatchObject({ partitions: 3 })
  const again = await failure(importing(text))
  expect(again).toMatchObject(refusal('TOPIC', 'imported into it completely'))
  expect(again).toMatchObject(refusal('TOPIC', 'To undo what they have changed since, name another fleet'))
})

test('nobody serves, adopts, lists or sends to an unfinished import, and only its own file finishes it', async () => {
  const text = await backup({ messages: 20 })
  await interrupted(text)
  const before = cluster.committed(copyTopic)
  expect(before.length).toBeGreaterThan(2)
  const { fleet, client } = partitionPod('early', ofCopy)
  const unfinished = refusal('TOPIC', 'holds an unfinished import')
  expect(await failure(fleet.join())).toMatchObject(unfinished)
  expect(await failure(fleet.stored().next())).toMatchObject(unfinished)
  expect(await failure(client.prepareTopic({ durable: ['copy'] }))).toMatchObject(unfinished)
  expect(await failure((await sender('late')).send(fleet.message('acme', 1)))).toMatchObject(unfinished)
  const other = await failure(importing((await exported()).text))
  expect(other).toMatchObject(refusal('TOPIC', 'an unfinished import of another backup'))
  expect(isDeepStrictEqual(cluster.committed(copyTopic), before)).toBe(true)

  await imported(text)
  cluster.clean(copyTopic, 0)
  expect(await balanceOf(await wallet(await member('next', ofCopy)))).toBe(101)
  expect(await clock.settle(fleet.messages('acme'))).toMatchObject({ total: 20 })
})

test.each([0, 1, 60_000])('a rerun keeps messages with a delay of %i ms single and in order', async (afterMs) => {
  const text = await backup({ messages: 20, afterMs })
  // The first run's timers are due later than they were, because its write is slow.
  const isOfCopy = ({ request }: { request: object }): boolean => Object(request).transactionalId === 'copy//import'
  const slow = cluster.rule({ api: 'AddPartitionsToTxn', when: isOfCopy, times: 99 }, { do: 'delay', ms: 500 })
  await interrupted(text)
  expect(slow.treated).not.toEqual([])
  slow.remove()
  await imported(text)
  const { messages } = await clock.settle(partitionPod('reader', ofCopy).fleet.messages('acme'))
  expect(messages.map(({ body }) => Object(body)[0])).toEqual([...Array(20).keys()])
  expect(messages.every(({ sentAt, dueAt }) => dueAt > sentAt === afterMs > 0)).toBe(true)
})

test('of two imports at once, one fills the fleet and the other is refused', async () => {
  const text = await backup({ messages: 20, afterMs: 60_000 })
  const both = await clock.settle(Promise.allSettled([importing(text), importing(text)]))
  expect(both.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected'])
  expect(cluster.committed(copyTopic).filter(({ key }) => String(key).startsWith('/m/'))).toHaveLength(20)
})

test('a second import gives up at its timeout', async () => {
  const text = await backup()
  const second = async (): Promise<void> => expect(await importing(text, { timeoutMs: 30_000 })).toBeUndefined()
  expect(await imported(halfway(text, second))).toMatchObject({ entities: 2 })
})

test('fails if a member that had found the topic empty stores its layout meanwhile', async () => {
  const layout = { key: Buffer.from('/partitions'), value: Buffer.from('{"version":0,"partitions":4}') }
  const records = [{ ...layout, headers: [], timestamp: 0n }]
  const text = halfway(await backup(), async () => cluster.append(copyTopic, 0, { records }))
  expect(await failure(importing(text))).toMatchObject(refusal('TOPIC', 'another process has set it up'))
  expect(await failure(joined('late', { ...ofCopy, partitions: 4 }))).toMatchObject(refusal('TOPIC', 'unfinished'))
})

test('copies a state of 1,000,000 bytes with its ids', async () => {
  const pod = await member('first')
  const entity = await wallet(pod)
  const more = 'x'.repeat(1_000_000 - '{"balance":100,"more":""}'.length)
  await clock.settle(entity.update((state) => void Object.assign(state, { more }), { id: 'big' }))
  await imported(inPieces((await exported()).text, 65_536))
  const copy = await wallet(await member('next', ofCopy))
  expect(await clock.settle(copy.update((state) => state.more === more))).toBe(true)
})
