/** Views of the library's topics while the cleaner runs in front of their reader. */
import { expect, test } from 'vitest'
import { parseRole } from '../../../src/format/names.js'
import { rolePartition } from '../../../src/format/partition.js'
import type { CoordinationClient } from '../../../src/index.js'
import type { ApiName, ApiResponse } from '../../../src/kafka/requests/api-table.js'
import { interposed, type Sent } from '../../support/interposed.js'
import { clock, cluster, newClient, pause, useCluster, withOrders } from '../../support/memory.js'

useCluster(withOrders)

const partition = rolePartition(parseRole('billing'), 16)

/** A client that gets one batch in each response. Before each Fetch of the topic, `meanwhile` runs. */
function slowReader(topic: string, meanwhile: () => Promise<void>): CoordinationClient {
  const kafka = interposed(
    cluster,
    async <A extends ApiName>({ request }: Sent<A>, pass: () => Promise<ApiResponse<A>>) => {
      if (request.api !== 'Fetch' || (request as Sent<'Fetch'>['request']).topic !== topic) return await pass()
      await meanwhile()
      const response = await pass()
      const { partitions } = response as ApiResponse<'Fetch'>
      return { ...response, partitions: partitions.map((one) => ({ ...one, batches: one.batches.slice(0, 1) })) }
    },
  )
  return newClient({ kafka, memberId: 'reader' })
}

const clean = (topic: string): void =>
  cluster.clean(topic, partition, cluster.batches(topic, partition).at(-1)?.baseOffset)

test('a note that is rewritten and compacted during the first read is not missing', async () => {
  const topic = '__coordination_notes'
  const leadership = await clock.settle(newClient().acquire('billing'))
  await clock.settle(leadership.note('first'))
  await clock.advance(50)
  let isRewritten = false
  const reader = slowReader(topic, async () => {
    if (isRewritten) return
    isRewritten = true
    await leadership.note('second')
    await pause(50)
    clean(topic)
  })
  const { note } = await clock.settle(reader.describe('billing', { notes: true }))
  expect(note?.text).toBe('second')
})

test('a history is not empty if the lease is renewed and compacted during its scan', async () => {
  const topic = '__coordination_state'
  const leadership = await clock.settle(newClient().acquire('billing'))
  await clock.advance(50)
  let onFetch: (() => Promise<void>) | undefined
  const reader = slowReader(topic, async () => await onFetch?.())
  await clock.settle(reader.describe('billing'))
  await clock.advance(100)
  onFetch = async () => {
    onFetch = undefined
    await leadership.renew()
    await pause(50)
    clean(topic)
  }
  expect(await clock.settle(reader.history('billing'))).toMatchObject([{ term: leadership.term }])
})
