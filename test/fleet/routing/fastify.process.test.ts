/** `forward` in the `onRequest` hook of Fastify. */
import type { FastifyReply, FastifyRequest } from 'fastify'
import { fastify } from 'fastify'
import { expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { clock, newClient, record, useCluster, values, withOrders } from '../../support/memory.js'
import { call, driven, listen } from './http-members.js'

useCluster(withOrders)

type Route = { Params: { id: string } }

async function pod(memberId: string) {
  const app = fastify()
  const address = await listen(app.server)
  const fleet = new Fleet({
    client: newClient({ memberId }),
    name: 'tenants',
    address,
    placement: 'here',
    start: (_, last) => ({ calls: Number(last?.note ?? 0) }),
    finish: ({ state }) => String(state.calls),
  })
  app.addHook('onRequest', async ({ params, raw }: FastifyRequest<Route>, reply: FastifyReply) => {
    if (await fleet.forward(params.id, raw, reply.raw)) void reply.hijack()
  })
  app.post<Route>('/:id', async ({ params, body }) => {
    await using tenant = await fleet.open(params.id)
    tenant.state.calls += 1
    await tenant.send(record(JSON.stringify(body)))
    return `${memberId} ${tenant.state.calls}`
  })
  app.delete<Route>('/:id', async ({ params }, reply) => {
    await fleet.forget(params.id)
    return reply.code(204).send()
  })
  await app.ready()
  await clock.settle(fleet.join())
  const json = { method: 'POST', headers: { 'content-type': 'application/json' } }
  return { app, fleet, address, post: (body = '{}') => driven(call(`${address}/acme`, json, body)) }
}

test('a tenant is counted on one pod, moves with its count, and is deleted through any pod', async () => {
  const [a, b] = [await pod('a'), await pod('b')]
  expect([(await a.post('[1]')).body, (await b.post('[2]')).body]).toEqual(['a 1', 'a 2'])
  expect((await b.post('no JSON')).status).toBe(400)
  await clock.settle(a.fleet.leave())
  expect((await a.post('[3]')).body).toBe('b 3')
  await clock.advance(10)
  expect(values()).toEqual(['[1]', '[2]', '[3]'])
  expect((await driven(call(`${a.address}/acme`, { method: 'DELETE' }))).status).toBe(204)
  expect((await a.post()).body).toBe('b 1')
})

test('a request that a unit test injects is served, and does not delay the leave', async () => {
  const { app, fleet } = await pod('a')
  expect((await driven(app.inject({ method: 'POST', url: '/acme', payload: {} }))).body).toBe('a 1')
  const before = clock.monotonicNow()
  await clock.settle(fleet.leave())
  expect(clock.monotonicNow() - before).toBeLessThan(1_000)
})
