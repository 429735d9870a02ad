/** Spans of calls to the methods of entities, as the SDK sees them. */
import { context, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { beforeEach, expect, test, vi } from 'vitest'
import {
  Account,
  type Accounts,
  connected,
  network,
  processOf,
  script,
  served,
  useAccounts,
} from '../entities/accounts.js'
import { clock } from '../support/memory.js'
import { inSpan, named, paths, recordEachTest, spans } from './recorded-spans.js'

useAccounts()
recordEachTest()
let local: Accounts

beforeEach(async () => {
  // As over a socket, only the request's bytes reach the owner.
  network.carry = (request, respond) => context.with(ROOT_CONTEXT, () => respond(request))
  local = await served()
  await clock.advance(5_000)
  spans.length = 0
})

const places = [
  ['local', () => local, 'request > mandate.call'],
  ['remote', () => connected(), 'request > mandate.call > mandate.call'],
] as const

test.each(places)('a trace goes on in the method of a %s call', async (_, accounts, path) => {
  const work = script(() => inSpan('work', async () => 1))
  await clock.settle(inSpan('request', () => accounts().get('carol').run(work)))
  expect(paths()).toContain(`${path} > mandate.entity.update > work`)
  expect(spans.every(({ ended, status }) => ended && status.code === SpanStatusCode.UNSET)).toBe(true)
})

test('calls that share a commit keep their own traces', async () => {
  const carol = connected().get('carol')
  const call = (name: string) => inSpan(name, () => carol.run(script(() => inSpan(`work of ${name}`, async () => 1))))
  await clock.settle(Promise.all([call('a'), call('b')]))
  for (const name of ['a', 'b'])
    expect(paths()).toContain(`${name} > mandate.call > mandate.call > mandate.entity.update > work of ${name}`)
})

test("both sides have their kind, the method and the method's error", async () => {
  await expect(clock.settle(connected().get('carol').withdraw(1))).rejects.toThrow('Not enough money')
  const attributes = {
    'mandate.fleet': 'accounts',
    'mandate.entity': 'carol',
    'mandate.method': 'withdraw',
    'error.type': 'POOR',
  }
  const status = { code: SpanStatusCode.ERROR, message: 'Not enough money' }
  expect(named('mandate.call')).toMatchObject([
    { kind: SpanKind.CLIENT, attributes, status },
    { kind: SpanKind.SERVER, attributes, status, parentSpanContext: { isRemote: true } },
  ])
})

test.each(places)('background work that a %s call starts does not inherit its span', async (_, accounts) => {
  const later = script(() => inSpan('later', async () => undefined))
  const arm = script((_state, turn) => turn.setTimer('t', Account.timer.run(later), { afterMs: 1_000 }))
  await clock.settle(inSpan('request', () => accounts().get('carol').run(arm)))
  await clock.advance(100)
  const inherited = new Set<string | undefined>()
  const { traceId } = named('request')[0]?.spanContext() ?? {}
  const setTimer = clock.setTimer.bind(clock)
  vi.spyOn(clock, 'setTimer').mockImplementation((ms, callback) => {
    if (trace.getActiveSpan()?.spanContext().traceId === traceId) inherited.add(new Error('A timer').stack)
    return setTimer(ms, callback)
  })
  await clock.advance(30_000)
  expect([...inherited]).toEqual([])
  expect(paths()).toContain('mandate.entity.update > later')
})

test("a call keeps its trace when its entity moves into the caller's process", async () => {
  const [owner, successor] = [processOf('b'), processOf('c')]
  await clock.settle(local.fleet.leave())
  const leaving = await served(owner)
  await clock.settle(leaving.get('carol').balance())
  const calling = connected(successor)
  await clock.settle(calling.get('carol').balance())
  network.carry = () => Promise.reject(new Error('socket hang up'))
  const call = (name: string) =>
    inSpan(name, () => calling.get('carol').run(script(() => inSpan(`work of ${name}`, async () => 1))))
  const calls = Promise.all([call('a'), call('b')])
  await served(successor)
  await clock.settle(leaving.fleet.leave())
  await clock.settle(calls)
  for (const name of ['a', 'b'])
    expect(paths()).toContain(`${name} > mandate.call > mandate.entity.update > work of ${name}`)
})
