/** The spans of roles and the context of their records, with the real SDK on the cluster in memory. */
import { tracingChannel } from 'node:diagnostics_channel'
import { SpanKind, SpanStatusCode } from '@opentelemetry/api'
import { beforeEach, expect, test } from 'vitest'
import type { GuardedRecord, Leadership } from '../../src/index.js'
import { tracingChannelName } from '../../src/index.js'
import type { TracingOptions } from '../../src/opentelemetry/index.js'
import { linksTo, startTracing } from '../../src/opentelemetry/index.js'
import { termOf } from '../../src/roles/term/leadership.js'
import { clock, failure, newClient, record, useCluster, withOrders, written } from '../support/memory.js'
import { inSpan, named, pathOfHeader, paths, processor, recordEachTest, spans, tracing } from './recorded-spans.js'

useCluster(withOrders)
recordEachTest()

const member = (memberId: string) => newClient({ memberId })
const carried = async () => (await written()).map(({ headers }) => pathOfHeader(headers.traceparent))
let leadership: Leadership
beforeEach(async () => {
  leadership = await clock.settle(inSpan('boot', () => member('a').acquire('valves')))
})

test("each call is a child of its caller's span, and names the term", async () => {
  await clock.settle(
    inSpan('request', () => leadership.renew().then(() => leadership.send([record('1'), record('2')]))),
  )
  await clock.settle(inSpan('stop', () => Promise.all([leadership.resign(), leadership.resign()])))
  expect(paths().filter((path) => path.includes('mandate'))).toEqual([
    'boot > mandate.acquire',
    'request > mandate.renew',
    'request > mandate.write',
    'stop > mandate.resign',
  ])
  const term = { 'mandate.role': 'valves', 'mandate.member': 'a', 'mandate.term': `${leadership.term}` }
  expect(named('mandate.acquire')[0]?.attributes).toEqual({ ...term, 'mandate.outcome': 'won' })
  expect(named('mandate.write')).toMatchObject([
    { kind: SpanKind.PRODUCER, attributes: { ...term, 'mandate.topics': ['orders'], 'mandate.messages': 2 } },
  ])
  expect(spans.filter(({ ended }) => !ended)).toEqual([])
})

test('calls that share a transaction, and one record object, each carry their own context', async () => {
  const same = record('1')
  await clock.settle(Promise.all(['x', 'y'].map((name) => inSpan(name, () => leadership.send(same)))))
  expect((await written()).map(({ offset }) => offset)).toEqual([0n, 1n])
  expect(await carried()).toEqual(['x > mandate.write', 'y > mandate.write'])
  expect(same).toEqual(record('1'))
})

test('sends within transact carry the context in which they were called', async () => {
  const transact = () =>
    leadership.transact(async (transaction) => {
      await transaction.send(record('1'))
      await inSpan('item', () => transaction.send(record('2')))
    })
  await clock.settle(inSpan('x', transact))
  expect(await carried()).toEqual([
    'x > mandate.transact > mandate.write',
    'x > mandate.transact > item > mandate.write',
  ])
})

test('a message keeps its own headers and its own context', async () => {
  const messages = [
    { value: '1', headers: { traceparent: 'own' } },
    { value: '2', headers: { kind: 'bill' } },
    { value: '3' },
  ]
  await clock.settle(leadership.send({ topic: 'orders', messages }))
  const seen = await written()
  expect(`${seen[0]?.headers.traceparent} ${seen[1]?.headers.kind}`).toBe('own bill')
  expect(await carried()).toEqual(['no span', 'mandate.write', 'mandate.write'])
  expect(linksTo([...seen, {}, { headers: { traceparent: null } }])).toHaveLength(1)
})

test.each<[unknown]>([
  [undefined],
  [[null]],
  [{ topic: 'orders' }],
  [{ topic: 7, messages: [] }],
  [{ topic: 'orders', messages: ['text'] }],
  [{ topic: 'orders', messages: [{ value: '1', headers: ['text'] }] }],
  [{ topic: 'orders', messages: [{ vaule: '1' }] }],
])('%j is refused in the same words as without tracing', async (bad) => {
  const traced = await failure(leadership.send(bad as GuardedRecord))
  tracing.stop()
  expect(String(traced)).toBe(String(await failure(leadership.send(bad as GuardedRecord))))
  expect(named('mandate.write')).toMatchObject([{ ended: true, attributes: { 'error.type': 'CONFIG' } }])
})

test('spans that are open when the term is lost end with its error', async () => {
  const calls = Promise.allSettled([leadership.transact(() => new Promise(() => {})), leadership.send(record('1'))])
  await clock.settle(member('operator').depose('valves'))
  await clock.settle(calls)
  const fenced = {
    ended: true,
    status: { code: SpanStatusCode.ERROR },
    attributes: { 'error.type': 'FENCED' },
    events: [{ name: 'exception' }],
  }
  expect(spans.slice(2)).toMatchObject([fenced, fenced])
})

test('a standby that gives up has not failed', async () => {
  const standby = member('b')
  await clock.settle(standby.tryAcquire('valves'))
  await clock.settle(Promise.allSettled([standby.acquire('valves'), standby.close()]))
  expect(spans.slice(2).map(({ attributes, status }) => [attributes['mandate.outcome'], status.code])).toEqual([
    ['taken', SpanStatusCode.UNSET],
    ['aborted', SpanStatusCode.UNSET],
  ])
})

test('scheduled renewals are traced on request, outside the trace that acquired the role', async () => {
  await clock.advance(termOf(leadership).leaseMs / 2)
  expect(named('mandate.renew')).toEqual([])
  using _ = startTracing({ scheduledRenewals: true })
  await inSpan('unrelated', () => clock.advance(termOf(leadership).leaseMs / 2))
  expect(new Set(paths().slice(3))).toEqual(new Set(['mandate.renew']))
})

test('two bridges make one span, which ends after they were stopped', async () => {
  const second = startTracing()
  const sent = leadership.send(record('1'))
  for (const bridge of [tracing, second]) bridge.stop()
  await clock.settle(Promise.all([sent, leadership.send(record('2'))]))
  expect(named('mandate.write')).toMatchObject([{ ended: true }])
  expect(await carried()).toEqual(['mandate.write', 'no span'])
  expect(tracingChannel(tracingChannelName('write')).hasSubscribers).toBe(false)
})

test.each(['onStart', 'onEnd'] as const)('a processor that throws in %s costs no write', async (hook) => {
  processor[hook] = () => {
    throw new Error('broken')
  }
  expect(await clock.settle(leadership.send(record('1')))).toHaveLength(1)
})

test.each([{ tracerProvider: {} }, { scheduledRenewals: 'yes' }, { tracer: 1 }])('%j is refused', (options) => {
  expect(() => startTracing(options as TracingOptions)).toThrow(
    expect.objectContaining({ code: 'CONFIG', option: Object.keys(options)[0] }),
  )
})
