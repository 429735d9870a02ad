/** The tailer: ends that are proven, joins that do not wait, re-reads, partitions in error, waits that end. */

import { describe, expect, test } from 'vitest'
import type { ApiRequest, ApiResponse, MetadataTopic, Node } from '../../../src/kafka/requests/api-table.js'
import type { TopicIdentity } from '../../../src/kafka/requests/metadata.js'
import type { FetchedBatch } from '../../../src/kafka/requests/record-types.js'
import { restMs } from '../../../src/topics/read/long-poll.js'
import type { PartitionReader } from '../../../src/topics/read/partition-reader.js'
import { Tailer } from '../../../src/topics/read/tailer.js'
import type { World } from '../../kafka/requests/support.js'
import { metadataOf, node, otherNode, topicOf, watched, world } from '../../kafka/requests/support.js'
import { LongPolls } from '../../support/long-polls.js'
import type { SeenRequest, Step } from '../../support/scripted-connection.js'
import { lost, unreachable } from '../../support/scripted-connection.js'

const topic = 'states'
const longPollMs = 5_000
const longestSilenceMs = 900_000

type FetchResponse = ApiResponse<'Fetch'>['partitions'][number]

function batch(at: bigint, count = 1, values: Partial<FetchedBatch> = {}): FetchedBatch {
  return {
    baseOffset: at,
    lastOffset: at + BigInt(count) - 1n,
    partitionLeaderEpoch: 4,
    producerId: -1n,
    producerEpoch: -1,
    transactional: false,
    logAppendTime: true,
    maxTimestamp: 0n,
    control: undefined,
    records: Array.from({ length: count }, (_, index) => ({
      offset: at + BigInt(index),
      key: null,
      value: null,
      headers: [],
    })),
    ...values,
  }
}

function fetched(partition: number, batches: readonly FetchedBatch[], errorCode = 0): FetchResponse {
  return { partition, errorCode, highWatermark: 0n, logStartOffset: 0n, batches }
}

function listed(partition: number, value: bigint, errorCode = 0): ApiResponse<'ListOffsets'>['partitions'][number] {
  return { partition, errorCode, offset: value, leaderEpoch: 4 }
}

function offset(value: bigint, errorCode = 0): Step<'ListOffsets'> {
  return ({ request }) => ({
    partitions: request.partitions.map(({ partition }) => listed(partition, value, errorCode)),
  })
}

interface Log {
  readonly events: string[]
  readonly reader: PartitionReader
}

function log(): Log {
  const events: string[] = []
  return {
    events,
    reader: {
      started: () => events.push('started'),
      records: (records) => events.push(`records ${records.map((record) => record.offset).join(',')}`),
      caughtUp: () => events.push('caught up'),
      topicChanged: ({ message }) => events.push(`changed: ${message.match(/in use: (.*?)\. Its offsets/)?.[1]}`),
      undecodable: (at) => events.push(`undecodable ${at}`),
    },
  }
}

/** A broker whose partitions hold logs that tests append to; a Fetch waits until there is something, or its time is up. */
class Broker {
  readonly logs = new Map<number, FetchedBatch[]>()
  readonly errors = new Map<number, number>()
  readonly #polls: LongPolls

  constructor(cluster: World) {
    this.#polls = new LongPolls(cluster.runtime)
    cluster.connection.always('ListOffsets', ({ request }) => this.#list(request))
    cluster.connection.always('Fetch', (seen) => this.#fetch(seen))
  }

  append(partition: number, ...batches: FetchedBatch[]): void {
    this.logs.set(partition, [...(this.logs.get(partition) ?? []), ...batches])
    this.#polls.retry()
  }

  end(partition: number): bigint {
    return (this.logs.get(partition)?.at(-1)?.lastOffset ?? -1n) + 1n
  }

  #list(request: ApiRequest<'ListOffsets'>): ApiResponse<'ListOffsets'> {
    return {
      partitions: request.partitions.map(({ partition, at }) => ({
        partition,
        errorCode: 0,
        offset: at === 'latest' ? this.end(partition) : (this.logs.get(partition)?.[0]?.baseOffset ?? 0n),
        leaderEpoch: 4,
      })),
    }
  }

  #fetch({ request }: SeenRequest<'Fetch'>): Promise<ApiResponse<'Fetch'>> {
    const read = (): ApiResponse<'Fetch'> => ({
      errorCode: 0,
      partitions: request.partitions.map(({ partition, offset: from }) => {
        const error = this.errors.get(partition)
        if (error !== undefined) return fetched(partition, [], error)
        return fetched(partition, this.logs.get(partition)?.filter(({ lastOffset }) => lastOffset >= from) ?? [])
      }),
    })
    return this.#polls.answer(request.maxWaitMs, read, ({ partitions }) =>
      partitions.some(({ batches, errorCode }) => batches.length + errorCode > 0),
    )
  }
}

function begin(
  silenceMs = longestSilenceMs,
  identity: Partial<TopicIdentity> = {},
): World & { tailer: Tailer; broker: Broker; alerts: readonly string[] } {
  const cluster = world()
  const alerts: string[] = []
  const broker = new Broker(cluster)
  const tailer = new Tailer(cluster, {
    topic,
    identity: { partitionCount: 4, topicId: undefined, ...identity },
    longestSilenceMs: silenceMs,
    alert: (message) => alerts.push(message),
  })
  return { ...cluster, broker, tailer, alerts }
}

const shortly = ({ runtime }: World, ms = 3_000): { expiresAt: number } => ({ expiresAt: runtime.monotonicNow() + ms })
const polledFrom = (cluster: World): bigint | undefined =>
  polls(cluster).findLast(({ channel }) => channel === 'poll')?.request.partitions[0]?.offset
const polls = ({ connection }: World): readonly SeenRequest<'Fetch'>[] => connection.of('Fetch')

describe('reading', () => {
  test('from earliest reports caught up at the end offset from ListOffsets, then delivers new records', async () => {
    const cluster = begin()
    const { broker, tailer, runtime } = cluster
    broker.append(0, batch(0n, 2), batch(2n))
    const { events, reader } = log()
    tailer.tail(0, reader)
    await runtime.advance(10)
    expect(events).toEqual(['started', 'records 0,1,2', 'caught up'])
    broker.append(0, batch(3n))
    await runtime.advance(10)
    expect(events.slice(3)).toEqual(['records 3'])
    expect(polledFrom(cluster)).toBe(4n)
  })

  test('advances by the last offset of each batch, across gaps and batches that compaction emptied', async () => {
    const cluster = begin()
    const { broker, tailer, runtime } = cluster
    broker.append(0, batch(0n), batch(5n, 1, { lastOffset: 9n }), batch(10n, 1, { lastOffset: 12n, records: [] }))
    const { events, reader } = log()
    tailer.tail(0, reader)
    await runtime.advance(10)
    expect(events).toEqual(['started', 'records 0,5', 'caught up'])
    expect(polledFrom(cluster)).toBe(13n)
  })

  test('of an empty log is caught up at once', async () => {
    const { tailer, runtime } = begin()
    const { events, reader } = log()
    tailer.tail(0, reader)
    await runtime.advance(10)
    expect(events).toEqual(['started', 'caught up'])
  })

  test('takes one batch of very many records', async () => {
    const cluster = begin()
    const { broker, tailer, runtime } = cluster
    const count = 200_000
    broker.append(0, batch(0n, count))
    let records = 0
    tailer.tail(0, {
      ...log().reader,
      records: (settled) => {
        records += settled.length
      },
    })
    await runtime.advance(10)
    expect(records).toBe(count)
    expect(polledFrom(cluster)).toBe(BigInt(count))
  })

  test('reports an undecodable batch and continues after it', async () => {
    const { broker, tailer, runtime } = begin()
    broker.append(0, batch(0n), batch(1n, 1, { records: [], undecodable: 'compressed with zstd' }), batch(2n))
    const { events, reader } = log()
    tailer.tail(0, reader)
    await runtime.advance(10)
    expect(events).toEqual(['started', 'undecodable 1', 'records 0,2', 'caught up'])
  })

  test('releases the fetch buffer after delivery, and copies the records of open transactions', async () => {
    const { broker, connection, tailer, runtime } = begin()
    const memory = Buffer.from('sKVH')
    const at = (index: number): Buffer => memory.subarray(index, index + 1)
    const plain = batch(0n, 1, { records: [{ offset: 0n, key: at(0), value: at(0), headers: [] }] })
    const open = { producerId: 1n, transactional: true }
    const records = [{ offset: 1n, key: at(1), value: at(2), headers: [['h', at(3)] as const] }]
    const batches = [plain, batch(1n, 1, { ...open, records })]
    broker.append(0, ...batches)
    connection.next('Fetch', {
      errorCode: 0,
      partitions: [{ ...fetched(0, batches), giveBack: () => memory.fill('-') }],
    })
    const seen: string[] = []
    tailer.tail(0, {
      ...log().reader,
      records: (settled) => seen.push(...settled.map(({ key, value, headers }) => `${key} ${value} ${headers}`)),
    })
    await runtime.advance(10)
    expect(String(memory)).toBe('----')
    broker.append(0, batch(2n, 1, { ...open, control: 'commit', records: [] }))
    await runtime.advance(10)
    expect(seen).toEqual(['s s ', 'K V h,H'])
  })

  test('delivers committed records while another transaction is open', async () => {
    const { broker, tailer, runtime } = begin()
    const of = (producerId: bigint, values: Partial<FetchedBatch> = {}): Partial<FetchedBatch> => ({
      producerId,
      producerEpoch: 1,
      transactional: true,
      ...values,
    })
    broker.append(0, batch(0n, 1, of(1n)), batch(1n, 1, of(2n)))
    broker.append(0, batch(2n, 1, of(2n, { control: 'commit', records: [] })))
    const { events, reader } = log()
    const settledBelow: bigint[] = []
    tailer.tail(0, {
      ...reader,
      records: (records, below) => {
        reader.records(records, below)
        settledBelow.push(below)
      },
    })
    await runtime.advance(10)
    expect(events).toEqual(['started', 'records 1', 'caught up'])
    expect(settledBelow).toEqual([0n])
  })

  test.each([
    { reader: 'a reader that may lag', mayLag: true, fetches: 100 / restMs + 1 },
    { reader: 'a reader that must know at once', mayLag: false, fetches: 50 },
  ])('delivers fifty records written over 100 ms to $reader in $fetches Fetches', async ({ mayLag, fetches }) => {
    const cluster = begin()
    const { broker, tailer, runtime } = cluster
    const { events, reader } = log()
    tailer.tail(0, { ...reader, mayLag: () => mayLag })
    await runtime.advance(10)
    const before = polls(cluster).length
    for (let at = 0n; at < 50n; at++) {
      broker.append(0, batch(at))
      await runtime.advance(2)
    }
    await runtime.advance(restMs)
    expect(events.join().match(/\d+/g)).toHaveLength(50)
    expect(polls(cluster).length - before).toBe(fetches)
  })

  test('does not pause between Fetches while a caller waits for the end offset', async () => {
    const { broker, tailer, runtime, ...cluster } = begin()
    tailer.tail(0, { ...log().reader, mayLag: () => true })
    await runtime.advance(10)
    broker.append(0, batch(0n))
    await runtime.advance(1)
    broker.append(0, batch(1n))
    const reached = tailer.readToEnd(0, shortly({ runtime, ...cluster }))
    await runtime.advance(1)
    expect(await reached).toMatchObject({ end: 2n })
  })

  test('asks for all partitions of a broker in one Fetch, whose order rotates', async () => {
    const cluster = begin()
    for (const partition of [0, 1, 2]) cluster.tailer.tail(partition, log().reader)
    await cluster.runtime.advance(3 * longPollMs)
    const orders = polls(cluster)
      .filter(({ request }) => request.partitions.length === 3)
      .map(({ request }) => request.partitions[0]?.partition)
    expect(new Set(orders)).toEqual(new Set([0, 1, 2]))
    expect(polls(cluster).every(({ channel }) => channel === 'poll')).toBe(true)
  })

  test('sends the last batch’s leader epoch in Fetch, to detect log truncation', async () => {
    const cluster = begin()
    cluster.broker.append(0, batch(0n, 1, { partitionLeaderEpoch: 3 }))
    cluster.tailer.tail(0, log().reader)
    await cluster.runtime.advance(10)
    expect(polls(cluster).map(({ request }) => request.partitions[0]?.lastFetchedEpoch)).toEqual([-1, 3])
    expect(polls(cluster)[0]?.request.partitions[0]?.currentLeaderEpoch).toBe(4)
  })
})

describe('joining', () => {
  test('interrupts the long poll in flight, so the new partition is read at once', async () => {
    const cluster = begin()
    const { broker, tailer, runtime, connection } = cluster
    tailer.tail(0, log().reader)
    await runtime.advance(100)
    broker.append(1, batch(0n))
    const { events, reader } = log()
    tailer.tail(1, reader)
    await runtime.advance(10)
    expect(events).toEqual(['started', 'records 0', 'caught up'])
    expect(connection.resets).toEqual([{ node: node.id, channel: 'poll' }])
    expect(tailer.lastErrorAt(0)).toBeUndefined()
    expect(polls(cluster).at(-1)?.request.partitions).toHaveLength(2)
  })

  test('the same partition twice throws', () => {
    const { tailer } = begin()
    tailer.tail(0, log().reader)
    expect(() => tailer.tail(0, log().reader)).toThrow('followed already')
  })
})

describe('reading to an offset', () => {
  const of = (producerId: bigint, at: bigint, control?: 'commit' | 'abort'): FetchedBatch => {
    const transaction = { producerId, producerEpoch: 1, transactional: true }
    return batch(at, 1, control === undefined ? transaction : { ...transaction, control, records: [] })
  }

  test('counts the records of open transactions as read, and lists those transactions', async () => {
    const cluster = begin()
    const { broker, tailer, runtime } = cluster
    tailer.tail(0, log().reader)
    await runtime.advance(10)
    const read = watched(tailer.readTo(0, 1n, shortly(cluster)))
    broker.append(0, of(1n, 0n))
    await runtime.advance(10)
    expect(read.now().state).toBe('pending')
    broker.append(0, of(2n, 1n))
    await runtime.advance(10)
    expect(read.now().state).toBe('fulfilled')
    expect([...tailer.openTransactions(0)].map(([id, [first]]) => [id, first?.baseOffset])).toEqual([
      [1n, 0n],
      [2n, 1n],
    ])
  })

  test.each(['commit', 'abort'] as const)('waits for the %s marker of one producer, if asked to', async (control) => {
    const cluster = begin()
    const { broker, tailer, runtime } = cluster
    tailer.tail(0, log().reader)
    broker.append(0, of(1n, 0n), of(2n, 1n))
    const read = watched(tailer.readTo(0, 1n, shortly(cluster), 2n))
    await runtime.advance(10)
    broker.append(0, of(1n, 2n, control))
    await runtime.advance(10)
    expect(read.now().state).toBe('pending')
    broker.append(0, of(2n, 3n, control))
    await runtime.advance(10)
    expect(read.now().state).toBe('fulfilled')
    await tailer.readTo(0, 1n, shortly(cluster), 2n)
    expect(tailer.openTransactions(0).size).toBe(0)
  })

  test('rejects at the deadline, or when the tailer closes', async () => {
    const cluster = begin()
    const { tailer, runtime } = cluster
    tailer.tail(0, log().reader)
    const late = watched(tailer.readTo(0, 7n, shortly(cluster, 500)))
    const closed = watched(tailer.readTo(0, 7n, shortly(cluster)))
    await runtime.advance(600)
    expect(late.now().error).toMatchObject({ code: 'TRANSPORT', message: expect.stringContaining('end offset 8') })
    tailer.close()
    await runtime.advance(0)
    expect(closed.now().error).toMatchObject({ code: 'CLOSED' })
  })
})

describe('reading to an end', () => {
  test('requests the end offset with the leader epoch, and resolves once it has read that far', async () => {
    const { broker, connection, tailer, runtime } = begin()
    broker.append(0, batch(0n))
    tailer.tail(0, log().reader)
    await runtime.advance(10)
    connection.next('ListOffsets', offset(2n))
    const calledAt = runtime.monotonicNow()
    const read = watched(tailer.readToEnd(0, { expiresAt: calledAt + 3_000 }))
    await runtime.advance(50)
    expect(read.now().state).toBe('pending')
    expect(connection.of('ListOffsets').at(-1)?.request.partitions).toEqual([
      { partition: 0, currentLeaderEpoch: 4, at: 'latest' },
    ])
    broker.append(0, batch(1n))
    await runtime.advance(0)
    expect(read.now().value).toEqual({ end: 2n, askedAt: calledAt })
  })

  test('shares the first read’s unsent ListOffsets request, and its retries', async () => {
    const { broker, connection, tailer, runtime } = begin()
    broker.append(0, batch(0n))
    connection.next('ListOffsets', offset(0n), unreachable, offset(0n), offset(5n))
    const { events, reader } = log()
    tailer.tail(0, reader)
    const calledAt = runtime.monotonicNow()
    const read = watched(tailer.readToEnd(0, { expiresAt: calledAt + 3_000 }))
    await runtime.advance(50)
    expect(read.now().state).toBe('pending')
    expect(connection.of('ListOffsets').map(({ request }) => request.partitions[0]?.at)).toEqual([
      'earliest',
      'latest',
      'earliest',
      'latest',
    ])
    expect(events).not.toContain('caught up')
    broker.append(0, batch(1n, 4))
    await runtime.advance(0)
    expect(read.now().value?.end).toBe(5n)
    expect(read.now().value?.askedAt).toBeGreaterThan(calledAt)
  })

  test('sends its own ListOffsets if the first read has sent one already, and waits for the first read too', async () => {
    const { broker, connection, tailer, runtime } = begin()
    broker.append(0, batch(0n))
    let respondToFirst: () => void = () => undefined
    const first = new Promise<void>((resolve) => {
      respondToFirst = resolve
    })
    connection.next('ListOffsets', offset(0n), async ({ request }) => {
      await first
      return { partitions: request.partitions.map(({ partition }) => listed(partition, 5n)) }
    })
    tailer.tail(0, log().reader)
    await runtime.advance(10)
    connection.next('ListOffsets', offset(1n))
    const read = watched(tailer.readToEnd(0, { expiresAt: runtime.monotonicNow() + 3_000 }))
    respondToFirst()
    await runtime.advance(50)
    expect(connection.of('ListOffsets')).toHaveLength(3)
    expect(read.now().state).toBe('pending')
    broker.append(0, batch(1n, 4))
    await runtime.advance(0)
    expect(read.now().value?.end).toBe(1n)
  })

  test('retries while ListOffsets returns an end below what was read, and fails at the deadline', async () => {
    const cluster = begin()
    const { broker, connection, tailer, runtime } = cluster
    broker.append(0, batch(0n, 4))
    tailer.tail(0, log().reader)
    await runtime.advance(10)
    connection.next('ListOffsets', offset(2n), offset(3n))
    const read = watched(tailer.readToEnd(0, shortly(cluster)))
    await runtime.advance(500)
    expect(read.now().value).toMatchObject({ end: 4n })
    connection.always('ListOffsets', offset(2n))
    const unread = watched(tailer.readToEnd(0, shortly(cluster)))
    await runtime.advance(3_500)
    expect(unread.now().error).toMatchObject({ code: 'TRANSPORT' })
    expect(String(unread.now().error)).toMatch('ListOffsets answered 2, below what was read')
  })

  test.each([78, 74, 75, 6, 5])('retries ListOffsets after error code %d', async (errorCode) => {
    const cluster = begin()
    const { broker, connection, tailer, runtime } = cluster
    broker.append(0, batch(0n))
    tailer.tail(0, log().reader)
    await runtime.advance(10)
    const before = connection.of('Metadata').length
    connection.next('ListOffsets', offset(-1n, errorCode), offset(1n))
    const read = watched(tailer.readToEnd(0, shortly(cluster)))
    await runtime.advance(500)
    expect(read.now().value).toMatchObject({ end: 1n })
    expect(tailer.lastErrorAt(0)).toBeDefined()
    expect(connection.of('Metadata').length - before).toBe(errorCode === 78 ? 0 : 1)
  })

  test('fails at the deadline if the broker is unreachable for ListOffsets (I12, complete read)', async () => {
    const cluster = begin()
    const { connection, tailer, runtime } = cluster
    tailer.tail(0, log().reader)
    await runtime.advance(10)
    connection.always('ListOffsets', unreachable)
    const read = watched(tailer.readToEnd(0, shortly(cluster)))
    await runtime.advance(3_500)
    expect(read.now().error).toMatchObject({ code: 'TRANSPORT', retriable: true })
    tailer.close()
  })

  test('fails with TRANSPORT if the end offset is not reached by the deadline', async () => {
    const cluster = begin()
    const { connection, tailer, runtime } = cluster
    tailer.tail(0, log().reader)
    await runtime.advance(10)
    connection.next('ListOffsets', offset(9n))
    const read = watched(tailer.readToEnd(0, shortly(cluster)))
    await runtime.advance(3_500)
    expect(read.now().error).toMatchObject({ code: 'TRANSPORT' })
    expect(String(read.now().error)).toContain('end offset 9')
  })

  test('rejects when the signal aborts, during ListOffsets or after it', async () => {
    const cluster = begin()
    const { connection, tailer, runtime } = cluster
    tailer.tail(0, log().reader)
    await runtime.advance(10)
    const abort = new AbortController()
    const reason = new Error('enough')
    connection.next('ListOffsets', offset(9n), async () => {
      await new Promise<void>((resolve) => runtime.setTimer(100, resolve))
      return { partitions: [{ partition: 0, errorCode: 0, offset: 9n, leaderEpoch: 4 }] }
    })
    const waiting = watched(tailer.readToEnd(0, { ...shortly(cluster), signal: abort.signal }))
    await runtime.advance(1)
    const asking = watched(tailer.readToEnd(0, { ...shortly(cluster), signal: abort.signal }))
    await runtime.advance(1)
    abort.abort(reason)
    await runtime.advance(100)
    expect(waiting.now().error).toBe(reason)
    expect(asking.now().error).toBe(reason)
  })

  test('without the right to read is UNAUTHORIZED, from ListOffsets or from Fetch', async () => {
    const cluster = begin()
    const { broker, connection, tailer, runtime } = cluster
    tailer.tail(0, log().reader)
    await runtime.advance(10)
    connection.next('ListOffsets', offset(-1n, 29))
    await expect(tailer.readToEnd(0, shortly(cluster))).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    broker.errors.set(0, 29)
    connection.next('ListOffsets', offset(5n))
    const read = watched(tailer.readToEnd(0, shortly(cluster, 20_000)))
    await runtime.advance(longPollMs + 1_000)
    expect(read.now().error).toMatchObject({ code: 'UNAUTHORIZED', resource: `topic '${topic}'` })
    tailer.close()
  })
})

describe('a partition in error', () => {
  test.each([6, 74, 75, 3, 5, 56])(
    'looks up its new leader after error %d, and resumes at the same offset',
    async (code) => {
      const cluster = begin()
      const { broker, connection, tailer, runtime } = cluster
      broker.append(0, batch(0n))
      const [first, second] = [log(), log()]
      tailer.tail(0, first.reader)
      tailer.tail(1, second.reader)
      await runtime.advance(10)
      broker.errors.set(0, code)
      connection.always('Metadata', ({ request }) => metadataOf(request.topics, otherNode))
      broker.append(1, batch(0n))
      await runtime.advance(0)
      broker.errors.delete(0)
      await runtime.advance(2_000)
      broker.append(0, batch(1n))
      await runtime.advance(10)
      expect(first.events).toEqual(['started', 'records 0', 'caught up', 'records 1'])
      expect(tailer.lastErrorAt(0)).toBeDefined()
      expect(tailer.lastErrorAt(1)).toBeUndefined()
      expect(polls(cluster).at(-1)?.node).toEqual(otherNode)
    },
  )

  test('is retried with backoff, and does not disturb the other partitions', async () => {
    const cluster = begin()
    const { broker, tailer, runtime } = cluster
    const healthy = log()
    broker.errors.set(0, 6)
    tailer.tail(0, log().reader)
    tailer.tail(1, healthy.reader)
    await runtime.advance(20_000)
    const before = polls(cluster).length
    await runtime.advance(10_000)
    expect(polls(cluster).length - before).toBeLessThan(40)
    broker.append(1, batch(0n))
    await runtime.advance(1_100)
    expect(healthy.events).toContain('records 0')
  })

  test('without a leader waits for Metadata to name one', async () => {
    const cluster = begin()
    const { broker, connection, tailer, runtime } = cluster
    const nobody: Node = { id: -1, host: '', port: -1 }
    connection.always('Metadata', ({ request }) => metadataOf(request.topics, nobody))
    broker.append(0, batch(0n))
    const { events, reader } = log()
    tailer.tail(0, reader)
    await runtime.advance(5_000)
    expect(events).toEqual(['started'])
    expect(connection.of('Metadata').length).toBeLessThan(20)
    connection.always('Metadata', ({ request }) => metadataOf(request.topics))
    await runtime.advance(1_100)
    expect(events).toEqual(['started', 'records 0', 'caught up'])
  })

  test('is not retried in a busy loop when the Fetch response has a top-level error', async () => {
    const cluster = begin()
    const { connection, tailer, runtime } = cluster
    connection.always('Fetch', { errorCode: -1, partitions: [] })
    tailer.tail(0, log().reader)
    await runtime.advance(5_000)
    expect(polls(cluster).length).toBeLessThan(30)
    expect(tailer.lastErrorAt(0)).toBeDefined()
    tailer.close()
  })

  test.each([['lost', lost] as const, ['unreachable', unreachable] as const])(
    'records the error and recovers after a failed Fetch (%s)',
    async (_name, failing) => {
      const cluster = begin()
      const { broker, connection, tailer, runtime } = cluster
      connection.next('Fetch', failing)
      broker.append(0, batch(0n))
      const { events, reader } = log()
      tailer.tail(0, reader)
      await runtime.advance(2_000)
      expect(events).toEqual(['started', 'records 0', 'caught up'])
      expect(tailer.lastErrorAt(0)).toBeDefined()
    },
  )
})

describe('reading again from earliest', () => {
  test('happens after an offset out of range, if the log still has what was read', async () => {
    const cluster = begin()
    const { broker, connection, tailer, runtime } = cluster
    broker.append(0, batch(0n, 5))
    const { events, reader } = log()
    tailer.tail(0, reader)
    await runtime.advance(10)
    connection.next('Fetch', { errorCode: 0, partitions: [fetched(0, [], 1)] })
    await runtime.advance(longPollMs + 1_000)
    expect(events.slice(3)).toEqual(['started', 'records 0,1,2,3,4', 'caught up'])
  })

  test('keeps the time of the last response, also if that was an error', async () => {
    const cluster = begin()
    const { broker, connection, tailer, runtime } = cluster
    broker.append(0, batch(0n, 5))
    expect(tailer.lastResponseAt(0)).toBeUndefined()
    tailer.tail(0, log().reader)
    expect(tailer.lastResponseAt(0)).toBeUndefined()
    await runtime.advance(10)
    const heardAt = tailer.lastResponseAt(0) ?? Number.NaN
    expect(heardAt).toBeLessThanOrEqual(runtime.monotonicNow())
    connection.next('Fetch', { errorCode: 0, partitions: [fetched(0, [], 1)] })
    connection.always('ListOffsets', 'silent')
    await runtime.advance(longPollMs + 500)
    expect(polledFrom(cluster), 'it was asked again').toBe(5n)
    expect(tailer.lastResponseAt(0)).toBe(heardAt + longPollMs)
  })

  test('keeps `readToEnd` pending until the reader has caught up', async () => {
    const cluster = begin()
    const { broker, connection, tailer, runtime } = cluster
    broker.append(0, batch(0n, 5))
    tailer.tail(0, log().reader)
    await runtime.advance(10)
    connection.next('ListOffsets', offset(6n))
    const read = watched(tailer.readToEnd(0, shortly(cluster, 20_000)))
    connection.next('Fetch', { errorCode: 0, partitions: [fetched(0, [], 1)] })
    await runtime.advance(longPollMs + 100)
    expect(read.now().state).toBe('pending')
    broker.append(0, batch(5n))
    await runtime.advance(1_000)
    expect(read.now().state).toBe('fulfilled')
  })

  test.each([
    ['of a stopped process', 'leap'],
    ['of a suspended machine, in which only the wall clock goes on', 'stepWall'],
  ] as const)('happens after a pause in which compaction may have removed tombstones: %s', async (_, passes) => {
    const { broker, tailer, runtime } = begin()
    broker.append(0, batch(0n))
    const { events, reader } = log()
    tailer.tail(0, reader)
    await runtime.advance(10)
    runtime[passes](longestSilenceMs + 1)
    broker.append(0, batch(1n))
    await runtime.advance(longPollMs + 2_000)
    expect(events.slice(3)).toEqual(['started', 'records 0,1', 'caught up'])
  })

  test.each([
    { lagMs: 500, rereads: 0 },
    { lagMs: 1_500, rereads: 1 },
  ])(
    'happens only if the lag exceeds the silence limit, although responses keep coming: $lagMs ms',
    async ({ lagMs, rereads }) => {
      const cluster = begin(1_000)
      const { events, reader } = log()
      cluster.connection.always('Fetch', async ({ request }) => {
        await new Promise<void>((resolve) => cluster.runtime.setTimer(100, resolve))
        const offset = request.partitions[0]?.offset ?? 0n
        const highWatermark = offset + BigInt(lagMs / 100)
        return { errorCode: 0, partitions: [{ ...fetched(0, [batch(offset)]), highWatermark }] }
      })
      cluster.tailer.tail(0, reader)
      await cluster.runtime.advance(10_000)
      expect(events.filter((event) => event === 'started')).toHaveLength(1 + rereads)
    },
  )

  test('does not happen on an idle log, even with a short silence limit', async () => {
    const { broker, tailer, runtime } = begin(1_000)
    broker.append(0, batch(0n))
    const { events, reader } = log()
    tailer.tail(0, reader)
    await runtime.advance(60_000)
    expect(events).toEqual(['started', 'records 0', 'caught up'])
  })
})

describe('first reads', () => {
  /** Each response takes 100 ms, and has one batch, of the first partition that has any. */
  function narrow(silenceMs: number, sizes: readonly number[]) {
    const cluster = begin(silenceMs)
    const { broker, connection, runtime } = cluster
    const completed: number[] = []
    for (const [partition, size] of sizes.entries())
      broker.append(partition, ...Array.from({ length: size }, (_, at) => batch(BigInt(at))))
    connection.always('Fetch', async ({ request }) => {
      await new Promise<void>((resolve) => runtime.setTimer(100, resolve))
      const first = request.partitions.find(({ partition, offset }) => offset < broker.end(partition))
      const partitions = request.partitions.map((one) =>
        fetched(one.partition, one === first ? [batch(one.offset)] : []),
      )
      return { errorCode: 0, partitions }
    })
    const logs = sizes.map(log)
    const tail = (partition: number, rank = 0): void => {
      const { reader } = logs[partition] as Log
      cluster.tailer.tail(partition, { ...reader, caughtUp: () => completed.push(partition), rank: () => rank })
    }
    return { ...cluster, completed, tail, logs }
  }

  test('finish in order: the partition that a caller awaits, then by rank, then shortest first', async () => {
    const cluster = narrow(longestSilenceMs, [10, 12, 8, 20])
    for (const [partition, rank] of [1, 0, 1, 2].entries()) cluster.tail(partition, rank)
    const read = watched(cluster.tailer.readToEnd(3, shortly(cluster, 2_500)))
    await cluster.runtime.advance(6_000)
    expect([read.now().error, cluster.completed]).toEqual([undefined, [3, 1, 2, 0]])
  })

  test('do not restart because of the time that they wait in the queue', async () => {
    const { tail, runtime, completed, logs } = narrow(1_500, [10, 10, 10, 10])
    for (const partition of [0, 1, 2, 3]) tail(partition, partition)
    await runtime.advance(4_500)
    expect(completed).toEqual([0, 1, 2, 3])
    expect(logs[3]?.events.filter((event) => event === 'started')).toHaveLength(1)
  })

  test('neither starve a busy partition, nor are starved by it', async () => {
    const { broker, tailer, tail, runtime } = narrow(longestSilenceMs, [0, 100])
    tail(0)
    await runtime.advance(200)
    tail(1)
    broker.append(0, batch(0n, 1_000))
    await runtime.advance(4_000)
    expect(tailer.positionOf(0)).toBeGreaterThan(25n)
    expect(tailer.positionOf(1)).toBeGreaterThan(7n)
  })
})

describe('an empty marker behind open records', () => {
  const hourMs = 4 * longestSilenceMs

  test.each([
    { what: 'shows a stale replica', end: 2n, pauseMs: 0, leader: node, alarms: 1 },
    { what: 'blames no replica after a pause in the first read', end: 2n, pauseMs: hourMs, leader: node, alarms: 0 },
    { what: 'blames no replica after a later pause', end: 1n, pauseMs: hourMs, leader: node, alarms: 0 },
    { what: 'blames no replica for the records of another', end: 2n, pauseMs: 0, leader: otherNode, alarms: 0 },
  ])('$what', async ({ end, pauseMs, leader, alarms }) => {
    const { alerts, broker, connection, tailer, runtime } = begin()
    const producer = { transactional: true, producerId: 7n }
    const { events, reader } = log()
    broker.append(0, batch(0n, 1, producer))
    connection.next('ListOffsets', offset(0n), offset(end))
    tailer.tail(0, reader)
    await runtime.advance(10)
    connection.always('Metadata', () => metadataOf([topic], leader))
    connection.next('Fetch', () => ({ errorCode: 0, partitions: [fetched(0, [], 6)] }))
    await runtime.advance(2 * longPollMs)
    runtime.stepWall(pauseMs)
    broker.logs.delete(0)
    broker.append(0, batch(1n, 1, { ...producer, control: 'other', isEmptyMarker: true, records: [] }), batch(2n))
    await runtime.advance(longPollMs)
    expect(events.slice(-2)).toEqual(['records 2', 'caught up'])
    expect(alerts).toHaveLength(alarms)
  })
})

describe('closing', () => {
  test('rejects a pending `readToEnd`, and stops sending requests', async () => {
    const cluster = begin()
    const { connection, tailer, runtime } = cluster
    tailer.tail(0, log().reader)
    await runtime.advance(10)
    connection.next('ListOffsets', offset(9n))
    const read = watched(tailer.readToEnd(0, shortly(cluster)))
    await runtime.advance(1)
    tailer.close()
    connection.close()
    await runtime.advance(60_000)
    expect(read.now().error).toMatchObject({ code: 'CLOSED' })
    expect(connection.inFlight).toBe(0)
    expect(runtime.pendingTimers).toBe(0)
  })

  test('stops a leader lookup that is being retried', async () => {
    const cluster = begin()
    const { connection, tailer, runtime } = cluster
    connection.always('Metadata', unreachable)
    tailer.tail(0, log().reader)
    await runtime.advance(500)
    tailer.close()
    const before = connection.of('Metadata').length
    await runtime.advance(10_000)
    expect(connection.of('Metadata').length - before).toBeLessThanOrEqual(1)
    expect(runtime.pendingTimers).toBe(0)
  })
})

describe('a change to the topic being read', () => {
  const shownAs = (values: Partial<MetadataTopic>): Step<'Metadata'> => {
    return ({ request }) => ({
      ...metadataOf([]),
      topics: request.topics.map((name) => ({ ...topicOf(name), ...values })),
    })
  }
  const first = { topicId: 'first' }

  async function tailing(partitions = [0, 1]): Promise<World & { broker: Broker; tailer: Tailer; logs: Log[] }> {
    const cluster = begin(longestSilenceMs, first)
    cluster.connection.always('Metadata', shownAs(first))
    for (const partition of partitions) cluster.broker.append(partition, batch(0n, 5))
    const logs = partitions.map((partition) => {
      const made = log()
      cluster.tailer.tail(partition, made.reader)
      return made
    })
    await cluster.runtime.advance(10)
    for (const { events } of logs) expect(events.splice(0)).toEqual(['started', 'records 0,1,2,3,4', 'caught up'])
    return { ...cluster, logs }
  }

  test.each([
    { what: 'that was recreated', now: { topicId: 'second' }, told: 'its topic id is second, was first' },
    {
      what: 'that gained partitions',
      now: { ...topicOf(topic, 1, 0, 5), ...first },
      told: 'its partitions is 5, was 4',
    },
    {
      what: 'that is gone',
      now: topicOf(topic, 1, 3),
      told: 'it was deleted, or the cluster was replaced (as when a dev broker restarts)',
    },
  ])(
    '$what is reported to every reader and pending read within 13 s, without any partition error',
    async ({ now, told }) => {
      const cluster = await tailing()
      const { connection, tailer, runtime, logs } = cluster
      connection.next('ListOffsets', offset(6n))
      const unfinished = watched(tailer.readToEnd(0, shortly(cluster, 60_000)))
      connection.always('Metadata', shownAs(now))
      await runtime.advance(13_000)
      for (const { events } of logs) expect(events).toEqual([`changed: ${told}`])
      expect(unfinished.now()).toMatchObject({ state: 'rejected', error: { code: 'TOPIC', topic } })
      await expect(tailer.readToEnd(1, shortly(cluster))).rejects.toMatchObject({ code: 'TOPIC' })
      const requests = connection.seen.length
      await runtime.advance(30_000)
      expect(connection.seen.length, 'nothing is asked any more').toBe(requests)
    },
  )

  test.each([
    { what: 'an earlier topic id', now: { topicId: 'zeroth' } },
    { what: 'no topic', now: topicOf(topic, 1, 3) },
  ])('is not inferred from a single response showing $what', async ({ now }) => {
    const { connection, runtime, logs } = await tailing()
    connection.next('Metadata', shownAs(now))
    await runtime.advance(60_000)
    for (const { events } of logs) expect(events).toEqual([])
  })

  test.each([
    { what: 'stale metadata with fewer partitions', now: { ...topicOf(topic, 1, 0, 3), ...first } },
    { what: 'no topic id', now: topicOf(topic) },
    { what: 'a refusal', now: topicOf(topic, 1, 29) },
  ])('is not inferred from $what', async ({ now }) => {
    const { connection, runtime, logs } = await tailing()
    connection.always('Metadata', shownAs(now))
    await runtime.advance(60_000)
    for (const { events } of logs) expect(events).toEqual([])
  })

  test('is detected when the leader of a partition is looked up again, before any new record is read', async () => {
    const { connection, broker, runtime, logs } = await tailing([0])
    connection.always('Metadata', shownAs({ topicId: 'second' }))
    broker.errors.set(0, 3)
    connection.next('Fetch', { errorCode: 0, partitions: [fetched(0, [], 3)] })
    await runtime.advance(longPollMs + 10)
    broker.errors.clear()
    broker.logs.set(0, [batch(0n, 9)])
    await runtime.advance(3_500)
    expect(logs[0]?.events).toEqual(['changed: its topic id is second, was first'])
  })

  test('is not inferred from a diverging epoch if no record already read was truncated', async () => {
    const { connection, broker, runtime, logs } = await tailing([0])
    connection.next('Fetch', {
      errorCode: 0,
      partitions: [{ ...fetched(0, []), divergingEpoch: { epoch: 0, endOffset: 5n } }],
    })
    await runtime.advance(longPollMs + 10)
    const asked = connection.of('Fetch').at(-1)?.request.partitions[0]
    expect(asked).toMatchObject({ offset: 5n, lastFetchedEpoch: -1 })
    broker.logs.get(0)?.push(batch(5n, 1))
    await runtime.advance(longPollMs + 10)
    expect(logs[0]?.events.filter((event) => event.startsWith('changed'))).toEqual([])
  })

  test.each([
    { what: 'an end offset that went back', response: fetched(0, [], 1), log: [batch(0n, 2)], end: 2 },
    {
      what: 'a diverging epoch, even where the log has grown again',
      response: { ...fetched(0, []), divergingEpoch: { epoch: 3, endOffset: 1n } },
      log: [batch(0n, 9)],
      end: 1,
    },
  ])('is detected by $what', async ({ response, log: shorter, end }) => {
    const cluster = await tailing()
    const { broker, connection, tailer, runtime, logs } = cluster
    connection.next('Fetch', () => {
      broker.logs.set(0, shorter)
      return { errorCode: 0, partitions: [response] }
    })
    await runtime.advance(longPollMs + 1_000)
    const [own, other] = logs
    expect(own?.events.filter((event) => event !== 'started')).toEqual([`changed: its end is ${end}, was at least 5`])
    expect(other?.events, 'the other partitions end too').toEqual([`changed: its end is ${end}, was at least 5`])
    await expect(tailer.readToEnd(0, shortly(cluster))).rejects.toMatchObject({ code: 'TOPIC', setting: 'end' })
  })
})
