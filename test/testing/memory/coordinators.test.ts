/** Transaction coordinators beyond the contract: moves with a state on its way, blocks of ids, expiry, and what shows between two steps. */
import { expect, test } from 'vitest'
import { later } from '../../system/conformance/client.js'
import { modelOf } from './model.js'

const topic = 'guarded'
const weekMs = 7 * 24 * 60 * 60_000

test('a later producer id may be the smaller one, where another broker hands it out', async () => {
  const { clock, cluster, client } = modelOf({ brokers: 3 })
  // Each broker takes its block of a thousand in the order in which they ask.
  const ids = Array.from({ length: 40 }, (_, index) => `role-${index}`)
  const byBroker = new Map<number, string>()
  for (const id of ids) if (!byBroker.has(cluster.coordinatorOf(id))) byBroker.set(cluster.coordinatorOf(id), id)
  const [first = '', last = ''] = [...byBroker.values()]
  expect(byBroker.size).toBe(3)
  const low = await clock.settle(client.bumped(first))
  const high = await clock.settle(client.bumped(last))
  expect([low.producerId, high.producerId]).toEqual([0n, 1_000n])
  cluster.moveCoordinator(last, cluster.coordinatorOf(first))
  cluster.forgetTransactionalId(last)
  client.forgetPlaces()
  expect(await clock.settle(client.bumped(last))).toEqual({ producerId: 1n, producerEpoch: 0 })
})

test('a broker that starts again takes a fresh block of producer ids', async () => {
  const { clock, cluster, client } = modelOf()
  expect(await clock.settle(client.bumped('before'))).toEqual({ producerId: 0n, producerEpoch: 0 })
  cluster.stopBroker(1)
  cluster.startBroker(1)
  expect(await clock.settle(client.bumped('after'))).toEqual({ producerId: 1_000n, producerEpoch: 0 })
})

test('an id is forgotten when it was idle for too long, and never with a transaction open', async () => {
  const { clock, cluster, client } = modelOf()
  cluster.createTopic(topic)
  const idAndEpoch = await clock.settle(client.bumped('idle'))
  await clock.advance(weekMs)
  expect(cluster.transactionalId('idle')).toMatchObject(idAndEpoch)
  await clock.advance(1)
  expect(cluster.transactionalId('idle')).toBeUndefined()
  expect(await clock.settle(client.describe('idle'))).toMatchObject({ errorCode: 105 })
  expect(await clock.settle(client.endTransaction('idle', idAndEpoch, true))).toBe(49)
  const next = await clock.settle(client.bumped('idle', idAndEpoch))
  expect(next.producerEpoch).toBe(0)
  expect(next.producerId).not.toBe(idAndEpoch.producerId)

  await clock.settle(client.begin('idle', next, topic))
  cluster.forgetTransactionalId('idle')
  expect(cluster.transactionalId('idle')).toMatchObject({ state: 'Ongoing', ...next })
})

test('a move of the coordinator keeps the state that was on its way or loses it, and its client is told 16 either way', async () => {
  const outcomes = new Set<number | undefined>()
  for (let seed = 1; seed <= 20; seed += 1) {
    const { clock, cluster, client } = modelOf({ brokers: 3, timings: { stateWriteMs: () => 10 } }, seed)
    const first = await clock.settle(client.bumped('role'))
    const second = client.bump('role')
    await clock.advance(5)
    expect(cluster.transactionalId('role')).toMatchObject(first)
    cluster.moveCoordinator('role', cluster.coordinatorOf('role') === 1 ? 2 : 1)
    expect(await clock.settle(second)).toMatchObject({ errorCode: 16 })
    await clock.advance(1_000)
    outcomes.add(cluster.transactionalId('role')?.producerEpoch)
  }
  expect([...outcomes].toSorted()).toEqual([0, 1])
})

test('a coordinator that takes over responds with 14 while it loads, then goes on with what was decided', async () => {
  const timings = { markerMs: () => 50, loadMs: () => 100 }
  const { clock, cluster, client } = modelOf({ brokers: 3, timings })
  cluster.createTopic(topic)
  const idAndEpoch = await clock.settle(client.bumped('role'))
  await clock.settle(client.begin('role', idAndEpoch, topic))
  await clock.settle(client.write('role', idAndEpoch, topic, ['committed']))
  expect(await clock.settle(client.endTransaction('role', idAndEpoch, true))).toBe(0)
  expect(cluster.transactionalId('role')).toMatchObject({ state: 'PrepareCommit' })
  const to = cluster.coordinatorOf('role') === 1 ? 2 : 1
  cluster.moveCoordinator('role', to)
  const node = await clock.settle(client.broker(to))
  expect(await clock.settle(client.bump('role', undefined, { node }))).toMatchObject({ errorCode: 14 })
  expect(await clock.settle(client.describe('role', { node }))).toMatchObject({ errorCode: 14 })
  await clock.advance(100)
  expect(await clock.settle(client.describe('role', { node }))).toMatchObject({
    state: 'CompleteCommit',
    ...idAndEpoch,
  })
  expect(cluster.committed(topic).map(({ value }) => String(value))).toEqual(['committed'])
  // The first coordinator's marker came to nothing.
  expect(cluster.batches(topic, 0).filter(({ control }) => control !== undefined)).toHaveLength(1)
})

test('a batch that comes between the end of a transaction and its marker slips into it', async () => {
  const { clock, cluster, client } = modelOf({ timings: { markerMs: () => 50 } })
  cluster.createTopic(topic)
  const idAndEpoch = await clock.settle(client.bumped('role'))
  await clock.settle(client.begin('role', idAndEpoch, topic))
  await clock.settle(client.write('role', idAndEpoch, topic, ['first']))
  expect(await clock.settle(client.endTransaction('role', idAndEpoch, true))).toBe(0)
  expect(await clock.settle(client.addPartitions('role', idAndEpoch, [topic]))).toEqual([51])
  expect(await clock.settle(client.write('role', idAndEpoch, topic, ['early'], 1))).toBe(1n)
  await clock.settle(client.finished('role'))
  expect(cluster.committed(topic).map(({ value }) => String(value))).toEqual(['first', 'early'])
})

test('a batch to a partition without records of the transaction is put off with 19 while it ends', async () => {
  const { clock, cluster, client } = modelOf({ timings: { markerMs: () => 50 } })
  cluster.createTopic(topic)
  const idAndEpoch = await clock.settle(client.bumped('role'))
  await clock.settle(client.begin('role', idAndEpoch, topic))
  expect(await clock.settle(client.endTransaction('role', idAndEpoch, false))).toBe(0)
  const early = await clock.settle(client.produce(topic, ['early'], { transactionalId: 'role', idAndEpoch }))
  expect(early).toMatchObject({ errorCode: 19, baseOffset: -1n })
  await clock.settle(client.finished('role'))
  expect(cluster.batches(topic, 0).map(({ control }) => control)).toEqual(['abort'])
})

test('each state of an end is told, and holds up an epoch bump with 51', async () => {
  const timings = { stateWriteMs: () => 10, markerMs: () => 10, completeMs: () => 10 }
  const { clock, cluster, client } = modelOf({ timings })
  cluster.createTopic(topic)
  const idAndEpoch = await clock.settle(client.bumped('role'))
  await clock.settle(client.begin('role', idAndEpoch, topic))
  const ended = client.endTransaction('role', idAndEpoch, true)
  const seen: string[] = []
  const codes = new Set<number>()
  for (let step = 0; step < 12; step += 1) {
    const { state } = await clock.settle(client.describe('role'))
    if (seen.at(-1) !== state) seen.push(state)
    if (state !== 'CompleteCommit') codes.add((await clock.settle(client.bump('role'))).errorCode)
    await clock.advance(5)
  }
  expect(await ended).toBe(0)
  expect(seen).toEqual(['Ongoing', 'PrepareCommit', 'CompleteCommit'])
  expect(codes).toEqual(new Set([51]))
  expect(await clock.settle(client.bumped('role'))).toEqual(later(idAndEpoch))
})

test('a marker waits for a partition without a leader, and so does the next epoch bump', async () => {
  const { clock, cluster, client } = modelOf({ brokers: 3 })
  const id = ['a', 'b', 'c', 'd', 'e'].find((name) => cluster.coordinatorOf(name) !== 1) ?? ''
  cluster.createTopic(topic, { replicationFactor: 1 })
  expect(cluster.position(topic, 0)).toMatchObject({ leaderId: 1 })
  const idAndEpoch = await clock.settle(client.bumped(id))
  await clock.settle(client.begin(id, idAndEpoch, topic))
  await clock.settle(client.write(id, idAndEpoch, topic, ['committed']))
  cluster.stopBroker(1)
  expect(cluster.position(topic, 0)).toMatchObject({ leaderId: -1 })
  expect(await clock.settle(client.endTransaction(id, idAndEpoch, true))).toBe(0)
  await clock.advance(60_000)
  expect(await clock.settle(client.bump(id))).toMatchObject({ errorCode: 51 })
  expect(await clock.settle(client.describe(id))).toMatchObject({ state: 'PrepareCommit' })
  cluster.startBroker(1)
  await clock.advance(0)
  expect(await clock.settle(client.describe(id))).toMatchObject({ state: 'CompleteCommit' })
  expect(await clock.settle(client.bumped(id))).toEqual(later(idAndEpoch))
})

test('a transaction past its timeout is ended at the next scan, on the clock of the cluster', async () => {
  const { clock, cluster, client } = modelOf({ timings: { timeoutScanMs: () => 10_000 } })
  cluster.createTopic(topic)
  const idAndEpoch = await clock.settle(client.bumped('role', undefined, 5_000))
  await clock.settle(client.begin('role', idAndEpoch, topic))
  await clock.advance(9_990)
  expect(cluster.transactionalId('role')).toMatchObject({ state: 'Ongoing', ...idAndEpoch })
  await clock.advance(10)
  expect(cluster.transactionalId('role')).toMatchObject({ state: 'CompleteAbort', ...later(idAndEpoch) })
  // A cluster that nobody uses has nothing to do.
  expect(clock.pendingTimers).toBe(0)
})

test('an id is brought to an epoch only upward, and with no transaction open', async () => {
  const { clock, cluster, client } = modelOf()
  cluster.createTopic(topic)
  expect(() => cluster.ageTransactionalId('role', 5)).toThrow("No transactional id 'role' is known")
  const idAndEpoch = await clock.settle(client.bumped('role'))
  cluster.ageTransactionalId('role', 100)
  expect(() => cluster.ageTransactionalId('role', 99)).toThrow('can rise from 100 to 32766, not to 99')
  expect(() => cluster.ageTransactionalId('role', 32_767)).toThrow('can rise from 100 to 32766, not to 32767')
  await clock.settle(client.begin('role', later(idAndEpoch, 100), topic))
  expect(() => cluster.ageTransactionalId('role', 200)).toThrow("'role' has a transaction that is not finished")
})

test('`mint` bumps the epoch, or says why it cannot', async () => {
  const { clock, cluster, client } = modelOf({ timings: { markerMs: () => 50 } })
  cluster.createTopic(topic)
  const idAndEpoch = await cluster.mint('role')
  expect(await cluster.mint('role')).toEqual(later(idAndEpoch))
  await clock.settle(client.begin('role', later(idAndEpoch), topic))
  await expect(cluster.mint('role')).rejects.toThrow("InitProducerId of 'role' answered 51")
})
