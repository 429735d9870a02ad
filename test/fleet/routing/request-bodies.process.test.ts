/** How much of a request's body counts towards the refusal of a burst. */
import { type OutgoingHttpHeaders, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { useCluster, withOrders } from '../../support/memory.js'
import { driven, member, nextRequest } from './http-members.js'

useCluster(withOrders)

const size = 1_100_000
const sized = { 'content-length': size }
const chunked = { 'transfer-encoding': 'chunked' }

test.each<[string, OutgoingHttpHeaders, boolean]>([
  ['application/json', sized, true],
  ['Application/JSON; charset=utf-8', sized, true],
  ['application/merge-patch+json', sized, true],
  ['application/x-www-form-urlencoded', sized, true],
  ['application/json', chunked, true],
  ['application/octet-stream', sized, false],
  ['application/json-seq', sized, false],
  ['multipart/form-data; boundary=a/json', sized, false],
])('a body of 1.1 MB as %s with %j counts: %s', async (type, framing, counts) => {
  const owner = await member('owner')
  const { bodies } = internalsOf(owner.client).services.stall
  const served = nextRequest(owner)
  const headers = { ...framing, 'content-type': type }
  const sent = request(`${owner.address}/acme`, { method: 'POST', agent: false, headers }).on('error', () => undefined)
  sent.write(Buffer.alloc(size))
  const { incoming, response } = await driven(served)
  const atStart = bodies.bytes
  sent.end()
  await text(incoming)
  expect([atStart > 2 ** 20, bodies.bytes > 2 ** 20, bodies.bytes < 1.1 * size]).toEqual([counts, counts, true])
  response.end()
})
