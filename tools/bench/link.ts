/** The connections of this process to the brokers, as one link that counts its bytes and can be slowed down. */
import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { sumOf } from './durable/accounts.js'

/** Timers are late, so the link may save up this much time. */
const burstMs = 10

/** A link covers only the connections that are opened after it was created. */
export class Link {
  readonly #sockets: Socket[] = []
  #bytesPerMs = Number.POSITIVE_INFINITY
  #busyUntil = 0

  constructor(brokers: readonly string[]) {
    subscribe('net.client.socket', (message) => {
      const { socket } = message as { readonly socket: Socket }
      socket.once('connect', () => {
        if (!brokers.some((broker) => broker.endsWith(`:${socket.remotePort}`))) return
        this.#sockets.push(socket)
        socket.on('data', ({ length }) => this.#pace(socket, length))
      })
    })
  }

  get bytesRead(): number {
    return sumOf(this.#sockets.map(({ bytesRead }) => bytesRead))
  }

  /** Limits what all connections together receive. */
  limit(megabitsPerSecond: number): void {
    this.#bytesPerMs = (megabitsPerSecond * 1_000) / 8
  }

  /** Connections take turns by the chunk, so a large response does not hold up those of other connections. */
  #pace(socket: Socket, bytes: number): void {
    const now = performance.now()
    this.#busyUntil = Math.max(this.#busyUntil, now - burstMs) + bytes / this.#bytesPerMs
    if (this.#busyUntil <= now) return
    socket.pause()
    setTimeout(() => socket.resume(), this.#busyUntil - now)
  }
}
