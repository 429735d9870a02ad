/** Stands in front of a listener and passes everything on, but responds to each new connection only after a while. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

export interface SlowListener {
  readonly port: number
  /** The port behind it, which may be known later than its own. */
  target: number
  close(): void
}

export async function startSlowListener(delayMs: number): Promise<SlowListener> {
  const sockets = new Set<Socket>()
  const track = (socket: Socket): Socket => {
    sockets.add(socket)
    // An end of one side ends the other.
    return socket.on('error', () => socket.destroy()).on('close', () => sockets.delete(socket))
  }
  const server = createServer((client) => {
    track(client)
    const timer = setTimeout(() => {
      const broker = track(connect(listener.target, '127.0.0.1'))
      client.pipe(broker).pipe(client)
      client.on('close', () => broker.destroy())
      broker.on('close', () => client.destroy())
    }, delayMs)
    client.on('close', () => clearTimeout(timer))
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const listener: SlowListener = {
    port: (server.address() as AddressInfo).port,
    target: 0,
    close: () => {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
  return listener
}
