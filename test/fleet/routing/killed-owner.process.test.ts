/** A WebSocket through one pod to another, in processes of their own on a dev broker. */
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { startDevBroker } from '../../../src/testing/index.js'
import { ownerOf, type PodProcess, startPod } from './pods.js'

test('kill -9 of the owner closes the WebSocket, and the next one reaches its successor', async () => {
  const broker = await startDevBroker()
  onTestFinished(() => broker.close())
  const pod = async (memberId: string): Promise<PodProcess> => {
    const started = await startPod({ brokers: broker.bootstrap, name: 'rooms', memberId, leaseMs: 30_000 })
    onTestFinished(async () => void (await started.child.kill()))
    return started
  }
  const owner = await pod('owner')
  await ownerOf(owner.address, 'acme')
  const { address } = await pod('other')
  const first = new WebSocket(`${address}/acme`)
  expect(String((await once(first, 'message'))[0])).toBe('owner')

  const [[code]] = await Promise.all([once(first, 'close'), owner.child.kill()])
  expect(code).toBe(1006)
  await expect(once(new WebSocket(`${address}/acme`), 'open')).rejects.toThrow('503')

  // A process that restarts under its name frees its entities without waiting for the lease.
  await pod('owner')
  const successor = await ownerOf(address, 'acme')
  const second = new WebSocket(`${address}/acme`)
  expect(String((await once(second, 'message'))[0])).toBe(successor)
  second.terminate()
})
