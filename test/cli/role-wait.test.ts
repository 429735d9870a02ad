/** Why `run` did not get a role, and what it says while it waits: a role is called taken only if somebody holds it. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { exitCodeOf } from '../../src/cli/exit-codes.js'
import { isSilent, waitForRole } from '../../src/cli/run/role-wait.js'
import type { CoordinationClient, Leadership } from '../../src/index.js'
import { clock, cluster, newClient, useCluster } from '../support/memory.js'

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

test('a partition counts as silent a while after its last answer', async () => {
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
