/** The limits of waiting calls, and what failed calls leave behind. */
import { expect, test } from 'vitest'
import { deferred } from '../../src/base/deferred.js'
import { Permits } from '../../src/entities/permits.js'
import { internalsOfFleet } from '../../src/fleet/internals.js'
import { refusalSubject, signatureOf } from '../../src/format/fleet/call.js'
import { Stall } from '../../src/services/stall.js'
import { clock, cluster, durationOf, failure, pause, until } from '../support/memory.js'
import {
  acquainted,
  connected,
  defineAccount,
  ending,
  leaseMs,
  network,
  processOf,
  script,
  served,
  useAccounts,
} from './accounts.js'

useAccounts()

const overloaded = { code: 'TRANSPORT', retriable: true, overloaded: true }

test('20,000 calls to a stuck entity leave room for the others, and 10,000 of them wait', async () => {
  const [local, remote, gate] = [await served(), await acquainted(), deferred<void>()]
  const blocked = local.get('carol').run(script(() => gate.promise))
  const calls = Array.from({ length: 20_000 }, () => ending(local.get('carol').deposit(1)))
  for (const accounts of [local, remote]) {
    expect(await failure(accounts.get('carol').deposit(1))).toMatchObject(overloaded)
    await clock.settle(
      Promise.all([...'abcdefgh'].flatMap((name) => [accounts.get(name).deposit(1), accounts.get(name).balance()])),
    )
  }
  gate.resolve()
  expect((await clock.settle(Promise.all([blocked, ...calls]))).slice(10_000, 10_002)).toEqual([10_000, 'TRANSPORT'])
}, 120_000)

test('20,000 calls to a dead member leave room for the others', async () => {
  const link = cluster.link()
  await served(processOf('a', { kafka: link }))
  await served(processOf('b'))
  await clock.advance(3 * leaseMs)
  const [accounts, names, { carry }] = [await acquainted(), Array.from({ length: 60 }, (_, at) => `e${at}`), network]
  const owners = await clock.settle(Promise.all(names.map((name) => accounts.fleet.describe(name))))
  const of = (member: string) => names.filter((_, at) => owners[at]?.owner === member)
  const [dead, alive] = [of('a'), of('b')]
  link.cut()
  network.carry = (request, respond) => (request.path.endsWith('/a') ? new Promise(() => {}) : carry(request, respond))
  for (let at = 0; at < 20_000; at++) void ending(accounts.get(dead[at % dead.length] ?? '').deposit(1))
  expect(new Set(await clock.settle(Promise.all(alive.map((name) => accounts.get(name).deposit(1)))))).toEqual(
    new Set([1]),
  )
}, 120_000)

test('any number of calls take a bounded number of permits, and leave one for another partition', () => {
  const permits = new Permits((entity) => `/${Number(entity) % 16}`, new Stall(clock, Number.POSITIVE_INFINITY), 'made')
  for (let entity = 0; entity < 100_000; entity++) permits.take({ entity: String(entity), input: undefined })
  expect(permits.taken).toBeLessThan(30_000)
  expect(permits.take({ entity: 'other', input: undefined })).toBeDefined()
})

test('a method that blocks the event loop costs at most three leases', async () => {
  await served()
  let runs = 0
  const blocking = script((state) => {
    state.balance = ++runs
    clock.leap(1.5 * leaseMs)
  })
  expect(await failure(connected().get('carol').run(blocking))).toMatchObject({
    code: 'COMMIT_UNKNOWN',
    message: expect.stringContaining('3 owners'),
  })
  await clock.advance(leaseMs)
  expect(runs).toBe(3)
})

test.each([
  ['dies', 'COMMIT_UNKNOWN', 3],
  ['stops cleanly', 'done', 5],
  ['loses Kafka', 'done', 5],
])('a call whose owner %s four times gives %s', async (fate, outcome, wantedRuns) => {
  const [Patient, { carry }] = [defineAccount({ timeoutMs: 200_000, idMs: 600_000 }), network]
  let [runs, link, death] = [0, cluster.link(), deferred<never>()]
  let member = processOf('a', { kafka: link })
  await served(member, {}, Patient)
  network.carry = (request, respond) => Promise.race([carry(request, respond), death.promise])
  const call = ending(
    connected()
      .get('carol')
      .run(script(() => (++runs < 5 ? pause(100_000) : 'done'))),
  )
  for (let round = 1; round <= Math.min(4, wantedRuns); round++) {
    await until(() => runs === round, 60_000)
    if (fate === 'loses Kafka') {
      cluster.killBroker(1)
      await clock.advance(2 * leaseMs)
      cluster.startBroker(1)
      continue
    }
    if (fate === 'dies') {
      link.cut()
      death.reject(new Error('socket hang up'))
    }
    await clock.settle(member.client.close())
    link = cluster.link()
    death = deferred()
    member = processOf('a', { kafka: link })
    await served(member, {}, Patient)
  }
  expect([await clock.settle(call), runs]).toEqual([outcome, wantedRuns])
})

test('a call loses three owners whose connections only fall silent, and whose successors have their address', async () => {
  const [Patient, { carry }] = [defineAccount({ timeoutMs: 200_000, idMs: 600_000 }), network]
  const options = { address: 'http://pod-0:8080', secret: 'a secret that all pods of this test share' }
  let [runs, link, deaths] = [0, cluster.link(), 0]
  await served(processOf('a', { kafka: link }), options, Patient)
  network.carry = async (request, respond) => {
    const before = deaths
    const response = await carry(request, respond)
    return deaths === before ? response : new Promise(() => {})
  }
  const carol = Patient.connect({ client: processOf('caller').client, secret: options.secret }).get('carol')
  const call = ending(carol.run(script(() => (++runs < 4 ? new Promise(() => {}) : 'done'))))
  while (deaths < 3) {
    await until(() => runs > deaths, 60_000)
    link.cut()
    deaths += 1
    link = cluster.link()
    await served(processOf('a', { kafka: link }), options, Patient)
  }
  expect([await clock.settle(call), runs]).toEqual(['COMMIT_UNKNOWN', 3])
})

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
