/** State that a function leaves unchanged keeps its stored bytes, whoever encoded them. */
import { describe, expect, test } from 'vitest'
import type { EntityTurn, StateCodec } from '../../../src/fleet/index.js'
import { avroRecord } from '../../schema-registry/orders.js'
import { StubRegistry } from '../../schema-registry/stub.js'
import { clock, cluster, useCluster, values, withOrders } from '../../support/memory.js'
import { debit, joined, outcomes, overwrite, type Pod, stateTopic, stored, type Wallet, wallet } from './wallets.js'

useCluster(withOrders)

const read = ({ balance }: Wallet): number => balance
const readAndSend = (state: Wallet, turn: EntityTurn): number => debit(0)(state, turn)

/** Reads in each way, singly and in one write. Returns the different values that the topic has had for the entity. */
async function valuesAfterReads(member: Pod, balance: number): Promise<ReadonlySet<string | undefined>> {
  const acme = await wallet(member)
  const calls = (round: number) => [
    () => acme.update(read),
    () => acme.update(readAndSend),
    () => acme.update(read, { id: `read ${round}` }),
    () => acme.update(async (state) => read(state)),
  ]
  for (const call of calls(0)) expect(await outcomes([call()])).toEqual([balance])
  expect(await outcomes(calls(1).map((call) => call()))).toEqual(calls(1).map(() => balance))
  await clock.advance(50)
  expect(values()).toEqual(['0', '0'])
  const records = cluster.committed(stateTopic).filter(({ key }) => String(key) === 'acme')
  expect(records).toHaveLength(3)
  return new Set(records.map(({ value }) => value?.toString('hex')))
}

/** As a codec that encrypts: no two encodings are the same. */
function salted(codec: StateCodec<Wallet>): StateCodec<Wallet> {
  let salt = 0
  return {
    encode: (state) => Buffer.concat([Buffer.of(salt++), Buffer.from(codec.encode(state))]),
    decode: (bytes) => codec.decode(bytes.subarray(1)),
  }
}

test.each([
  ['Avro', (codec: StateCodec<Wallet>) => codec],
  ['salted Avro', salted],
])("%s: an old member's reads keep the field of a new version", async (_, wrap) => {
  const stub = await StubRegistry.start()
  const registry = stub.client()
  const fields = { balance: 'int', cards: { type: 'array', items: avroRecord('Card', { number: 'bytes' }) } }
  stub.register('wallets', avroRecord('Wallet', fields))
  const old = await registry.codec<Wallet>('wallets')
  stub.register('wallets', avroRecord('Wallet', fields, { name: 'more', type: 'string', default: '' }))
  const young = await stub.client().codec<Wallet>('wallets')
  const initial = () => ({ balance: 100, cards: [{ number: Buffer.of(1) }], more: '' })
  // The test's clock does not wait for the registry.
  await old.decode(young.encode(initial()))

  const a = await joined('a', { codec: wrap(young), initial })
  await clock.settle((await wallet(a)).update((state) => void Object.assign(state, { more: 'kept' })))
  await clock.settle(a.client.close())
  const b = await joined('b', { codec: wrap(old), initial })
  expect((await valuesAfterReads(b, 100)).size).toBe(1)
  expect((await stored()).get('acme')).toContain('kept')
  expect(await outcomes([(await wallet(b)).update(debit(1))])).toEqual([99])
  expect((await stored()).get('acme')).not.toContain('kept')
})

test.each([
  '{ "balance": 7 }\n',
  '{"balance":7.0,"more":12345678901234567890}',
  '{"balance":7,"more":"\\u00fc","1":0}',
  '{"balance":7,"more":1e999}',
])('JSON of another writer stays %j', async (text) => {
  const a = await joined('a')
  await overwrite('acme', text)
  expect(await valuesAfterReads(a, 7)).toEqual(new Set([Buffer.from(text).toString('hex')]))
})

test.each([
  ['a long text', 'x'.repeat(20_000)],
  ['many short values', Array.from({ length: 10_000 }, () => 0)],
])('large JSON of another writer, with %s, stays until it is changed', async (_, more) => {
  const a = await joined('a')
  const text = JSON.stringify({ balance: 7, more }, null, 1)
  await overwrite('acme', text)
  expect(await valuesAfterReads(a, 7)).toEqual(new Set([Buffer.from(text).toString('hex')]))
  await clock.settle(a.client.close())
  expect(await outcomes([(await wallet(await joined('b'))).update(debit(1))])).toEqual([6])
  expect((await stored()).get('acme')).toBe(JSON.stringify({ balance: 6, more }))
})

describe('a class with private fields', () => {
  class Hidden {
    #balance: number
    constructor(balance: number) {
      this.#balance = balance
    }
    get balance(): number {
      return this.#balance
    }
    set balance(balance: number) {
      this.#balance = balance
    }
  }
  const codec: StateCodec<Wallet> = {
    encode: ({ balance }) => String(balance),
    decode: (bytes) => new Hidden(Number.parseInt(String(bytes), 10)),
  }

  test('keeps its bytes', async () => {
    const a = await joined('a', { codec })
    await overwrite('acme', '7 and more')
    expect((await valuesAfterReads(a, 7)).size).toBe(1)
  })

  test.each([codec, salted(codec)])('loses no change', async (one) => {
    const acme = await wallet(await joined('a', { codec: one }))
    expect(await outcomes([acme.update(debit(1)), acme.update(debit(1))])).toEqual([99, 98])
  })
})

const fresh = () => ({
  balance: 0,
  map: new Map(Object.entries({ a: 1, b: 2 })),
  set: new Set([1]),
  date: new Date(0),
  bytes: Buffer.of(1),
  lists: [[1], []] as number[][],
})

test.each<(state: ReturnType<typeof fresh>) => unknown>([
  ({ map }) => map.delete('a') && map.set('a', 1),
  ({ set }) => set.add(2),
  ({ date }) => date.setTime(1),
  ({ bytes }) => bytes.fill(2),
  ({ lists }) => lists.reverse(),
  ({ lists }) => Object.assign(lists, { name: 1 }),
  (state) => Object.assign(state, { balance: -0 }),
  (state) => Object.defineProperty(state, 'hidden', { value: 1 }),
])('with a codec, %s is a change', async (change) => {
  const acme = await wallet(await joined('a', { codec: salted({ encode: () => '', decode: fresh }) }))
  await clock.settle(acme.update(read))
  expect((await stored()).size).toBe(0)
  await clock.settle(acme.update((state) => void change(state as ReturnType<typeof fresh>)))
  expect((await stored()).size).toBe(1)
})

test('with a codec, a state that contains itself can be read and changed', async () => {
  const linked = (balance: number): Wallet => {
    const state = { balance, cards: [] as object[] }
    state.cards.push({ wallet: state })
    return state
  }
  const codec: StateCodec<Wallet> = {
    encode: ({ balance }) => String(balance),
    decode: (bytes) => linked(Number(bytes)),
  }
  const acme = await wallet(await joined('a', { codec }))
  expect(await outcomes([acme.update(debit(1)), acme.update(read)])).toEqual([99, 99])
  expect((await stored()).get('acme')).toBe('99')
})
