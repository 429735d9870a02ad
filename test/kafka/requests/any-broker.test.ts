import { expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { askAnyBroker } from '../../../src/kafka/requests/any-broker.js'
import { unreachable } from '../../support/scripted-connection.js'
import { metadataOf, watched, world } from './support.js'

const request = { api: 'Metadata', topics: [] } as const
const silent = () => new Promise<never>(() => undefined)

test('the next broker is asked if the first does not respond within 500 ms', async () => {
  const { connection, runtime } = world()
  connection.next('Metadata', silent)
  const asked = watched(askAnyBroker(connection, runtime, request, { expiresAt: runtime.monotonicNow() + 5_000 }))
  await runtime.advance(499)
  expect(asked.now().state).toBe('pending')
  await runtime.advance(1)
  expect(asked.now().value).toEqual(metadataOf([]))
  expect(connection.of('Metadata')).toHaveLength(2)
})

test('the call rejects at once if the only broker asked so far fails', async () => {
  const { connection, runtime } = world()
  connection.next('Metadata', unreachable)
  const asked = watched(askAnyBroker(connection, runtime, request, { expiresAt: runtime.monotonicNow() + 5_000 }))
  await runtime.advance(0)
  expect(asked.now().error).toMatchObject({ kind: 'unreachable' })
  expect(runtime.pendingTimers).toBe(0)
})

test.each([
  { before: 'slow responses of all brokers', responsesMs: [[2_000, 2_000, 2_000]], restMs: 0, timeoutMs: 4_000 },
  { before: 'a stall of all brokers', responsesMs: [[3_000, 3_000, 3_000]], restMs: 0, timeoutMs: 4_000 },
  {
    before: 'slow responses of all, and then of one',
    responsesMs: [[1_200, 1_200], [2_000], [2_000]],
    restMs: 0,
    timeoutMs: 500,
  },
  { before: 'slow responses long ago', responsesMs: [[2_000, 2_000, 2_000]], restMs: 10_000, timeoutMs: 500 },
  {
    before: 'slow responses, and then a fast one',
    responsesMs: [[2_000, 2_000, 2_000], [10]],
    restMs: 0,
    timeoutMs: 500,
  },
  { before: 'a slow response of one broker', responsesMs: [[2_000, 10]], restMs: 0, timeoutMs: 500 },
])('after $before, the next broker is asked at $timeoutMs ms', async ({ responsesMs, restMs, timeoutMs }) => {
  const { connection, runtime } = world()
  const ask = () => watched(askAnyBroker(connection, runtime, request, { expiresAt: runtime.monotonicNow() + 5_000 }))
  for (const ofQuestion of responsesMs) {
    for (const ms of ofQuestion) connection.next('Metadata', () => sleep(runtime, ms).then(() => metadataOf([])))
    ask()
    await runtime.advance(4_000)
  }
  await runtime.advance(restMs)
  connection.next('Metadata', silent)
  const asked = ask()
  await runtime.advance(timeoutMs - 1)
  expect(asked.now().state).toBe('pending')
  await runtime.advance(1)
  expect(asked.now().value).toEqual(metadataOf([]))
})

test('the waits double, a failure does not end a slower request, and no broker is asked at the deadline', async () => {
  const { connection, runtime } = world()
  const startedAt = runtime.monotonicNow()
  connection.next('Metadata', silent).always('Metadata', unreachable)
  await expect(
    runtime.settle(askAnyBroker(connection, runtime, request, { expiresAt: startedAt + 7_500 })),
  ).rejects.toMatchObject({ kind: 'timeout' })
  expect(connection.seen.map(({ at }) => at - startedAt)).toEqual([0, 500, 1_500, 3_500])
  expect(connection.resets).toHaveLength(3)
})
