/** The options of `close`. */
import { beforeEach, expect, test } from 'vitest'
import type { CoordinationClient } from '../../src/index.js'
import { distantKafka } from '../support/distant-kafka.js'
import { clock, cluster, newClient, useCluster } from '../support/memory.js'

let isSilent: boolean
let client: CoordinationClient
let other: CoordinationClient

useCluster()
beforeEach(async () => {
  isSilent = false
  const kafka = distantKafka(clock, cluster, 10, () => isSilent)
  client = newClient({ kafka, memberId: 'one' })
  other = newClient({ memberId: 'other' })
  await clock.settle(client.acquire('pump'))
})

const handOverMs = async (): Promise<number> => {
  const begunAt = clock.monotonicNow()
  await clock.settle(other.acquire('pump'))
  return clock.monotonicNow() - begunAt
}

test.each([
  ['timeoutMs', { timeoutMs: Number.NaN }],
  ['timeoutMs', { timeoutMs: '3000' }],
  ['timeoutMs', { timeoutMs: -1 }],
  ['timeout', { timeout: 3_000 }],
])('a bad %s is refused, and the role is given up all the same: %j', async (option, options) => {
  const closing = client.close(options as object)
  await expect(clock.settle(closing)).rejects.toMatchObject({ code: 'CONFIG', option })
  expect(await handOverMs()).toBeLessThan(1_000)
})

test.each([undefined, 0, 15, 3_000, Number.POSITIVE_INFINITY])(
  '%s is taken, and no seal stays without its tombstone',
  async (timeoutMs) => {
    await clock.settle(client.close(timeoutMs === undefined ? {} : { timeoutMs }))
    expect(await handOverMs()).toBeLessThan(1_000)
  },
)

test.each([
  [0, 250],
  [100, 250],
  [3_000, 3_000],
])('with timeoutMs %i a silent broker is waited for %i ms', async (timeoutMs, waitedMs) => {
  isSilent = true
  const begunAt = clock.monotonicNow()
  await clock.settle(client.close({ timeoutMs }))
  expect(clock.monotonicNow() - begunAt).toBeCloseTo(waitedMs)
})
