/** A server whose handler responds only well after SIGTERM. The argument names a variant. */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import { setTimeout as delay } from 'node:timers/promises'
import { CoordinationClient, gracefulShutdown } from '../../../src/index.js'

const [variant] = process.argv.slice(2)
const { KAFKA_BROKERS: brokers = '', KEY: key, CERT: cert, BYTES } = process.env
const say = (event: string): void => console.log(JSON.stringify({ event }))
const client = new CoordinationClient({ kafka: { brokers } })
const server = key === undefined ? createServer() : createSecureServer({ key, cert })
const timeoutMs = variant === 'endless' ? 1_000 : 3_600_000
const arm = (): unknown => gracefulShutdown({ client, server, timeoutMs, cleanup: () => say('cleaned up') })
const kept: ServerResponse[] = []

async function handle({ socket }: IncomingMessage, response: ServerResponse): Promise<void> {
  const body = Buffer.alloc(Number(BYTES), 'x')
  if (variant === 'older than the call') arm()
  if (variant === 'ended but unread') response.end(body)
  socket.once('close', () => say('disconnected'))
  setImmediate(say, 'began')
  if (variant === 'endless') return void kept.push(response)
  await new Promise((resolve) => process.once('SIGTERM', resolve))
  // Longer than an idle connection stays open.
  await delay(600)
  say('responding')
  if (!response.writableEnded) response.end(body)
}

if (variant !== 'older than the call') arm()
server.on('request', (request, response) => void handle(request, response))
server.listen(Number(process.env.PORT), '127.0.0.1', () => say('listening'))
