/** The findings of `verify` on the size of topics: its rules, its estimate against logs of a known size, and both on a cluster in memory. */
import { describe, expect, test } from 'vitest'
import type { VerifyFinding } from '../../src/index.js'
import { growthSettings, stateGrowthSettings } from '../../src/kafka/requests/topic-creation.js'
import { bytesOf } from '../../src/testing/memory/log.js'
import { seededRandom } from '../../src/testing/seeded-random.js'
import { type GrowthFacts, judgeGrowth, type PartitionSize } from '../../src/verify/growth-findings.js'
import { SizeEstimate } from '../../src/verify/size-estimate.js'
import { registrationRecord } from '../support/hand-writer.js'
import { clock, cluster, newClient, useCluster, withOrders } from '../support/memory.js'

const mebibyte = 1024 * 1024
const hourMs = 3_600_000
const earlier = { 'delete.retention.ms': '86400000', 'segment.ms': '600000' }

describe('the rules', () => {
  function judged(
    changes: Record<string, string>,
    sizes: readonly Partial<PartitionSize>[],
    more: Partial<GrowthFacts> = {},
  ): ReturnType<typeof judgeGrowth> {
    const value = new Map([...growthSettings, ...Object.entries(changes)])
    const empty = { bytes: 0, markerBytes: 0, longestMarkerRunBytes: 0, uncleanedMs: 0, accuracy: 'exact' } as const
    return judgeGrowth({
      kind: 'coordination',
      check: { name: 't', settings: { kind: 'responded', value } },
      partitions: sizes.map((size, partition) => ({ ...empty, partition, ...size })),
      broker: { id: 1, host: 'one', port: 9092 },
      ...more,
    }).filter(({ code }) => code !== 'topic-size')
  }
  const markers = (mebibytes: number) => ({ bytes: mebibytes * mebibyte, markerBytes: mebibytes * mebibyte })
  const run = (bytes: number) => ({ bytes, markerBytes: bytes, longestMarkerRunBytes: bytes })
  const settingsIn = (command = ''): string => command.match(/[a-z.]+=[\d.]+/g)?.join() ?? ''
  const short = { 'delete.retention.ms': '1000' }

  test.each<[string, Record<string, string>, Partial<PartitionSize>, readonly string[]]>([
    ['as we make it, at 100 markers a second', {}, markers(42), []],
    ['as we make it where five minutes are refused', { 'segment.ms': '600000' }, {}, []],
    ['as we make it, at 1,000 markers a second', {}, markers(420), ['info slow-start']],
    ['a day, with one role', earlier, run(8_640 * 78), []],
    ['a day, and busy', earlier, markers(640), ['info slow-start']],
    ['a day, and a marker for each stored record', earlier, { bytes: 900 * mebibyte, markerBytes: 100 * mebibyte }, []],
    ['a retention of -1', { 'delete.retention.ms': '-1' }, {}, []],
    ['segments that never end', { 'segment.ms': '-1' }, {}, ['info topic-setting segment.ms=300000']],
    ['segments of a minute', { 'segment.ms': '60000' }, {}, ['info topic-setting segment.ms=300000']],
    [
      'segments of a minute, and busy',
      { 'segment.ms': '60000' },
      markers(420),
      ['info slow-start', 'info topic-setting segment.ms=300000'],
    ],
    [
      'segments of a minute, and no cleaner',
      { 'segment.ms': '60000' },
      { bytes: 70 * mebibyte, uncleanedMs: 4 * hourMs },
      ['warning slow-start', 'info topic-setting segment.ms=300000'],
    ],
    [
      'a lag and a short retention',
      { ...short, 'min.compaction.lag.ms': '3000000' },
      markers(70),
      ['warning slow-start min.compaction.lag.ms=0', 'warning topic-setting delete.retention.ms=3600000'],
    ],
    ['a short retention', { 'delete.retention.ms': '1000' }, {}, ['warning topic-setting delete.retention.ms=3600000']],
    ['a lag', { 'min.compaction.lag.ms': '3000000' }, markers(70), ['warning slow-start min.compaction.lag.ms=0']],
    ['a ratio', { 'min.cleanable.dirty.ratio': '0.9' }, {}, ['info topic-setting min.cleanable.dirty.ratio=0.02']],
    ['no cleaner', {}, { bytes: 70 * mebibyte, uncleanedMs: 4 * hourMs }, ['warning slow-start']],
    ['no cleaner, and quiet', {}, { bytes: mebibyte, uncleanedMs: 400 * hourMs }, []],
    ['a run near 1 MiB', {}, run(0.8 * mebibyte), ['warning marker-run']],
  ])('%s', (_, changes, size, expected) => {
    const told = judged(changes, [size]).map(({ severity, code, command }) => [severity, code, settingsIn(command)])
    expect(told.map((words) => words.join(' ').trim())).toEqual(expected)
  })

  test('a start reads one partition, but all of a state topic', () => {
    const sizes = Array.from({ length: 16 }, () => markers(10))
    expect(judged({}, sizes, { kind: 'fleets' })).toEqual([])
    expect(judged(Object.fromEntries(stateGrowthSettings), sizes, { kind: 'state' })).toMatchObject([
      { found: expect.stringContaining('160 MiB') },
    ])
  })

  test.each([
    ['max.compaction.lag.ms', '9223372036854775807', 'warning'],
    ['max.compaction.lag.ms', undefined, 'warning'],
    ['max.compaction.lag.ms', '21600000', 'info'],
    ['min.compaction.lag.ms', '2592000000', 'warning'],
  ])('%s = %s on a state topic names erasure, as %s, also beside a slow start', (setting, found, severity) => {
    const value = new Map(stateGrowthSettings)
    if (found === undefined) value.delete(setting)
    else value.set(setting, found)
    const check = { name: 't', settings: { kind: 'responded', value } } as const
    for (const size of [{}, markers(420)]) {
      const ofErasure = (kind: GrowthFacts['kind']) =>
        judged({}, [size], { kind, check }).filter(({ why }) => why?.includes('erasure'))
      expect(ofErasure('state')).toMatchObject([{ severity, command: expect.stringContaining(setting) }])
      expect(ofErasure('coordination')).toEqual([])
    }
  })

  test('the cure says whether processes need a restart', () => {
    expect(judged(short, [])[0]?.remedy).toContain('restart the processes')
    expect(judged({ 'segment.bytes': '1073741824' }, [])[0]?.remedy).toContain('No process needs a restart')
  })

  test.each([
    ['::1', "'[::1]:9092'"],
    ["it's a $name", `'it'\\''s a $name:9092'`],
  ])('the host %s stays one word of the command', (host, word) => {
    expect(judged(short, [], { broker: { id: 1, host, port: 9092 } })[0]?.command).toBe(
      `kafka-configs.sh --bootstrap-server ${word} --entity-type topics --entity-name t --alter --add-config delete.retention.ms=3600000`,
    )
  })

  test('no command shortens a retention, and advice to shorten it names the price', () => {
    const unread = { check: { name: 't', settings: { kind: 'no-response', reason: 'no' } } } as const
    const findings = [
      ...judged({ ...earlier, 'segment.bytes': '1073741824' }, [run(640 * mebibyte)]),
      ...judged({ 'delete.retention.ms': '-1' }, [markers(640)]),
    ]
    expect(findings).toHaveLength(3)
    for (const { remedy } of findings) expect(remedy).toMatch(/out of sync only for that time.*#retention/)
    for (const { command = '' } of [...findings, ...judged({}, [markers(640)], unread)]) {
      expect(command).not.toContain('delete.retention.ms')
    }
  })

  test('only the coordination topic concerns the Java port, whose fetch must hold the run', () => {
    expect(judged({}, [run(2 * mebibyte)], { kind: 'fleets' })).toEqual([])
    expect(judged({}, [run(2 * mebibyte)])[0]?.remedy).toContain('max.partition.fetch.bytes=16777216.')
    const cutShort = { ...markers(30), longestMarkerRunBytes: mebibyte, accuracy: 'estimate' } as const
    expect(judged({}, [cutShort])[0]?.remedy).toContain('=67108864 and fetch.max.bytes=67108864')
  })
})

test('the estimate of a compacted log is within a quarter of its size, at any age', () => {
  for (let seed = 1; seed <= 100; seed++) {
    const random = seededRandom(seed)
    const upTo = (digits: number): number => Math.ceil(10 ** (digits * random()))
    // Stored records far apart, then the markers of the retention, then what is not cleaned yet.
    const parts = [
      { count: upTo(6), step: upTo(3), bytes: 200 + upTo(3), control: undefined },
      { count: upTo(7), step: 1 + upTo(1), bytes: 78, control: 'commit' },
      { count: upTo(5), step: 1, bytes: 200 + upTo(3), control: undefined },
    ] as const
    function* batchesFrom(offset: number) {
      let start = 0
      let left = 128 * 1024
      for (const { count, step, bytes, control } of parts) {
        for (let index = Math.max(0, Math.ceil((offset - start) / step)); index < count && left > 0; index++) {
          const baseOffset = BigInt(start + index * step)
          left -= bytes
          yield { baseOffset, lastOffset: baseOffset, bytes, control }
        }
        start += count * step
      }
    }
    const estimate = new SizeEstimate(0n, BigInt(parts.reduce((sum, { count, step }) => sum + count * step, 0)), 32)
    for (let at = estimate.next(); at !== undefined; at = estimate.next())
      estimate.add(at, [...batchesFrom(Number(at))])
    const { bytes, markerBytes, accuracy } = estimate.result()
    const real = parts.reduce((sum, part) => sum + part.count * part.bytes, 0)
    const tolerance = accuracy === 'exact' ? 0 : real / 4
    expect.soft(Math.abs(bytes - real), `seed ${seed}`).toBeLessThanOrEqual(tolerance)
    expect.soft(Math.abs(markerBytes - parts[1].count * 78), `seed ${seed}`).toBeLessThanOrEqual(tolerance)
    if (real < mebibyte) expect(accuracy).toBe('exact')
  }
})

describe('on a cluster', () => {
  useCluster(withOrders)
  const state = '__coordination_fleet-wallets'
  const prepare = (durable = ['wallets']) =>
    clock.settle(newClient().prepareTopic({ notes: true, durable, statePartitions: 1 }))
  const verify = async (code: string): Promise<readonly VerifyFinding[]> =>
    (await clock.settle(newClient().verify())).filter((finding) => finding.code === code)
  const value = Buffer.alloc(200_000)
  function store(keyOf: (index: number) => string, count: number, topic = state): void {
    for (let index = 0; index < count; index++) {
      cluster.append(topic, 0, { records: [{ key: Buffer.from(keyOf(index)), value, headers: [], timestamp: 0n }] })
    }
  }

  test('every topic has its exact size, also beyond twenty', async () => {
    await prepare(Array.from({ length: 20 }, (_, index) => `fleet-${index}`))
    const leadership = await clock.settle(newClient().acquire('role'))
    await clock.settle(leadership.resign())
    const sizes = await verify('topic-size')
    expect(sizes).toHaveLength(23)
    const batches = Array.from({ length: 16 }, (_, partition) => cluster.batches('__coordination_state', partition))
    const sum = (those: (typeof batches)[number]): number =>
      those.reduce((all, batch) => all + (batch.control ? 78 : bytesOf(batch)), 0)
    const size = { bytes: sum(batches.flat()), markerBytes: sum(batches.flat().filter(({ control }) => control)) }
    expect(size.markerBytes).toBeGreaterThan(0)
    const partition = batches.findIndex(({ length }) => length > 0)
    expect(sizes[0]?.size).toEqual({ ...size, accuracy: 'exact', largestPartition: { partition, ...size } })
  })

  test('a gigabyte of state is estimated from a few requests', async () => {
    await prepare()
    store(String, 5_000)
    const fetches = cluster.rule({ api: 'Fetch', times: Number.POSITIVE_INFINITY }, { do: 'delay', ms: 1 })
    const { size } = (await verify('topic-size')).find(({ topic }) => topic === state) ?? {}
    expect(size?.accuracy).toBe('estimate')
    expect((size?.bytes ?? 0) / 1e9).toBeCloseTo(1, 1)
    expect(fetches.treated.length).toBeLessThan(40)
  })

  test('a slow broker gives a lower bound', async () => {
    await prepare()
    store(String, 100)
    cluster.rule({ api: 'Fetch', times: Number.POSITIVE_INFINITY }, { do: 'delay', ms: 2_000 })
    const found = (await verify('topic-size')).find(({ topic }) => topic === state)?.found
    expect(found).toMatch(/^at least [\d.]+ KiB/)
  })

  test('a cleaner that does not run is found by replaced records, until it has run', async () => {
    await prepare()
    store((index) => `old-${index % 2}`, 20)
    store(String, 400)
    await clock.advance(4 * hourMs)
    expect(await verify('slow-start')).toEqual([])
    store(() => 'new', 1)
    expect(await verify('slow-start')).toMatchObject([
      { severity: 'warning', topic: state, remedy: expect.stringContaining('log.cleaner.enable') },
    ])
    cluster.clean(state, 0)
    expect(await verify('slow-start')).toEqual([])
  })

  test('a role is not called dead because the time ended before its lease was read', async () => {
    const topic = '__coordination_state'
    await clock.settle(newClient({ partitions: 1 }).prepareTopic())
    const registration = registrationRecord('role', 'm')
    const record = { key: Buffer.from(registration.key ?? ''), value: Buffer.from(registration.value ?? '') }
    cluster.append(topic, 0, { records: [{ ...record, headers: [], timestamp: 0n }] })
    store(String, 50, topic)
    await clock.advance(hourMs)
    expect(await verify('dead-registration')).toHaveLength(1)
    cluster.rule({ api: 'Fetch', times: Number.POSITIVE_INFINITY }, { do: 'delay', ms: 2_000 })
    expect(await verify('dead-registration')).toEqual([])
  })
})
