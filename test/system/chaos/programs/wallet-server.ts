/** The port at which a pod takes the attempts of the callers. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { text } from 'node:stream/consumers'
import type { Answer, Attempt } from '../wallets/workload.js'
import { failureOf } from './booking.js'
import { task } from './setup.js'

export interface Service {
  forward?(request: IncomingMessage, response: ServerResponse): Promise<boolean>
  answer(attempt: Attempt): Promise<Answer>
}

async function serve(service: Service, request: IncomingMessage, response: ServerResponse): Promise<void> {
  if (await service.forward?.(request, response)) return
  // The caller may have gone.
  const body = await text(request).catch(() => '')
  if (body === '') response.destroy()
  else response.end(JSON.stringify(await service.answer(JSON.parse(body))))
}

export async function serveAttempts(join: () => Promise<Service>): Promise<void> {
  let service: Service | undefined
  const server = createServer((request, response) => {
    if (service === undefined) response.writeHead(503).end()
    else serve(service, request, response).catch((error: unknown) => response.end(JSON.stringify(failureOf(error))))
  })
  await once(server.listen(task.port, '127.0.0.1'), 'listening')
  service = await join()
  console.log(JSON.stringify({ event: 'joined' }))
}
