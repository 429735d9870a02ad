/** Messages whose `receive`, record or surroundings go wrong. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { describe, expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import type { GuardedRecord } from '../../../src/index.js'
import { clock, cluster, durationOf, failure, pause, useCluster, withOrders } from '../../support/memory.js'
import { stateTopic } from '../durable/wallets.js'
import { add, nameIn, namesIn, partitionPod } from '../partitions/pods.js'
import { note, notesAfter, pendingKeys, type Receive, receiving, sender, statsOf } from './inboxes.js'

useCluster(withOrders)

describe('a receive', () => {
  test.each(['topic', 'fleet'])('that sends to a missing %s holds up no other entity', async (missing) => {
    const receive: Receive = (state, body, turn) => {
      note(state, body, turn)
      if (body === 'topic') turn.send({ topic: 'missing', messages: [{ value: '' }] })
      if (body === 'fleet') turn.send(new Fleet({ client: a.client, name: 'missing' }).message('x', 1))
    }
    const [a, leader] = [await receiving('a', { receive }), await sender()]
    await clock.settle(leader.send(a.fleet.message('bad', missing)))
    let longestMs = 0
    for (let step = 0; step < 40; step++) {
      longestMs = Math.max(longestMs, await durationOf(add(a, 'good', 1)))
      await clock.advance(1_000)
    }
    expect(longestMs).toBeLessThan(100)
    expect(statsOf(a)?.stuckEntities).toEqual(['bad'])
  })

  test('that throws what has no text is reported, and tried again', async () => {
    let isBroken = true
    const receive: Receive = (state, body, turn) => {
      if (isBroken) throw Object.create(null)
      note(state, body, turn)
    }
    const [a, leader] = [await receiving('a', { receive }), await sender()]
    await clock.settle(leader.send(a.fleet.message('x', 1)))
    await clock.advance(2_000)
    expect(a.fleet.health().problem).toMatch(/to 'x' has failed \d+ times/)
    isBroken = false
    expect(await notesAfter(5_000)).toEqual(['x:1'])
  })

  test('that hangs is reported with its own message, and not with an earlier one of its update', async () => {
    const receive: Receive = (state, body, turn) =>
      body === 'hangs' ? new Promise<void>(() => undefined) : note(state, body, turn)
    const [a, leader] = [await receiving('a', { receive, timeoutMs: 1_000 }), await sender()]
    await clock.settle(leader.send(['good', 'hangs'].map((body) => a.fleet.message('x', body))))
    await clock.advance(5_000)
    const id = (await pendingKeys()).at(-1)?.split('/')[3]
    expect(a.fleet.health().problem).toContain(`The message ${id} to 'x'`)
  })

  test('that updates its own entity is refused at once, also the first time', async () => {
    const codes: unknown[] = []
    const receive: Receive = async (_state, _body, { name }) => {
      await add(a, name, 1).catch(({ code }) => codes.push(code))
    }
    const [a, leader] = [await receiving('a', { receive }), await sender()]
    await clock.settle(leader.send(a.fleet.message('x', 1)))
    await clock.advance(1_000)
    expect(codes).toEqual(['CONFIG'])
  })

  test('neither counts towards maxHandles nor is refused by it', async () => {
    const receive: Receive = async (state, body, turn) => {
      await pause(100)
      note(state, body, turn)
    }
    const [a, leader] = [await receiving('a', { receive, fleet: { maxHandles: 1 } }), await sender()]
    await clock.settle(leader.send(namesIn(0, 20).map((name) => a.fleet.message(name, 1))))
    await clock.advance(50)
    await clock.settle(a.fleet.open('held'))
    await clock.settle(leader.send(a.fleet.message('later', 1)))
    expect(await notesAfter(300)).toHaveLength(21)
    expect(await failure(a.fleet.open('further'))).toMatchObject({ code: 'NOT_OWNER', reason: 'full' })
  })

  test('that takes much CPU does not cost the lease, however many are due', async () => {
    let calls = 0
    const receive: Receive = (state, body, turn) => {
      calls += 1
      clock.leap(50)
      note(state, body, turn)
    }
    const [a, leader] = [await receiving('a', { receive, client: { leaseMs: 5_000 } }), await sender()]
    await clock.settle(leader.send(Array.from({ length: 200 }, (_, n) => a.fleet.message(`e${n}`, n))))
    expect(await notesAfter(20_000)).toHaveLength(200)
    expect(calls).toBe(200)
  })

  test('does not run in the async context of the call that has joined', async () => {
    const request = new AsyncLocalStorage<string>()
    const seen: unknown[] = []
    const a = partitionPod('a', { receive: () => void seen.push(request.getStore()) })
    await clock.settle(request.run('first request', () => a.fleet.join()))
    await clock.settle((await sender()).send(a.fleet.message('x', 1)))
    await clock.advance(1_000)
    request.disable()
    expect(seen).toEqual([undefined])
  })
})

describe('a message', () => {
  const record = (name: string) => ({
    key: Buffer.from(`/m/0/other/${name}`),
    value: Buffer.from('{"version":0,"body":0}'),
    headers: [],
    timestamp: 0n,
  })

  test('that waits behind a hanging transaction is reported', async () => {
    const [a, leader] = [await receiving('a'), await sender()]
    const name = nameIn(1)
    const open = { transactional: true, producerId: 999n, producerEpoch: 0, baseSequence: 0 }
    cluster.append(stateTopic, 1, { ...open, records: [record(name)] })
    await clock.settle(leader.send(a.fleet.message(name, 1)))
    await clock.advance(50_000)
    expect(a.fleet.health().isHealthy).toBe(true)
    await clock.advance(20_000)
    expect(a.fleet.health().problem).toMatch(new RegExp(`to '${name}' wait .* offset 0 of ${stateTopic}-1`))
  })

  test('in the wrong partition is ignored with one warning', async () => {
    const a = await receiving('a')
    cluster.append(stateTopic, 2, { records: namesIn(1, 2).map(record) })
    expect(await notesAfter(1_000)).toEqual([])
    expect(a.warnings).toEqual([expect.stringContaining(`offset 0 of ${stateTopic}-2 is never processed`)])
  })

  test('of a sender that was idle is placed by the count of a topic that was made again', async () => {
    const [a, leader] = [await receiving('a'), await sender()]
    await clock.settle(leader.send(a.fleet.message('x', 1, { afterMs: 1_000 })))
    await clock.settle(a.client.close())
    cluster.deleteTopic(stateTopic)
    const { fleet } = await receiving('b', { partitions: 7 })
    await clock.advance(301_000)
    await clock.settle(leader.send(namesIn(1, 10).map((name) => fleet.message(name, 1))))
    expect(await notesAfter(1_000)).toHaveLength(10)
  })
})

describe('the record of a message', () => {
  const changed = (record: GuardedRecord, fields: object): GuardedRecord => ({
    ...record,
    messages: record.messages.map((message) => ({ ...message, ...fields })),
  })

  test.each<[string, (record: GuardedRecord) => GuardedRecord]>([
    ['it was built anew', ({ topic, messages }) => ({ topic, messages })],
    ['it names a partition', (record) => changed(record, { partition: 0 })],
    ['it has another key', (record) => changed(record, { key: 'x' })],
    ['it has no value', (record) => changed(record, { value: null })],
  ])('is refused, and not lost, if %s', async (_, change) => {
    const [{ fleet }, leader] = [await receiving('a'), await sender()]
    expect(await failure(leader.send(change(fleet.message('x', 1))))).toMatchObject({ code: 'CONFIG' })
  })

  test('may be cloned, and get headers and further messages', async () => {
    const [{ fleet }, leader] = [await receiving('a', { cacheBytes: 0 }), await sender()]
    const [first, second] = [structuredClone(fleet.message('x', 1)), fleet.message('x', 2)]
    const both = { ...first, messages: [...first.messages, ...second.messages] }
    await clock.settle(leader.send(changed(both, { headers: { by: 'test' } })))
    expect(await notesAfter(1_000)).toEqual(['x:1', 'x:2'])
  })
})
