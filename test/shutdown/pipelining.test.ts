/** Requests that a client pipelines on one connection while the server drains. */
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { systemRuntime } from '../../src/base/runtime.js'
import { ServerDrain } from '../../src/shutdown/server-drain.js'

test.each([
  { hasSentHead: false, responses: 2, cut: 0 },
  { hasSentHead: true, responses: 1, cut: 1 },
])('a pipelined request gets its response or counts as cut off: %o', async ({ hasSentHead, responses, cut }) => {
  const server = createServer().listen(0, '127.0.0.1')
  const drain = new ServerDrain(systemRuntime, [server], { maxMs: 0, alert: expect.unreachable })
  await once(server, 'listening')
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
  async function request(): Promise<ServerResponse> {
    socket.write('GET / HTTP/1.1\r\nHost: wallet\r\n\r\n')
    return (await once(server, 'request'))[1]
  }
  const first = await request()
  const drained = drain.drain(systemRuntime.monotonicNow() + 15_000)
  if (hasSentHead) first.flushHeaders()
  const second = await request()
  first.end()
  second.end()
  expect((await text(socket)).match(/200 OK/g)).toHaveLength(responses)
  expect(await drained).toBe(cut)
})
