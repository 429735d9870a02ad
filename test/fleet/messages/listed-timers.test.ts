/** Listing and discarding named timers, from a process that is no member. */
import { expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { type EntityTurn, Fleet } from '../../../src/fleet/index.js'
import { earliestMessages } from '../../../src/fleet/observe/stored-messages.js'
import { parseFleetName } from '../../../src/format/fleet/names.js'
import { clock, newClient, useCluster, withOrders } from '../../support/memory.js'
import { overwrite, type Pod, type PodOptions, stored, wallet } from '../durable/wallets.js'
import { namesIn } from '../partitions/pods.js'
import { receiving } from './inboxes.js'

useCluster(withOrders)

const [name = '', neighbour = ''] = namesIn(1, 2)
const outsider = (): Fleet => new Fleet({ client: newClient(), name: 'wallets' })
const listOf = () => clock.settle(outsider().messages(name))
const listAll = () => clock.settle(earliestMessages(internalsOf(newClient()), parseFleetName('wallets'), undefined, {}))

async function inTurn(pod: Pod, entity: string, act: (turn: EntityTurn) => void): Promise<void> {
  const handle = await wallet(pod, entity)
  await clock.settle(handle.update((_, turn) => act(turn)))
  await handle.close()
}

test('named timers are listed among the messages by their times, and void ones are not', async () => {
  const a = await receiving('a')
  const at = Math.ceil(clock.wallNow()) + 90_000
  await inTurn(a, name, (turn) => {
    turn.setTimer('bill', { sum: 5 }, { at })
    turn.setTimer('remind', null, { afterMs: 30_000 })
    turn.send(a.fleet.message(name, 'plain', { afterMs: 60_000 }))
  })
  await inTurn(a, neighbour, (turn) => turn.setTimer('other', 1, { afterMs: 70_000 }))
  const { messages } = await listOf()
  expect(messages).toMatchObject([
    { name: 'remind', body: null },
    { body: 'plain' },
    { name: 'bill', body: { sum: 5 }, dueAt: at },
  ])
  expect(messages[1]).not.toHaveProperty('name')
  expect(await listAll()).toMatchObject({ total: 4, messages: [{ name: 'remind' }, { name: 'other' }] })
  await overwrite(name, null)
  expect(await listOf()).toMatchObject({ total: 1, messages: [{ body: 'plain' }] })
  expect(await listAll()).toMatchObject({ total: 2 })
})

test('a stuck named timer shows attempts that lie before its record, and can be discarded', async () => {
  const a = await receiving('a', {
    receive: () => {
      throw new Error('Broken')
    },
  })
  await inTurn(a, name, (turn) => turn.setTimer('bill', 1, { afterMs: 10 }))
  await clock.advance(3_000)
  await clock.settle(a.client.close())
  await overwrite(`/t/${name}`, (await stored()).get(`/t/${name}`) ?? '', 1)
  const [stuck] = (await listOf()).messages
  expect(stuck).toMatchObject({ name: 'bill', attempts: expect.any(Number), error: 'Broken' })
  await clock.settle(outsider().discard(name, stuck?.id ?? ''))
  expect((await listOf()).messages).toMatchObject([{ isDiscardRequested: true }])
  await receiving('b', { receive: () => expect.unreachable() })
  await clock.advance(3_000)
  expect(await listOf()).toEqual({ total: 0, messages: [] })
  expect([...(await stored()).keys()].filter((key) => /^\/[ad]\//.test(key))).toEqual([])
})

test('a record of timers that cannot be decoded is listed without a body, and can be discarded', async () => {
  const a = await receiving('a')
  await inTurn(a, name, (turn) => turn.setTimer('bill', 1, { afterMs: 60_000 }))
  await clock.settle(a.client.close())
  await overwrite(`/t/${name}`, '{', 1)
  expect((await listOf()).messages).toMatchObject([{ id: 'unknown', body: undefined }])
  const b = await receiving('b')
  await clock.settle(outsider().discard(name, 'unknown'))
  await clock.advance(3_000)
  expect(await listOf()).toEqual({ total: 0, messages: [] })
  await inTurn(b, name, (turn) => expect(turn.timer('bill')).toBeUndefined())
})

test.each<[string, { before?: object; after?: PodOptions; value?: string }]>([
  ['state cannot be decoded', { value: '{' }],
  ['state has a newer shape', { before: { migrations: [(old: object) => old] } }],
  ['start fails', { after: { fleet: { start: () => Promise.reject(new Error('Broken')) } } }],
])('due and later timers of an entity whose %s can be discarded', async (_, { before, after, value }) => {
  const a = await receiving('a', before)
  await inTurn(a, name, (turn) => {
    turn.setTimer('due', 1, { afterMs: 5_000 })
    turn.setTimer('later', 2, { afterMs: 600_000 })
    turn.setTimer('kept', 3, { afterMs: 700_000 })
  })
  await clock.settle(a.client.close())
  if (value !== undefined) await overwrite(name, value, 1)
  const state = (await stored()).get(name)
  await receiving('b', after)
  await clock.advance(8_000)
  const { messages } = await listOf()
  expect(messages).toHaveLength(3)
  for (const { id } of messages.slice(0, 2)) await clock.settle(outsider().discard(name, id))
  await clock.advance(5_000)
  expect((await listOf()).messages).toMatchObject([{ name: 'kept', body: 3 }])
  const left = await stored()
  expect([left.get(name), [...left.keys()].filter((key) => /^\/[ad]\//.test(key))]).toEqual([state, []])
})
