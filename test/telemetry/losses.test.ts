/** What a process without a logger prints when it loses a role or data. */
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { parseRole } from '../../src/format/names.js'
import { notesPlace } from '../../src/format/notes/topic.js'
import type { DueRun, Leadership } from '../../src/index.js'
import { diagnosticsTo } from '../../src/telemetry/diagnostics.js'
import { MemoryCluster } from '../../src/testing/index.js'
import { warnOfTopic } from '../../src/topics/topic-warnings.js'
import { aborted } from '../support/aborted.js'
import { silentLogger } from '../support/logger.js'
import { loseMarkers } from '../support/lost-markers.js'
import { clock, cluster, newClient, pause, until, useCluster } from '../support/memory.js'

useCluster()

let printed: string[]
beforeEach(() => {
  printed = []
  vi.spyOn(process, 'emitWarning').mockImplementation((text) => void printed.push(String(text)))
})
afterEach(() => vi.restoreAllMocks())

const untilAborted = ({ signal }: Leadership): Promise<void> => aborted(signal)
const depose = (role: string): Promise<unknown> => clock.settle(newClient().depose(role))

test('a lost role prints once a minute, and then says how many lines were left out', async () => {
  const client = newClient()
  void client.lead('r', untilAborted)
  for (const waitMs of [10_000, 10_000, 10_000, 60_000]) {
    await clock.advance(waitMs)
    await depose('r')
  }
  await clock.advance(1_000)
  expect(printed).toEqual([
    expect.stringMatching(/^This process has lost the role 'r' \(FENCED\): .*[^)]$/),
    expect.stringMatching(/^This process has lost the role 'r' .*left out: 2\./),
  ])
})

test('an outage that ends 50 terms prints five of them', async () => {
  const link = cluster.link()
  const client = newClient({ kafka: link })
  await clock.settle(Promise.all(Array.from({ length: 50 }, (_, index) => client.acquire(`r${index}`))))
  link.cut()
  await clock.advance(40_000)
  expect(printed.filter((line) => line.includes('(LEASE_EXPIRED)'))).toHaveLength(5)
})

test('a job prints the due times that an outage has made it miss', async () => {
  const link = cluster.link()
  const due: number[] = []
  void newClient({ kafka: link }).schedule('report', '* * * * *', async (_, { dueAt }) => void due.push(dueAt))
  await until(() => due.length === 1, 70_000)
  await clock.advance(5_000)
  link.cut()
  await clock.advance(200_000)
  link.heal()
  await until(() => due.length === 2, 70_000)
  const [first, last] = [(due[0] ?? 0) + 60_000, (due[1] ?? 0) - 60_000].map((at) => new Date(at).toISOString())
  expect(printed.filter((line) => line.startsWith('The job'))).toEqual([
    `The job 'report' did not run for its due times from ${first} to ${last}. Its option \`missed\` says whether one run makes up for missed times`,
  ])
})

test('a job prints that it repeats a run which a deploy has interrupted', async () => {
  const due: number[] = []
  const report = async ({ signal }: Leadership, { dueAt, attempt }: DueRun): Promise<void> => {
    due.push(dueAt)
    if (attempt === 1) await aborted(signal)
    signal.throwIfAborted()
  }
  const old = newClient()
  void old.schedule('report', '0 * * * *', report)
  await until(() => due.length === 1, 3_700_000)
  expect(printed).toEqual([])
  await clock.settle(old.close())
  void newClient().schedule('report', '0 * * * *', report)
  await until(() => due.length === 2, 70_000)
  expect(printed).toEqual([
    `The job 'report' starts its run for ${new Date(due[0] ?? 0).toISOString()} again, as attempt 2. What earlier attempts wrote stays, so use run.dueAt to detect a repeated write`,
  ])
})

test('a resignation, a close, and a loss with a logger print nothing', async () => {
  const client = newClient()
  await clock.settle(client.lead('a', (leadership) => leadership.resign()))
  void client.lead('b', untilAborted)
  await clock.settle(newClient({ logger: silentLogger }).acquire('c'))
  await depose('c')
  await clock.settle(client.close())
  await clock.advance(100_000)
  expect(printed).toEqual([])
})

test.each<[string, (ending: AbortController) => unknown]>([
  ['a loss', () => depose('r')],
  ['the abort of lead', (ending) => ending.abort()],
])('a function that runs on after %s prints after a lease', async (_, end) => {
  const [client, ending] = [newClient(), new AbortController()]
  void client.lead('r', () => pause(600_000), { signal: ending.signal })
  await until(() => client.isLeading('r'))
  await end(ending)
  const lines = (): string[] => printed.filter((line) => line.includes("role 'r' still runs"))
  await clock.advance(29_000)
  expect(lines()).toEqual([])
  await clock.advance(200_000)
  expect(lines()).toHaveLength(1)
})

test('the abort of a checkpoint that Kafka has left without a marker prints', async () => {
  const { topic, partition } = notesPlace('__coordination_state', parseRole('r'))
  cluster.createTopic('out')
  const first = await clock.settle(newClient().acquire('r'))
  await clock.settle(first.note('old'))
  loseMarkers(cluster, topic, partition)
  await clock.settle(first.send({ topic: 'out', messages: [{ value: 'x' }] }, { note: 'new' }))
  await clock.settle(first.resign())
  await clock.settle(newClient().lead('r', (leadership) => leadership.lastNote()))
  expect(printed).toEqual([expect.stringContaining('Its records may have been acknowledged')])
})

describe('a member of a fleet prints', () => {
  async function writeTo(kafka: MemoryCluster): Promise<void> {
    const fleet = new Fleet({ client: newClient({ kafka }), name: 'f', address: 'http://a:3000' })
    await clock.settle(fleet.join())
    const entity = await clock.settle(fleet.open('e'))
    await clock.settle(entity.send({ topic: 'out', messages: [{ value: 'x' }] }))
  }

  test('a topic with one replica', async () => {
    const three = new MemoryCluster({ runtime: clock, brokers: 3 })
    three.createTopic('out', { replicationFactor: 1 })
    await writeTo(three)
    expect(printed).toEqual([expect.stringContaining("Topic 'out' has one replica")])
  })

  test("another producer's hanging transaction", async () => {
    cluster.createTopic('out')
    await writeTo(cluster)
    const records = [{ key: null, value: null, headers: [], timestamp: 0n }]
    cluster.append('out', 0, { transactional: true, producerId: 999n, producerEpoch: 0, baseSequence: 0, records })
    await clock.advance(200_000)
    expect(printed).toEqual([expect.stringContaining('blocks read_committed readers')])
  })
})

test('a topic that is created with too few replicas prints', () => {
  const [weak, other] = ['replication factor 1', 'another compression']
  const facts = { partitions: 1, topicId: undefined, deleteRetentionMs: undefined }
  warnOfTopic(diagnosticsTo(undefined, clock), 't', { ...facts, warnings: [other, weak], compromises: [weak] })
  expect(printed).toEqual([weak])
})

test('a flood of one kind hides no other, and other warnings stay quiet', () => {
  const { warn, emit } = diagnosticsTo(undefined, clock)
  for (let offset = 0; offset < 100; offset++) {
    emit('unreadable-record', { topic: 't', partition: 0, offset: `${offset}`, reason: 'too short' })
  }
  warn({ topic: 't' }, 'Trying again')
  warn({ topic: 't' }, 'Aborted', 'hanging-transaction')
  expect(printed).toEqual([expect.stringContaining('offset 0 in partition 0 of t cannot be decoded'), 'Aborted'])
})
