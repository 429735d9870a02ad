/** `mandate run` on a dev broker that goes away, comes late or lets nobody lead. */
import { afterEach, expect, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { type DevBroker, startDevBroker } from '../../src/testing/index.js'
import { freePort } from '../support/free-ports.js'
import { endRunningAfterEach, mandate, startMandate } from './mandate.js'

const undo: (() => Promise<void>)[] = []
endRunningAfterEach()
afterEach(async () => {
  for (const step of undo.splice(0)) await step()
})

async function start(port = 0): Promise<DevBroker> {
  const broker = await startDevBroker({ port })
  undo.push(() => broker.close())
  return broker
}

test('a resignation that nobody confirms is explained, and ends with the lease', async () => {
  const broker = await start()
  const flags = ['-b', broker.bootstrap.join(), '--lease-ms', '8000', '--grace-ms', '3000']
  const command = [
    '-e',
    "process.on('SIGTERM', () => process.exit(7)); setInterval(() => {}, 1e3); console.log('begun')",
  ]
  const running = startMandate(['run', 'orders', ...flags, '--', process.execPath, ...command])
  await running.line((line) => line === 'begun')
  broker.cluster.pauseBroker(1)
  running.process.kill('SIGTERM')
  const { code, stderr } = await running.finished
  expect(code).toBe(7)
  expect(stderr).toContain('No broker has confirmed yet that the role "orders" is released')
})

test('waits for a Kafka that starts after it, with --wait-ms', async () => {
  const port = await freePort()
  const address = `127.0.0.1:${port}`
  const running = startMandate(['run', 'orders', '-b', address, '--wait-ms', '600000', '--', 'echo', 'ran'])
  await new Promise<void>((resolve) => {
    running.process.stderr?.on('data', (text: string) => String(text).includes('Still trying') && resolve())
  })
  await start(port)
  expect(await running.finished).toMatchObject({ code: 0, stdout: 'ran\n' })
})

test('ends with 6 where nobody can lead', async () => {
  const broker = await start()
  const brokers = broker.bootstrap.join()
  await mandate(['init', '-b', brokers])
  for (const api of ['FindCoordinator', 'InitProducerId'] as const) {
    broker.cluster.rule({ api, times: Number.POSITIVE_INFINITY }, { do: 'answer', errorCode: 15 })
  }
  const { code, stderr } = await mandate(['run', 'orders', '-b', brokers, '--wait-ms', '100', '--', 'true'])
  expect(code).toBe(6)
  expect(stderr).toContain('Cannot tell whether the role "orders" is free')
})

test('prints nothing with --log-level silent, but what is wrong with a flag', async () => {
  const broker = await start()
  const client = new CoordinationClient({ kafka: broker.cluster })
  await client.acquire('orders')
  const quiet = ['-b', broker.bootstrap.join(), '--wait-ms', '0', '--log-level', 'silent', '--', 'true']
  expect(await mandate(['run', 'orders', ...quiet])).toMatchObject({ code: 4, stderr: '' })
  const { code, stderr } = await mandate(['run', 'r'.repeat(250), ...quiet])
  expect([code, stderr]).toEqual([2, expect.stringContaining('249')])
  await client.close()
})
