/** The routes of pods that have never reached Kafka. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { eventually } from '../../../support/eventually.js'
import { Deployment } from './deployment.js'

test.each(['role', 'fleet'] as const)('a pod of the %s is live, but neither ready nor healthy', async (kind) => {
  const broker = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  onTestFinished(() => void broker.close())
  await once(broker, 'listening')
  const { port } = broker.address() as AddressInfo
  await using deployment = new Deployment(kind, {
    KAFKA_BROKERS: `127.0.0.1:${port}`,
    ...(kind === 'fleet' && { SECRET: randomUUID() }),
  })
  const pod = await deployment.createPod()
  await eventually(async () => (await pod.statusOf('/live')) === 200)
  expect([await pod.statusOf('/ready'), await pod.statusOf('/healthy')]).toEqual([503, 503])
})
