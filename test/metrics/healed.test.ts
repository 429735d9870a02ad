/** The counter of open transactions that a process aborts, at each place that does so. */
import { Registry } from 'prom-client'
import { expect, test } from 'vitest'
import { wallNow } from '../../src/base/runtime.js'
import { parseRole } from '../../src/format/names.js'
import { notesPlace } from '../../src/format/notes/topic.js'
import { rolePartition } from '../../src/format/partition.js'
import type { CoordinationClient } from '../../src/index.js'
import { LeaseStore } from '../../src/leases/index.js'
import { collectMetrics } from '../../src/metrics/index.js'
import { join, open } from '../fleet/members.js'
import { loseMarkers } from '../support/lost-markers.js'
import { clock, cluster, newClient, record, useCluster, watchedClient, withOrders } from '../support/memory.js'
import { scrape } from './scrape.js'

useCluster(withOrders)

/** Returns how to read the counts of `left-open` and `lost-marker`. */
function counted(client: CoordinationClient): () => Promise<readonly (number | undefined)[]> {
  const registry = new Registry()
  collectMetrics({ client, registry })
  return async () => {
    const series = await scrape(registry)
    return ['left-open', 'lost-marker'].map((cause) => series[`mandate_healed_transactions_total{cause="${cause}"}`])
  }
}

test.each([
  ['left-open', [1, 0]],
  ['lost-marker', [0, 1]],
])('a lease whose transaction is open (%s) is healed, with a warning that names the runbook', async (cause, counts) => {
  const link = cluster.link()
  const writer = new LeaseStore({ client: newClient({ kafka: link, memberId: 'a' }) })
  await clock.settle(writer.acquire('g', 1, 'a', 30_000))
  if (cause === 'lost-marker') loseMarkers(cluster, '__coordination_fleet', rolePartition('g', 16))
  else {
    cluster.rule(
      { when: ({ request }) => request.api === 'EndTxn' && request.transactionalId === '/leases/a', times: Infinity },
      { do: 'drop' },
    )
  }
  const failed = writer.acquire('g', 0, 'a', 30_000).catch(() => undefined)
  await (cause === 'lost-marker' ? clock.settle(failed) : clock.advance(200))
  link.cut()
  const { client, warnings } = watchedClient({ memberId: 'b' })
  const read = counted(client)
  expect(await read()).toEqual([0, 0])
  expect(await clock.settle(new LeaseStore({ client }).acquire('g', 0, 'b', 30_000))).toMatchObject({ owner: 'b' })
  expect(await read()).toEqual(counts)
  expect(warnings).toEqual([expect.stringContaining('runbooks.md#a-healed-lease')])
})

test("a leader counts its predecessor's note that has no marker", async () => {
  const first = await clock.settle(newClient().acquire('job'))
  await clock.settle(first.note('old'))
  const { topic, partition } = notesPlace('__coordination_state', parseRole('job'))
  loseMarkers(cluster, topic, partition)
  await clock.settle(first.send(record('x'), { note: 'new' }))
  await clock.settle(first.resign())
  const client = newClient()
  const read = counted(client)
  await clock.settle((await clock.settle(client.acquire('job'))).lastNote())
  expect(await read()).toEqual([0, 1])
})

test("a fleet member counts another member's hanging transaction", async () => {
  await join('a')
  const b = await join('b', { placement: 'here' })
  const read = counted(b.client)
  const { producerId = -1n, producerEpoch = -1 } = cluster.transactionalId('tenants/a') ?? {}
  const records = [{ key: null, value: Buffer.from('hangs'), headers: [], timestamp: wallNow(clock) }]
  cluster.append('orders', 0, { producerId, producerEpoch, baseSequence: 0, transactional: true, records })
  const handle = await open(b)
  await clock.settle(handle.send(record('behind')))
  await clock.advance(70_000)
  expect(await read()).toEqual([0, 1])
})
