/** Servers on loopback ports at which a client finds no Kafka, or a Kafka that advertises a wrong address. Each ends with its test. */
import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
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

/** The address of a single broker that advertises `address`. */
export function brokerAdvertising(
  address: string,
  cluster: MemoryCluster = new MemoryCluster({ brokers: 1 }),
): Promise<string> {
  const [host = '', port] = address.split(':')
  const site = { nodeId: 1, cluster, advertised: () => ({ id: 1, host, port: Number(port) }), log: silentLogger }
  return listening(createServer((socket) => void converse(socket, site)))
}
