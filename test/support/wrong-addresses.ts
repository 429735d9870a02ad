/** Servers on loopback ports at which a client finds no Kafka, or a Kafka that advertises a wrong address. Each ends with its test. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { Worker } from 'node:worker_threads'
import { onTestFinished } from 'vitest'
import { converse } from '../../src/testing/dev-broker/conversation.js'
import { MemoryCluster } from '../../src/testing/index.js'
import { freePort } from './free-ports.js'
import { silentLogger } from './logger.js'

/** Resolves with `host:port`. */
export async function listening(server: Server): Promise<string> {
  const sockets: Socket[] = []
  server.on('connection', (socket: Socket) => sockets.push(socket.on('error', () => undefined)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Each makes an address at which no broker responds. */
export const wrongAddresses: Readonly<
  Record<'unresolvable' | 'refused' | 'silent' | 'closing', () => Promise<string>>
> = {
  unresolvable: async () => 'kafka.invalid:9092',
  refused: async () => `127.0.0.1:${await freePort()}`,
  silent: () => listening(createServer()),
  closing: () => listening(createServer((socket) => socket.destroy())),
}

/** An address that drops each SYN, as a firewall does: its listener accepts nothing, and its backlog is full. */
export async function unreachableAddress(): Promise<string> {
  const listen = `
    const server = require('node:net').createServer().listen({ port: 0, host: '127.0.0.1', backlog: 1 }, () => {
      require('node:worker_threads').parentPort.postMessage(server.address().port)
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
    })`
  const worker = new Worker(listen, { eval: true })
  const [port] = await once(worker, 'message')
  // Linux queues one connection more than the backlog.
  const fillers = [0, 1].map(() => connect(port, '127.0.0.1').on('error', () => undefined))
  onTestFinished(async () => {
    for (const filler of fillers) filler.destroy()
    await worker.terminate()
  })
  await Promise.all(fillers.map((filler) => once(filler, 'connect')))
  return `127.0.0.1:${port}`
}

/** The address of a single broker that advertises `address`. */
export function brokerAdvertising(
  address: string,
  cluster: MemoryCluster = new MemoryCluster({ brokers: 1 }),
): Promise<string> {
  const [host = '', port] = address.split(':')
  const site = { nodeId: 1, cluster, advertised: () => ({ id: 1, host, port: Number(port) }), log: silentLogger }
  return listening(createServer((socket) => void converse(socket, site)))
}
