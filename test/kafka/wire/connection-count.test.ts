/** The manual's table of connections, against the sockets that a client opens. */
import { readFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type Runtime, systemRuntime } from '../../../src/base/runtime.js'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { startDevBroker } from '../../../src/testing/index.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { silentLogger } from '../../support/logger.js'
import { projectPath } from '../../support/project-root.js'

const page = readFileSync(projectPath('docs/operations/cluster.md'), 'utf8')
const stated = (use: string) => Number(new RegExp(`^\\| ${use}.*\\| (\\d+) \\|$`, 'm').exec(page)?.[1])
const soon = { interval: 2, timeout: 15_000 }

/** A step that takes a second opens a connection to ask which brokers are left. With this, a slow machine opens none. */
const runtime: Runtime = {
  ...systemRuntime,
  setTimer: (ms, callback) => systemRuntime.setTimer(ms < 500 ? ms : ms + 20_000, callback),
}

async function setUp(options = {}) {
  const broker = await startDevBroker()
  broker.cluster.createTopic('orders')
  const sockets: Socket[] = []
  const kafka = kafkaAt(broker.bootstrap, {
    socketFactory: ({ host, port, onConnect }) => {
      const socket = connect({ host, port }, onConnect)
      sockets.push(socket)
      return socket
    },
  })
  const client = new CoordinationClient({ kafka, runtime, logger: silentLogger, ...options })
  onTestFinished(async () => {
    await client.close({ timeoutMs: 0 })
    await broker.close()
  })
  return { broker, client, open: () => sockets.filter((socket) => !socket.destroyed).length }
}

test('each use adds the connections that the manual states', async () => {
  const { broker, client, open } = await setUp({ maxWriteConnections: 1 })
  let total = 0
  const adds = (...uses: string[]) => {
    for (const use of uses) total += stated(use)
    return vi.waitFor(() => expect(open(), uses.join()).toBe(total), soon)
  }
  await using other = new CoordinationClient({ kafka: kafkaAt(broker.bootstrap), logger: silentLogger })
  await other.acquire('foreign')

  const leadership = await client.acquire('role')
  await adds('a role')
  await client.describe('foreign')
  await adds('`describe`')
  await leadership.send({ topic: 'orders', messages: [{ value: 'one' }] }, { note: '1' })
  await leadership.lastNote()
  await adds('jobs')
  const batches = client.read('orders', { from: 'earliest' })[Symbol.asyncIterator]()
  await batches.next()
  await adds('`read`')
  await new Fleet({ client, name: 'plain' }).join()
  await adds('each fleet ')
  const accounts = { name: 'accounts', placement: 'partition', durable: { initial: () => ({ balance: 0 }) } } as const
  const fleet = new Fleet({ client, ...accounts })
  await fleet.join()
  await using account = await fleet.open('ann')
  await account.update((state) => ++state.balance)
  await adds('each fleet ', "each fleet's")
})

test.each([
  [undefined, 16],
  [1, 1],
])('20 roles that renew at once with maxWriteConnections of %s', async (maxWriteConnections, writers) => {
  const { client, open } = await setUp({ maxWriteConnections })
  const leaderships = await Promise.all(Array.from({ length: 20 }, (_, index) => client.acquire(`role-${index}`)))
  await vi.waitFor(async () => {
    await Promise.all(leaderships.map((leadership) => leadership.renew()))
    expect(open()).toBe(stated('a role') + (writers - 1) * stated('each further role'))
  }, soon)
})

test('exitNotice adds the connection that the manual states, for all roles together', async () => {
  const { client, open } = await setUp({ maxWriteConnections: 1, exitNotice: true })
  await client.acquire('one')
  await client.acquire('two')
  await vi.waitFor(() => expect(open()).toBe(stated('a role') + stated('`exitNotice`')), soon)
})
