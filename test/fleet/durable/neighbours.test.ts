/** Updates share queues and timers. None of them gets the async context or the error of another. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { expect, test } from 'vitest'
import type { DurableEntity, EntityTurn } from '../../../src/fleet/index.js'
import { clock, useCluster, withOrders } from '../../support/memory.js'
import { debit, joined, outcomes, type PodOptions, type Wallet, wallet } from './wallets.js'

useCluster(withOrders)

const request = new AsyncLocalStorage<string>()

async function loaded(count: number, options: PodOptions): Promise<readonly DurableEntity<Wallet>[]> {
  const { fleet } = await joined('a', { initial: (name) => ({ balance: 0, more: name }), ...options })
  const entities = await clock.settle(Promise.all(Array.from({ length: count }, (_, at) => fleet.open(`w${at}`))))
  await outcomes(entities.map((entity) => entity.update(() => undefined)))
  return entities
}

test('the codec of an update that had to wait for other entities runs in the context of its own caller', async () => {
  const seen = new Map<unknown, unknown>()
  const encode = (state: Wallet): Buffer => {
    seen.set(state.more, request.getStore())
    return Buffer.from(JSON.stringify(state))
  }
  const entities = await loaded(40, { codec: { encode, decode: (bytes) => JSON.parse(String(Buffer.from(bytes))) } })
  await outcomes(entities.map((one) => request.run(one.name, () => one.update(async (state) => ++state.balance))))
  expect(seen).toEqual(new Map(entities.map(({ name }) => [name, name])))
})

test('functions that time out together are each aborted in the context of their own caller', async () => {
  const seen: unknown[] = []
  const hang = (_: Wallet, { signal }: EntityTurn): Promise<never> =>
    new Promise(() => signal.addEventListener('abort', () => seen.push(request.getStore())))
  const entities = await loaded(2, { timeoutMs: 1_000 })
  await outcomes(entities.map((one) => request.run(one.name, () => one.update(hang))))
  expect(seen).toEqual(['w0', 'w1'])
})

test('a result whose properties cannot be read fails only its own update', async () => {
  const acme = await wallet(await joined('a'))
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  const calls = [acme.update(async () => 'first'), acme.update(() => proxy), acme.update(debit(1))]
  expect(await outcomes(calls)).toEqual(['first', expect.stringContaining('revoked'), 99])
})
