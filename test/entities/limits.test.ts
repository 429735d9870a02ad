/** The limits of waiting calls, and what failed calls leave behind. */
import { expect, test } from 'vitest'
import { deferred } from '../../src/base/deferred.js'
import { internalsOfFleet } from '../../src/fleet/internals.js'
import { refusalSubject, signatureOf } from '../../src/format/fleet/call.js'
import { clock, durationOf, failure, pause, until } from '../support/memory.js'
import { connected, defineAccount, leaseMs, network, processOf, script, served, useAccounts } from './accounts.js'

useAccounts()

test('a process and a member each let 10,000 calls wait, and a call in doubt waits for room', async () => {
  const [local, remote, gate] = [await served(), connected().get('bob'), deferred<void>()]
  await clock.settle(remote.deposit(1))
  const blocked = local.get('carol').run(script(() => gate.promise))
  const waiting = Array.from({ length: 9_999 }, () => local.get('carol').deposit(1))
  const refusal = (text: string) => ({ code: 'TRANSPORT', retriable: true, message: expect.stringContaining(text) })
  expect(await failure(local.get('bob').deposit(1))).toMatchObject(refusal('10000 calls of this process'))
  expect(await failure(remote.deposit(1))).toMatchObject(refusal('10000 calls wait in a member'))
  const { carry } = network
  network.carry = () => {
    network.carry = carry
    return Promise.reject(new Error('socket hang up'))
  }
  const inDoubt = remote.deposit(1).catch((error: unknown) => error)
  await clock.advance(1_000)
  gate.resolve()
  expect((await clock.settle(Promise.all([blocked, ...waiting]))).at(-1)).toBe(9_999)
  expect(await clock.settle(inDoubt)).toBe(2)
}, 120_000)

test('health recovers with the first call that succeeds after an expired one', async () => {
  await served()
  const [accounts, { carry }] = [connected(), network]
  network.carry = () => Promise.reject(new Error('socket hang up'))
  await failure(accounts.get('carol').deposit(1))
  expect(accounts.fleet.health().isHealthy).toBe(false)
  network.carry = carry
  await clock.settle(accounts.get('carol').deposit(1))
  expect(accounts.fleet.health().problem).toBeUndefined()
})

test('health recovers when the calling member has become the owner', async () => {
  const accounts = await served()
  await clock.settle(accounts.fleet.leave())
  const controller = new AbortController()
  const unserved = accounts.get('carol').deposit(1, { signal: controller.signal })
  await until(() => !accounts.fleet.health().isHealthy, 2 * leaseMs)
  controller.abort()
  await failure(unserved)
  await clock.settle(accounts.fleet.join())
  await clock.advance(2_000)
  expect(await clock.settle(accounts.get('carol').deposit(1))).toBe(1)
  expect(accounts.fleet.health().problem).toBeUndefined()
})

test('the call of a method that was given up is refused, and not retried', async () => {
  const accounts = await served(processOf('a'), {}, defineAccount({ timeoutMs: 1_000 }))
  const inner = deferred<unknown>()
  const overdue = script(() =>
    pause(1_500).then(() => accounts.get('bob').deposit(1).then(inner.resolve, inner.resolve)),
  )
  await failure(accounts.get('carol').run(overdue))
  expect(await durationOf(inner.promise)).toBeLessThan(1_000)
  expect(await inner.promise).toMatchObject({ code: 'TRANSACTION_ABORTED' })
})

test('a call ends at once if its owner cannot read its version', async () => {
  const token = internalsOfFleet((await served()).fleet).participation.callAccess?.token ?? ''
  const body = Buffer.from('unknown version')
  network.carry = async (request) => {
    const signature = signatureOf(token, refusalSubject('format', request.signature), body)
    return { status: 400, refusal: 'format', signature, body }
  }
  const message = expect.stringContaining('upgrade members')
  expect(await failure(connected().get('carol').deposit(1))).toMatchObject({ code: 'FORMAT', message })
})

test('a member of another host is told to set address when it calls a member on loopback', async () => {
  await served()
  const other = await served(processOf('b', {}, 'elsewhere'))
  await clock.advance(3 * leaseMs)
  const calls = [...'abcdefgh'].map((name) =>
    other
      .get(name)
      .deposit(1)
      .catch(({ option }) => option),
  )
  expect(new Set(await clock.settle(Promise.all(calls)))).toEqual(new Set([1, 'address']))
})
