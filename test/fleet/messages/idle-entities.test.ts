/** Messages to idle entities, and what has to wait for their writes. */
import { describe, expect, test } from 'vitest'
import { deferred } from '../../../src/base/deferred.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { clock, cluster, pause, until, useCluster, values, withOrders } from '../../support/memory.js'
import { type Pod, type PodOptions, stored } from '../durable/wallets.js'
import { add, namesIn } from '../partitions/pods.js'
import { note, notesAfter, pendingKeys, type Receive, receiving, sender, statsOf } from './inboxes.js'

useCluster(withOrders)

const [name = '', ...others] = namesIn(1, 200)

async function member(receive: Receive = note, options: PodOptions = {}) {
  const bodies: unknown[] = []
  const pod = await receiving('a', {
    ...options,
    receive(state, body, turn) {
      bodies.push(body)
      return receive(state, body, turn)
    },
  })
  const leader = await sender()
  const send = (...records: ReturnType<Pod['fleet']['message']>[]) => clock.settle(leader.send(records))
  await clock.advance(200)
  return {
    ...pod,
    bodies,
    send,
    to: (entity: string, body: unknown, afterMs = 0) => pod.fleet.message(entity, body, { afterMs }),
  }
}

const hasOrders = ({ request }: ArrivedRequest): boolean =>
  request.api === 'Produce' && request.topics.some(({ topic }) => topic === 'orders')

test.each([0, 500])(
  'messages with a delay of %d ms are received, each with the stamp of its entity',
  async (afterMs) => {
    const a = await member()
    await a.send(...others.map((entity) => a.to(entity, entity, afterMs)))
    expect(await notesAfter(1_000)).toEqual(others.map((entity) => `${entity}:${entity}`))
    expect([a.bodies, await pendingKeys()]).toEqual([others, []])
    const roles = cluster.committed('orders').map(({ headers }) => String(headers['mandate-role']))
    expect(roles).toEqual(others.map((entity) => `wallets/${entity}`))
  },
)

test('a named timer may set the next one', async () => {
  const a = await member((state, body, turn) => {
    note(state, body, turn)
    if (Number(body) < 3) turn.setTimer('tick', Number(body) + 1, { afterMs: 500 })
  })
  await a.send(a.to(name, 1))
  expect([await notesAfter(3_000), a.bodies]).toEqual([[1, 2, 3].map((body) => `${name}:${body}`), [1, 2, 3]])
})

test('a later message does not overtake the named timers that a batch has left, although the index lags', async () => {
  const gate = deferred<void>()
  const timers = Array.from({ length: 8 }, (_, at) => `timer-${at}`)
  const a = await member(async (_, body, turn) => {
    if (body === 'set') for (const one of timers) turn.setTimer(one, one, { afterMs: 1_000 })
    if (body === 'hold') await gate.promise
  })
  for (const body of ['set', 'hold', 'later']) {
    await a.send(a.to(name, body))
    await clock.advance(700)
  }
  cluster.rule({ when: ({ request }) => request.api === 'Fetch' }, { do: 'delay', ms: 50 })
  gate.resolve()
  await until(() => a.bodies.length === 11)
  expect(a.bodies).toEqual(['set', 'hold', ...timers, 'later'])
})

test('a chain of messages to one entity sees each state, although the index lags', async () => {
  const a = await member((state, body, turn) => {
    state.balance += 1
    if (Number(body) > 0) turn.send(a.to(name, Number(body) - 1))
  })
  await a.send(a.to(name, 20), a.to(name, 20))
  await clock.advance(5_000)
  expect([(await stored()).get(name), a.bodies.length]).toEqual(['{"balance":142}', 42])
})

test('a throw counts as the first attempt, and the later messages wait in their order', async () => {
  const attempts: number[] = []
  const a = await member((state, body, turn) => {
    note(state, body, turn)
    if (body === 'bad' && attempts.push(turn.attempt) < 3) throw new Error('Broken')
  })
  await a.send(...['before', 'bad', 'after'].map((body) => a.to(name, body)))
  expect(await notesAfter(3_000)).toEqual(['before', 'bad', 'after'].map((body) => `${name}:${body}`))
  expect([attempts, a.bodies]).toEqual([
    [1, 2, 3],
    ['before', 'bad', 'bad', 'bad', 'after'],
  ])
})

test('a refused write blocks only its own entity', async () => {
  const a = await member((state, body, turn) => {
    note(state, body, turn)
    if (body === 'bad') turn.send({ topic: 'missing', messages: [{ value: '' }] })
  })
  await a.send(a.to(name, 'before'), a.to(name, 'bad'), a.to(name, 'after'), ...others.map((one) => a.to(one, 'good')))
  await clock.advance(60_000)
  expect(values().filter((value) => !value.endsWith('good'))).toEqual([`${name}:before`])
  expect([values().length, statsOf(a)]).toMatchObject([others.length + 1, { pending: 2, stuck: 1 }])
})

describe('while the write of a receipt is in flight', () => {
  async function inFlight() {
    const a = await member()
    cluster.rule({ when: hasOrders }, { do: 'delay', ms: 700 })
    await a.send(a.to(name, 'slow'))
    await until(() => a.bodies.length === 1)
    return a
  }

  test('an update of the entity waits for it', async () => {
    expect(await clock.settle(add(await inFlight(), name, 10))).toBe(111)
  })

  test('forget waits for it', async () => {
    const a = await inFlight()
    await clock.settle(a.fleet.forget(name))
    expect([await notesAfter(1_000), (await stored()).has(name)]).toEqual([[`${name}:slow`], false])
  })

  test('a later message waits for it', async () => {
    const a = await inFlight()
    await a.send(a.to(name, 'later'))
    expect(await notesAfter(3_000)).toEqual([`${name}:slow`, `${name}:later`])
    expect((await stored()).get(name)).toBe('{"balance":102}')
  })
})

test('a partition does not move while the write of a receipt waits for its topic, which the row of the move could overtake', async () => {
  const toLate: Receive = (_, body, turn) => turn.send({ topic: 'late', messages: [{ value: String(body) }] })
  const a = await member(toLate)
  await a.send(a.to(name, 'once'))
  await until(() => a.bodies.length === 1)
  const leaving = a.fleet.leave()
  await clock.advance(200)
  expect((await clock.settle(a.fleet.describe('/@state/1'))).owner).toBe('a')
  cluster.createTopic('late')
  await clock.settle(leaving)
  await receiving('b', { receive: toLate })
  await clock.advance(2_000)
  expect(values('late')).toEqual(['once'])
})

test('writes that fill all permits while they wait for their topic do not hold up other messages', async () => {
  const a = await member((state, body, turn) => {
    if (body === 'waits') turn.send({ topic: 'missing', messages: [{ value: 'never' }] })
    else note(state, body, turn)
  })
  await a.send(...Array.from({ length: 2_100 }, (_, index) => a.to(`waits-${index}`, 'waits')))
  await clock.advance(200)
  expect(a.bodies).toHaveLength(2_048)
  await a.send(a.to(name, 'good'))
  expect(await notesAfter(1_500)).toEqual([`${name}:good`])
})

describe('a receive that returns a promise only sometimes', () => {
  test('is called once, and holds up only the later messages of its entity', async () => {
    const gate = deferred<void>()
    const a = await member((state, body, turn) =>
      body === 'slow' ? gate.promise.then(() => note(state, body, turn)) : note(state, body, turn),
    )
    await a.send(a.to(name, 'slow'), a.to(name, 'later'), a.to('other', 'beside'))
    expect(await notesAfter(1_000)).toEqual(['other:beside'])
    gate.resolve()
    expect(await notesAfter(1_000)).toEqual(['other:beside', `${name}:slow`, `${name}:later`])
    expect(a.bodies.filter((body) => body !== 'beside')).toEqual(['slow', 'later'])
  })

  test.each(['its time is up', 'its member leaves'])('is given up when %s', async (event) => {
    const signals: AbortSignal[] = []
    const hangsOnce: Receive = (state, body, turn) =>
      signals.push(turn.signal) === 1 ? new Promise(() => undefined) : note(state, `${body} ${turn.attempt}`, turn)
    const a = await member(hangsOnce, { timeoutMs: 2_000 })
    await a.send(a.to(name, 'hangs'))
    await until(() => signals.length === 1)
    if (event === 'its member leaves')
      await clock.settle(a.fleet.leave()).then(() => receiving('b', { receive: hangsOnce }))
    expect(await notesAfter(4_000)).toEqual([`${name}:hangs ${event === 'its time is up' ? 2 : 1}`])
    expect([signals[0]?.aborted, signals.length]).toEqual([true, 2])
  })
})

test('at most 512 calls of receive are pending, also when entities go on after a slow commit', async () => {
  const calls = { pending: 0, most: 0 }
  const a = await member(async (state, body, turn) => {
    calls.most = Math.max(calls.most, ++calls.pending)
    await pause(body === 'slow' ? 450 : 0)
    calls.pending -= 1
    note(state, body, turn)
  })
  cluster.rule({ when: hasOrders }, { do: 'delay', ms: 500 })
  const names = Array.from({ length: 1_200 }, (_, index) => `busy-${index}`)
  await a.send(...names.flatMap((one) => [a.to(one, 'quick'), a.to(one, 'slow')]))
  expect([(await notesAfter(10_000)).length, calls.most]).toEqual([2_400, 512])
})

test('overdueMs follows the oldest message that is left', async () => {
  const broken = new Set(['old', 'new'])
  const a = await member((_, body) => {
    if (broken.has(String(body))) throw new Error('Broken')
  })
  const minutes: number[] = []
  const steps = [
    ...[...broken].map((body, index) => () => a.send(a.to(others[index] ?? '', body))),
    ...[...broken].map((body) => () => broken.delete(body)),
  ]
  for (const step of steps) {
    await step()
    await clock.advance(60_000)
    minutes.push(Math.round(Number(statsOf(a)?.overdueMs) / 60_000))
  }
  expect(minutes).toEqual([1, 2, 2, 0])
})
