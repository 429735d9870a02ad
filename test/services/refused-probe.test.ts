/** A broker that serves its open connections and admits no new one, as under `max.connection.creation.rate`. */
import { expect, test } from 'vitest'
import { RequestFailure } from '../../src/kafka/requests/connection.js'
import { interposed } from '../support/interposed.js'
import { clock, cluster, newClient, useCluster } from '../support/memory.js'

useCluster()

test('a probe that the broker turns away during a slow campaign costs no term', async () => {
  let isFull = false
  let refusedProbes = 0
  const kafka = interposed(cluster, async ({ node, request }, pass) => {
    const isProbe = node !== 'seed' && request.api === 'Metadata'
    if (!isFull || (node !== 'seed' && !isProbe)) return await pass()
    if (isProbe) refusedProbes += 1
    throw new RequestFailure('unreachable', 'the broker has closed the connection', { written: false })
  })
  const client = newClient({ kafka, leaseMs: 5_000, renewIntervalMs: 100 })
  const leaderships = await clock.settle(Promise.all(['pump', 'valve'].map((role) => client.acquire(role))))
  const slow = cluster.rule({ api: 'InitProducerId', times: 1 }, { do: 'delay', ms: 1_500 })
  client.acquire('gate').catch(() => undefined)
  await clock.settle(slow.hit())
  isFull = true
  await clock.advance(10_000)
  expect(refusedProbes).toBeGreaterThan(0)
  expect(leaderships.map(({ signal }) => signal.aborted)).toEqual([false, false])
})
