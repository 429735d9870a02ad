/** A call takes effect once, whatever happens to its attempts, and its error says whether it may have. */
import { expect, test } from 'vitest'
import { closableRuntime } from '../../src/base/closable-runtime.js'
import { connect } from '../../src/entities/index.js'
import { MemoryNetwork } from '../../src/testing/memory-network.js'
import { clock, cluster, durationOf, failure, watchedClient } from '../support/memory.js'
import {
  Account,
  acquainted,
  connected,
  defineAccount,
  idMs,
  leaseMs,
  loseNextResponse,
  network,
  processOf,
  script,
  served,
  stateTopic,
  useAccounts,
} from './accounts.js'

useAccounts()

/** Breaks the next request's connection. The result delivers that request later. */
function holdNext(): () => Promise<unknown> {
  let deliver = (): Promise<unknown> => Promise.reject(new Error('No request was held'))
  const { carry } = network
  network.carry = (request, respond) => {
    network.carry = carry
    deliver = () => respond(request)
    return Promise.reject(new Error('socket hang up'))
  }
  return () => clock.settle(deliver())
}

async function storedKeys(): Promise<string[]> {
  await clock.advance(50)
  const newest = new Map(cluster.committed(stateTopic).map(({ key, value }) => [String(key), value]))
  return [...newest].filter(([key, value]) => key.includes('carol') && value !== null).map(([key]) => key)
}

test.each([0, idMs / 4, 2 * idMs])('an attempt that arrives %i ms late has no effect', async (ms) => {
  await served()
  const [carol, deliver] = [(await acquainted()).get('carol'), holdNext()]
  expect(await clock.settle(carol.deposit(5))).toBe(5)
  await clock.advance(ms)
  await deliver()
  expect(await clock.settle(carol.balance())).toBe(5)
})

test.each([undefined, 'x'])('a late duplicate does not succeed after an error, with the id %s', async (id) => {
  await served()
  const [carol, deliver] = [(await acquainted()).get('carol'), holdNext()]
  expect(await failure(carol.withdraw(5, { id }))).toMatchObject({ code: 'POOR' })
  await clock.settle(carol.deposit(5))
  await deliver()
  expect(await clock.settle(carol.withdraw(5, { id }))).toBe(0)
})

test('calls outlast the loss of their owner, which responds to no read', async () => {
  const link = cluster.link()
  const former = await served(processOf('a', { kafka: link }))
  const carol = connected().get('carol')
  await clock.settle(carol.deposit(1))
  link.cut()
  const calls = Promise.all([
    carol.deposit(2),
    former
      .get('carol')
      .balance()
      .catch(({ code }) => code),
  ])
  await served(processOf('b'))
  expect(await clock.settle(calls)).toEqual([3, 'TRANSPORT'])
})

test('the error at the deadline says whether the call may have taken effect', async () => {
  const accounts = connected()
  const unserved = accounts
    .get('carol')
    .deposit(1)
    .catch((error: unknown) => error)
  expect(await durationOf(unserved)).toBeCloseTo(2 * leaseMs + 30_000, -1)
  expect(await unserved).toMatchObject({
    code: 'TRANSPORT',
    retriable: true,
    message: expect.stringContaining('no effect'),
  })
  const local = await served()
  await clock.settle(accounts.get('carol').balance())
  network.carry = (request, respond) => respond(request).then(() => Promise.reject(new Error('socket hang up')))
  expect(await failure(accounts.get('carol').deposit(1))).toMatchObject({ code: 'COMMIT_UNKNOWN' })
  expect(accounts.fleet.health().problem).toContain('socket hang up')
  expect(await clock.settle(local.get('carol').balance())).toBe(1)
})

test.each([-3_600_000, 0, 3_600_000])(
  'a caller whose clock is %i ms ahead learns the time and the deadline',
  async (ms) => {
    await served(undefined, {}, defineAccount({ idMs: 4 * leaseMs }))
    const runtime = { ...closableRuntime(clock, new AbortController().signal), wallNow: () => clock.wallNow() + ms }
    const accounts = connect<typeof Account>({ client: processOf('caller', { runtime }).client, name: 'accounts' })
    for (const caller of [accounts, connected(processOf('other', { runtime }))]) {
      loseNextResponse()
      expect(await durationOf(caller.get('carol').deposit(1))).toBeLessThan(3_000)
    }
  },
)

test('a forgotten entity keeps its ids, loses its timers, and is deleted after idMs', async () => {
  await served()
  const accounts = connected()
  const carol = accounts.get('carol')
  await clock.settle(
    carol.run(script((_, turn) => turn.setTimer('gift', Account.timer.deposit(1), { afterMs: 5_000 }))),
  )
  const deliver = holdNext()
  await clock.settle(carol.deposit(5))
  await clock.settle(accounts.forget('carol'))
  await deliver()
  await clock.advance(idMs - 1_000)
  expect(await clock.settle(carol.balance())).toBe(0)
  expect(await storedKeys()).toContain('carol')
  await clock.advance(2_000)
  expect(await storedKeys()).toEqual([])
})

test.each(['a method', 'a plain update'])('a forgotten entity stays if %s uses it again', async (way) => {
  const accounts = await served()
  const carol = accounts.get('carol')
  await clock.settle(carol.run(script(async (_, turn) => turn.forget())))
  if (way === 'a method') await clock.settle(carol.deposit(0))
  else await clock.settle(accounts.fleet.open('carol').then((handle) => handle.update((state) => (state.balance = 7))))
  await clock.advance(3 * idMs)
  expect(await storedKeys()).toContain('carol')
})

test('the first request of a caller without the definition cannot run after a short idMs', async () => {
  const shortMs = 4 * leaseMs
  const owner = (await served(processOf('a'), {}, defineAccount({ idMs: shortMs }))).get('carol')
  const carol = connect<typeof Account>({ client: processOf('caller').client, name: 'accounts' }).get('carol')
  await clock.settle(owner.deposit(5, { id: 'x' }))
  await clock.advance(1_000)
  const deliver = holdNext()
  expect(await clock.settle(carol.deposit(5, { id: 'x' }))).toBe(5)
  await clock.advance(shortMs + 1_000)
  await deliver()
  expect(await clock.settle(carol.balance())).toBe(5)
})

test('a caller that cannot connect warns that its calls wait', async () => {
  const { client } = watchedClient({ memberId: 'a', leaseMs })
  new MemoryNetwork().attach(client)
  await served({ client, warnings: [] })
  const caller = processOf('caller')
  expect(await failure(connected(caller).get('carol').deposit(1))).toMatchObject({ code: 'TRANSPORT' })
  expect(caller.warnings).toContainEqual(expect.stringMatching(/accepts no connection.* Calls wait for it/))
})
