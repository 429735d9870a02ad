/** How many partitions a topic has, where the cluster tells, refuses, or does not respond. */
import { describe, expect, test } from 'vitest'
import { partitionCountOf } from '../../../src/kafka/requests/partition-count.js'
import { unreachable } from '../../support/scripted-connection.js'
import { node, topicOf, watched, world } from './support.js'

describe('the number of partitions', () => {
  test('is asked for once', async () => {
    const { metadata, connection, runtime } = world()
    expect(await partitionCountOf({ metadata, runtime }, 'jobs', 0, { expiresAt: 9_999 })).toBe(4)
    expect(await partitionCountOf({ metadata, runtime }, 'jobs', 0, { expiresAt: 9_999 })).toBe(4)
    expect(connection.of('Metadata')).toHaveLength(1)
  })

  test.each([
    [3, { code: 'REFUSED', kafkaCode: 3 }],
    [29, { code: 'REFUSED', kafkaCode: 29 }],
    [17, { code: 'REFUSED', kafkaCode: 17 }],
  ])('fails with REFUSED if Metadata returns error %d', async (errorCode, expected) => {
    const { metadata, connection, runtime } = world()
    connection.always('Metadata', ({ request }) => ({
      brokers: [node],
      clusterId: null,
      controllerId: 1,
      topics: request.topics.map((topic) => topicOf(topic, 1, errorCode)),
    }))
    const count = watched(partitionCountOf({ metadata, runtime }, 'jobs', 0, { expiresAt: 9_999 }))
    await runtime.advanceUntil(() => count.now().state !== 'pending', 4_000)
    expect(count.now().error).toMatchObject(expected)
  })

  test('is requested again for an unknown topic, but a topic already found missing fails at once', async () => {
    const { metadata, connection, runtime } = world()
    const missing = { brokers: [node], clusterId: null, controllerId: 1, topics: [topicOf('jobs', 1, 3)] }
    connection.next('Metadata', missing, missing)
    const count = watched(partitionCountOf({ metadata, runtime }, 'jobs', 0, { expiresAt: 9_999 }))
    await runtime.advance(100)
    expect(count.now().value).toBe(4)
    connection.always('Metadata', missing)
    const waitFor = async (topic: string): Promise<number> => {
      const startedAt = runtime.monotonicNow()
      const refused = watched(partitionCountOf({ metadata, runtime }, topic, 0, { expiresAt: 99_999 }))
      await runtime.advanceUntil(() => refused.now().state !== 'pending', 4_000)
      expect(refused.now().error).toMatchObject({ code: 'REFUSED', kafkaCode: 3 })
      return runtime.monotonicNow() - startedAt
    }
    expect(await waitFor('gone')).toBeGreaterThan(1_000)
    await runtime.advance(30_000)
    expect(await waitFor('gone')).toBeLessThan(10)
  })

  test.each([
    ['answered LEADER_NOT_AVAILABLE', 5],
    ['cut off', unreachable],
  ])('is requested again if the first request was %s', async (_how, failure) => {
    const { metadata, connection, runtime } = world()
    connection.next('Metadata', ({ request }) =>
      typeof failure === 'number'
        ? {
            brokers: [node],
            clusterId: null,
            controllerId: 1,
            topics: request.topics.map((one) => topicOf(one, 1, failure)),
          }
        : failure,
    )
    const count = partitionCountOf({ metadata, runtime }, 'jobs', 0, { expiresAt: 9_999 })
    await runtime.advance(20)
    expect(await count).toBe(4)
    expect(connection.of('Metadata')).toHaveLength(2)
  })

  test('fails with TRANSPORT if no broker is reachable by the deadline', async () => {
    const { metadata, connection, runtime } = world()
    connection.always('Metadata', unreachable)
    const count = watched(partitionCountOf({ metadata, runtime }, 'jobs', 0, { expiresAt: 9_999 }))
    await runtime.advanceUntil(() => count.now().state !== 'pending', 10_000)
    expect(count.now().error).toMatchObject({ code: 'TRANSPORT', retriable: true })
    expect(connection.of('Metadata').length).toBeGreaterThan(3)
  })
})
