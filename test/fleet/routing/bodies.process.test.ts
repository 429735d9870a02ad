/** Which requests on real sockets wait for room in the owner's heap. */
import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import v8 from 'node:v8'
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { clock, useCluster, withOrders } from '../../support/memory.js'
import { driven, gateway, nextRequest, ownerAndOther, type Pod } from './http-members.js'

useCluster(withOrders)

/** This body is small enough to arrive in the same socket read as its request's headers. */
const body = 'x'.repeat(20_000)
const fitting = 3
const declared = `Content-Length: ${body.length}\r\n\r\n${body}`
const chunked = `Transfer-Encoding: chunked\r\n\r\n${body.length.toString(16)}\r\n${body}\r\n0\r\n\r\n`

beforeEach(() => {
  const limit = 8 * (fitting - 0.5) * body.length
  const heap = { ...v8.getHeapStatistics(), heap_size_limit: limit, used_heap_size: 0.55 * limit }
  const spy = vi.spyOn(v8, 'getHeapStatistics').mockReturnValue(heap)
  syncBuiltinESMExports()
  return () => {
    spy.mockRestore()
    syncBuiltinESMExports()
  }
})

function post({ address }: Pod, framedBody: string): void {
  const { port, hostname } = new URL(address)
  const socket = connect(Number(port), hostname).on('error', () => {})
  onTestFinished(() => void socket.destroy())
  socket.write(`POST /acme HTTP/1.1\r\nHost: owner\r\n${framedBody}`)
}

/** The owner's handlers read as many bodies as fit, and do not respond. */
async function fill(owner: Pod, framedBody: string): Promise<void> {
  for (let count = 0; count < fitting; count++) {
    post(owner, framedBody)
    const { incoming } = await driven(nextRequest(owner))
    expect(await text(incoming)).toBe(body)
  }
}

/** Whether the owner lets in the next request, or makes it wait. Call it just after sending that request. */
async function outcomeAt(owner: Pod): Promise<string> {
  const letIn = nextRequest(owner).then(() => 'let in')
  await once(owner.server, 'request')
  await clock.advance(500)
  return await Promise.race([letIn, Promise.resolve('waits')])
}

test.each([
  ['declared', declared],
  ['chunked', chunked],
])('%s bodies that arrive with their headers count in full', async (_, framedBody) => {
  const { owner } = await ownerAndOther()
  await fill(owner, framedBody)
  post(owner, framedBody)
  expect(await outcomeAt(owner)).toBe('waits')
})

test.each([
  ['owner', 'let in'],
  ['other', 'let in'],
  ['gate', 'waits'],
] as const)('while bodies fill the heap, the fetch of %s: %s', async (sender, expected) => {
  const pods = { ...(await ownerAndOther()), gate: await gateway('gate') }
  const { fleet } = pods[sender]
  // The first request reads the fleet's log, which needs the clock.
  await driven(fleet.fetch('acme', '/acme'))
  await fill(pods.owner, declared)
  fleet.fetch('acme', '/acme', { method: 'POST', body }).catch(() => {})
  expect(await outcomeAt(pods.owner)).toBe(expected)
})
