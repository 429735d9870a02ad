/** The responses without a connection that must not hold a shutdown up. */
import { once } from 'node:events'
import { request } from 'node:http'
import { expect, test } from 'vitest'
import { gracefulShutdown } from '../../src/index.js'
import { driven, nextRequest, ownerAndOther } from '../fleet/routing/http-members.js'
import { clock, useCluster, withOrders } from '../support/memory.js'

useCluster(withOrders)

test('a pod waits neither for a request that it only passed on, nor for one that lost its caller long ago', async () => {
  const { owner, other } = await ownerAndOther()
  const stopOwner = gracefulShutdown({ client: owner.client, server: owner.server, signals: [] })
  const stopOther = gracefulShutdown({ client: other.client, server: other.server, signals: [] })
  const arrived = nextRequest(owner)
  const caller = request(`${other.address}/acme`, { agent: false }).on('error', () => undefined)
  caller.end()
  const { response } = await driven(arrived)
  caller.destroy()
  await driven(once(response, 'close'))
  expect(await clock.settle(stopOther())).toEqual({ cutRequests: 0, isClean: true })
  await clock.advance(60_000)
  expect(await clock.settle(stopOwner())).toEqual({ cutRequests: 0, isClean: true })
})

test.each([
  { timeoutMs: undefined, waitMs: 10_000 },
  { timeoutMs: 600_000, waitMs: 30_000 },
])('the wait for a response that is never ended is bounded, and ends clean: %o', async ({ timeoutMs, waitMs }) => {
  const { owner } = await ownerAndOther()
  const stop = gracefulShutdown({ client: owner.client, server: owner.server, signals: [], timeoutMs })
  const arrived = nextRequest(owner)
  const caller = request(`${owner.address}/acme`, { agent: false }).on('error', () => undefined)
  caller.end()
  const { response } = await driven(arrived)
  caller.destroy()
  await driven(once(response, 'close'))
  const results: unknown[] = []
  void stop().then((result) => results.push(result))
  while (owner.server.listening) await clock.advance(100)
  await clock.advance(waitMs - 500)
  expect(results).toEqual([])
  await clock.advance(1_500)
  expect(results).toEqual([{ cutRequests: 0, isClean: true }])
  expect(response.writableEnded).toBe(false)
})
