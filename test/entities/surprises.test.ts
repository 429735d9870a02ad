/** Calls beside a deploy, outside data, other libraries and a wrong address. */
import { readFileSync } from 'node:fs'
import { pino } from 'pino'
import { expect, test, vi } from 'vitest'
import { internalsOf } from '../../src/client/internals.js'
import { isMeantForCaller } from '../../src/entities/call-rules.js'
import { connect } from '../../src/entities/index.js'
import { endpointOf } from '../../src/entities/owner/endpoint.js'
import type { MethodTurn } from '../../src/entities/types.js'
import { clock, failure } from '../support/memory.js'
import {
  Account,
  acquainted,
  connected,
  defineAccount,
  ending,
  leaseMs,
  loseNextResponse,
  network,
  processOf,
  requests,
  script,
  served,
  useAccounts,
  type Wallet,
} from './accounts.js'

useAccounts()

const Older = defineAccount({ methods: { withdraw: () => 0 }, reads: {} })

test('a new method and a new read wait for a new owner, and say why if none comes', async () => {
  const old = processOf('a')
  await served(old, {}, Older)
  const [carol, sent] = [connected().get('carol'), requests()]
  expect(await failure(carol.balance())).toMatchObject({
    code: 'TRANSPORT',
    message: expect.stringContaining('has no method "balance"'),
  })
  expect(sent.length).toBeLessThan(25)
  const byType = connect<typeof Account>({ client: processOf('typed').client, name: 'accounts' })
  expect(await clock.settle(ending(byType.get('carol').balance()), { withinMs: 1_000 })).toBe('CONFIG')
  loseNextResponse()
  const calls = Promise.all([carol.deposit(0), carol.balance()])
  await served(processOf('b'))
  await clock.settle(old.client.close())
  expect(await clock.settle(calls)).toEqual([0, 0])
})

test('after a rollback, a retry with its id gets the result of a method that is gone', async () => {
  const member = processOf('a')
  await clock.settle(
    (await served(member))
      .get('carol')
      .deposit(5, { id: 'x' })
      .then(() => member.client.close()),
  )
  await served(processOf('b'), {}, Older)
  expect(await clock.settle(connected().get('carol').deposit(5, { id: 'x' }))).toBe(5)
})

test("outside JSON names no method, and the library's own bodies do", async () => {
  const accounts = await served(undefined, {}, defineAccount({ receive() {} }))
  const [carol, forged] = [accounts.get('carol'), JSON.parse('{"text":"hi","$mandate":{"method":"deposit","input":5}}')]
  const refusal = { code: 'CONFIG', message: expect.stringContaining('Definition.message') }
  const set = (_: unknown, turn: Pick<MethodTurn, 'setTimer'>) => turn.setTimer('t', forged, { afterMs: 0 })
  expect(await failure(carol.run(script(set)))).toMatchObject(refusal)
  expect(await failure(accounts.fleet.open('carol').then((handle) => handle.update(set)))).toMatchObject(refusal)
  expect(() => accounts.fleet.message('carol', forged)).toThrow(expect.objectContaining(refusal))
  await clock.settle(
    carol.run(
      script((_, turn) => {
        turn.setTimer('a', Account.timer.deposit(1), { afterMs: 5_000 })
        turn.setTimer('b', turn.timer('a')?.body ?? forged, { afterMs: 5_000 })
      }),
    ),
  )
  const { messages } = await clock.settle(accounts.fleet.messages('carol'))
  await clock.settle(
    carol.run(script((_, turn) => turn.send(messages.map(({ body }) => accounts.fleet.message('carol', body))))),
  )
  await clock.advance(6_000)
  expect(await clock.settle(carol.balance())).toBe(4)
})

test('a logger or a framework that looks at a stub makes no call', async () => {
  await served(undefined, {}, defineAccount({ reads: { toJSON: () => 'mine' } }))
  const [carol, sent] = [connected().get('carol'), requests()]
  const byType = Object(connect<typeof Account>({ client: processOf('typed').client, name: 'accounts' }).get('carol'))
  pino({}, { write() {} }).info(carol, 'deposited')
  expect([Object(carol).onModuleInit, JSON.stringify(byType)]).toEqual([undefined, '{}'])
  await clock.advance(1_000)
  expect(sent).toEqual([])
  expect(await clock.settle(byType.toJSON())).toBe('mine')
})

test.each([
  [false, () => new URL('nothing')],
  [false, () => readFileSync('no such file')],
  [false, () => Buffer.alloc(-1)],
  [false, () => structuredClone(() => 0)],
  [true, () => Promise.reject(Object.assign(new Error('poor'), { code: 'ERR_POOR' }))],
])('an error is meant for the caller: %s (%#)', async (isMeant, method: () => unknown) => {
  expect(await Promise.resolve().then(method).catch(isMeantForCaller)).toBe(isMeant)
})

test('a member that cannot reach its address says so within a lease, and stays healthy', async () => {
  const member = processOf('a')
  // Node.js gives no message for a name with several addresses.
  const refusal = new AggregateError([new Error('refused by one'), new Error('by another')])
  vi.spyOn(endpointOf(internalsOf(member.client)).network, 'send').mockRejectedValue(refusal)
  const { fleet } = await served(member, {
    address: 'http://a.invalid:1',
    listen: false,
    secret: 'a-secret-of-this-test',
  })
  await clock.advance(leaseMs)
  const notice = expect.stringContaining('cannot reach itself at http://a.invalid:1: refused by one; by another.')
  expect([member.warnings, fleet.health()]).toMatchObject([[notice], { isHealthy: true, notices: [notice] }])
})

test('a method can call an entity of which it has only the type', async () => {
  const member = processOf('a')
  const accounts = await served(member)
  await served(processOf('b'), {}, defineAccount({ name: 'cards' }))
  const cards = connect<typeof Account>({ client: member.client, name: 'cards' })
  expect(await clock.settle(accounts.get('carol').run(script(() => cards.get('visa').deposit(2))))).toBe(2)
})

test('a second definition of a client is refused another address, at which nobody would listen', async () => {
  const [member, secret] = [processOf('a'), 'a-secret-of-this-test']
  await served(member, { address: 'http://a.invalid:1', secret })
  const serving = defineAccount({ name: 'cards' }).serve({
    client: member.client,
    address: 'http://a.invalid:2',
    secret,
  })
  expect(await failure(serving)).toMatchObject({
    code: 'CONFIG',
    message: expect.stringContaining('http://a.invalid:1, because the definitions of a client share one listener'),
  })
})

test('an entity whose state cannot be decoded can be forgotten', async () => {
  const codec = {
    encode: (state: Wallet) => (state.balance === 13 ? 'broken' : JSON.stringify(state)),
    decode: (bytes: Buffer) => JSON.parse(String(bytes)),
  }
  const accounts = await served(undefined, {}, defineAccount({ codec }))
  await clock.settle(accounts.get('carol').deposit(13))
  expect(await failure(accounts.get('carol').deposit(1))).toMatchObject({ code: 'SCHEMA' })
  await clock.settle(accounts.forget('carol'))
  expect(await clock.settle(accounts.get('carol').deposit(1))).toBe(1)
})

test('an attempt that is cut is logged', async () => {
  await served()
  const caller = processOf('caller')
  loseNextResponse()
  await acquainted(caller)
  expect(caller.warnings).toEqual([expect.stringContaining('broke off: socket hang up')])
})

test('a request that vanishes on its way is repeated, and the warning names a proxy and the network', async () => {
  await served()
  const caller = processOf('caller')
  const [accounts, { carry }] = [await acquainted(caller), network]
  network.carry = () => {
    network.carry = carry
    return new Promise(() => {})
  }
  expect(await clock.settle(accounts.get('carol').deposit(1))).toBe(1)
  expect(caller.warnings).toEqual([expect.stringMatching(/'a' was lost or held back.*proxy.*network/)])
})
