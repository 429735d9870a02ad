/** A member tells its resting terms of a lost lease in slices. A term that has not been told yet must refuse all the same. */
import { expect, test } from 'vitest'
import { type Deferred, deferred } from '../../../src/base/deferred.js'
import { Fleet, type Ownership, type Updatable } from '../../../src/fleet/index.js'
import { clock, cluster, failure, record, useCluster, values, watchedClient, withOrders } from '../../support/memory.js'

useCluster(withOrders)

type Owned = Ownership & Updatable<{ n: number }>
type Step = (owned: (name: string) => Owned) => unknown

const expired = { code: 'LEASE_EXPIRED' }
/** More than one slice holds. */
const names = Array.from({ length: 1_300 }, (_, index) => `t${index}`)

/**
 * Loses the lease with all entities idle, and stops the pass after its first slice until `resume`. The member then has its
 * lease again, so that only the terms themselves can refuse. `prepare` runs before the link is cut, and `whileCut` right after.
 */
async function lostAndBack(prepare?: Step, whileCut?: Step) {
  const link = cluster.link()
  let held: Deferred<void> | undefined
  const runtime = new Proxy(clock, {
    get: (target, key) => {
      // Only the slices are held up, and the rest of the client runs on.
      if (key === 'nextTurn') return () => (isInSlices() ? held?.promise : undefined)
      const value = Reflect.get(target, key)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
  const { client } = watchedClient({ kafka: link, memberId: 'one', runtime })
  const first = new Map<string, Owned>()
  const calls = { starts: [] as string[], finishes: [] as string[] }
  const fleet = new Fleet({
    client,
    name: 'tenants',
    placement: 'here',
    idleMs: 3_600_000,
    durable: { initial: () => ({ n: 0 }) },
    start: (entity) => {
      if (first.has(entity.name)) calls.starts.push(entity.name)
      else first.set(entity.name, entity)
    },
    finish: ({ name }) => {
      calls.finishes.push(name)
      return 'saved'
    },
  })
  const owned = (name: string): Owned => first.get(name) ?? expect.unreachable()
  await clock.settle(fleet.join())
  for (const handle of await clock.settle(Promise.all(names.map((name) => fleet.open(name))))) await handle.close()
  await clock.settle(Promise.resolve(prepare?.(owned)))
  await clock.advance(10)
  held = deferred<void>()
  link.cut()
  whileCut?.(owned)
  await clock.advance(30_000)
  link.heal()
  await clock.advance(30_000)
  expect(fleet.health()).toMatchObject({ isReady: true })
  const resume = (): void => {
    held?.resolve()
    held = undefined
  }
  return { fleet, client, owned, calls, resume }
}

const isInSlices = (): boolean => new Error().stack?.includes('entities/gates') === true

test('the ownership of `start` refuses each call', async () => {
  const { owned, resume } = await lostAndBack()
  expect(await failure(owned('t1299').send(record('late')))).toMatchObject(expired)
  expect(await failure(owned('t1298').update((state) => state.n++))).toMatchObject(expired)
  expect(await failure(owned('t1297').renew())).toMatchObject(expired)
  expect(owned('t1296').remainingMs()).toBe(0)
  expect(owned('t1295').signal.reason).toMatchObject(expired)
  resume()
  await clock.advance(1_000)
  expect(values()).toEqual([])
})

test('a signal that was taken aborts, and a running update ends, without the pass', async () => {
  let signal: AbortSignal | undefined
  let outcome: unknown
  await lostAndBack((owned) => {
    signal = owned('t1299').signal
    const update = owned('t1298').update(() => new Promise(() => undefined))
    update.catch((error: unknown) => {
      outcome = error
    })
  })
  expect([signal?.reason, outcome]).toMatchObject([expired, expired])
})

test('a send and an update that were under way at the loss fail, and are not written under the next lease', async () => {
  const outcomes: Promise<unknown>[] = []
  const { resume } = await lostAndBack(undefined, (owned) => {
    const update = owned('t1298').update((_, turn) => turn.send(record('of the update')))
    for (const call of [owned('t1299').send(record('sent')), update])
      outcomes.push(call.catch((error: unknown) => error))
  })
  expect(await clock.settle(Promise.all(outcomes))).toMatchObject([
    { code: expect.any(String) },
    { code: expect.any(String) },
  ])
  resume()
  await clock.advance(1_000)
  expect(values()).toEqual([])
})

test('`open` begins a new term, which the rest of the pass leaves alone', async () => {
  const { fleet, calls, resume } = await lostAndBack()
  const handle = await clock.settle(fleet.open('t1299'))
  expect(calls.starts).toEqual(['t1299'])
  resume()
  await clock.advance(1_000)
  await clock.settle(handle.send(record('new')))
  await clock.advance(100)
  expect(values()).toEqual(['new'])
})

test.each(['leave', 'close'] as const)('%s calls no `finish` of a lost term, so none writes a note', async (way) => {
  const { fleet, client, calls, resume } = await lostAndBack()
  const left = way === 'leave' ? fleet.leave() : client.close()
  await clock.advance(100)
  resume()
  await clock.settle(left)
  expect(calls.finishes).toEqual([])
})
