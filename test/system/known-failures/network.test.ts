/** Failures of elections over half-open connections, slow coordinators, and brokers that hand their partitions over. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { Stage } from './stage.js'

const role = 'controller'
let stage: Stage

beforeEach(() => {
  stage = new Stage({ brokers: 3 })
  stage.cluster.createTopic('commands')
})
afterEach(async () => await stage.close())

test('a leader whose connections are half open knows when its lease ends, though no request fails', async () => {
  const leader = stage.member('leader', { requestTimeoutMs: 600_000 })
  const standby = stage.member('standby')
  const leadership = await stage.settle(leader.client.acquire(role))
  const next = standby.client.acquire(role)
  await stage.clock.advance(25_000)
  leader.link.silence()
  const confirmedMsAgo = leader.client.health().roles[0]?.confirmedMsAgo ?? Number.NaN
  for (let sinceMs = confirmedMsAgo; sinceMs < 30_000; sinceMs += 100) {
    const [health] = leader.client.health().roles
    expect(health).toMatchObject({ activity: 'leading', isHealthy: sinceMs < 15_000 })
    expect(leadership.remainingMs()).toBeLessThanOrEqual(30_000 - sinceMs)
    await stage.clock.advance(100)
  }
  expect(leadership.remainingMs()).toBe(0)
  expect(leadership.signal.reason).toMatchObject({ code: 'LEASE_EXPIRED' })

  const successor = await stage.settle(next)
  leader.link.heal()
  await stage.clock.advance(60_000)
  expect(leadership.remainingMs()).toBe(0)
  expect(successor.signal.aborted).toBe(false)
})

test('a lone member is fenced by nobody when the answer to its own mint is lost', async () => {
  const { client } = stage.member('lone')
  const { cluster } = stage
  cluster.rule({ api: 'InitProducerId', times: 3 }, { do: 'answer', errorCode: 51 })
  const lost = cluster.rule({ api: 'InitProducerId' }, { do: 'cutAnswer' })
  const leadership = await stage.settle(client.acquire(role))
  expect(lost.treated).toHaveLength(1)
  await stage.send(leadership, 'one')
  await stage.clock.advance(60_000)
  expect(leadership.signal.aborted).toBe(false)
})

test('a coordinator that loads for 20 s is asked with patience, and a wait that is shorter names it', async () => {
  const { cluster, clock } = stage
  const asked = { api: 'DescribeTransactions', times: 10_000 } as const
  const loading = cluster.rule(asked, { do: 'answer', errorCode: 14 })
  const patient = stage.member('patient').client.acquire(role)
  const attempt = stage.member('impatient').client.tryAcquire('other')
  attempt.catch(() => {})
  await clock.advance(20_000)
  loading.remove()
  await expect(stage.settle(attempt)).rejects.toMatchObject({
    code: 'TRANSPORT',
    message: expect.stringMatching(/COORDINATOR_LOAD_IN_PROGRESS/),
  })
  expect(await stage.msOf(patient)).toBeLessThan(5_000)
  expect(loading.treated.length).toBeLessThan(60)
})

test('a term goes on where its coordinator and the leaders of its partitions move', async () => {
  const { cluster, clock } = stage
  const leadership = await stage.settle(stage.member('leader').client.acquire(role))
  for (const value of ['1', '2', '3', '4', '5', '6']) {
    const to = (Number(value) % 3) + 1
    cluster.moveCoordinator(role, to)
    for (let partition = 0; partition < 16; partition += 1) cluster.moveLeader('__coordination_state', partition, to)
    await stage.send(leadership, value)
    await clock.advance(15_000)
  }
  expect(leadership.signal.aborted).toBe(false)
  expect(stage.written()).toEqual(['1', '2', '3', '4', '5', '6'])
})
