/** What a term tells its program when it is in trouble or ends: errors, events, warnings and health. */
import { expect, test } from 'vitest'
import type { ClientOptions } from '../../../src/index.js'
import {
  clock,
  cluster,
  durationOf,
  failure,
  newClient,
  pause,
  record,
  until,
  useCluster,
} from '../../support/memory.js'
import { startProcess } from '../../support/memory-processes.js'
import { lost } from '../../support/scripted-connection.js'
import { SimulatedProcess } from '../../support/simulated-process.js'
import { states } from '../../support/states-topic.js'
import { always, probedClient } from '../probed-client.js'

useCluster({ topics: ['orders'] })

const wayOut = String.raw`Stop the work of this term\. lead\(\) and schedule\(\) rejoin`

async function leading(options: Partial<ClientOptions> = {}) {
  await clock.advance(1_000)
  const probed = probedClient('a', options)
  const leadership = await clock.settle(probed.client.acquire('pump'))
  const details = { role: 'pump', member: 'a', token: leadership.token.toString(), term: leadership.term }
  return { ...probed, leadership, details, fields: { ...details, term: `${leadership.term}` } }
}

test.each<[string, string, () => Promise<unknown>]>([
  ['takeover', 'an operator deposed', () => newClient().depose('pump')],
  ['external-mint', 'another producer bumped', () => cluster.mint('pump')],
  ['unknown', 'transactional id has expired', async () => cluster.forgetTransactionalId('pump')],
])('a fence with the reason %s names the term, the cause and the way out', async (reason, words, fence) => {
  const { leadership, details, fields, events } = await leading()
  await clock.settle(fence())
  const message = expect.stringMatching(`token ${details.token} of 'pump': .*${words}.*${wayOut}`)
  const error = { ...details, code: 'FENCED', reason, message }
  expect(await failure(leadership.renew())).toMatchObject(error)
  expect(await failure(leadership.lastNote())).toMatchObject(error)
  expect(await failure(leadership.note('late'))).toMatchObject(error)
  expect(events('lost')).toMatchObject([{ ...fields, code: 'FENCED', error }])
  expect(leadership.remainingMs()).toBe(0)
})

test('a leader whose machine slept through a takeover is told its successor', async () => {
  const { client, process } = startProcess('a', { leaseMs: 3_000 })
  const { signal } = await clock.settle(client.acquire('pump'))
  process.suspend()
  const { token, term } = await clock.settle(newClient({ memberId: 'b' }).acquire('pump'))
  process.wake()
  await until(() => signal.aborted)
  const successor = { member: 'b', token: token.toString(), term }
  const message = expect.stringMatching(`'b' leads. ${wayOut}`)
  expect(signal.reason).toMatchObject({ code: 'FENCED', role: 'pump', reason: 'takeover', successor, message })
})

test('a later process with the same id ends the term by its registration', async () => {
  const { signal } = (await leading()).leadership
  const newer = probedClient('a')
  newer.connection.always('InitProducerId', 'silent')
  void newer.client.acquire('pump')
  await until(() => signal.aborted, 1_000)
  const message = expect.stringMatching(/'pump' as member 'a' \(its registration is at offset \d+\).*own memberId/)
  expect(signal.reason).toMatchObject({ code: 'SUPERSEDED', role: 'pump', member: 'a', message })
})

test('a fenced leader has no time left while it asks for the reason, which takes a second at most', async () => {
  const { client, connection, leadership } = await leading()
  await cluster.mint('pump')
  connection.always('DescribeTransactions', 'silent')
  const renewed = leadership.renew().catch((error: unknown) => error)
  await clock.advance(100)
  expect([leadership.remainingMs(), client.isLeading('pump')]).toEqual([0, false])
  expect(client.health().roles).toMatchObject([{ remainingMs: 0 }])
  expect(await durationOf(renewed)).toBe(900)
  expect(await renewed).toMatchObject({ code: 'FENCED', reason: 'unknown' })
})

test('each late renewal is reported, and an expiry rejects every caller of renew', async () => {
  const { leadership, details, fields, events, warnings } = await leading({ leaseMs: 6_000 })
  const refuse = () => cluster.rule({ api: 'AddPartitionsToTxn', times: always }, { do: 'answer', errorCode: 14 })
  const rule = refuse()
  await clock.advance(3_100)
  rule.remove()
  await clock.settle(leadership.renew())
  refuse()
  await clock.advance(3_100)
  const message = expect.stringMatching(`lease of 'pump' expired.*${wayOut}.*blocked event loop`)
  const expired = { reason: { ...details, code: 'LEASE_EXPIRED', message } }
  const renewals = Promise.allSettled([leadership.renew(), leadership.renew()])
  expect(await clock.settle(renewals, { withinMs: 3_000 })).toMatchObject([expired, expired])
  const late = { ...fields, sinceConfirmedMs: 3_000 }
  expect(events('renewal-late')).toMatchObject([late, late])
  expect(warnings('blocked')).toEqual([])
})

test('health shows a failed renewal until the next one succeeds', async () => {
  const { client, leadership } = await leading()
  await clock.advance(100)
  cluster.rule({ api: 'Produce' }, { do: 'answer', errorCode: 87 })
  await failure(leadership.renew())
  await clock.advance(2)
  const { token, term } = leadership
  expect(client.health().roles).toMatchObject([
    { holder: 'a', token, term, confirmedMsAgo: 102, lastError: { msAgo: 2 } },
  ])
  await clock.advance(200)
  expect(client.health().roles[0]).not.toHaveProperty('lastError')
})

test('a renewal that is not authorized ends the term at once', async () => {
  const { leadership } = await leading()
  cluster.rule({ api: 'AddPartitionsToTxn' }, { do: 'answer', errorCode: 53 })
  await failure(leadership.renew())
  expect(leadership.signal.reason).toMatchObject({ code: 'UNAUTHORIZED' })
})

test('disposal resigns, which is reported with its duration and not as a loss', async () => {
  const { leadership, details, fields, events } = await leading()
  expect(leadership.toJSON()).toEqual({ role: 'pump', memberId: 'a', token: fields.token, term: fields.term })
  cluster.rule({ api: 'EndTxn' }, { do: 'delay', ms: 70 })
  await clock.settle(leadership[Symbol.asyncDispose]())
  expect(events('resigned')).toMatchObject([{ ...fields, outcome: 'resigned', durationMs: 70 }])
  expect(events('lost')).toEqual([])
  const message = expect.stringContaining("'pump' was resigned")
  expect(leadership.signal.reason).toMatchObject({ ...details, code: 'RESIGNED', message })
})

test('a resignation that cannot delete its lease warns that the next leader may wait', async () => {
  const { leadership, fields, warnings } = await leading()
  cluster.rule({ api: 'Produce' }, { do: 'answer', errorCode: 29 })
  expect(await clock.settle(leadership.resign())).toBe('resigned')
  expect(warnings('next leader may have to wait')).toMatchObject([{ ...fields, err: expect.any(Error) }])
})

test('a resignation that Kafka refuses ends the term with that cause', async () => {
  const { leadership, details } = await leading()
  cluster.rule({ api: 'InitProducerId' }, { do: 'answer', errorCode: 53 })
  expect(await clock.settle(leadership.resign())).toBe('already-ended')
  const message = expect.stringMatching(`'pump' ended, because Kafka did not confirm its resignation. ${wayOut}`)
  const cause = { code: 'UNAUTHORIZED' }
  expect(leadership.signal.reason).toMatchObject({ ...details, code: 'TERM_ENDED', message, cause })
})

test('a resignation leaves the registration of a later process with the same id', async () => {
  const { leadership } = await leading()
  cluster.rule({ api: 'InitProducerId' }, { do: 'delay', ms: 500 })
  const resigned = leadership.resign()
  const newer = probedClient('a')
  newer.connection.always('InitProducerId', 'silent')
  void newer.client.acquire('pump')
  expect(await clock.settle(resigned)).toBe('resigned')
  expect(leadership.signal.reason).toMatchObject({ code: 'RESIGNED' })
  expect(cluster.committed(states).filter(({ value }) => value === null)).toHaveLength(1)
})

test('a wedge is reported with all its partitions, also if the first lookup fails', async () => {
  const { leadership, connection, fields, warnings } = await leading()
  cluster.rule({ api: 'AddPartitionsToTxn', times: always }, { do: 'answer', errorCode: 51 })
  const topics = [
    { topic: 'orders', partitions: [0, 2] },
    { topic: 'audit', partitions: [1] },
  ]
  connection.next('DescribeTransactions', lost).always('DescribeTransactions', async (_, pass) => ({
    transactions: (await pass()).transactions.map((one) => ({ ...one, state: 'PrepareCommit', topics })),
  }))
  void leadership.renew().catch(() => undefined)
  await clock.advance(5_900)
  expect(warnings('not finished')).toEqual([])
  await clock.advance(3_000)
  const message = expect.stringMatching(/'pump' \(PrepareCommit\).*orders-0, orders-2, audit-1;.*runbooks.md#wedged/)
  const err = { code: 'WEDGED', role: 'pump', partitions: ['orders-0', 'orders-2', 'audit-1'] }
  expect(warnings('not finished')).toMatchObject([{ ...fields, message, err }])
})

test.each([
  { leaseMs: 6_000, busyMs: 2_000, isBlamed: true },
  { leaseMs: 6_000, busyMs: 1_999, isBlamed: false },
  { leaseMs: 900, busyMs: 400, isBlamed: true },
])('lost roles give one warning if the process was busy for a third of the lease: %o', async (given) => {
  const { leaseMs, busyMs, isBlamed } = given
  const process = new SimulatedProcess('a', clock, { seed: 1, wallOffsetMs: 0 })
  const usage = { busyMs: 0, cpuMs: 0, cores: 1 }
  const { client, leadership, warnings } = await leading({
    leaseMs,
    runtime: Object.assign(process, { usage: () => usage }),
  })
  await clock.settle(client.acquire('valve'))
  // Work during an earlier lease does not count.
  usage.busyMs += 50_000
  await clock.advance(leaseMs)
  process.stop()
  await clock.advance(leaseMs)
  usage.busyMs += busyMs
  process.continue()
  await clock.advance(10)
  expect(leadership.signal.reason).toMatchObject({ code: 'LEASE_EXPIRED' })
  const message = expect.stringMatching(`lost '(pump|valve)'.* ${busyMs} ms of a lease of ${leaseMs} ms.*raise leaseMs`)
  expect(warnings('blocked the event loop')).toMatchObject(isBlamed ? [{ role: expect.any(String), message }] : [])
})

test('a misuse of a leadership names what is wrong', async () => {
  const { client, leadership } = await leading()
  expect(await failure(leadership.note(7 as never))).toMatchObject({ code: 'CONFIG', option: 'text' })
  const copied = client.runOncePer(leadership.toJSON() as never, 1_000, async () => undefined)
  expect(await failure(copied)).toMatchObject({ code: 'CONFIG', option: 'leadership' })
  const message = expect.stringContaining('resign() was called inside transact()')
  const refused = { code: 'TRANSACTION_ABORTED', role: 'pump', retriable: false, message }
  expect(await failure(leadership.transact(() => leadership.resign()))).toMatchObject(refused)
})

test('transact keeps its timeout after the leader has read', async () => {
  const { leadership } = await leading()
  await clock.settle(leadership.table('orders'))
  const slow = leadership.transact(() => pause(500), { timeoutMs: 100 })
  expect(await failure(slow)).toMatchObject({ code: 'TRANSACTION_ABORTED' })
})

test('a jump of the wall clock renews the lease early, without any call', async () => {
  const process = new SimulatedProcess('a', clock, { seed: 1, wallOffsetMs: 0 })
  const { events } = await leading({ runtime: process })
  await until(() => events('renewed').length === 1, 11_000)
  process.stepWall(60_000)
  await clock.advance(3_000)
  expect(events('renewed')).toHaveLength(2)
})

test("lead rejects with the very reason of its work's signal", async () => {
  let reason: unknown
  const led = probedClient('a').client.lead('pump', async (leadership) => {
    cluster.rule({ api: 'AddPartitionsToTxn' }, { do: 'answer', errorCode: 53 })
    await leadership.renew().catch(() => undefined)
    reason = leadership.signal.reason
  })
  expect(await failure(led)).toBe(reason)
  expect(reason).toMatchObject({ code: 'UNAUTHORIZED' })
})

test("the warning of a leader's read loop carries the role", async () => {
  const { leadership, warnings } = await leading()
  await clock.settle(leadership.send(Array.from({ length: 200 }, () => record('order'))))
  await clock.settle(leadership.read('orders', { groupId: 'billing' }).next())
  expect(warnings('has no offset')).toMatchObject([{ role: 'pump' }])
})

test('an abort that fails at the log-in ends the term with that cause', async () => {
  const { leadership, connection, details } = await leading()
  connection.next('EndTxn', { fails: 'authentication', written: false })
  const own = new Error('never mind')
  const aborted = leadership.transact((transaction) => transaction.send(record('x')).then(() => Promise.reject(own)))
  expect(await failure(aborted)).toBe(own)
  const message = expect.stringMatching(`because Kafka did not confirm the abort of a transaction. ${wayOut}`)
  const cause = { cause: { code: 'UNAUTHORIZED' } }
  expect(leadership.signal.reason).toMatchObject({ ...details, code: 'TERM_ENDED', message, cause })
})
