/** What `read` and `table` conclude from records that do not come: tiered storage, gaps, and an eager cleaner. */
import { describe, expect, test } from 'vitest'
import type { CoordinationClient } from '../../src/index.js'
import type { ApiName, ApiRequest, ApiResponse, CommittedPartition } from '../../src/kafka/requests/api-table.js'
import { probedClient } from '../roles/probed-client.js'
import { ask, createTopics, numbers, openTransaction, recordOf, write } from '../support/input-topic.js'
import { type Answerer, interposed } from '../support/interposed.js'
import { withCause } from '../support/logger.js'
import { clock, cluster, failure, useCluster, watchedClient, withOrders } from '../support/memory.js'
import { connect, follow, valuesOf } from './readers.js'

useCluster(withOrders)

const toEnd = { until: 'end' } as const
const pause = (ms: number): Promise<void> => new Promise((resolve) => clock.setTimer(ms, resolve))

interface Tier {
  /** The topic `in` is remote below this offset. */
  localStart: bigint
  /** As Kafka 3.7: a remote read takes this long, and ends without records at `maxWaitMs`. */
  readMs?: number
  /** As a quota does, the broker responds at once without records. */
  isDeclined?: (partition: number) => boolean
  /** As a server that is not Kafka. */
  ignoresTiers?: true
}

/** A client that may not read settings, on a broker that reads only the first remote partition of a Fetch. */
function behind(tier: Tier) {
  const seen = { interrupted: 0, fetches: 0, describes: 0 }
  type Reply = Pick<CommittedPartition, 'partition' | 'errorCode'> & { readonly batches: readonly unknown[] }
  async function fetch(request: ApiRequest<'Fetch' | 'FetchCommitted'>, responses: Reply[]): Promise<void> {
    seen.fetches += 1
    const asked = request.api === 'Fetch' ? request.partitions : request.topics.flatMap(({ partitions }) => partitions)
    const remote = asked.filter(({ offset }) => offset < tier.localStart).map(({ partition }) => partition)
    let served = remote[0]
    if (served !== undefined && tier.isDeclined?.(served)) {
      served = undefined
      if (request.minBytes > 0) await pause(request.maxWaitMs)
    } else if (served !== undefined) {
      const { readMs = 0 } = tier
      await pause(Math.min(readMs, request.maxWaitMs))
      if (readMs > request.maxWaitMs) {
        seen.interrupted += 1
        served = undefined
      }
    }
    for (const response of responses) {
      if (remote.includes(response.partition) && response.partition !== served) Object.assign(response, { batches: [] })
    }
  }
  const responder: Answerer = async (sent, pass) => {
    const request: ApiRequest<ApiName> = sent.request
    const response = await pass()
    if (request.api === 'Fetch') await fetch(request, [...(response as ApiResponse<'Fetch'>).partitions])
    if (request.api === 'FetchCommitted') {
      const { topics } = response as ApiResponse<'FetchCommitted'>
      await fetch(
        request,
        topics.flatMap(({ partitions }) => partitions),
      )
    }
    if (request.api === 'DescribeConfigs') {
      seen.describes += 1
      return { ...response, errorCode: 29 }
    }
    if (request.api !== 'ListOffsets' || request.partitions[0]?.at !== 'earliest-local') return response
    if (tier.ignoresTiers) return { ...response, ignoresTiers: true }
    const { partitions } = response as ApiResponse<'ListOffsets'>
    return { ...response, partitions: partitions.map((found) => ({ ...found, offset: tier.localStart })) }
  }
  return { ...watchedClient({ kafka: interposed(cluster, responder) }, withCause), seen }
}

function fill(partitions: number): void {
  createTopics(partitions)
  for (let partition = 0; partition < partitions; partition++) {
    for (const value of numbers(4, 4 * partition)) write(partition, [value])
  }
}

function removeTail(): void {
  createTopics(1)
  write(0, ['kept'])
  // Compaction drops a record without a key at once, whereas a marker would stay for a day.
  cluster.append('in', 0, { records: [recordOf('dropped', null)] })
  cluster.clean('in', 0)
}

describe('tiered storage', () => {
  test.each<[string, Tier]>([
    ['most of the log', { localStart: 3n }],
    ['the whole log', { localStart: 4n }],
    ['most of the log of another server', { localStart: 3n, ignoresTiers: true }],
  ])('a quota on %s makes readers wait with a warning, and without a spin', async (_, tier) => {
    fill(1)
    let isDeclined = true
    const { client, warnings, seen } = behind({ ...tier, isDeclined: () => isDeclined })
    const { values, ended } = follow(client.read('in', toEnd))
    await clock.advance(20_000)
    expect(warnings).toEqual([expect.stringContaining('tiered storage is slow or over its quota')])
    expect(seen.fetches).toBeLessThan(200)
    const table = client.table('in')
    await clock.advance(1_000)
    isDeclined = false
    expect(await clock.settle(ended)).toBeUndefined()
    expect(values).toEqual(numbers(4))
    expect([...(await clock.settle(table)).keys()]).toEqual(numbers(4))
  })

  test.each([10, 400, 3_000])('no remote read of %i ms is interrupted', async (readMs) => {
    fill(3)
    const { client, seen } = behind({ localStart: 3n, readMs })
    const endless = follow(client.read('in'))
    expect((await valuesOf(client.read('in', toEnd))).sort()).toEqual(numbers(12).sort())
    await clock.advanceUntil(() => endless.values.length === 12, 60_000)
    expect(seen.interrupted).toBe(0)
  })

  test('a partition that the storage does not give holds up no other', async () => {
    fill(2)
    const { client } = behind({ localStart: 3n, isDeclined: (partition) => partition === 0 })
    const { values } = follow(client.read('in', toEnd))
    await clock.advance(2_000)
    expect(values).toEqual(numbers(4, 4))
  })

  test('a wait is reported beside a busy partition', async () => {
    fill(2)
    const { client, warnings } = behind({ localStart: 3n, isDeclined: () => true })
    follow(client.read('in', { from: [{ partition: 1, offset: 4 }] }))
    for (let ms = 0; ms < 6_000; ms += 20) {
      write(1, ['busy'])
      await clock.advance(20)
    }
    expect(warnings).toEqual([expect.stringContaining('tiered storage')])
  })

  test('a reader at the end of a local log still long-polls', async () => {
    fill(1)
    const { client, seen } = behind({ localStart: 0n })
    follow(client.read('in'))
    await clock.advance(10_000)
    expect(seen.fetches).toBeLessThan(50)
  })
})

describe('a gap at the end of a log', () => {
  test('is stepped over at once, with READ alone', async () => {
    removeTail()
    const { client, warnings, seen } = behind({ localStart: 0n })
    const startedAt = clock.monotonicNow()
    expect(await valuesOf(client.read('in', toEnd))).toEqual(['kept'])
    expect(clock.monotonicNow() - startedAt).toBeLessThan(50)
    expect({ warnings, describes: seen.describes }).toEqual({ warnings: [], describes: 0 })
  })

  test('gives one warning on a server that cannot say what is remote', async () => {
    removeTail()
    const { client, warnings } = behind({ localStart: 0n, ignoresTiers: true })
    for (const _ of [1, 2]) expect(await valuesOf(client.read('in', toEnd))).toEqual(['kept'])
    expect(warnings).toEqual([expect.stringContaining('no records for the offsets 1 to 1 of in-0')])
  })

  test('is no stall of an endless reader', async () => {
    removeTail()
    const { client, warnings } = connect()
    const { values } = follow(client.read('in'))
    await clock.advance(10_000)
    write(0, ['later'])
    await clock.advance(100)
    expect({ values, warnings }).toEqual({ values: ['kept', 'later'], warnings: [] })
  })

  test('does not send the reader back if a message arrives while the gap is checked', async () => {
    removeTail()
    const { client, connection } = probedClient('a')
    connection.next('Fetch', async (_, pass) => {
      const response = await pass()
      write(0, ['later'])
      await pause(2_000)
      return response
    })
    const { values } = follow(client.read('in'))
    await clock.advance(5_000)
    write(0, ['last'])
    await clock.advance(5_000)
    expect(values).toEqual(['kept', 'later', 'last'])
  })

  test('ends a reading although a transaction has opened behind it', async () => {
    removeTail()
    const loop = connect().client.read('in', toEnd)
    await clock.advance(100)
    await openTransaction('other', { partition: 0, values: ['open'] })
    const { values, ended } = follow(loop)
    expect(await Promise.race([ended, clock.advance(1_000).then(() => 'waits')])).toBeUndefined()
    expect(values).toEqual(['kept'])
  })
})

describe('a table under an eager cleaner', () => {
  const put = (key: string, value: string | null): void =>
    void cluster.append('in', 0, { records: [recordOf(value, key)] })

  test.each([1, 30, 300, 2_000])('has a key that is rewritten all the time, with Fetches %i ms late', async (ms) => {
    createTopics(1)
    put('cold', 'cold')
    let version = 0
    const rewrite = (): void => {
      put('hot', String(++version))
      cluster.clean('in', 0)
      clock.setTimer(Math.min(ms, 20), rewrite)
    }
    rewrite()
    cluster.rule({ api: 'Fetch', times: 1e6 }, { do: 'delay', ms })
    const { client, warnings } = connect()
    for (const _ of numbers(5)) {
      const before = version
      const table = await clock.settle(client.table('in'))
      expect([...table.keys()]).toEqual(['cold', 'hot'])
      expect(Number(table.get('hot'))).toBeGreaterThanOrEqual(before)
    }
    expect(warnings).toEqual([])
  })

  /** Each response has one batch, as if each batch had a segment of its own. `between` runs after each. */
  function oneBatchAtOnce(between: () => void): { client: CoordinationClient; warnings: string[] } {
    const kafka = interposed(cluster, async ({ request }, pass) => {
      const response = await pass()
      if (request.api !== 'FetchCommitted') return response
      for (const reply of (response as ApiResponse<'FetchCommitted'>).topics[0]?.partitions ?? []) {
        Object.assign(reply, { batches: reply.batches.slice(0, 1) })
      }
      await pause(10)
      between()
      return response
    })
    return watchedClient({ kafka }, withCause)
  }

  test('has no older value than that of the call', async () => {
    createTopics(1)
    for (const [key, value] of [
      ['a', 'old'],
      ['a', 'at the call'],
      ['b', 'b'],
    ] as const)
      put(key, value)
    let responses = 0
    const { client, warnings } = oneBatchAtOnce(() => {
      if (++responses > 1) return
      put('a', 'new')
      cluster.clean('in', 0)
    })
    expect(String((await clock.settle(client.table('in'))).get('a'))).toBe('new')
    expect(warnings).toEqual([])
  })

  test('is refused if the cleaner stays ahead', async () => {
    createTopics(1)
    let written = 0
    const rewrite = (): void => {
      put(`cold ${written++}`, 'cold')
      put('hot', 'hot')
      cluster.clean('in', 0)
    }
    rewrite()
    const setting = 'min.compaction.lag.ms'
    expect(await failure(oneBatchAtOnce(rewrite).client.table('in'))).toMatchObject({
      code: 'TOPIC',
      topic: 'in',
      setting,
      message: expect.stringContaining(`Raise ${setting}`),
    })
  })

  test('is whole if the cleaner stays ahead of only the first reading', async () => {
    createTopics(1)
    let written = 0
    const { treated: lookups } = cluster.rule({ api: 'ListOffsets', times: 99 }, { do: 'delay', ms: 0 })
    const rewrite = (): void => {
      // Each reading looks up the start and the end.
      if (lookups.length > 2) return
      put(`cold ${written++}`, 'cold')
      put('hot', String(written))
      cluster.clean('in', 0)
    }
    rewrite()
    const { client, warnings } = oneBatchAtOnce(rewrite)
    const table = await clock.settle(client.table('in'))
    expect([lookups.length, table.size, String(table.get('hot')), warnings]).toEqual([4, written + 1, `${written}`, []])
  })

  test('has no key whose tombstone went during the first reading', async () => {
    cluster.createTopic('in', { partitions: 1, configs: { 'delete.retention.ms': '1000' } })
    for (const [key, value] of [
      ['a', 'a'],
      ['b', 'b'],
      ['a', null],
      ['c', 'c'],
    ] as const)
      put(key, value)
    const slow = cluster.rule({ api: 'Fetch', skip: 1 }, { do: 'delay', ms: 1_500 })
    const { client, warnings } = oneBatchAtOnce(() => cluster.clean('in', 0))
    const table = clock.settle(client.table('in'))
    expect([[...(await table).keys()], slow.treated.length, warnings]).toEqual([['b', 'c'], 1, []])
  })

  test('has a key whose old record retention removes during the call', async () => {
    createTopics(1)
    put('a', 'old')
    const slow = cluster.rule({ api: 'Fetch' }, { do: 'delay', ms: 300 })
    const table = connect().client.table('in')
    await clock.settle(slow.hit())
    put('a', 'new')
    await ask({ api: 'DeleteRecords', topic: 'in', partition: 0, offset: 1n })
    expect(String((await clock.settle(table)).get('a'))).toBe('new')
  })

  test('does not wait for a transaction that opens during the call', async () => {
    createTopics(1)
    for (const value of ['old', 'new']) put('a', value)
    cluster.clean('in', 0)
    const slow = cluster.rule({ api: 'Fetch' }, { do: 'delay', ms: 2_000 })
    const table = connect().client.table('in')
    await clock.settle(slow.hit())
    await openTransaction('other', { partition: 0, values: ['open'] })
    expect(await Promise.race([table.then(({ size }) => size), clock.advance(4_000)])).toBe(1)
  })
})
