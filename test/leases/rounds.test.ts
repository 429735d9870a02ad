/** A round writes leases in all partitions of the fleet topic at once. */
import { expect, test } from 'vitest'
import { rolePartition } from '../../src/format/partition.js'
import type { LeaseStore } from '../../src/leases/index.js'
import type { ArrivedRequest } from '../../src/testing/index.js'
import { loseMarkers } from '../support/lost-markers.js'
import { clock, cluster, pause } from '../support/memory.js'
import { onRunningClock, startStore } from './stores.js'

const topic = '__coordination_fleet'
const ttl = 60_000
const names = Array.from({ length: 200 }, (_, index) => `g${index}`)
/** The group at each index lies in that partition. */
const groups = Array.from({ length: 16 }, (_, at) => names.find((name) => rolePartition(name, 16) === at) ?? '')

const acquireAll = (store: LeaseStore, owner: string, order = groups) =>
  Promise.all(order.map((group) => store.acquire(group, 0, owner, ttl)))
const renewals = (store: LeaseStore, owner: string) => groups.map((group) => store.renew(group, [0], owner, ttl))

const partitionsOf = (request: ArrivedRequest['request']): readonly number[] =>
  request.api === 'Produce' ? request.topics.flatMap(({ partitions }) => partitions.map((one) => one.partition)) : []

/** The first transaction begins as soon as one partition is read, and the second takes all that were slower. */
async function expectFewTransactions(round: () => Promise<unknown>): Promise<void> {
  const rule = cluster.rule({ api: 'EndTxn', times: 99 }, { do: 'delay', ms: 5 })
  await round()
  rule.remove()
  expect(rule.treated.length).toBeOneOf([1, 2])
}

test(
  'each round takes at most two transactions',
  onRunningClock(async () => {
    const { store } = startStore('a')
    await expectFewTransactions(() => acquireAll(store, 'a'))
    await expectFewTransactions(async () => expect((await Promise.all(renewals(store, 'a'))).flat()).toHaveLength(16))
    await expectFewTransactions(() => store.close())
    const other = startStore('b').store
    expect((await Promise.all(groups.map((group) => other.owners(group)))).flat()).toEqual([])
  }),
)

test(
  'so does the padding that tells a new process the age of quiet partitions',
  onRunningClock(async () => {
    await acquireAll(startStore('a').store, 'a')
    await pause(ttl + 1_000)
    const { store } = startStore('b')
    const owners = () => Promise.all(groups.map((group) => store.owners(group)))
    await expectFewTransactions(async () => expect((await owners()).flat()).toEqual([]))
  }),
)

test(
  'rivals get each lease once',
  onRunningClock(async () => {
    const rounds = ['a', 'b', 'c'].map(async (owner, index) => {
      const order = [...groups.slice(5 * index), ...groups.slice(0, 5 * index)]
      return await acquireAll(startStore(owner).store, owner, order)
    })
    const won = (await Promise.all(rounds)).flat().filter((lease) => lease !== undefined)
    const { store } = startStore('judge')
    const stored = (await Promise.all(groups.map((group) => store.owners(group)))).flat()
    expect(won).toHaveLength(16)
    expect(won).toEqual(expect.arrayContaining(stored.map((lease) => expect.objectContaining(lease))))
    expect(stored).toHaveLength(16)
  }),
)

test(
  'a partition that takes no writes gets transactions of its own, and later joins the others again',
  onRunningClock(async () => {
    const { store } = startStore('a')
    await acquireAll(store, 'a')
    const refusal = cluster.rule(
      { times: Number.POSITIVE_INFINITY, when: ({ request }) => partitionsOf(request).includes(7) },
      { do: 'answer', errorCode: 19 },
    )
    await Promise.allSettled(renewals(store, 'a'))
    const refusedBefore = refusal.treated.length
    const outcomes = await Promise.allSettled(renewals(store, 'a'))
    const refused = refusal.treated.slice(refusedBefore).flatMap(({ request }) => partitionsOf(request))
    expect(new Set(refused)).toEqual(new Set([7]))
    expect(outcomes.map(({ status }) => status)).toContain('fulfilled')
    refusal.remove()
    await Promise.all(renewals(store, 'a'))
    await expectFewTransactions(() => Promise.all(renewals(store, 'a')))
  }),
)

test(
  'a partition that takes no padding does not keep failing the reads of the others',
  onRunningClock(async () => {
    await acquireAll(startStore('a').store, 'a')
    await pause(ttl + 1_000)
    cluster.rule(
      { times: Number.POSITIVE_INFINITY, when: ({ request }) => partitionsOf(request).includes(7) },
      { do: 'answer', errorCode: 87 },
    )
    const { store } = startStore('b')
    const round = () => Promise.allSettled(groups.map((group) => store.owners(group)))
    await round()
    const outcomes = await round()
    expect(outcomes.map(({ status }) => status)).toEqual(groups.map((_, at) => (at === 7 ? 'rejected' : 'fulfilled')))
  }),
)

test(
  'a lost marker fails only the call of its partition',
  onRunningClock(async () => {
    const { store } = startStore('a')
    await acquireAll(store, 'a')
    loseMarkers(cluster, topic, 7)
    const outcomes = await Promise.allSettled(renewals(store, 'a'))
    expect(outcomes.map(({ status }) => status)).toEqual(groups.map((_, at) => (at === 7 ? 'rejected' : 'fulfilled')))
  }),
)

test(
  'one epoch bump frees all leases of a process that died in a round',
  onRunningClock(async () => {
    const [a, b] = [startStore('a'), startStore('b')]
    await Promise.all(groups.map((group) => a.store.owners(group)))
    await b.store.acquire('other', 0, 'b', ttl)
    const held = a.holdNext('EndTxn')
    acquireAll(a.store, 'a').catch(() => undefined)
    await held
    const bumps = cluster.rule({ api: 'InitProducerId', times: 99 }, { do: 'delay', ms: 0 })
    const start = clock.monotonicNow()
    expect(await acquireAll(b.store, 'b')).toMatchObject(Array(16).fill({ owner: 'b' }))
    expect(clock.monotonicNow() - start).toBeLessThan(3_000)
    expect(bumps.treated).toHaveLength(1)
  }),
)
