/** A restored fleet has higher terms than its source, and takes messages as quickly. */
import { expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { interposed } from '../../support/interposed.js'
import {
  clock,
  cluster,
  freshCluster,
  newClient,
  pause,
  useCluster,
  withOrders,
  written,
} from '../../support/memory.js'
import { joined, wallet } from '../durable/wallets.js'
import { sender } from '../messages/inboxes.js'
import { add, member } from '../partitions/pods.js'
import { copyTopic, exported, imported, inPieces } from './backups.js'
import { countedReads } from './counted-reads.js'
import { madeBackup } from './made-backup.js'

useCluster(withOrders)

/** The term of `acme` under the last of some owners in a row. */
async function termAfter(owners: number, name: string, join = member): Promise<bigint> {
  const pod = await join('pod', { fleet: { name } })
  await clock.settle(add(pod, 'acme', 1))
  const { term } = await wallet(pod)
  await clock.settle(pod.client.close())
  return owners === 1 ? term : await termAfter(owners - 1, name, join)
}

test.each([
  ['partition', member],
  ['entity', joined],
])('by %s, terms pass those since the backup, and those of an earlier copy', async (_, join) => {
  await termAfter(1, 'wallets', join)
  const { text } = await exported()
  let last = await termAfter(3, 'wallets', join)
  for (const fleet of ['wallets-v2', 'wallets-v3']) {
    expect(await imported(text, { fleet })).toMatchObject({ terms: { kind: 'above-source' } })
    expect(await termAfter(1, fleet, join)).toBeGreaterThan(last)
    last = await termAfter(2, fleet, join)
  }
})

test('on another cluster, terms pass those of the backup', async () => {
  const last = await termAfter(3, 'wallets')
  const { text } = await exported()
  freshCluster({ seed: 77 })
  expect(await imported(text)).toMatchObject({ terms: { kind: 'above-backup' } })
  expect(await termAfter(1, 'copy')).toBeGreaterThan(last)
  await imported(madeBackup(1, 1, 4, { termsBelow: 25_000 }), { fleet: 'high' })
  expect(await termAfter(1, 'high')).toBeGreaterThanOrEqual(25_000)
})

test('a backup without a term passes its source on the same cluster, but promises nothing', async () => {
  const last = await termAfter(3, 'wallets')
  expect(await imported(madeBackup(1, 1, 4))).toMatchObject({ terms: { kind: 'unknown' } })
  expect(await termAfter(1, 'copy')).toBeGreaterThan(last)
})

test('an import succeeds although it cannot raise the terms', async () => {
  await clock.settle(newClient().prepareTopic())
  const when = ({ request }: { request: object }): boolean => JSON.stringify(request).includes('"__coordination_fleet"')
  const denial = cluster.rule({ api: 'CreateTopics', when, times: 99 }, { do: 'answer', errorCode: 29 })
  expect(await imported(madeBackup(1, 1, 4, { termsBelow: 500 }))).toMatchObject({
    entities: 1,
    terms: { kind: 'failed', wanted: 500 },
  })
  denial.remove()
  expect(await imported(madeBackup(1, 1, 4, { termsBelow: 1e9 }), { fleet: 'high' })).toMatchObject({
    entities: 1,
    terms: { kind: 'too-high' },
  })
})

test.each(['new', 'used', 'compacted'])('a sender skips the imported records of a %s copy', async (age) => {
  await imported(inPieces(madeBackup(2_000, 5_000, 1), 65_536))
  if (age !== 'new') {
    const pod = await member('pod', { fleet: { name: 'copy' }, partitions: 1 })
    for (let n = 0; n < 50; n++) await clock.settle(add(pod, `e${n}`, 1))
  }
  if (age === 'compacted') cluster.clean(copyTopic, 0)
  const { kafka, records } = countedReads(cluster, copyTopic)
  const client = newClient({ kafka })
  const leadership = await clock.settle(client.acquire('sender'))
  await clock.settle(leadership.send(new Fleet({ client, name: 'copy' }).message('e1', 1)))
  expect(records()).toBeLessThan(500)
})

test('a sender goes on searching while Kafka responds, however slowly', async () => {
  await imported(inPieces(madeBackup(200, 5_000, 1), 65_536))
  const kafka = interposed(cluster, async ({ request }, pass) => {
    if (Object(request).topic === copyTopic) await pause(4_000)
    return await pass()
  })
  const client = newClient({ kafka })
  const leadership = await clock.settle(client.acquire('sender'))
  await clock.settle(leadership.send(new Fleet({ client, name: 'copy' }).message('e1', 1)))
  expect((await written(copyTopic)).filter(({ key }) => String(key).startsWith('/m/'))).toHaveLength(1)
})

test('an import that loses its lease goes on where it was', async () => {
  const pod = await member('first', { partitions: 1 })
  const leadership = await sender()
  for (let n = 0; n < 20; n++) {
    await clock.settle(add(pod, `e${n}`, 1))
    await clock.settle(leadership.send(pod.fleet.message('e0', [n, 'x'.repeat(50_000)])))
  }
  const { text } = await exported()
  let writes = 0
  const kafka = interposed(cluster, async ({ request }, pass) => {
    const response = await pass()
    if (request.api === 'Produce' && Object(request).topics[0].topic === copyTopic && ++writes > 5) await pause(15_000)
    return response
  })
  expect(await imported(text, {}, newClient({ kafka }))).toMatchObject({ entities: 20, messages: 20 })
  expect(writes).toBeGreaterThan(7)
  expect(cluster.committed(copyTopic).filter(({ key }) => String(key).startsWith('e'))).toHaveLength(20)
  const { messages } = await clock.settle(new Fleet({ client: newClient(), name: 'copy' }).messages('e0'))
  expect(messages.map(({ body }) => Object(body)[0])).toEqual([...Array(20).keys()])
})

test('an import causes only short pauses under a quota that lets a burst through', async () => {
  const bytesPerMs = 256
  let paidUntil = Number.NEGATIVE_INFINITY
  let longestPauseMs = 0
  const kafka = interposed(cluster, async ({ request }, pass) => {
    const [first] = request.api === 'Produce' ? Object(request).topics : []
    if (first?.topic !== copyTopic) return await pass()
    const now = clock.monotonicNow()
    paidUntil = Math.max(paidUntil, now - 10_000) + (first.partitions[0].batch.records.length * 5_000) / bytesPerMs
    const response = await pass()
    longestPauseMs = Math.max(longestPauseMs, paidUntil - now)
    if (paidUntil > now) await pause(Math.ceil(paidUntil - now))
    return response
  })
  const backup = inPieces(madeBackup(1_600, 5_000, 1), 65_536)
  expect(await imported(backup, {}, newClient({ kafka }))).toMatchObject({ entities: 1_600 })
  expect(longestPauseMs).toBeGreaterThan(0)
  expect(longestPauseMs).toBeLessThan(3_000)
})

test('counts the overdue timers of both kinds', async () => {
  const pod = await member('first')
  const entity = await wallet(pod)
  await clock.settle(
    entity.update((_, turn) => {
      turn.send(pod.fleet.message('acme', 0))
      for (const afterMs of [1_000, 3_600_000]) {
        turn.setTimer(`t${afterMs}`, 0, { afterMs })
        turn.send(pod.fleet.message('acme', 0, { afterMs }))
      }
    }),
  )
  const { text } = await exported()
  await clock.advance(2_000)
  expect(await imported(text)).toMatchObject({ messages: 1, timers: 4, dueTimers: 2 })
})
