/** A message that a stale replica brings back is stopped by the watermark, and no pending message ever is. */
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { deferred } from '../../../src/base/deferred.js'
import { internalsOf } from '../../../src/client/internals.js'
import { MessageQueue } from '../../../src/fleet/durable/store/message-queue.js'
import { Fleet } from '../../../src/fleet/index.js'
import { nextWatermark } from '../../../src/fleet/messages/watermark-rules.js'
import { discardOutcome, requestDiscard } from '../../../src/fleet/operate/discard.js'
import { encodeMessageValue } from '../../../src/format/fleet/message.js'
import { parseEntityName, parseFleetName } from '../../../src/format/fleet/names.js'
import {
  covers,
  decodeWatermark,
  maxExceptions,
  type Watermark,
  watermarkKey,
} from '../../../src/format/fleet/watermark.js'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import type { StoredBatch } from '../../../src/testing/memory/served.js'
import { withoutCanaries } from '../../support/canaries.js'
import { clock, cluster, newClient, useCluster, values, withOrders } from '../../support/memory.js'
import { type Pod, type PodOptions, stateTopic } from '../durable/wallets.js'
import { add, member, nameIn, namesIn, partitions } from '../partitions/pods.js'
import { note, notesAfter, type Receive, receiving, sender, statsOf } from './inboxes.js'

const [name = '', neighbour = ''] = namesIn(1, 2)
const outsider = (): Fleet => new Fleet({ client: newClient(), name: 'wallets' })

async function send({ fleet }: Pod, entity: string, bodies: readonly unknown[], afterMs = 0): Promise<void> {
  const leader = await sender()
  await clock.settle(leader.send(bodies.map((body) => fleet.message(entity, body, { afterMs }))))
  await clock.settle(leader.resign())
}

function watermarks(): readonly Watermark[] {
  const records = cluster.committed(stateTopic).filter(({ key }) => String(key) === watermarkKey)
  return records.map(({ value }) => decodeWatermark(value ?? Buffer.alloc(0)))
}

/** Leaves the log as a replica has it that has missed all tombstones, and that no canary gives away. */
function loseTombstones(): void {
  const batches = cluster.batches(stateTopic, 1) as StoredBatch[]
  for (const [index, batch] of batches.entries()) {
    batches[index] = { ...batch, records: withoutCanaries(batch.records).filter(({ value }) => value !== null) }
  }
}

const hasWatermark = ({ request }: ArrivedRequest): boolean =>
  request.api === 'Produce' &&
  request.topics.some(({ partitions }) =>
    partitions.some(({ batch }) => batch.records.some(({ key }) => String(Buffer.from(key ?? [])) === watermarkKey)),
  )

const invalidRecord = 87

const unlessBad: Receive = (state, body, turn) => {
  if (body === 'bad') throw new Error('Broken')
  note(state, body, turn)
}

describe('a message that comes back', () => {
  useCluster(withOrders)

  test.each([
    ['has left at once', 0, undefined],
    ['has left, and the next has no cache', 0, 0],
    ['was a timer, and its owner has left', 500, undefined],
  ])('is not received again if its owner %s', async (_, afterMs, cacheBytes) => {
    const a = await receiving('a')
    await send(a, name, ['credit'], afterMs)
    await clock.advance(afterMs + 100)
    await clock.settle(a.client.close())
    loseTombstones()
    await send(await receiving('b', { cacheBytes }), name, ['later'])
    expect(await notesAfter(30_000)).toEqual([`${name}:credit`, `${name}:later`])
  })

  test('is reported and listed by every new owner, until an operator deletes it', async () => {
    const a = await receiving('a')
    await send(a, name, ['credit'])
    await clock.advance(100)
    await clock.settle(a.client.close())
    loseTombstones()
    const b = await receiving('b')
    await send(b, neighbour, ['later'])
    await clock.advance(11_000)
    await clock.settle(b.client.close())
    const c = await receiving('c')
    await clock.advance(6_000)

    const { total, messages, stopped } = await clock.settle(outsider().messages(name))
    expect({ total, messages, stopped }).toMatchObject({ total: 0, messages: [], stopped: [{ body: 'credit' }] })
    const id = stopped?.[0]?.id ?? ''
    const problem = expect.stringMatching(`^Stopped messages: 1\\..* ${id} to '${name}' in ${stateTopic}-1`)
    expect([c.fleet.health().problem, c.warnings]).toEqual([problem, [problem]])
    expect(await clock.settle(outsider().backlog())).toMatchObject({ pending: 0, overdueMs: 0, stopped: 1 })
    expect(await clock.settle(newClient().verify())).toContainEqual(
      expect.objectContaining({ code: 'stopped-message', severity: 'warning' }),
    )

    const [client, fleet] = [newClient(), parseFleetName('wallets')]
    const named = { entity: parseEntityName(fleet, name), id }
    const request = await clock.settle(requestDiscard(internalsOf(client), fleet, named, {}))
    expect(await clock.settle(discardOutcome(client, request, new AbortController().signal))).toBe('stopped')
    expect(await notesAfter(6_000)).toEqual([`${name}:credit`, `${neighbour}:later`])
    expect([c.fleet.health().problem, statsOf(c)]).toMatchObject([undefined, { pending: 0, stopped: 0 }])
    expect(await clock.settle(outsider().messages(name))).toEqual({ total: 0, messages: [] })
  })

  test.each([
    ['has no receive', undefined],
    ['has too many to look at in one round', note],
  ])('is counted and discarded as a stopped one by an owner that %s', async (_, receive) => {
    const a = await receiving('a')
    await send(a, name, Array(300).fill('credit'))
    await send(a, neighbour, ['timer'], 1)
    await send(a, neighbour, ['last'])
    await clock.advance(1_000)
    await clock.settle(a.client.close())
    loseTombstones()
    const [client, fleet] = [newClient(), parseFleetName('wallets')]
    const { stopped = [] } = await clock.settle(outsider().messages(neighbour))
    const id = stopped.find(({ body }) => body === 'last')?.id ?? ''
    const named = { entity: parseEntityName(fleet, neighbour), id }
    const request = await clock.settle(requestDiscard(internalsOf(client), fleet, named, {}))
    const b = await receiving('b', { receive })
    expect(await clock.settle(discardOutcome(client, request, new AbortController().signal))).toBe('stopped')
    await clock.advance(1_000)
    expect(statsOf(b)).toMatchObject({ pending: 0, overdueMs: 0, stopped: 301 })
    expect(b.warnings[0]).toMatch(/^Stopped messages: 302\./)
  })

  test('is stopped beside a failing message and a timer that are older, and both are still received', async () => {
    const a = await receiving('a', { receive: unlessBad })
    await send(a, name, ['bad', 'behind'])
    await send(a, neighbour, ['timer'], 60_000)
    await send(a, neighbour, ['credit'])
    await clock.advance(11_000)
    expect(watermarks()).toMatchObject([{ except: { length: 2 } }])
    await clock.settle(a.client.close())
    loseTombstones()
    const b = await receiving('b')
    await clock.advance(60_000)
    expect(values()).toEqual([`${neighbour}:credit`, `${name}:bad`, `${name}:behind`, `${neighbour}:timer`])
    expect([statsOf(b)?.stopped, watermarks().at(-1)?.except]).toEqual([1, []])
  })
})

describe('watermarks', () => {
  useCluster(withOrders)

  test('cost no write while nothing is received, or in a fleet without receive', async () => {
    const deaf = await member('deaf')
    await clock.settle(add(deaf, name, 1))
    await clock.advance(30_000)
    await clock.settle(deaf.client.close())
    expect(watermarks()).toEqual([])
    const a = await receiving('a', { receive: unlessBad })
    await send(a, name, ['good', 'bad'])
    await send(a, neighbour, ['timer'], 3_600_000)
    await clock.advance(11_000)
    await clock.settle(add(a, neighbour, 1))
    await clock.advance(120_000)
    await clock.settle(a.client.close())
    expect(watermarks()).toHaveLength(1)
  })

  test('wait behind too many exceptions, and go on afterwards', async () => {
    let isBroken = true
    const receive: Receive = (state, body, turn) => (isBroken ? unlessBad(state, body, turn) : undefined)
    const a = await receiving('a', { receive, client: { leaseMs: 120_000 } })
    await send(a, name, Array(600).fill('bad'))
    await send(a, neighbour, ['credit'])
    await clock.advance(1_000_000)
    expect(watermarks().map(({ except }) => except.length)).toEqual([500])
    isBroken = false
    await clock.advance(45_000)
    expect(watermarks().at(-1)).toMatchObject({
      except: [],
      offset: expect.toSatisfy((offset: number) => offset > 1_200),
    })
  })

  test('follow a receipt of which compaction has left nothing, and only once', async () => {
    const refusal = cluster.rule({ when: hasWatermark, times: 1_000 }, { do: 'answer', errorCode: invalidRecord })
    const a = await receiving('a', { receive: () => undefined })
    // A client that stays open would poll throughout the six days.
    const leader = await clock.settle(a.client.acquire('sender'))
    await clock.settle(leader.send(a.fleet.message(name, 'forwarded')))
    await clock.advance(100)
    await clock.settle(a.client.close())
    refusal.remove()
    for (const _ of [1, 2, 3]) {
      cluster.clean(stateTopic, 1, cluster.position(stateTopic, 1).endOffset - 1n)
      await clock.advance(2 * 86_400_000)
    }
    expect(withoutCanaries(cluster.committed(stateTopic)).filter(({ partition }) => partition === 1)).toEqual([])
    for (const memberId of ['b', 'c']) {
      const next = await receiving(memberId)
      await clock.advance(15_000)
      await clock.settle(next.client.close())
      expect(watermarks()).toHaveLength(1)
    }
  })

  test('do not cover a key that another producer has written again after its tombstone', async () => {
    const a = await receiving('a', { receive: unlessBad })
    // While this transaction is open, the owner does not count on its index having its own tombstone.
    const leader = await sender('slow')
    const { promise: gate, resolve: open } = deferred<void>()
    const aborted = leader.transact(async (transaction) => {
      await transaction.send(a.fleet.message(neighbour, 'never'))
      await gate
      throw new Error('Aborted')
    })
    await clock.advance(100)
    const key = Buffer.from(`/m/0/twice/${name}`)
    for (const body of ['good', 'bad']) {
      const value = Buffer.from(encodeMessageValue(JSON.stringify(body)))
      cluster.append(stateTopic, 1, { records: [{ key, value, headers: [], timestamp: 0n }] })
      await clock.advance(30)
    }
    await clock.advance(2_000)
    open()
    await clock.settle(expect(aborted).rejects.toThrow('Aborted'))
    await clock.advance(20)
    await clock.settle(a.client.close())
    await receiving('b')
    expect(await notesAfter(30_000)).toEqual([`${name}:good`, `${name}:bad`])
  })

  test('that Kafka never takes hold up other writes less and less often', async () => {
    const a = await receiving('a')
    await send(a, name, ['credit'])
    await clock.advance(100)
    cluster.rule({ when: hasWatermark, times: 1e6 }, { do: 'drop' })
    const waits: number[] = []
    for (const endsAt = clock.monotonicNow() + 200_000; clock.monotonicNow() < endsAt; await clock.advance(5_000)) {
      const calledAt = clock.monotonicNow()
      await clock.settle(add(a, nameIn(2), 1))
      waits.push(clock.monotonicNow() - calledAt)
    }
    expect(Math.max(...waits)).toBeLessThan(30_000)
    expect(waits.filter((ms) => ms > 1_000).length).toBeLessThanOrEqual(5)
  })

  test('are written again after a refusal, which delays no move', async () => {
    const rule = cluster.rule({ when: hasWatermark, times: 1_000 }, { do: 'answer', errorCode: invalidRecord })
    const a = await receiving('a')
    await send(a, name, ['credit'])
    await clock.advance(120_000)
    expect(rule.treated.length).toSatisfy((tries: number) => tries >= 2 && tries <= 5)
    const leftAt = clock.monotonicNow()
    await clock.settle(a.client.close())
    expect(clock.monotonicNow() - leftAt).toBeLessThan(1_000)
    await receiving('b')
    await clock.advance(11_000)
    rule.remove()
    await clock.advance(11_000)
    expect(watermarks()).toHaveLength(1)
  })
})

describe('a message that is pending when a watermark is written is still received', () => {
  useCluster(withOrders)

  /** Resolves half a second before the member's second watermark, which a receipt of the neighbour makes necessary. */
  async function beforeWatermark(receive: Receive, options: PodOptions = {}): Promise<Pod> {
    const a = await receiving('a', { receive, ...options })
    await send(a, neighbour, ['first'])
    await clock.advanceUntil(() => watermarks().length === 1, 11_000)
    await clock.advance(9_500)
    await send(a, neighbour, ['second'])
    return a
  }

  const notesOfName = (): readonly string[] =>
    values().flatMap((value) => (value.startsWith(`${name}:`) ? value.slice(name.length + 1) : []))

  async function passWatermark(): Promise<void> {
    expect(watermarks()).toHaveLength(1)
    await clock.advanceUntil(() => watermarks().length === 2, 600)
    await clock.advance(10)
    expect(notesOfName()).toEqual([])
  }

  const toLate: Receive = (state, body, turn) => {
    note(state, body, turn)
    if (body === 'waits') turn.send({ topic: 'late', messages: [{ value: '' }] })
  }
  const toLateAsync: Receive = async (state, body, turn) => toLate(state, body, turn)

  describe.each([
    ['after a synchronous receive', toLate],
    ['after an async one', toLateAsync],
  ])('if its write waits for a topic %s, and then fails', (_, receive) => {
    async function notesAfterFailure(): Promise<readonly string[]> {
      await passWatermark()
      await clock.advance(60_000)
      cluster.createTopic('late')
      await clock.advance(60_000)
      return notesOfName()
    }

    test.each([0, 20])('with a delay of %d ms, as are those in the same write and behind it', async (afterMs) => {
      const a = await beforeWatermark(receive)
      await send(a, name, ['waits', 'beside'], afterMs)
      await clock.advance(100)
      await send(a, name, ['behind'], afterMs)
      expect(await notesAfterFailure()).toEqual(['waits', 'beside', 'behind'])
    })

    test('as a named timer', async () => {
      const { fleet } = await beforeWatermark(receive, { fleet: { idleMs: 0 } })
      const handle = await clock.settle(fleet.open(name))
      await clock.settle(handle.update((_state, turn) => turn.setTimer('due', 'waits', { afterMs: 200 })))
      await clock.settle(handle.close())
      expect(await notesAfterFailure()).toEqual(['waits'])
    })
  })

  test('if its body is being fetched', async () => {
    const a = await beforeWatermark(note, { cacheBytes: 0 })
    await send(a, name, ['fetched'], 200)
    await clock.advance(100)
    const isLoad = ({ request }: ArrivedRequest): boolean => request.api === 'Fetch' && request.maxWaitMs === 0
    cluster.rule({ when: isLoad }, { do: 'delay', ms: 800 })
    await passWatermark()
    await clock.advance(5_000)
    expect(notesOfName()).toEqual(['fetched'])
  })

  test('if it is due just after the watermark', async () => {
    await send(await beforeWatermark(note), name, ['soon'], 2_000)
    await passWatermark()
    await clock.advance(5_000)
    expect(notesOfName()).toEqual(['soon'])
  })

  test('if it waits for an earlier timer of an open transaction', async () => {
    const a = await beforeWatermark(note)
    await send(a, name, ['held'], 300)
    const gate = deferred<void>()
    const committed = (await sender('slow')).transact(async (transaction) => {
      await transaction.send(a.fleet.message(name, 'earlier', { afterMs: 1 }))
      await gate.promise
    })
    // The open transaction hides the watermark from `watermarks`.
    await clock.advance(1_000)
    expect(notesOfName()).toEqual([])
    gate.resolve()
    await clock.settle(committed)
    await clock.advance(5_000)
    expect([watermarks().length, notesOfName()]).toEqual([2, ['earlier', 'held']])
  })
})

describe('while a broker is away', () => {
  useCluster({ ...withOrders, brokers: 3 })

  async function afterReceipt(fewestInSync: number): Promise<Pod> {
    const configs = {
      'cleanup.policy': 'compact',
      'compression.type': 'uncompressed',
      'message.timestamp.type': 'LogAppendTime',
      'min.insync.replicas': String(fewestInSync),
    }
    cluster.createTopic(stateTopic, { partitions, configs })
    const a = await receiving('a')
    await send(a, name, ['credit'])
    await clock.advance(100)
    cluster.stopBroker(3)
    await clock.advance(2_000)
    return a
  }

  test('watermarks go on if enough replicas are in sync', async () => {
    await afterReceipt(2)
    await clock.advance(10_000)
    expect(watermarks()).toHaveLength(1)
  })

  test('a watermark waits for enough replicas, and holds up no renewal', async () => {
    const a = await afterReceipt(3)
    await clock.advance(60_000)
    expect([watermarks(), a.warnings]).toEqual([[], []])
    cluster.startBroker(3)
    await clock.advance(11_000)
    expect(watermarks()).toHaveLength(1)
  })

  test('an owner leaves at once without a watermark that too few replicas would get', async () => {
    const a = await afterReceipt(3)
    const leftAt = clock.monotonicNow()
    await clock.settle(a.client.close())
    expect(clock.monotonicNow() - leftAt).toBeLessThan(1_000)
  })
})

test('for any history, a watermark covers all that the last one did, and nothing that is pending', () => {
  const step = fc.record({
    sent: fc.nat(700),
    longestMs: fc.constantFrom(0, 0, 3, 40_000),
    receivedShare: fc.constantFrom(0, 0.5, 1),
    clockStepMs: fc.integer({ min: -8_000, max: 20_000 }),
    unsettled: fc.constantFrom(0, 0, 5),
  })
  fc.assert(
    fc.property(fc.array(step, { maxLength: 8 }), (steps) => {
      const [queue, pending, all] = [new MessageQueue(), new Set<number>(), [] as { offset: number; dueAt: number }[]]
      const deleted = { offset: -1, dueAt: -1 }
      let [brokerNow, stored]: [number, Watermark | undefined] = [1e6, undefined]
      for (const { sent, longestMs, receivedShare, clockStepMs, unsettled } of steps) {
        for (let index = 0; index < sent; index++) {
          const afterMs = (index * 7_919) % (longestMs + 1)
          const ref = { isTimer: afterMs > 0, dueAt: brokerNow + afterMs, offset: all.length, hash: 0 }
          all.push(ref)
          queue.add(ref)
          pending.add(ref.offset)
        }
        brokerNow += clockStepMs
        for (const { offset, dueAt } of all) {
          if (dueAt > brokerNow || (offset % 10) / 10 >= receivedShare || !pending.delete(offset)) continue
          Object.assign(deleted, { offset: Math.max(offset, deleted.offset), dueAt: Math.max(dueAt, deleted.dueAt) })
        }
        const settledBelow = Math.max(0, all.length - unsettled)
        const watermark: Watermark | undefined =
          nextWatermark({
            ...{ topicId: 'id', stored, settledBelow, brokerNow, deleted },
            walk: (visit) => queue.walk(visit),
            isPending: ({ offset }) => pending.has(offset),
          }) ?? stored
        const isWrong = (one: (typeof all)[number]): boolean =>
          covers(watermark, one) ? pending.has(one.offset) : covers(stored, one)
        expect(all.filter(isWrong)).toEqual([])
        expect(watermark?.except.length ?? 0).toBeLessThanOrEqual(maxExceptions)
        if (pending.size === 0 && unsettled === 0) expect(all.filter((one) => !covers(watermark, one))).toEqual([])
        stored = watermark
      }
    }),
    { numRuns: 60 },
  )
})
