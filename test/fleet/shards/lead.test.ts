/** `fleet.lead` on the cluster in memory: who serves which shard, and how the work begins and ends. */
import { describe, expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import type { Shard } from '../../../src/fleet/index.js'
import { aborted } from '../../support/aborted.js'
import { ask, createTopics, group, write } from '../../support/input-topic.js'
import { clock, cluster, failure, record, until, useCluster, withOrders } from '../../support/memory.js'
import type { Leader } from './leaders.js'
import { lead, leaseMs } from './leaders.js'

useCluster(withOrders)

const idle = (shard: Shard): Promise<void> => aborted(shard.signal)
const sizes = (...leaders: Leader[]): string => leaders.map(({ serving }) => serving.size).join(' ')
const startsOf = (...leaders: Leader[]): number => leaders.flatMap(({ starts }) => starts).length

describe('the share', () => {
  test('follows the weights, and a cold start moves nothing', async () => {
    const a = lead('a', 12, idle)
    await clock.advance(500)
    const others = [lead('b', 12, idle, { weight: 2 }), lead('c', 12, idle)]
    await until(() => sizes(a, ...others) === '3 6 3', 700)
    expect(startsOf(a, ...others)).toBe(12)
  })

  test('reaches a newcomer at once, and goes back when it closes, which leaves no timer', async () => {
    const a = lead('a', 12, idle)
    await until(() => sizes(a) === '12')
    const b = lead('b', 12, idle)
    await until(() => sizes(a, b) === '6 6', 100)
    const closing = b.client.close()
    await until(() => sizes(a, b) === '12 0', 100)
    await clock.settle(Promise.all([closing, b.led, a.client.close(), a.led]))
    expect(startsOf(a, b)).toBe(24)
    expect([...a.warnings, ...b.warnings].filter((warning) => warning.includes('shard'))).toEqual([])
    await clock.advance(60_000)
    expect(clock.pendingTimers).toBe(0)
  })

  test("of a dead member is served within a second of its lease's end, and returns with the member", async () => {
    const [a, b] = [lead('a', 100, idle), lead('b', 100, idle)]
    await until(() => sizes(a, b) === '50 50')
    a.link.cut()
    await until(() => sizes(a) === '0', leaseMs)
    await until(() => sizes(b) === '100', 1_000)
    a.link.heal()
    await until(() => sizes(a, b) === '50 50', leaseMs)
  })

  test('is served again in the same term after an outage that was longer than the lease, but not beside the old work', async () => {
    const calls: string[] = []
    const a = lead('a', 1, async (shard) => {
      calls.push(`begin ${shard.term}`)
      await idle(shard)
      await sleep(clock, 8_000)
      calls.push('end')
    })
    await until(() => sizes(a) === '1')
    a.link.cut()
    await clock.advance(leaseMs)
    a.link.heal()
    await until(() => startsOf(a) === 2, leaseMs)
    expect(calls).toEqual([calls[0], 'end', calls[0]])
  })

  test('moves each shard once in a rolling deploy with a surge pod', async () => {
    const old = ['a', 'b', 'c'].map((id) => lead(id, 16, idle, { version: '1' }))
    await until(() => startsOf(...old) === 16)
    const fresh: Leader[] = []
    for (const { client } of old) {
      fresh.push(lead(`new-${fresh.length}`, 16, idle, { version: '2' }))
      await clock.advance(1_500)
      await clock.settle(client.close())
    }
    await clock.advance(1_500)
    expect(fresh.map(({ serving }) => serving.size).sort()).toEqual([5, 5, 6])
    expect([startsOf(...old), startsOf(...fresh)]).toEqual([16, 16])
  })

  test('reaches a canary after 15 minutes', async () => {
    const longLease = { leaseMs: 900_000 }
    const a = lead('a', 4, idle, { version: '1', ...longLease })
    await until(() => sizes(a) === '4')
    const b = lead('b', 4, idle, { version: '2', ...longLease })
    for (let step = 0; step < 3; step++) {
      await clock.advance(2_000)
      clock.leap(297_000)
    }
    await clock.advance(2_000)
    expect(sizes(a, b)).toBe('4 0')
    await until(() => sizes(a, b) === '2 2')
  })

  test.each([2, 6])('of %i shards waits, ready, until the last member with 4 has left', async (shards) => {
    const a = lead('a', 4, idle)
    await until(() => sizes(a) === '4')
    const fresh = lead('fresh', shards, idle)
    await clock.advance(1_500)
    const restarted = lead('restarted', 4, idle)
    await until(() => sizes(a, restarted) === '2 2')
    await clock.settle(a.client.close())
    await clock.advance(1_500)
    expect([sizes(restarted), startsOf(fresh), fresh.fleet.health().isReady]).toEqual(['4', 0, true])
    expect(fresh.warnings.join()).toContain(`has ${shards} shards in the set 'set', and others have 4`)
    await clock.settle(restarted.client.close())
    await until(() => fresh.serving.size === shards, 100)
  })

  test.each([2, 6])('of %i shards waits for the work of a member with 4 whose signal has aborted', async (shards) => {
    const stop = new AbortController()
    const slowly = (shard: Shard) => idle(shard).then(() => sleep(clock, shard.number === 3 ? 3_000 : 0))
    const a = lead('a', 4, slowly, { signal: stop.signal })
    await until(() => sizes(a) === '4')
    const fresh = lead('fresh', shards, idle)
    await clock.advance(1_500)
    stop.abort()
    await clock.advance(2_900)
    expect(sizes(a, fresh)).toBe('1 0')
    await until(() => fresh.serving.size === shards, 500)
  })
})

describe('the work', () => {
  test('is reported where its last send fails while the shard moves', async () => {
    const a = lead('a', 1, (shard) => idle(shard).then(() => shard.send({ topic: 'missing', messages: [] })))
    await until(() => sizes(a) === '1')
    await clock.settle(a.client.close())
    expect(a.warnings.join()).toContain(
      "threw while it stopped; the error is only logged Topic 'missing' does not exist",
    )
  })

  test('starts again with growing pauses after a throw or an early return, while other shards go on', async () => {
    const handles: Shard[] = []
    let isBroken = true
    const a = lead('a', 3, async (shard) => {
      if (shard.number === 2 || !isBroken) return await idle(shard)
      handles.push(shard)
      if (shard.number === 0) throw new Error('no database')
    })
    await clock.advance(2 * leaseMs)
    expect(a.starts.filter((number) => number === 2)).toHaveLength(1)
    expect(handles.length).toBeGreaterThan(10)
    expect(handles.length).toBeLessThan(20)
    expect(a.warnings.join()).toMatch(/'\/set\/0' threw.*no database.*'\/set\/1' returned before/)
    expect(a.fleet.health()).toMatchObject({ isReady: true, isHealthy: false })
    await expect(handles[0]?.send(record('late'))).rejects.toMatchObject({ code: 'CLOSED' })
    isBroken = false
    await until(() => a.fleet.health().isHealthy, 21_000)
  })

  test('that ignores its signal keeps only its own shard, and that only until the time of leave is up', async () => {
    const a = lead('a', 4, (shard) => (shard.number === 3 ? new Promise(() => {}) : idle(shard)))
    await until(() => sizes(a) === '4')
    const b = lead('b', 4, idle)
    await clock.advance(leaseMs + 500)
    expect([sizes(a, b), a.fleet.health().problem]).toEqual(['3 1', expect.stringContaining('/set/3')])
    await clock.settle(Promise.all([a.fleet.leave({ timeoutMs: 3_000 }), a.led]), { withinMs: 3_000 })
    await until(() => sizes(b) === '4', 100)
  })
})

describe('lead', () => {
  test('hands its set over at the signal, leaves other sets alone, and can be called again', async () => {
    const stop = new AbortController()
    const a = lead('a', 4, (shard) => idle(shard).then(() => sleep(clock, 300)), { signal: stop.signal })
    const b = lead('b', 4, idle)
    const others: Shard[] = []
    void a.fleet.lead('other/set', 1, (shard) => {
      others.push(shard)
      return idle(shard)
    })
    await until(() => sizes(a, b) === '2 2')
    stop.abort()
    await clock.settle(a.led)
    expect(sizes(a)).toBe('0')
    await until(() => sizes(b) === '4', 100)
    void a.fleet.lead('set', 4, idle)
    await until(() => sizes(b) === '2', 100)
    expect(others.map(({ name, signal }) => [name, signal.aborted])).toEqual([['/other/set/0', false]])
  })

  test('resolves where the signal or close comes before Kafka has answered', async () => {
    const stop = new AbortController()
    const [a, b] = [lead('a', 1, idle, { signal: stop.signal }), lead('b', 1, idle)]
    for (const { link } of [a, b]) link.silence()
    await clock.advance(100)
    stop.abort()
    await clock.settle(Promise.all([a.led, b.led, b.client.close()]), { withinMs: 16_000 })
    expect(startsOf(a, b)).toBe(0)
  })

  test('rejects when a later process takes its member id', async () => {
    const first = lead('a', 2, idle)
    await until(() => sizes(first) === '2')
    const second = lead('a', 2, idle)
    expect(await failure(first.led)).toMatchObject({ code: 'SUPERSEDED' })
    await until(() => sizes(first, second) === '0 2')
  })

  test.each<[string, unknown[]]>([
    ['shards is 0', ['other', 0, idle]],
    ['shards is "4"', ['other', '4', idle]],
    ['from 1 to 10000', ['other', 1e9, idle]],
    ['topic or set', ['', 1, idle]],
    ['work is undefined', ['other', 1]],
    ['Unknown option singal', ['other', 1, idle, { singal: 1 }]],
    ["leads the set 'set' already", ['set', 1, idle]],
  ])('refuses bad arguments: %s', async (words, given) => {
    const { fleet } = lead('a', 1, idle)
    const error = await failure(fleet.lead(...(given as Parameters<typeof fleet.lead>)))
    expect(error).toMatchObject({ code: 'CONFIG', message: expect.stringContaining(words) })
  })
})

test('a topic with more partitions than shards is refused before any topic of the loop is read', async () => {
  createTopics(1)
  cluster.createTopic('wide', { partitions: 3 })
  write(0, ['a'])
  const topics = [{ topic: 'wide', partitions: [{ partition: 0, offset: 0n, metadata: null }] }]
  const idAndEpoch = { transactionalId: 'other', ...(await clock.settle(cluster.mint('other'))) }
  await ask({ api: 'AddOffsetsToTxn', ...idAndEpoch, ...group })
  // An undecided offset delays the check of `wide`.
  await ask({ api: 'TxnOffsetCommit', ...idAndEpoch, ...group, topics })
  const read: unknown[] = []
  const { led } = lead('a', 1, async (shard) => {
    for await (const { messages } of shard.read(['in', 'wide'], group)) read.push(...messages)
  })
  const refusal = led.catch((error: unknown) => error)
  await clock.advance(2_000)
  await ask({ api: 'EndTxn', ...idAndEpoch, committed: false })
  expect(await clock.settle(refusal)).toMatchObject({
    code: 'CONFIG',
    option: 'shards',
    message: expect.stringContaining("'wide' has 3 partitions, and is read by 1 shards"),
  })
  expect(read).toEqual([])
})
