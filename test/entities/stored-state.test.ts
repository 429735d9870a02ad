/** Definitions over state that has a codec, or that a fleet with `receive` has stored. */
import { expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { clock, cluster } from '../support/memory.js'
import { connected, defineAccount, idMs, processOf, served, stateTopic, useAccounts, type Wallet } from './accounts.js'

useAccounts()

test('calls, reads and forgetting work with an asynchronous codec that never gives the same bytes', async () => {
  let nonce = 0
  const codec = {
    encode: ({ balance }: Wallet) => Uint8Array.of(0xff, ++nonce, balance),
    decode: async (bytes: Uint8Array) => ({ balance: bytes[2] }),
  }
  const [Coded, first, accounts] = [defineAccount({ codec }), processOf('a'), connected()]
  await served(first, {}, Coded)
  await clock.settle(accounts.get('carol').deposit(5))
  expect(await clock.settle(accounts.get('carol').balance())).toBe(5)
  await clock.settle(accounts.forget('carol'))
  await clock.settle(first.client.close())
  await served(processOf('b'), {}, Coded)
  expect(await clock.settle(accounts.get('carol').balance())).toBe(0)
  await clock.advance(idMs + 10_000)
  expect(cluster.committed(stateTopic).findLast(({ key }) => String(key) === 'carol')?.value).toBeNull()
})

test('a definition takes over the state, the ids and the timers of a fleet with receive', async () => {
  const receive = (state: Wallet, amount: number): number => (state.balance += amount)
  const { client } = processOf('older')
  const durable = { initial: (): Wallet => ({ balance: 0 }), partitions: 2, idMs, receive }
  const older = new Fleet({ client, name: 'accounts', address: 'http://127.0.0.1:1', durable })
  await clock.settle(older.join())
  const handle = await clock.settle(older.open('carol'))
  await clock.settle(handle.update((_, turn) => turn.setTimer('gift', 10, { afterMs: 30_000 })))
  await clock.settle(handle.update((state) => receive(state, 5), { id: 'x' }))
  await clock.settle(handle.close())
  const carol = connected().get('carol')
  const repeated = carol.deposit(5, { id: 'x' })
  await clock.advance(1_000)
  await served(processOf('newer'), {}, defineAccount({ receive }))
  await clock.settle(client.close())
  expect(await clock.settle(repeated)).toBe(5)
  await clock.advance(31_000)
  expect(await clock.settle(carol.balance())).toBe(15)
})

test('with down, a forgotten entity is erased, unless an update has stored the same bytes in another shape', async () => {
  const up = ({ balance }: Wallet) => ({ balance: balance * 10 })
  const down = ({ balance }: Wallet) => ({ balance: Math.floor(balance / 10) })
  const definition = defineAccount({ initial: () => ({ balance: 10 }), migrations: [{ up, down }] })
  const accounts = await served(processOf('a'), {}, definition)
  for (const name of ['gone', 'used']) {
    expect(await clock.settle(accounts.get(name).deposit(10))).toBe(20)
    await clock.settle(accounts.forget(name))
    expect(await clock.settle(accounts.get(name).balance())).toBe(10)
  }
  const used = await clock.settle(accounts.fleet.open('used'))
  await clock.settle(used.update((state) => (state.balance = 1)).then(() => used.close()))
  await clock.advance(idMs + 10_000)
  expect(cluster.committed(stateTopic).findLast(({ key }) => String(key) === 'gone')?.value).toBeNull()
  expect(await clock.settle(accounts.get('used').balance())).toBe(1)
})
