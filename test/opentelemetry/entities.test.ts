/** The spans of a fleet's entities, with the real SDK on the cluster in memory. */
import { expect, test } from 'vitest'
import { debit, joined, outcomes, stateTopic, wallet } from '../fleet/durable/wallets.js'
import { join, open } from '../fleet/members.js'
import { clock, cluster, record, useCluster, withOrders, written } from '../support/memory.js'
import { inSpan, named, pathOfHeader, paths, recordEachTest, spans } from './recorded-spans.js'

useCluster(withOrders)
recordEachTest()

test('an entity is traced from its claim through a handoff, and only its first steps belong to the request', async () => {
  const first = await join('a', {
    start: () => inSpan('load', async () => ({ owner: 'a' })),
    finish: async (entity) => void (await entity.send(record('last'))),
  })
  await inSpan('request', () => open(first))
  await join('b', { idleMs: 1_000 })
  await inSpan('unrelated', () => clock.settle(first.fleet.leave()).then(() => clock.advance(3_000)))
  const stepsOf = (member: string) =>
    paths().filter((path, index) => path.includes('entity') && spans[index]?.attributes['mandate.member'] === member)
  expect(stepsOf('a')).toEqual([
    'request > mandate.entity.claim',
    'request > mandate.entity.start',
    'mandate.entity.finish',
    'mandate.entity.finish > mandate.write',
    'mandate.entity.release',
  ])
  expect(stepsOf('b')).toEqual(['mandate.entity.start', 'mandate.entity.finish', 'mandate.entity.release'])
  expect(paths()).toContain('request > mandate.entity.start > load')
  expect(named('mandate.entity.release').map(({ attributes }) => attributes)).toMatchObject([
    { 'mandate.fleet': 'tenants', 'mandate.entity': 'acme', 'mandate.outcome': 'handed-off' },
    { 'mandate.outcome': 'vacated' },
  ])
  expect(spans.filter(({ ended }) => !ended)).toEqual([])
})

test("sends that are repeated in the member's next term keep their spans", async () => {
  const entity = await open(await join('a'))
  cluster.rule({ api: 'EndTxn' }, { do: 'drop' })
  cluster.rule({ api: 'EndTxn' }, { do: 'answer', errorCode: 90 })
  await clock.settle(Promise.all(['x', 'y'].map((name) => inSpan(name, () => entity.send(record(name))))))
  const records = await written()
  expect(records[0]?.offset).toBeGreaterThan(1n)
  expect(records.map(({ headers }) => pathOfHeader(headers.traceparent))).toEqual([
    'x > mandate.write',
    'y > mandate.write',
  ])
  expect(named('mandate.write')).toHaveLength(2)
})

test('updates that wait for each other and share a write stay in the traces of their callers', async () => {
  const acme = await wallet(await joined('a'))
  const request = (name: string, amount: number) =>
    inSpan(name, () => acme.update((state, turn) => inSpan('work', async () => debit(amount)(state, turn))))
  expect(await outcomes([request('x', 1), request('y', 2), request('z', 500)])).toEqual([99, 97, 'Not enough money'])
  expect((await written()).map(({ headers }) => pathOfHeader(headers.traceparent))).toEqual([
    'x > mandate.entity.update > work > mandate.write',
    'y > mandate.entity.update > work > mandate.write',
  ])
  expect(cluster.committed(stateTopic).filter(({ headers }) => 'traceparent' in headers)).toEqual([])
  expect(paths().filter((path) => path.endsWith('load'))).toEqual(['x > mandate.entity.update > mandate.entity.load'])
  const ofEntity = { 'mandate.fleet': 'wallets', 'mandate.entity': 'acme', 'mandate.term': expect.anything() }
  expect(named('mandate.entity.update')).toMatchObject([
    { attributes: ofEntity, events: [] },
    { attributes: ofEntity, events: [] },
    { attributes: ofEntity, events: [{ name: 'exception' }] },
  ])
  expect(spans.filter(({ ended }) => !ended)).toEqual([])
})
