/** Stands before the listener on which a broker hears the other brokers, and makes each round trip to it take longer. */
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'

export interface DelayingProxyOptions {
  /** Where the proxy listens, on loopback. */
  readonly port: number
  readonly brokerPort: number
  readonly brokerId: number
  /** A whole number. Each direction gets half. */
  readonly roundTripMs: number
}

/** Resolves with a function that closes the proxy and its connections. */
export async function startDelayingProxy(options: DelayingProxyOptions): Promise<() => Promise<void>> {
  const sockets = new Set<Socket>()
  const tracked = (socket: Socket): Socket => {
    sockets.add(socket)
    // `close` follows each error, and ends the other side.
    return socket.on('error', () => {}).once('close', () => sockets.delete(socket))
  }
  const server = createServer({ noDelay: true }, (caller) => {
    tracked(caller).once('data', (first: Buffer) => {
      // A broker sends transaction markers to itself through this listener too, and no network delays those.
      const ms = senderOf(first) === options.brokerId ? 0 : options.roundTripMs
      const broker = tracked(connect({ host: '127.0.0.1', port: options.brokerPort, noDelay: true }))
      relay(caller, broker, Math.ceil(ms / 2))(first)
      relay(broker, caller, Math.floor(ms / 2))
    })
  })
  await once(server.listen(options.port, '127.0.0.1'), 'listening')
  return async () => {
    server.close()
    await Promise.all([...sockets].map((socket) => new Promise((resolve) => socket.destroy().once('close', resolve))))
  }
}

/** A broker's id is the first number in the client id of its requests, such as `broker-2-fetcher-0`. */
function senderOf(request: Buffer): number | undefined {
  const clientIdAt = 14
  if (request.length < clientIdAt) return undefined
  const clientId = request.toString('latin1', clientIdAt, clientIdAt + request.readInt16BE(clientIdAt - 2))
  return Number(/\d+/.exec(clientId)?.[0])
}

/** Timers of one length fire in order. Brokers await their responses, which bounds the bytes that wait here. */
function relay(from: Socket, to: Socket, ms: number): (chunk: Buffer) => void {
  const later = (step: () => void): void => void (ms === 0 ? step() : setTimeout(step, ms))
  const pass = (chunk: Buffer): void => later(() => to.write(chunk))
  from.on('data', pass).once('close', () => later(() => to.end()))
  return pass
}
