/**
 * A broker that is cut off from the others and reached by one standby alone: it goes on naming itself the leader of a partition that has long
 * had another, and its end of the log never moves. The standby may depose a healthy leader once by it, not for as long as that lasts.
 */
import { expect, test } from 'vitest'
import { rolePartition } from '../../../src/format/partition.js'
import type { CoordinationClient } from '../../../src/index.js'
import type { ApiName, ApiRequest, ApiResponse } from '../../../src/kafka/requests/api-table.js'
import { RequestFailure } from '../../../src/kafka/requests/connection.js'
import { aborted } from '../../support/aborted.js'
import type { Sent } from '../../support/interposed.js'
import { interposed } from '../../support/interposed.js'
import { clock, cluster, freshCluster, newClient } from '../../support/memory.js'

const topic = '__coordination_state'
const role = 'pump'
const partitions = 16
const cutOff = 1
const newLeader = 3

test('a standby whose brokers know nothing new finds others', async () => {
  freshCluster({ brokers: 3 })
  const partition = rolePartition(role, partitions)
  const soon = <T>(ms: number, act: () => T): Promise<T> =>
    new Promise((resolve, reject) =>
      clock.setTimer(ms, () => {
        try {
          resolve(act())
        } catch (error) {
          reject(error)
        }
      }),
    )
  /** What the broker knows since it was cut off. */
  let known: { readonly metadata: ApiResponse<'Metadata'>; readonly end: bigint } | undefined
  let metadata: ApiResponse<'Metadata'> | undefined
  let asksCutOff = true
  const stale: { readonly [A in ApiName]?: (request: ApiRequest<A>, end: bigint) => ApiResponse<A> } = {
    ListOffsets: ({ partitions: asked }, end) => ({
      partitions: asked.map((one) => ({
        partition: one.partition,
        errorCode: 0,
        offset: one.at === 'latest' ? end : 0n,
        leaderEpoch: one.currentLeaderEpoch,
      })),
    }),
    Fetch: ({ partitions: asked }, end) => ({
      errorCode: 0,
      partitions: asked.map((one) => ({
        partition: one.partition,
        errorCode: 0,
        highWatermark: end,
        logStartOffset: 0n,
        batches: [],
      })),
    }),
  }
  const kafka = interposed(
    cluster,
    async <A extends ApiName>({ node, request, options }: Sent<A>, pass: () => Promise<ApiResponse<A>>) => {
      const isAsked = node === 'seed' ? asksCutOff && request.api === 'Metadata' : node.id === cutOff
      if (known === undefined || !isAsked) {
        const response = await pass()
        if (request.api === 'Metadata') metadata = response as ApiResponse<'Metadata'>
        return response
      }
      const { end, metadata: old } = known
      if (node === 'seed') return await soon(1, () => old as ApiResponse<A>)
      const respond = stale[request.api]
      if (respond !== undefined) return await soon(500, () => respond(request, end))
      return await soon(options.expiresAt - clock.monotonicNow(), () => {
        throw new RequestFailure('timeout', `${request.api} had no response`, { written: true })
      })
    },
    () => {
      asksCutOff = false
    },
  )

  const healthy = newClient({ memberId: 'healthy' })
  const misled = newClient({ kafka, memberId: 'misled' })
  let losses = 0
  const leadFor = (client: CoordinationClient): Promise<void> =>
    client
      .lead(role, async ({ signal }) => {
        await aborted(signal)
        losses += 1
      })
      .then(() => undefined)
  const leading = leadFor(healthy)
  await clock.advance(2_000)
  cluster.moveLeader(topic, partition, cutOff)
  await clock.advance(1_000)
  const waiting = leadFor(misled)
  await clock.advance(25_000)
  if (cluster.coordinatorOf(role) === cutOff) cluster.moveCoordinator(role, 2)
  await clock.advance(5_000)
  expect(losses).toBe(0)

  if (metadata === undefined) throw new Error('the standby has asked for no metadata')
  known = { metadata, end: cluster.position(topic, partition).highWatermark }
  cluster.moveLeader(topic, partition, newLeader)
  await clock.advance(600_000)
  expect(asksCutOff).toBe(false)
  expect(losses).toBeLessThanOrEqual(1)
  await clock.settle(Promise.all([healthy.close(), misled.close()]))
  await Promise.all([leading, waiting])
})
