/** The HTTP server of a member, with the stop of docs/guides/routing.md. A POST to `/NAME` is a deposit, and its body is the id. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { ownLoopback } from '../../../support/own-loopback.js'
import { type Accounts, type DurableStage, deposit } from './accounts.js'

export interface AccountServer {
  readonly address: string
  serve(fleet: Accounts): void
  stop(): Promise<void>
}

export async function startAccountServer(stage: DurableStage): Promise<AccountServer> {
  const [server, host] = [createServer({ keepAliveTimeout: stage.leaseMs + 5_000 }), ownLoopback()]
  await once(server.listen(0, host), 'listening')
  const answer = async (fleet: Accounts, request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const name = request.url?.slice(1) ?? ''
    if (await fleet.forward(name, request, response)) return
    response.end(String(await deposit(fleet, stage, name, await text(request))))
  }
  return {
    address: `http://${host}:${(server.address() as AddressInfo).port}`,
    serve(fleet) {
      server.on('request', (request, response) => {
        answer(fleet, request, response).catch((error: unknown) => response.writeHead(500).end(String(error)))
      })
    },
    async stop() {
      server.prependListener('request', (_request, response) => response.setHeader('Connection', 'close'))
      setInterval(() => server.closeIdleConnections(), 250).unref()
      setTimeout(() => server.closeAllConnections(), 10_000).unref()
      await once(server.close(), 'close')
    },
  }
}
