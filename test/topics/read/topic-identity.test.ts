/** When a topic is taken for another one: by responses that agree over a while, never by one that nobody confirmed. */
import { expect, test } from 'vitest'
import { TopicIdentityCheck } from '../../../src/topics/read/topic-identity.js'
import { metadataOf, topicOf, world } from '../../kafka/requests/support.js'
import { unreachable } from '../../support/scripted-connection.js'

const missing = { ...metadataOf([]), topics: [topicOf('jobs', 1, 3)] }

function watch() {
  const cluster = world()
  const { connection, runtime } = cluster
  connection.always('ApiVersions', { errorCode: 0, apis: [], features: new Map() })
  const changes: string[] = []
  const identity = { partitionCount: 4, topicId: undefined }
  const check = new TopicIdentityCheck(cluster, { topic: 'jobs', identity }, ({ found }) => changes.push(found))
  check.start()
  return { connection, runtime, changes, check }
}

test('one response that the topic is missing, followed by failed requests, reports no change', async () => {
  const { connection, runtime, changes, check } = watch()
  connection.next('Metadata', missing, unreachable, unreachable, unreachable)
  await runtime.advance(60_000)
  expect(changes).toEqual([])
  expect(check.isSame()).toBe(true)
  check.stop()
})

test('the topic is reported missing once responses have agreed for two seconds', async () => {
  const { connection, runtime, changes } = watch()
  connection.next('Metadata', missing, unreachable, missing)
  await runtime.advance(10_000 + 3_900)
  expect(changes).toEqual([])
  await runtime.advance(200)
  expect(changes).toEqual(['missing'])
})
