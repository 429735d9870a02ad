/** Two members with the same application, of which the first owns `acme`. Each command asks what its handlers saw. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createInterface } from 'node:readline'
import { fastifyCompress } from '@fastify/compress'
import { fastifyCookie } from '@fastify/cookie'
import { fastifyCors } from '@fastify/cors'
import compression from 'compression'
import cookieParser from 'cookie-parser'
import cors from 'cors'
import express from 'express'
import session from 'express-session'
import { fastify } from 'fastify'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { MemoryCluster } from '../../../src/testing/index.js'
import { ownLoopback } from '../../support/own-loopback.js'
import { digest, follow, planOf } from '../routing/plan.js'

type Forward = (request: IncomingMessage, response: ServerResponse) => Promise<boolean>

const visits: Promise<object>[] = []
const digestOf = (body: unknown): string => digest(String(JSON.stringify(body)))

function onNode(forward: Forward): Server {
  const serve = async (request: IncomingMessage, response: ServerResponse, mustContinue: boolean): Promise<void> => {
    if (await forward(request, response)) return
    if (mustContinue && planOf(request).mode !== 'refuse') response.writeContinue()
    visits.push(follow(request, response))
  }
  return createServer((request, response) => void serve(request, response, false)).on(
    'checkContinue',
    (request, response) => void serve(request, response, true),
  )
}

function onExpress(forward: Forward, memberId: string): Server {
  const app = express().set('env', 'test')
  app.use(cors({ origin: true }), compression(), cookieParser())
  app.use(session({ secret: 'of the test', genid: () => memberId, resave: false, saveUninitialized: true }))
  app.use(async (request, response, next) => (await forward(request, response)) || next())
  app.use(express.json(), (request, response) => {
    const { cookies, query, path, hostname, body } = request
    const parsed = { cookies, query, path, hostname, json: digestOf(body) }
    visits.push(follow(request, response, parsed, (answer) => response.send(answer)))
  })
  return createServer(app)
}

async function onFastify(forward: Forward): Promise<Server> {
  const app = fastify()
  await app.register(fastifyCors, { origin: true }).register(fastifyCookie).register(fastifyCompress)
  app.addHook('onRequest', async ({ raw }, reply) => {
    if (await forward(raw, reply.raw)) void reply.hijack()
  })
  app.addContentTypeParser('application/octet-stream', (_request, _body, done) => done(null))
  app.route({
    method: ['GET', 'POST', 'PUT', 'PATCH', 'DELETE'],
    url: '/*',
    handler({ raw, cookies, query, hostname, body }, reply) {
      if (['stream', 'hold', 'cut'].includes(planOf(raw).mode)) void reply.hijack()
      const send = (answer: Buffer): unknown => reply.setCookie('visit', '1').type('text/plain').send(answer)
      visits.push(follow(raw, reply.raw, { cookies, query, hostname, json: digestOf(body) }, send))
    },
  })
  await app.ready()
  return app.server
}

const kafka = new MemoryCluster()

async function pod(memberId: string): Promise<string> {
  const application = { http: onNode, express: onExpress, fastify: onFastify }[process.argv[2] ?? ''] ?? onNode
  const server = await application((request, response) => fleet.forward('acme', request, response), memberId)
  server.keepAliveTimeout = 0
  const host = ownLoopback()
  await once(server.listen(0, host), 'listening')
  const address = `http://${host}:${(server.address() as AddressInfo).port}`
  const client = new CoordinationClient({ kafka, memberId })
  const fleet: Fleet = new Fleet({ client, name: 'tenants', address, idleMs: 3_600_000 })
  await fleet.join()
  if (memberId === 'owner') await fleet.open('acme')
  return address
}

console.log(JSON.stringify({ event: 'listening', owner: await pod('owner'), other: await pod('other') }))
for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify({ event: 'answer', id: JSON.parse(line).id, visits: await Promise.all(visits.splice(0)) }))
}
process.exit()
