/** Calls of one process that overlap: `open`, `forget`, `join` and `leave`. */
import { expect, test } from 'vitest'
import type { Ownership } from '../../../src/fleet/index.js'
import { clock, cluster, failure, useCluster, withOrders } from '../../support/memory.js'
import { join, open, use } from '../members.js'

useCluster(withOrders)

const untilAborted = ({ signal }: Ownership): Promise<never> =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(new Error('the query was cancelled'))))

test('`forget` ends one term, and a caller that waited before it gets the next', async () => {
  const one = await join('one')
  await clock.settle(Promise.all([one.fleet.open('acme'), one.fleet.forget('acme')]), { withinMs: 500 })
  expect(one.starts).toEqual([{ name: 'acme', last: undefined }])
})

test('`forget` removes a note that this process had not read when it was called', async () => {
  const one = await join('one', { placement: 'here', finish: () => 'saved', idleMs: 0 })
  const link = cluster.link()
  const two = await join('two', {}, link)
  link.cut()
  await (await open(one)).close()
  await clock.advance(100)
  link.heal()
  await clock.settle(two.fleet.forget('acme'))
  await clock.advance(100)
  await open(one)
  expect(one.starts.map(({ last }) => last)).toEqual([undefined, undefined])
})

test('a `start` that obeys its signal sends the caller to the next owner', async () => {
  const one = await join('one', { placement: 'here', start: untilAborted })
  await join('two')
  const opening = one.fleet.open('acme')
  await clock.advance(100)
  void one.fleet.leave()
  expect(await failure(opening)).toMatchObject({ code: 'NOT_OWNER', owner: 'two' })
})

test('a `start` that obeys its signal does not fail `forget`', async () => {
  const { fleet } = await join('one', { start: untilAborted })
  await failure(fleet.open('acme'))
  expect(await failure(fleet.forget('acme'))).toBeUndefined()
})

test('`open` names the owner after `leave` as it does during it, until the client is closed', async () => {
  const one = await join('one')
  await use(one, 1)
  await join('two')
  await clock.settle(one.fleet.leave())
  for (const entity of ['t0', 'vacant']) {
    expect(await failure(one.fleet.open(entity))).toMatchObject({ code: 'NOT_OWNER', address: 'http://two:3000' })
  }
  await clock.settle(one.client.close())
  expect(await failure(one.fleet.open('t0'))).toMatchObject({ code: 'CLOSED' })
})

test('`leave` ends a `join` that waits for an earlier `leave`', async () => {
  const { fleet } = await join('one')
  const [, joined] = await clock.settle(Promise.allSettled([fleet.leave(), fleet.join(), fleet.leave()]))
  expect(joined).toMatchObject({ reason: { code: 'CLOSED' } })
  expect(fleet.health().isReady).toBe(false)
})

test('`open` does not wait for ever for a `join` that no broker responds to', async () => {
  const link = cluster.link()
  const { fleet } = await join('one', {}, link)
  await clock.settle(fleet.leave())
  link.silence()
  void fleet.join()
  await expect(clock.settle(fleet.open('acme'), { withinMs: 31_000 })).rejects.toMatchObject({ code: 'TRANSPORT' })
})
