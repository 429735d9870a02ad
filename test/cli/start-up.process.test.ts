/**
 * How long the command line takes from its start to its first request, compared with Node alone, and that `--help` loads no Kafka client.
 *
 * A server that never responds stands in for the broker: the first bytes that it receives are the first request.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { percentile, rounds, tell } from '../support/form.js'
import { bareEnvironment, program } from './mandate.js'

let address = ''
const sockets = new Set<Socket>()
const server = createServer((socket) => {
  sockets.add(socket)
  socket.on('error', () => undefined).once('data', (bytes) => socket.emit('first-request', bytes))
})

beforeAll(async () => {
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const listening = server.address()
  if (typeof listening !== 'object' || listening === null) throw new Error('not listening')
  address = `127.0.0.1:${listening.port}`
})

afterAll(() => {
  for (const socket of sockets) socket.destroy()
  server.close()
})

async function toFirstRequest(words: readonly string[]): Promise<number> {
  const connection = once(server, 'connection')
  const startedAt = performance.now()
  const child = spawn(process.execPath, [program, ...words], { stdio: 'ignore', env: bareEnvironment() })
  const ended = once(child, 'close')
  const [socket]: Socket[] = await connection
  if (socket === undefined) throw new Error('a connection without a socket')
  const [request]: Buffer[] = await once(socket, 'first-request')
  const tookMs = performance.now() - startedAt
  child.kill('SIGKILL')
  await ended
  expect(request?.readInt16BE(4), 'the key of ApiVersions').toBe(18)
  return tookMs
}

async function ofNodeAlone(): Promise<number> {
  const startedAt = performance.now()
  await once(spawn(process.execPath, ['-e', '0'], { stdio: 'ignore' }), 'close')
  return performance.now() - startedAt
}

test('the first request is ApiVersions, and its time is told', async () => {
  const subcommands: Readonly<Record<string, readonly string[]>> = {
    describe: ['describe', 'orders', '-b', address],
    run: ['run', 'orders', '-b', address, '--', 'true'],
  }
  const count = rounds(5, 30)
  const times = new Map<string, number[]>([
    ['node alone', []],
    ['describe', []],
    ['run', []],
  ])
  for (let round = 0; round < count; round++) {
    times.get('node alone')?.push(await ofNodeAlone())
    for (const [subcommand, words] of Object.entries(subcommands))
      times.get(subcommand)?.push(await toFirstRequest(words))
  }
  const told = [...times].map(([name, values]) => `${name} ${Math.round(percentile(values, 0.5))} ms`)
  tell(`start to first request, p50 of ${count}: ${told.join(', ')}`)
})

test('help loads no client of Kafka', async () => {
  const child = spawn(process.execPath, [program, 'run', '--help'], {
    stdio: ['ignore', 'ignore', 'pipe'],
    env: bareEnvironment({ NODE_DEBUG: 'module' }),
  })
  let loaded = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    loaded += text
  })
  expect(await once(child, 'close')).toEqual([0, null])
  expect(loaded).toContain('commander')
  expect(loaded).not.toContain('kafkajs')
})
