/** Notes whose transaction has ended without a marker in the notes topic. */
import { beforeEach, expect, test } from 'vitest'
import { parseRole } from '../../../src/format/names.js'
import { notesPlace } from '../../../src/format/notes/topic.js'
import type { CoordinationClient, Leadership } from '../../../src/index.js'
import { warningsTo } from '../../support/logger.js'
import { loseMarkers } from '../../support/lost-markers.js'
import { clock, cluster, newClient, useCluster, withOrders } from '../../support/memory.js'

const { topic, partition } = notesPlace('__coordination_state', parseRole('job'))
let warnings: string[]

useCluster(withOrders)
beforeEach(() => {
  warnings = []
})

function clientOf(memberId: string): CoordinationClient {
  return newClient({ memberId, logger: warningsTo(warnings) })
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
