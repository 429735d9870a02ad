/**
 * Deposits over one TCP connection for each member, with a line of JSON for each request and response.
 *
 * HTTP with `forward` would cost more than the deposits: at 1,000 requests a second, three members, their callers and a
 * broker then use up two cores. So a member names the owner, and the caller asks that one.
 */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { isCoordinationError } from '../../../src/index.js'
import { type Accounts, type DurableStage, deposit } from './accounts.js'

/** It has neither field if the request has failed. */
export interface Response {
  readonly balance?: number
  readonly owner?: string
}

export interface AccountServer {
  readonly port: number
  /** Resolves when all requests that have arrived are answered. */
  stop(): Promise<void>
}

function onMessage<Message>(socket: Socket, take: (message: Message) => void): void {
  // `close` follows each error.
  const lines = createInterface({ input: socket }).on('error', () => undefined)
  lines.on('line', (line) => take(JSON.parse(line)))
}

function send(socket: Socket, message: unknown): void {
  if (socket.writableCorked === 0) {
    socket.cork()
    setImmediate(() => socket.uncork())
  }
  socket.write(`${JSON.stringify(message)}\n`)
}

export async function startAccountServer(fleet: Accounts, stage: DurableStage): Promise<AccountServer> {
  const running = new Set<Promise<void>>()
  const respond = (name: string, id: string): Promise<Response> =>
    deposit(fleet, stage, name, id).then(
      (balance) => ({ balance }),
      (error: unknown) => (isCoordinationError(error, 'NOT_OWNER') && error.owner ? { owner: error.owner } : {}),
    )
  const server = createServer({ noDelay: true }, (socket) =>
    onMessage<[string, string]>(socket, ([name, id]) => {
      const sent = respond(name, id).then((response) => send(socket, [id, response]))
      running.add(sent)
      void sent.then(() => running.delete(sent))
    }),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    port: (server.address() as AddressInfo).port,
    async stop() {
      server.close()
      await Promise.all(running)
    },
  }
}

/** Deposits with this id. The next attempt with the same id must wait for its response. */
export type Ask = (name: string, id: string) => Promise<Response>

export function connectTo(port: number): Ask {
  const socket = connect({ host: '127.0.0.1', port, noDelay: true })
  const waiting = new Map<string, (response: Response) => void>()
  onMessage<[string, Response]>(socket, ([id, response]) => {
    waiting.get(id)?.(response)
    waiting.delete(id)
  })
  socket.on('close', () => {
    for (const resolve of waiting.values()) resolve({})
  })
  return (name, id) =>
    new Promise((resolve) => {
      if (!socket.writable) return resolve({})
      waiting.set(id, resolve)
      send(socket, [name, id])
    })
}
