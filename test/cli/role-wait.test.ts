/** Why `run` did not get a role, and what it says while it waits: a role is called taken only if somebody holds it. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { exitCodeOf } from '../../src/cli/exit-codes.js'
import { isSilent, waitForRole, whenFree } from '../../src/cli/run/role-wait.js'
import { encodeKey } from '../../src/format/key.js'
import { type CoordinationClient, type Leadership, parseRole, rolePartition } from '../../src/index.js'
import { termOf } from '../../src/roles/term/leadership.js'
import { clock, cluster, failure, newClient, useCluster } from '../support/memory.js'

const role = 'orders'
const leaseMs = 30_000
const coordinatorNotAvailable = 15

let clients: CoordinationClient[]
let told: string[]

useCluster()
beforeEach(() => {
  clients = []
  told = []
})
afterEach(async () => await clock.settle(Promise.all(clients.map((client) => client.close()))))

function clientOf(memberId: string): CoordinationClient {
  const client = newClient({ memberId })
  clients.push(client)
  return client
}

function wait(waitMs: number | undefined, signal = new AbortController().signal): Promise<Leadership> {
  return waitForRole(clock, clientOf('waiting'), {
    role,
    waitMs,
    leaseMs,
    signal,
    printMessage: (sentence) => told.push(sentence),
  })
}

/** The exit code and the message of a wait that ends without the role. */
async function refused(waiting: Promise<Leadership>): Promise<readonly [code: number, message: string]> {
  const error: Error = await clock.settle(
    waiting.then(
      () => Promise.reject(new Error('the role was won')),
      (reason) => reason,
    ),
  )
  return [exitCodeOf(error), error.message]
}

function loseCoordinators(): () => void {
  const rules = (['FindCoordinator', 'InitProducerId', 'DescribeTransactions'] as const).map((api) =>
    cluster.rule({ api, times: Number.POSITIVE_INFINITY }, { do: 'answer', errorCode: coordinatorNotAvailable }),
  )
  return () => {
    for (const rule of rules) rule.remove()
  }
}

test.each([
  [0, 'The role "orders" is not free: pod-1 holds it; try again later, or raise --wait-ms'],
  [12_000, 'The role "orders" was not free in time: pod-1 holds it; try again later, or raise --wait-ms'],
])('a role that another member holds is not free: --wait-ms %i ends with 4', async (waitMs, message) => {
  await clock.settle(clientOf('pod-1').acquire(role))
  expect(await refused(wait(waitMs))).toEqual([4, message])
  expect(told).toEqual([])
})

test.each([0, 3_000, 60_000])(
  'a role that nobody can take is not called taken: --wait-ms %i ends with 6',
  async (waitMs) => {
    await clock.settle(clientOf('other').prepareTopic())
    loseCoordinators()
    const [code, message] = await refused(wait(waitMs))
    expect(code, message).toBe(6)
  },
)

test('a cluster that lets nobody lead is told of within seconds, once, and so is its return', async () => {
  await clock.settle(clientOf('other').prepareTopic())
  const restore = loseCoordinators()
  const waiting = wait(undefined)
  await clock.advance(10_000)
  expect(told).toEqual([
    expect.stringMatching(/^Still waiting for the role "orders": .+COORDINATOR_NOT_AVAILABLE.+ mandate doctor/),
  ])
  await clock.advance(60_000)
  expect(told).toHaveLength(1)
  restore()
  expect((await clock.settle(waiting)).role).toBe(role)
})

test('an outage of the partition is told of while another member holds the role', async () => {
  await clock.settle(clientOf('pod-1').acquire(role))
  const stop = new AbortController()
  const waiting = wait(undefined, stop.signal)
  await clock.advance(60_000)
  expect(told).toEqual([])
  cluster.pauseBroker(1)
  await clock.advance(25_000)
  expect(told).toHaveLength(1)
  cluster.resumeBroker(1)
  await clock.advance(60_000)
  expect(told).toEqual([expect.anything(), 'The cluster is reachable again. Still waiting for the role "orders"'])
  stop.abort(new Error('enough'))
  await expect(clock.settle(waiting)).rejects.toThrow('enough')
})

test('a free role is taken also behind a member that died while it waited', async () => {
  const holder = await clock.settle(clientOf('pod-1').acquire(role))
  const link = cluster.link()
  const dead = newClient({ kafka: link, memberId: 'dead' })
  dead.acquire(role).catch(() => undefined)
  await clock.advance(1_000)
  link.cut()
  await clock.settle(holder.resign())
  expect((await clock.settle(wait(0))).role).toBe(role)
  await clock.settle(dead.close())
})

test('a partition counts as silent a while after its last response', async () => {
  await clock.settle(clientOf('pod-1').acquire(role))
  const client = clientOf('waiting')
  const waiting = client.acquire(role)
  await clock.advance(60_000)
  expect(isSilent(client, role)).toBe(false)
  cluster.pauseBroker(1)
  await clock.advance(12_000)
  expect(isSilent(client, role)).toBe(true)
  cluster.resumeBroker(1)
  waiting.catch(() => undefined)
})

test('another role of the client does not make this one silent', async () => {
  const client = clientOf('waiting')
  await clock.settle(clientOf('pod-1').acquire('other'))
  client.acquire('other').catch(() => undefined)
  await clock.advance(1_000)
  cluster.pauseBroker(1)
  await clock.advance(12_000)
  expect([isSilent(client, 'other'), isSilent(client, role)]).toEqual([true, false])
  cluster.resumeBroker(1)
})

test('a role that is free whenever one looks is tried four times a second for a lease, and ends with 6', async () => {
  const client = clientOf('waiting')
  await clock.settle(client.prepareTopic())
  const { signal } = new AbortController()
  const asked = { role, waitMs: 0, leaseMs: 1_000, remedy: 'stop the others', signal, printMessage: () => undefined }
  let tries = 0
  expect(await refused(whenFree<Leadership>(clock, client, asked, async () => void tries++))).toEqual([
    6,
    expect.stringMatching(/^Nobody holds the role "orders".*waiting for its turn; stop the others$/),
  ])
  expect(tries).toBe(5)
})

test.each([0, 60_000])('a signal ends --wait-ms %i at once, with its reason', async (waitMs) => {
  await clock.settle(clientOf('other').prepareTopic())
  loseCoordinators()
  const stop = new AbortController()
  const at = clock.monotonicNow() + 1_000
  clock.setTimer(1_000, () => stop.abort('TERM'))
  expect([await failure(wait(waitMs, stop.signal)), clock.monotonicNow()]).toEqual(['TERM', at])
})

test.each([0, 60_000])('once --wait-ms %i has won the role, an outage is not told of as a wait', async (waitMs) => {
  await clock.settle(wait(waitMs))
  cluster.pauseBroker(1)
  await clock.advance(15_000)
  cluster.resumeBroker(1)
  expect(told).toEqual([])
})

test('a missing permission ends the wait with 7', async () => {
  const transactionalIdAuthorizationFailed = 53
  cluster.rule({ api: 'InitProducerId', times: 1_000 }, { do: 'answer', errorCode: transactionalIdAuthorizationFailed })
  expect((await refused(wait(60_000)))[0]).toBe(7)
})

test('a free role whose attempts fail is told of with their error', async () => {
  cluster.rule({ api: 'InitProducerId', times: 100_000 }, { do: 'answer', errorCode: coordinatorNotAvailable })
  const stop = new AbortController()
  const waiting = wait(undefined, stop.signal)
  await clock.advance(75_000)
  expect(told).toEqual([expect.stringContaining('COORDINATOR_NOT_AVAILABLE')])
  stop.abort()
  await failure(waiting)
})

test('a role whose lease cannot be read is not called free', async () => {
  const { producer } = termOf(await clock.settle(clientOf('pod-1').acquire(role)))
  const key = encodeKey({ kind: 'lease', role: parseRole(role) })
  const records = [{ key, value: Buffer.of(0xff), headers: [], timestamp: 0n }]
  const target = { topic: '__coordination_state', partition: rolePartition(parseRole(role), 16), records }
  await clock.settle(producer.runTransaction((transaction, deadline) => transaction.send([target], deadline)))
  expect(await refused(wait(500))).toEqual([4, expect.stringContaining('a member whose lease cannot be read holds it')])
})
