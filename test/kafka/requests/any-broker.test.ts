import { expect, test } from 'vitest'
import { askAnyBroker } from '../../../src/kafka/requests/any-broker.js'
import { unreachable } from '../../support/scripted-connection.js'
import { metadataOf, watched, world } from './support.js'

const request = { api: 'Metadata', topics: [] } as const
const silent = () => new Promise<never>(() => undefined)

test('a silent broker costs half a second, and the next one is asked', async () => {
  const { connection, runtime } = world()
  connection.next('Metadata', silent)
  const asked = watched(askAnyBroker(connection, runtime, request, { expiresAt: runtime.monotonicNow() + 5_000 }))
  await runtime.advance(499)
  expect(asked.now().state).toBe('pending')
  await runtime.advance(1)
  expect(asked.now().value).toEqual(metadataOf([]))
  expect(connection.of('Metadata')).toHaveLength(2)
})

test('a failure of the only broker asked is the caller’s, at once', async () => {
  const { connection, runtime } = world()
  connection.next('Metadata', unreachable)
  const asked = watched(askAnyBroker(connection, runtime, request, { expiresAt: runtime.monotonicNow() + 5_000 }))
  await runtime.advance(0)
  expect(asked.now().error).toMatchObject({ kind: 'unreachable' })
  expect(runtime.pendingTimers).toBe(0)
})
