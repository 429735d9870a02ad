/** `client.read` and `client.table` against Java's read_committed consumer. `SEED=n` generates other logs. */
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import type { KafkaCluster } from '../../tools/brokers/cluster.js'
import { isKafkaBefore } from '../../tools/brokers/versions.js'
import { isLongForm, tell } from '../support/form.js'
import { changeSettings } from '../system/age/aged-topics.js'
import { describeWithDisk } from './disk-suites.js'
import { generateLogs, type Log, openTransactions, quickCleaner, topics } from './generated-logs.js'
import { bytesOf, comparable, type PlainRecord, ReferenceReader } from './reference-reader.js'
import { asReader, describeWithTiers, moveToTier, type TieredKind, tieredKinds } from './tiers.js'

const seed = Number(process.env.SEED ?? 1)

type Feature = (log: Log, committed: readonly PlainRecord[]) => boolean

const hasCodec =
  (wanted: number): Feature =>
  ({ batches }, committed) =>
    batches.some(
      ({ codec, firstOffset }) => codec === wanted && committed.some(({ offset }) => offset === `${firstOffset}`),
    )
const hasRecord =
  (matches: (record: PlainRecord) => boolean): Feature =>
  (_, committed) =>
    committed.some(matches)

const features: Readonly<Record<string, Feature>> = {
  'no compression': hasCodec(0),
  gzip: hasCodec(1),
  snappy: hasCodec(2),
  lz4: hasCodec(3),
  zstd: hasCodec(4),
  'three transactions open at once': ({ batches }) => openTransactions(batches).some((open) => open >= 3),
  'a plain batch within a transaction': ({ batches }) =>
    openTransactions(batches).some((open, index) => open > 0 && batches[index]?.kind === 'plain'),
  'a producer that commits and aborts': ({ batches }) =>
    batches.some(
      (one) =>
        one.kind === 'commit' &&
        batches.some(({ kind, producerId }) => kind === 'abort' && producerId === one.producerId),
    ),
  'a null key': hasRecord(({ key }) => key === null),
  'an empty key': hasRecord(({ key }) => key === ''),
  'a key of four zero bytes': hasRecord(({ key }) => bytesOf(key).equals(Buffer.alloc(4))),
  'a null value': hasRecord(({ value }) => value === null),
  'a value above 64 KiB': hasRecord(({ value }) => bytesOf(value).length > 65_536),
  'a null header': hasRecord(({ headers }) => headers.some(([, value]) => value === null)),
  'a repeated header': hasRecord(({ headers }) => new Map(headers).size < headers.length),
  'a batch that the cleaner thinned': ({ batches }) =>
    batches.some(({ records, firstOffset, nextOffset }) => records > 0 && records < nextOffset - firstOffset),
  'a batch that the cleaner emptied': ({ batches }) => batches.some(({ records }) => records === 0),
  'a batch that the cleaner removed': ({ batches }) =>
    batches.some(({ nextOffset }, index) => nextOffset < (batches[index + 1]?.firstOffset ?? 0)),
  'no record ever': ({ end }) => end === 0,
  'all records deleted': ({ start, end }) => end > 0 && start === end,
  'a start within a batch': ({ start, batches }) => start > (batches[0]?.firstOffset ?? start),
  'a plain record at the end': ({ batches }) => batches.at(-1)?.kind === 'plain',
  'a commit marker at the end': ({ batches }) => batches.at(-1)?.kind === 'commit',
  'an abort marker at the end': ({ batches }) => batches.at(-1)?.kind === 'abort',
  'a gap behind the last committed record': ({ batches, end }, committed) => {
    const next = Number(committed.at(-1)?.offset ?? -1) + 1
    const behind = batches.filter(({ firstOffset }) => firstOffset >= next)
    return behind.reduce((sum, { records }) => sum + records, 0) < end - next
  },
}

describeWithDisk(`200 logs of seed ${seed}`, quickCleaner, (cluster, folder) => suite(cluster, folder))

for (const kind of isLongForm ? tieredKinds(1_000_000) : []) {
  describeWithTiers(`200 logs of seed ${seed}`, kind, (cluster, folder) => suite(cluster, folder, kind))
}

/** With `tiers`, the topic `kept` is read from tiered storage, and both with the documented ACLs alone. */
function suite(cluster: () => KafkaCluster, folder: string, tiers?: TieredKind): void {
  const isTiered = tiers !== undefined
  const hasOldTiers = isTiered && isKafkaBefore('3.8', tiers.kafkaVersion)
  let logs: readonly Log[]
  let java: ReferenceReader
  let client: CoordinationClient
  const committed = new Map<string, readonly PlainRecord[]>()
  const committedIn = ({ topic, partition }: Log): readonly PlainRecord[] =>
    committed.get(topic)?.filter((record) => record.partition === partition) ?? []
  const logsOf = (topic: string): readonly Log[] => logs.filter((log) => log.topic === topic)

  beforeAll(async () => {
    const { bootstrap } = cluster()
    // The end of a short wait would interrupt the remote read, and break the broker's index for all readers.
    java = await ReferenceReader.start(bootstrap, hasOldTiers ? 1_500 : undefined)
    logs = await generateLogs(bootstrap, folder, seed)
    for (const topic of topics) committed.set(topic, await java.read(topic))
    const filled = logsOf('kept').flatMap(({ partition, start, end }) => (start < end ? [partition] : []))
    if (isTiered) await moveToTier(cluster(), folder, 'kept', filled)
    // Such a broker leaves out some aborted transactions for tiered records, also for Java's consumer.
    if (hasOldTiers) committed.set('kept', await java.read('kept'))
    const config = isTiered ? await asReader(cluster(), topics) : { brokers: [...bootstrap] }
    client = new CoordinationClient({ kafka: new Kafka({ ...config, logLevel: logLevel.NOTHING }) })
  })
  afterAll(() => Promise.all([client?.close(), java?.[Symbol.asyncDispose]()]))

  async function read(
    topic: string,
    options: Parameters<CoordinationClient['read']>[1] = {},
  ): Promise<readonly PlainRecord[]> {
    const base64 = (bytes: Buffer | string | null | undefined) =>
      Buffer.isBuffer(bytes) ? bytes.toString('base64') : bytes
    const records: unknown[] = []
    for await (const { partition, messages } of client.read(topic, { ...options, until: 'end' })) {
      expect(messages.length).toBeLessThanOrEqual(options.maxMessages ?? 5_000)
      for (const { offset, timestamp, key, value, headers: named } of messages) {
        const headers = Object.entries(named).flatMap(([name, values]) =>
          [values].flat().map((one) => [name, base64(one)]),
        )
        records.push({ partition, offset, timestamp, key: base64(key), value: base64(value), headers })
      }
    }
    return comparable(records as PlainRecord[])
  }

  /** Record by record, because the difference of two whole topics is unreadable. */
  function expectSame(found: readonly PlainRecord[], wanted: readonly PlainRecord[]): void {
    for (const [index, record] of wanted.entries()) expect(found[index]).toEqual(record)
    expect(found.slice(wanted.length)).toEqual([])
  }

  test('have every feature that they are meant to have', () => {
    expect(logs).toHaveLength(200)
    const counts = Object.entries(features).map(([name, has]) => ({
      name,
      count: logs.filter((log) => has(log, committedIn(log))).length,
    }))
    tell(`logs with ${counts.map(({ name, count }) => `${name}: ${count}`).join('; ')}`)
    expect(counts.filter(({ count }) => count === 0)).toEqual([])
  })

  test.each(topics)('%s: read gives the records that Java gives, also in batches of three', async (topic) => {
    const wanted = committed.get(topic) ?? []
    expectSame(await read(topic), wanted)
    expectSame(await read(topic, { maxMessages: 3 }), wanted)
  })

  test.each(topics)('%s: read gives the same as Java from offsets up to the end', async (topic) => {
    for (const share of [0.2, 0.5, 0.8, 0.98, 1]) {
      const from = logsOf(topic).map(({ partition, start, end }) => ({
        partition,
        offset: `${start + Math.floor((end - start) * share)}`,
      }))
      expectSame(await read(topic, { from }), await java.read(topic, from))
    }
  })

  test.each(topics)('%s: read gives the same as Java from a time', async (topic) => {
    const times = (committed.get(topic) ?? []).map(({ timestamp }) => Number(timestamp)).sort((a, b) => a - b)
    const within = [0.3, 0.6, 0.95].map((share) => times[Math.floor(times.length * share)] ?? Number.NaN)
    for (const time of [1, ...within, Date.now() + 86_400_000]) {
      expectSame(await read(topic, { from: new Date(time) }), await java.read(topic, time))
    }
  })

  test.each(topics)('%s: table gives the newest value of each key', async (topic) => {
    // The cleaner has finished, but `table` cannot know that, and refuses a topic that keeps no tombstones.
    await changeSettings(cluster().bootstrap, [topic], { 'delete.retention.ms': '86400000' })
    for (const log of logsOf(topic)) {
      const wanted = new Map<string, Buffer>()
      for (const { key, value } of committedIn(log)) {
        if (key === null) continue
        wanted.delete(bytesOf(key).toString())
        if (value !== null) wanted.set(bytesOf(key).toString(), bytesOf(value))
      }
      const table = await client.table(topic, { partitions: [log.partition] })
      const inHex = (map: Map<string, Buffer>) => [...map].map(([key, value]) => [key, value.toString('hex')])
      expect(inHex(table), `partition ${log.partition}`).toEqual(inHex(wanted))
    }
  })
}
