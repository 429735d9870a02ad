/** What requests through `forward` count towards `maxHandles` and `maxBytesPerSecond`. */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { clock, useCluster, withOrders } from '../../support/memory.js'
import { call, driven, member, nextRequest, ownerAndOther } from '../routing/http-members.js'

useCluster(withOrders)

test('a request and its `open` are one handle, and a request over the limit gets 503', async () => {
  const { owner, other } = await ownerAndOther({ maxHandles: 2 })
  const begin = async () => {
    const arrived = nextRequest(owner)
    const answer = call(`${other.address}/acme`)
    const { response } = await driven(arrived)
    return { answer, response, handle: await clock.settle(owner.fleet.open('acme')) }
  }
  const requests = [await begin(), await begin()]
  expect(await driven(call(`${other.address}/acme`))).toMatchObject({
    status: 503,
    headers: { 'retry-after': '1' },
    body: expect.stringContaining('full'),
  })
  for (const { answer, response, handle } of requests) {
    await driven(Promise.all([once(response.end(), 'close'), answer, handle.close()]))
  }
  await clock.advance(5_000)
  expect(await clock.settle(owner.fleet.members())).toMatchObject([{ load: 0 }, { load: 0 }])
  const next = await begin()
  next.response.end()
  expect(await driven(next.answer)).toMatchObject({ status: 200 })
})

test('the bytes of requests and responses count towards the capacity', async () => {
  const pod = await member('a', { maxBytesPerSecond: 100_000 })
  const loads = new Set<number>()
  await driven(call(`${pod.address}/acme`, { method: 'POST' }, 'x'.repeat(100_000)))
  for (const _ of [0, 1]) {
    loads.add((await clock.settle(pod.fleet.members()))[0]?.load ?? 0)
    await clock.advance(5_000)
  }
  expect([...loads].reduce((sum, load) => sum + load)).toBeCloseTo(0.4, 1)
})
