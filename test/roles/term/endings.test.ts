/** What may be done in the moment in which a term or a client comes to its end, by whoever hears of it. */
import { beforeEach, expect, test } from 'vitest'
import type { CoordinationClient } from '../../../src/index.js'
import { aborted } from '../../support/aborted.js'
import { clock, cluster, newClient, useCluster } from '../../support/memory.js'

let client: CoordinationClient
let other: CoordinationClient

useCluster({ topics: ['commands'] })
beforeEach(() => {
  client = newClient({ memberId: 'first' })
  other = newClient({ memberId: 'other' })
})

test('the listener of a loss may acquire the role again', async () => {
  const lost = await clock.settle(client.acquire('pump'))
  const again = new Promise((resolve) => {
    lost.signal.addEventListener('abort', () => resolve(client.acquire('pump')))
  })
  await clock.settle(other.depose('pump'))
  expect(await clock.settle(again)).toMatchObject({ role: 'pump' })
})

test('the listener of a loss may resign, wherever the loss came to light', async () => {
  const leadership = await clock.settle(client.acquire('pump'))
  const resigned = new Promise((resolve) => {
    leadership.signal.addEventListener('abort', () => resolve(leadership.resign()))
  })
  const work = leadership.transact(async (transaction) => {
    await cluster.mint('pump')
    await transaction.send({ topic: 'commands', messages: [{ value: 'open' }] })
  })
  await expect(clock.settle(work)).rejects.toMatchObject({ code: 'FENCED' })
  expect(await clock.settle(resigned)).toBe('already-ended')
})

test('close gives up at once what no slow work holds on to', async () => {
  await clock.settle(client.acquire('pump'))
  void client.lead('valve', () => new Promise<void>(() => undefined))
  await clock.advance(1_000)
  const successor = other.acquire('pump')
  await clock.advance(1_000)
  const closed = client.close()
  const closedAt = clock.monotonicNow()
  await clock.settle(successor)
  expect(clock.monotonicNow() - closedAt).toBeLessThan(100)
  await clock.settle(closed)
})

test('close within a work does not wait for that work', async () => {
  const begun = clock.monotonicNow()
  const leading = client.lead('pump', async () => {
    await client.close()
    return 'done'
  })
  expect(await clock.settle(leading)).toBe('done')
  await clock.settle(other.acquire('pump'))
  expect(clock.monotonicNow() - begun).toBeLessThan(1_000)
})

test('close waits for a work that heeds its signal, and only then gives its role up', async () => {
  const ended: string[] = []
  void client.lead('pump', async ({ signal }) => {
    await aborted(signal)
    await new Promise((resolve) => clock.setTimer(2_000, () => resolve(ended.push('work'))))
  })
  await clock.advance(100)
  const successor = other.acquire('pump').then(() => ended.push('successor'))
  await clock.advance(100)
  await clock.settle(client.close())
  await clock.settle(successor)
  expect(ended).toEqual(['work', 'successor'])
})

test('close leaves no timer behind a work that never settles, so that the process can end', async () => {
  const leading = client.lead('pump', () => new Promise<void>(() => undefined))
  await clock.advance(1_000)
  const closedAt = clock.monotonicNow()
  await clock.settle(client.close({ timeoutMs: 1_000 }))
  expect(clock.monotonicNow() - closedAt).toBe(1_000)
  // The cluster in memory still has a long poll to complete, which takes 5 s. The lease would last for 29 s more.
  await clock.advance(5_000)
  expect(clock.pendingTimers).toBe(0)
  expect(await leading).toBeUndefined()
})
