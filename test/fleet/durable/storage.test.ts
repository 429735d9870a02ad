/** Loading state, deleting it, and refusing a topic that would look empty. */
import { describe, expect, test } from 'vitest'
import { Fleet, type StateCodec } from '../../../src/fleet/index.js'
import { fakeEntity } from '../../../src/testing/index.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { clock, cluster, failure, useCluster, withOrders } from '../../support/memory.js'
import {
  balanceAfter,
  balanceOf,
  debit,
  joined,
  outcomes,
  overwrite,
  partitionOf,
  pod,
  stateTopic,
  stored,
  type Wallet,
  wallet,
} from './wallets.js'

useCluster({ ...withOrders, brokers: 3 })

const compacted = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }
const commitsOf =
  (member: string) =>
  ({ request }: ArrivedRequest): boolean =>
    request.api === 'EndTxn' && request.transactionalId === `wallets/${member}`
const asksForEnd = ({ request }: ArrivedRequest): boolean =>
  request.api === 'ListOffsets' && request.topics.some(({ topic }) => topic === stateTopic)

describe('a load', () => {
  test('finds each of many entities, after all pods and the fleet topic are gone', async () => {
    const a = await joined('a')
    const names = Array.from({ length: 400 }, (_, index) => `kontö ${index}`)
    const set = async (name: string, balance: number): Promise<unknown> =>
      await (await a.fleet.open(name)).update((state) => Object.assign(state, { balance }))
    await clock.settle(Promise.all(names.map(set)))
    await clock.settle(a.client.close())
    cluster.deleteTopic('__coordination_fleet')
    await clock.advance(30 * 86_400_000)
    const b = await joined('b')
    const read = async (name: string): Promise<number> =>
      await (await b.fleet.open(name)).update(({ balance }) => balance)
    expect(await outcomes(names.toReversed().map(read))).toEqual(names.map((_, index) => index).reverse())
  })

  test("waits for a dead pod's open transaction only if that holds the same entity", async () => {
    const link = cluster.link()
    const [a, b] = [await joined('a', { client: { kafka: link } }), await joined('b')]
    const acme = await wallet(a)
    await clock.settle(acme.update(debit(1)))
    const commit = cluster.rule({ when: commitsOf('a') }, { do: 'drop' })
    acme.update(debit(50)).catch(() => undefined)
    await clock.settle(commit.hit())
    link.cut()
    const neighbour = ['b', 'c', 'd', 'e', 'f'].find((name) => partitionOf(name) === partitionOf('acme'))
    const before = clock.monotonicNow()
    expect(await outcomes([(await wallet(b, neighbour)).update(debit(5))])).toEqual([95])
    expect(clock.monotonicNow() - before).toBeLessThan(500)
    await clock.advance(45_000)
    expect(await balanceOf(await wallet(b))).toBe(99)
  })

  test('is not repeated by an owner that lost its lease and was not evicted', async () => {
    const link = cluster.link()
    const a = await joined('a', { client: { kafka: link } })
    const acme = await wallet(a)
    await clock.settle(acme.update(debit(1), { id: 'x' }))
    link.cut()
    expect(await outcomes([acme.update(debit(10))])).toEqual(['TRANSACTION_ABORTED'])
    await clock.advanceUntil(() => acme.signal.aborted, 60_000)
    link.heal()
    await clock.advanceUntil(() => a.fleet.health().isReady, 60_000)
    const loads = cluster.rule({ when: asksForEnd }, { do: 'delay', ms: 1 })
    const again = await wallet(a)
    expect(await outcomes([again.update(debit(5), { id: 'x' }), again.update(debit(2))])).toEqual([99, 97])
    expect(loads.treated).toEqual([])
  })

  test('sees what was written while a member without `durable` owned the entity', async () => {
    const a = await joined('a')
    await clock.settle((await wallet(a)).update(debit(1)))
    await clock.settle(a.client.close())
    const old = pod('old')
    const plain = new Fleet({ client: old.client, name: 'wallets' })
    await clock.settle(plain.join())
    await clock.settle(plain.open('acme'))
    await clock.settle(plain.forget('acme'))
    expect(await balanceAfter(old)).toBe(99)
  })

  test.each(['{"balance":', '5', 'null', Buffer.from([0x22, 0xff, 0x22])])(
    'fails by name for %s, until that is repaired',
    async (value) => {
      const a = await joined('a')
      await overwrite('acme', value)
      const acme = await wallet(a)
      const message = expect.stringContaining("state of 'acme' of 'wallets' cannot be decoded")
      expect(await failure(acme.update(debit(1)))).toMatchObject({ code: 'SCHEMA', entity: 'acme', message })
      expect(await balanceOf(await wallet(a, 'other'))).toBe(100)
      await overwrite('acme', '{ "balance": 7 }')
      expect(await balanceOf(acme)).toBe(7)
    },
  )

  test('scans for id records that lie between versions of a large state', async () => {
    const options = { initial: () => ({ balance: 0, more: 'x'.repeat(10_000) }) }
    const a = await joined('a', options)
    const acme = await wallet(a)
    for (let id = 0; id < 200; id++) await clock.settle(acme.update(() => 'y'.repeat(600), { id: String(id) }))
    await clock.settle(a.client.close())
    const later = await wallet(await joined('b', options))
    const isOfState = ({ request }: ArrivedRequest): boolean =>
      request.api === 'Fetch' && request.topics.some(({ topic }) => topic === stateTopic)
    const fetches = cluster.rule({ when: isOfState, times: 1_000 }, { do: 'delay', ms: 1 })
    expect(await outcomes([later.update(debit(1), { id: '100' })])).toEqual(['y'.repeat(600)])
    expect(fetches.treated.length).toBeLessThan(25)
  })

  test('fails by name if an id record is missing', async () => {
    const a = await joined('a')
    await clock.settle((await wallet(a)).update(() => 'x'.repeat(600), { id: 'x' }))
    await overwrite('/ids/0/acme', null, partitionOf('acme'))
    await expect(balanceAfter(a)).rejects.toThrow(/list of ids of 'acme'/)
  })

  test('gives up by name while its partition is away', async () => {
    const a = await joined('a', { timeoutMs: 5_000 })
    const acme = await wallet(a)
    const away = cluster.rule({ when: asksForEnd, times: 1_000 }, { do: 'answer', errorCode: 6 })
    const message = expect.stringContaining("state of 'acme' of 'wallets' was not loaded")
    expect(await failure(acme.update(debit(1)))).toMatchObject({ code: 'TRANSPORT', retriable: true, message })
    away.remove()
    expect(await balanceOf(acme)).toBe(100)
  })

  test.each([false, true])('uses a codec (async: %s), whose bytes are the value', async (isAsync) => {
    const decode = (bytes: Buffer): Wallet => ({ balance: bytes.readInt32BE() })
    const codec: StateCodec<Wallet> = {
      encode: ({ balance }) => Buffer.from([0, 0, 0, balance]),
      decode: isAsync ? async (bytes) => decode(bytes) : decode,
    }
    const a = await joined('a', { codec })
    const [acme, bad] = [await wallet(a), await wallet(a, 'bad')]
    await overwrite('bad', 'x')
    expect(await outcomes([acme.update(debit(1)), acme.update(debit(34)), bad.update(debit(1))])).toEqual([
      99,
      65,
      'SCHEMA',
    ])
    expect((await stored()).get('acme')).toBe('\0\0\0A')
    expect(await balanceAfter(a, { codec })).toBe(65)
  })
})

describe('forget', () => {
  test('deletes the state and the ids of an entity that has no row', async () => {
    const a = await joined('a', { fleet: { idleMs: 10 } })
    const acme = await wallet(a)
    await clock.settle(acme.update((state) => String(--state.balance).repeat(300), { id: 'x' }))
    await acme.close()
    await clock.advance(1_000)
    await clock.settle(a.fleet.forget('acme'))
    expect(await stored()).toEqual(new Map())
    expect(await outcomes([(await wallet(a)).update(debit(5), { id: 'x' })])).toEqual([95])
  })

  test("resolves if another member's claim is read together with the deletion", async () => {
    const link = cluster.link()
    const [a, b] = [await joined('a', { client: { kafka: link } }), await joined('b')]
    await clock.settle((await wallet(a)).update(debit(1)))
    // The first commit erases the state, and the second one deletes the row.
    const deletion = cluster.rule({ when: commitsOf('a'), skip: 1 }, { do: 'delay', ms: 1 })
    const forgotten = a.fleet.forget('acme').catch((error: unknown) => error)
    await clock.settle(deletion.hit())
    link.silence()
    await clock.advance(100)
    const acme = await wallet(b)
    expect(await outcomes([acme.update(debit(5))])).toEqual([95])
    link.heal()
    expect(await clock.settle(forgotten)).toBeUndefined()
    expect(await balanceOf(acme)).toBe(95)
  })

  test('deletes state that cannot be decoded', async () => {
    const a = await joined('a')
    await overwrite('acme', 'no JSON')
    await clock.settle(a.fleet.forget('acme'))
    expect(await balanceOf(await wallet(a))).toBe(100)
  })

  test('rejects if the tombstone is refused, and the state stays', async () => {
    const a = await joined('a')
    await clock.settle((await wallet(a)).update(debit(1)))
    const isOfState = ({ request }: ArrivedRequest): boolean =>
      request.api === 'Produce' && request.topics.some(({ topic }) => topic === stateTopic)
    const refusal = cluster.rule({ when: isOfState, times: 10 }, { do: 'answer', errorCode: 87 })
    expect(await failure(a.fleet.forget('acme'))).toMatchObject({ code: 'REFUSED' })
    refusal.remove()
    expect(await balanceAfter(a)).toBe(99)
  })
})

describe('join refuses a topic in which state could look empty', () => {
  test.each(['delete', 'compact,delete'])('cleanup.policy %s', async (policy) => {
    cluster.createTopic(stateTopic, { partitions: 2, configs: { ...compacted, 'cleanup.policy': policy } })
    expect(await failure(pod('a').fleet.join())).toMatchObject({ code: 'TOPIC', setting: 'cleanup.policy' })
  })

  test('settings that may not be read', async () => {
    cluster.rule({ api: 'DescribeConfigs', times: 100 }, { do: 'answer', errorCode: 29 })
    expect(await failure(pod('a').fleet.join())).toMatchObject({ code: 'UNAUTHORIZED', operation: 'DescribeConfigs' })
  })

  test('records without a stored partition count', async () => {
    cluster.createTopic(stateTopic, { partitions: 2, configs: compacted })
    await overwrite('acme', '{}', 1)
    expect(await failure(pod('a').fleet.join())).toMatchObject({ code: 'TOPIC', setting: '/partitions' })
  })

  test('more partitions than the state was written to, unless the option names the old count', async () => {
    cluster.createTopic(stateTopic, { partitions: 7, configs: compacted })
    await overwrite('/partitions', '{"version":0,"partitions":2}', 0)
    await overwrite('acme', '{"balance":3}')
    const error = await failure(pod('a', { partitions: undefined }).fleet.join())
    expect(error).toMatchObject({ code: 'TOPIC', message: expect.stringContaining('set the option partitions to 2') })
    expect(await balanceOf(await wallet(await joined('b', { partitions: 2 })))).toBe(3)
  })

  test('and a running member stops at a topic that was made again', async () => {
    const a = await joined('a')
    const acme = await wallet(a)
    await clock.settle(acme.update(debit(1)))
    cluster.deleteTopic(stateTopic)
    cluster.createTopic(stateTopic, { partitions: 2, configs: compacted })
    await clock.advance(15_000)
    const fresh = await wallet(a, 'new')
    expect(await outcomes([acme.update(debit(1)), fresh.update(debit(1))])).toEqual(['TOPIC', 'TOPIC'])
    expect(a.fleet.health().problem).toMatch(/state topic/)
  })
})

test('a fake entity has the real `update`', async () => {
  const acme = fakeEntity({ name: 'acme', durable: { initial: (): Wallet => ({ balance: 10 }) } })
  expect(await Promise.all([acme.update(debit(3), { id: 'x' }), acme.update(debit(3), { id: 'x' })])).toEqual([7, 7])
  await expect(acme.update(debit(8))).rejects.toThrow('Not enough money')
  expect(acme.committed.map(({ topic, value }) => `${topic} ${value}`)).toEqual(['orders 3'])
  const lost = acme.update(debit(1))
  acme.lose()
  await expect(lost).rejects.toMatchObject({ code: 'LEASE_EXPIRED' })
})
