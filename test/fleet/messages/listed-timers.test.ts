/** Listing and discarding named timers, from a process that is no member. */
import { expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { type EntityTurn, Fleet } from '../../../src/fleet/index.js'
import { earliestMessages } from '../../../src/fleet/observe/stored-messages.js'
import { parseFleetName } from '../../../src/format/fleet/names.js'
import { clock, newClient, useCluster, withOrders } from '../../support/memory.js'
import { overwrite, type Pod, stored, wallet } from '../durable/wallets.js'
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

test('a record of timers that cannot be decoded is listed without a body', async () => {
  const a = await receiving('a')
  await inTurn(a, name, (turn) => turn.setTimer('bill', 1, { afterMs: 60_000 }))
  await clock.settle(a.client.close())
  await overwrite(`/t/${name}`, '{', 1)
  expect((await listOf()).messages).toMatchObject([{ id: 'unknown', body: undefined }])
})
