/** Notes whose transaction has ended without a marker in the notes topic. */
import { beforeEach, expect, test } from 'vitest'
import { parseRole } from '../../../src/format/names.js'
import { notesPlace } from '../../../src/format/notes/topic.js'
import { CoordinationClient, type Leadership } from '../../../src/index.js'
import { ManualClock } from '../../../src/testing/clock.js'
import { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import { loseMarkers } from '../../support/lost-markers.js'

const { topic, partition } = notesPlace('__coordination_state', parseRole('job'))
let clock: ManualClock
let cluster: MemoryCluster
let warnings: string[]

beforeEach(() => {
  clock = new ManualClock()
  cluster = new MemoryCluster({ runtime: clock, timings: { markerMs: 3, replicationMs: 1 } })
  cluster.createTopic('orders')
  warnings = []
})

function clientOf(memberId: string): CoordinationClient {
  const ignore = (): void => undefined
  const logger = { debug: ignore, info: ignore, error: ignore, warn: (_: object, text: string) => warnings.push(text) }
  return new CoordinationClient({ kafka: cluster, runtime: clock, memberId, logger })
}

/** Stores the note 'old', and then 'new' without a marker. */
async function leaveNoteOpen(client: CoordinationClient): Promise<void> {
  const first = await clock.settle(client.acquire('job'))
  await clock.settle(first.note('old'))
  loseMarkers(cluster, topic, partition)
  await clock.settle(first.send({ topic: 'orders', messages: [{ value: 'x' }] }, { note: 'new' }))
  await clock.settle(first.resign())
}

async function noteOf(leadership: Leadership): Promise<string | undefined> {
  return (await clock.settle(leadership.lastNote()))?.text
}

test('another leader aborts the note before it reads, and says so', async () => {
  await leaveNoteOpen(clientOf('a'))
  expect(await noteOf(await clock.settle(clientOf('b').acquire('job')))).toBe('old')
  expect(warnings).toEqual([expect.stringContaining('without a marker')])
  const { lastStableOffset, endOffset } = cluster.position(topic, partition)
  expect(lastStableOffset).toBe(endOffset)
})

test('the process that committed the note reads it in its next term', async () => {
  const client = clientOf('a')
  await leaveNoteOpen(client)
  expect([await noteOf(await clock.settle(client.acquire('job'))), warnings]).toEqual(['new', []])
})

test("another leader's write does not commit the note", async () => {
  await leaveNoteOpen(clientOf('a'))
  await clock.settle((await clock.settle(clientOf('b').acquire('job'))).note('next'))
  expect(cluster.committed(topic).map(({ value }) => /old|new|next/.exec(String(value))?.[0])).toEqual(['old', 'next'])
})
