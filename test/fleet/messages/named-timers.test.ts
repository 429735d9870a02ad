/** `turn.setTimer`, `cancelTimer` and `timer`. */
import fc from 'fast-check'
import { describe, expect, test, vi } from 'vitest'
import { deferred } from '../../../src/base/deferred.js'
import { sleep } from '../../../src/base/runtime.js'
import { MessageHeap } from '../../../src/fleet/durable/store/message-queue.js'
import type { EntityChange, EntityTurn, TimerOptions } from '../../../src/fleet/index.js'
import { Slots } from '../../../src/fleet/messages/slots.js'
import { fakeEntity } from '../../../src/testing/index.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import type { StoredBatch } from '../../../src/testing/memory/served.js'
import { withoutCanaries } from '../../support/canaries.js'
import { clock, cluster, freshCluster, until, useCluster, values, withOrders } from '../../support/memory.js'
import { joined, overwrite, type Pod, stateTopic, stored, type Wallet } from '../durable/wallets.js'
import { add, namesIn } from '../partitions/pods.js'
import { note, notesAfter, type Receive, receiving, sender, statsOf } from './inboxes.js'

const [name = '', neighbour = ''] = namesIn(1, 2)
const timersKey = `/t/${name}`

async function update<Answer>({ fleet }: Pod, change: EntityChange<Wallet, Answer>, entity = name): Promise<Answer> {
  const run = async (): Promise<Answer> => {
    await using handle = await fleet.open(entity)
    return await handle.update(change)
  }
  return await clock.settle(run())
}

const set = (pod: Pod, timer: string, afterMs: number, body = timer): Promise<void> =>
  update(pod, (_, turn) => turn.setTimer(timer, body, { afterMs }))

const unlessBad: Receive = (state, body, turn) => {
  if (body === 'bad') throw new Error('Broken')
  note(state, body, turn)
}

test.each(['named timer', 'delayed message'])('a due %s waits for an earlier timer of a running turn', async (kind) => {
  freshCluster(withOrders)
  const pod = await receiving('first')
  if (kind === 'named timer') await set(pod, 'later', 1_000)
  else await update(pod, (_, turn) => turn.send(pod.fleet.message(name, 'later', { afterMs: 1_000 })))
  await update(pod, async (_, turn) => {
    turn.setTimer('earlier', 'earlier', { afterMs: 100 })
    await sleep(clock, 2_000)
  })
  expect(await notesAfter(1_000)).toEqual([`${name}:earlier`, `${name}:later`])
})

test('any changes of timers leave those that a map would, across owners and caches', async () => {
  const step = fc.record({
    timer: fc.constantFrom('a', 'b', 'c'),
    action: fc.constantFrom('set', 'set', 'send', 'cancel', 'forget', 'throw'),
    second: fc.integer({ min: 100, max: 104 }),
    endsWith: fc.constantFrom('nothing', 'nothing', 'a commit', 'a new owner'),
  })
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 12 }), fc.constantFrom(0, undefined), async (steps, cacheBytes) => {
      freshCluster(withOrders)
      const start = clock.wallNow()
      let pod = await receiving('first', { cacheBytes })
      let handle = await clock.settle(pod.fleet.open(name))
      const model = new Map<string, { dueAt: number; body: number }>()
      const calls: Promise<unknown>[] = []
      for (const [body, { timer, action, second, endsWith }] of steps.entries()) {
        const dueAt = start + 1_000 * second
        const before = model.get(timer)
        if (action === 'forget') for (const known of ['a', 'b', 'c']) model.delete(known)
        if (action === 'set' || action === 'cancel') model.delete(timer)
        if (action === 'set') model.set(timer, { dueAt, body })
        if (action === 'send') model.set(`sent ${body}`, { dueAt: dueAt + 300 + 40 * body, body })
        const change = (_: Wallet, { setTimer, cancelTimer, timer: read, forget, send }: EntityTurn): unknown => {
          const seen = read(timer)
          if (action === 'set' || action === 'throw') setTimer(timer, body, { at: new Date(dueAt) })
          if (action === 'send')
            send(pod.fleet.message(name, body, { afterMs: dueAt + 300 + 40 * body - clock.wallNow() }))
          if (action === 'cancel') cancelTimer(timer)
          if (action === 'forget') forget()
          if (action === 'throw') throw seen
          return seen
        }
        calls.push(expect(handle.update(change).catch((seen) => seen)).resolves.toEqual(before))
        if (endsWith !== 'nothing') await clock.settle(Promise.all(calls))
        if (endsWith !== 'a new owner') continue
        await clock.settle(handle.close().then(() => pod.client.close()))
        pod = await receiving(`pod-${body}`, { cacheBytes })
        handle = await clock.settle(pod.fleet.open(name))
      }
      await clock.settle(Promise.all(calls).then(() => handle.close()))
      expect([await notesAfter(start + 99_900 - clock.wallNow()), statsOf(pod)?.pending]).toEqual([[], model.size])
      // All are overdue for the last owner, which must still keep their order.
      await clock.settle(pod.client.close())
      await clock.advance(10_000)
      pod = await receiving('last', { cacheBytes })
      const inOrder = [...model.values()].sort((a, b) => a.dueAt - b.dueAt).map(({ body }) => `${name}:${body}`)
      expect([await notesAfter(2_000), statsOf(pod)?.pending]).toEqual([inOrder, 0])
      await clock.settle(pod.client.close())
    }),
    { numRuns: 25 },
  )
}, 120_000)

describe('a named timer', () => {
  useCluster(withOrders)

  test('is not set in its own receive, which may set the next one', async () => {
    const seen: unknown[] = []
    const receive: Receive = (state, body, turn) => {
      seen.push([turn.timer('tick'), clock.wallNow() >= Number(body)])
      if (seen.length < 3) turn.setTimer('tick', Number(body) + 1_000, { at: Number(body) + 1_000 })
      note(state, 'tick', turn)
    }
    const a = await receiving('a', { receive })
    const at = clock.wallNow() + 1_000
    await update(a, (_, turn) => turn.setTimer('tick', at, { at }))
    expect(await notesAfter(5_000)).toHaveLength(3)
    expect(seen).toEqual(Array(3).fill([undefined, true]))
    expect((await stored()).get(timersKey)).toBe('{"version":0,"timers":[]}')
  })

  test('is not received if it was replaced while it waited behind an update', async () => {
    const a = await receiving('a')
    await set(a, 'bill', 100, 'old')
    await update(a, async (_, turn) => {
      await new Promise<void>((resolve) => clock.setTimer(1_000, resolve))
      turn.setTimer('bill', 'new', { afterMs: 500 })
    })
    expect(await notesAfter(2_000)).toEqual([`${name}:new`])
  })

  test('does not overtake a delayed message that the owner reads together with it', async () => {
    const a = await receiving('a')
    const send = (body: string, afterMs: number): Promise<void> =>
      update(a, (_, turn) => turn.send(a.fleet.message(name, body, { afterMs })))
    const handle = await clock.settle(a.fleet.open(name))
    await set(a, 'other', 3_600_000)
    await send('third', 1_000)
    await clock.advance(100)
    const late = cluster.rule({ api: 'Fetch', times: 1_000 }, { do: 'delay', ms: 2_000 })
    // The poll that is waiting brings this write.
    await clock.settle(handle.update((state) => state.balance++))
    await clock.advance(100)
    await send('first', 100)
    await set(a, 'second', 300)
    late.remove()
    expect(await notesAfter(5_000)).toEqual(['first', 'second', 'third'].map((body) => `${name}:${body}`))
  })

  test('is not early if it is set while the member reads its leases late', async () => {
    const a = await receiving('a')
    const isOfLeases = ({ request }: ArrivedRequest): boolean =>
      request.api === 'Fetch' && request.topics.some(({ topic }) => topic === '__coordination_state')
    const late = cluster.rule({ when: isOfLeases, times: 1_000 }, { do: 'delayAnswer', ms: 2_000 })
    await clock.advance(20_000)
    await set(a, 'bill', 60_000)
    late.remove()
    expect([await notesAfter(59_900), await notesAfter(200)]).toEqual([[], [`${name}:bill`]])
  })

  test('that keeps failing holds back later ones until it is cancelled, and then leaves nothing', async () => {
    const a = await receiving('a', { receive: unlessBad })
    await set(a, 'bad', 100)
    await update(a, (_, turn) => turn.send(a.fleet.message(name, 'later', { afterMs: 200 })))
    for (let round = 0; round < 20; round++) {
      await set(a, 'other', 3_600_000)
      await clock.advance(5_000)
    }
    expect([values(), a.fleet.health().problem]).toEqual([[], expect.stringContaining('Broken')])
    await update(a, (_, turn) => turn.cancelTimer('bad'))
    expect([await notesAfter(200), a.fleet.health().problem]).toEqual([[`${name}:later`], undefined])
    expect([...(await stored()).keys()].filter((key) => key.startsWith('/a/'))).toEqual([])
  })

  test('does not go round in a loop if several of one time have a write that Kafka refuses', async () => {
    let calls = 0
    const receive: Receive = (_, __, turn) => {
      calls += 1
      turn.send({ topic: 'missing', messages: [{ value: '' }] })
    }
    const a = await receiving('a', { receive })
    await update(a, (_, turn) => {
      for (const timer of 'abc') turn.setTimer(timer, timer, { at: 0 })
    })
    await clock.advance(120_000)
    expect([calls < 20, statsOf(a)]).toMatchObject([true, { pending: 3, stuck: 1 }])
  })

  test('that waits behind a failing message takes no memory for each write of the timers', async () => {
    const a = await receiving('a', { receive: unlessBad })
    await update(a, (_, turn) => {
      turn.send(a.fleet.message(name, 'bad'))
      turn.setTimer('waits', 'waits', { afterMs: 500 })
    })
    await clock.advance(1_000)
    using added = vi.spyOn(MessageHeap.prototype, 'add')
    for (let round = 0; round < 80; round++) await set(a, 'silent', 60_000)
    expect(Math.max(...added.mock.contexts.map((heap) => (heap as MessageHeap).size))).toBeLessThan(40)
  })

  test('counts the other timers of its entity towards the memory of the messages that are being received', async () => {
    const a = await receiving('a')
    using noted = vi.spyOn(Slots.prototype, 'trackBytes')
    await update(a, (state, turn) => {
      Object.assign(state, { text: 'x'.repeat(990_000) })
      turn.setTimer('large', 'x'.repeat(990_000), { afterMs: 60_000 })
      turn.setTimer('small', 'small', { afterMs: 100 })
    })
    expect(await notesAfter(500)).toEqual([`${name}:small`])
    expect(noted.mock.lastCall?.[1]).toBeGreaterThan(1_980_000)
  })

  test('whose record cannot be read for a while does not count the failures of other entities', async () => {
    const a = await receiving('a', { cacheBytes: 0, timeoutMs: 1_000 })
    for (const entity of namesIn(1, 20))
      await update(a, (_, turn) => turn.setTimer('t', 't', { afterMs: 5_000 }), entity)
    await clock.advance(1_000)
    const isOfState = ({ request }: ArrivedRequest): boolean =>
      request.api === 'Fetch' && request.topics.some(({ topic }) => topic === stateTopic)
    const late = cluster.rule({ when: isOfState, times: 1_000 }, { do: 'delay', ms: 60_000 })
    await clock.advance(16_000)
    expect([a.warnings.at(-1), statsOf(a)?.stuck]).toEqual([expect.stringContaining('has failed once'), 0])
    late.remove()
    expect(await notesAfter(30_000)).toHaveLength(20)
  })

  test('stores the state that it needs, and no state later', async () => {
    const a = await receiving('a')
    await update(a, (_, turn) => turn.cancelTimer('none'))
    expect([...(await stored()).keys()]).toEqual(['/placement'])
    for (const afterMs of [5_000, 6_000]) await set(a, 'bill', afterMs)
    await clock.advance(50)
    expect(
      withoutCanaries(cluster.committed(stateTopic))
        .map(({ key }) => String(key))
        .slice(2),
    ).toEqual([name, timersKey, timersKey])
  })

  test('goes with fleet.forget, and messages stay', async () => {
    const a = await receiving('a')
    await set(a, 'bill', 1_000)
    await update(a, (_, turn) => turn.send(a.fleet.message(name, 'message', { afterMs: 1_000 })))
    await clock.settle(a.fleet.forget(name))
    expect([await notesAfter(2_000), (await stored()).has(timersKey)]).toEqual([[`${name}:message`], false])
  })

  test('whose state another program has deleted does not count again when the entity is made anew', async () => {
    const a = await receiving('a')
    await set(a, 'bill', 20_000)
    await clock.settle(a.client.close())
    await overwrite(name, null, 1)
    await clock.settle(add(await receiving('b'), name, 1))
    expect([await notesAfter(30_000), (await stored()).has(timersKey)]).toEqual([[], false])
  })

  test('that has forgotten its entity is not received again if a replica misses the tombstones', async () => {
    const receive: Receive = (state, body, turn) => {
      note(state, body, turn)
      turn.forget()
    }
    const a = await receiving('a', { receive })
    await set(a, 'expire', 100)
    await update(a, (_, turn) => turn.setTimer('far', 'far', { afterMs: 60_000 }), neighbour)
    await until(() => values().length === 1)
    await clock.settle(a.client.close())
    const batches = cluster.batches(stateTopic, 1) as StoredBatch[]
    for (const [index, batch] of batches.entries()) {
      // Without its canaries the replica goes unnoticed.
      batches[index] = { ...batch, records: withoutCanaries(batch.records).filter(({ value }) => value !== null) }
    }
    await receiving('b', { receive })
    expect(await notesAfter(70_000)).toEqual([`${name}:expire`, `${neighbour}:far`])
  })

  test('that is overdue and waits is never covered by a watermark', async () => {
    const gate = deferred<void>()
    const receive: Receive = async (state, body, turn) => {
      if (body === 'slow') await gate.promise
      note(state, body, turn)
    }
    const a = await receiving('a', { receive, timeoutMs: 600_000 })
    await update(a, (_, turn) => {
      turn.send(a.fleet.message(name, 'slow'))
      turn.setTimer('waits', 'waits', { afterMs: 500 })
    })
    for (let round = 0; round < 3; round++) {
      await update(a, (_, turn) => turn.setTimer('t', round, { at: 0 }), neighbour)
      await clock.advance(11_000)
    }
    await clock.settle(a.client.close())
    await receiving('b')
    expect((await notesAfter(2_000)).slice(3)).toEqual([`${name}:slow`, `${name}:waits`])
  })

  test('in a record that cannot be decoded is reported, and forget removes it', async () => {
    const a = await receiving('a')
    await overwrite(name, '{"balance":1}', 1)
    await overwrite(timersKey, '{"version":9}', 1)
    await clock.advance(5_000)
    expect(a.fleet.health().problem).toContain(`list of named timers of '${name}'`)
    await clock.settle(a.fleet.forget(name))
    await clock.advance(200)
    expect(statsOf(a)).toMatchObject({ pending: 0, stuck: 0 })
    expect([...(await stored()).keys()].filter((key) => key.endsWith(name))).toEqual([])
  })

  test('needs ownership by partition', async () => {
    await expect(set(await joined('a'), 'bill', 1)).rejects.toMatchObject({ code: 'CONFIG', option: 'placement' })
  })
})

describe('a fake entity', () => {
  const fake = () => fakeEntity({ name, durable: { initial: () => ({ balance: 0 }) } })
  const now = Date.now()

  test.each([
    [{ at: Math.floor(now / 1_000) }, 'at', 'in seconds'],
    [{ at: new Date(now / 1_000) }, 'at', 'in seconds'],
    [{ at: 5_000 }, 'at', 'afterMs'],
    [{ at: now * 1_000 }, 'at', '100 years'],
    [{ at: new Date('never') }, 'at', 'NaN'],
    [{ at: '2030-01-01' }, 'at', '"2030-01-01"'],
    [{ at: null }, 'at', 'null'],
    [{ afterMs: now }, 'afterMs', 'use at'],
    [{ afterMs: -1 }, 'afterMs', '-1'],
    [{ at: now, afterMs: 1 }, 'when', 'either'],
    [undefined, 'when', 'third argument'],
    [1_000, 'when', '1000'],
    [{ afterMs: 1, every: 5 }, 'every', 'Unknown option every'],
  ])('refuses the time %o', async (when, option, text) => {
    const call = fake().update((_, turn) => turn.setTimer('bill', 1, when as TimerOptions))
    await expect(call).rejects.toMatchObject({ code: 'CONFIG', option, message: expect.stringContaining(text) })
  })

  test.each<[string, (turn: EntityTurn) => void, string]>([
    ['an empty name', (turn) => turn.cancelTimer(''), 'CONFIG'],
    ['a body that is not JSON', (turn) => turn.setTimer('a', new Map(), { at: 0 }), 'SCHEMA'],
    ['no body', (turn) => turn.setTimer('a', undefined, { at: 0 }), 'SCHEMA'],
    ['101 timers', (turn) => Array.from({ length: 101 }, (_, n) => turn.setTimer(`t${n}`, 0, { at: 0 })), 'CONFIG'],
    ['large bodies', (turn) => ['a', 'b'].map((one) => turn.setTimer(one, 'é'.repeat(3e5), { at: 0 })), 'SCHEMA'],
    ['a timer after forget', (turn) => [turn.forget(), turn.setTimer('a', 0, { at: 0 })], 'CONFIG'],
  ])('refuses %s, and keeps its timers', async (_, act, code) => {
    const entity = fake()
    await entity.update((_, turn) => turn.setTimer('kept', [1], { at: 0 }))
    await expect(entity.update((_, turn) => act(turn))).rejects.toMatchObject({ code })
    const timers = await entity.update((_, turn) => [turn.timer('kept'), turn.timer('a')])
    expect(timers).toEqual([{ dueAt: 0, body: [1] }, undefined])
  })

  test('advises a delayed message at the limit', async () => {
    const call = fake().update((_, turn) => {
      for (let n = 0; n <= 100; n++) turn.setTimer(`t${n}`, 0, { at: 0 })
    })
    await expect(call).rejects.toThrow(/"t100" was not set, .* send the entity a message with afterMs/)
  })

  test('refuses each call of a turn that has ended', async () => {
    const [turn] = await fake().update((_, given) => [given] as const)
    const calls = [
      () => turn.setTimer('a', 0, { at: 0 }),
      () => turn.cancelTimer('a'),
      () => turn.timer('a'),
      turn.forget,
    ]
    for (const call of calls) expect(call).toThrow(expect.objectContaining({ code: 'CLOSED' }))
  })
})

describe('a timer that sets itself again with a past time', () => {
  useCluster(withOrders)

  test.each([
    ['delayed message', 500, 4],
    ['named timer', 500, 4],
    ['delayed message', 20, 112],
  ])('runs before a later %s that cancels it, every %i ms', async (kind, everyMs, bills) => {
    const receive: Receive = (state, body, turn) => {
      if (body === 'cancel') turn.cancelTimer('bill')
      else turn.setTimer('bill', Number(body) + everyMs, { at: Number(body) + everyMs })
      note(state, body === 'cancel' ? body : 'bill', turn)
    }
    const a = await receiving('a', { receive })
    await update(a, (_, turn) => {
      const at = clock.wallNow() + everyMs
      turn.setTimer('bill', at, { at })
      if (kind === 'named timer') turn.setTimer('cancel', 'cancel', { afterMs: 2_250 })
      else turn.send(a.fleet.message(name, 'cancel', { afterMs: 2_250 }))
    })
    await update(a, () => sleep(clock, 3_000))
    expect(await notesAfter(5_000)).toEqual([...Array(bills).fill(`${name}:bill`), `${name}:cancel`])
  })

  test.each([
    ['one time', ['x'], () => 0],
    ['one time, beside a twin', ['x', 'y'], () => 0],
    ['two times in turn', ['x'], (run: number) => run % 2],
    ['ever earlier times', ['x'], (run: number) => -run],
  ])('with %s starves no message and no other timer', async (_, timers, timeOf) => {
    const mostRuns = 200
    const past = clock.wallNow() - 60_000
    let runs = 0
    const receive: Receive = (state, body, turn) => {
      if (!timers.includes(String(body))) note(state, runs < mostRuns ? body : 'starved', turn)
      else if (++runs < mostRuns) turn.setTimer(String(body), body, { at: past + timeOf(runs) })
    }
    const a = await receiving('a', { receive })
    await update(a, (_, turn) => {
      turn.setTimer('named', 'named', { afterMs: 100 })
      turn.send(a.fleet.message(name, 'delayed', { afterMs: 200 }))
    })
    const leader = await sender()
    clock.setTimer(1_000, () => void leader.send(a.fleet.message(name, 'undelayed')))
    await update(a, async (_, turn) => {
      for (const timer of timers) turn.setTimer(timer, timer, { at: past + timeOf(0) })
      await sleep(clock, 3_000)
    })
    expect(await notesAfter(5_000)).toEqual(['named', 'delayed', 'undelayed'].map((body) => `${name}:${body}`))
  })
})
