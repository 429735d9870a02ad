/** Failures of elections over half-open connections, slow coordinators, and brokers that hand their partitions over. */
import { beforeEach, expect, test } from 'vitest'
import { clock, cluster, durationOf } from '../../support/memory.js'
import { startProcess, useProcesses } from '../../support/memory-processes.js'
import { commands, sendCommand } from './commands.js'

const role = 'controller'

useProcesses({ brokers: 3 })
beforeEach(() => {
  cluster.createTopic('commands')
})

test('a leader whose connections are half open knows when its lease ends, though no request fails', async () => {
  const leader = startProcess('leader', { requestTimeoutMs: 600_000 })
  const standby = startProcess('standby')
  const leadership = await clock.settle(leader.client.acquire(role))
  const next = standby.client.acquire(role)
  await clock.advance(25_000)
  leader.link.silence()
  const confirmedMsAgo = leader.client.health().roles[0]?.confirmedMsAgo ?? Number.NaN
  for (let sinceMs = confirmedMsAgo; sinceMs < 30_000; sinceMs += 100) {
    const [health] = leader.client.health().roles
    expect(health).toMatchObject({ activity: 'leading', isHealthy: sinceMs < 15_000 })
    expect(leadership.remainingMs()).toBeLessThanOrEqual(30_000 - sinceMs)
    await clock.advance(100)
  }
  expect(leadership.remainingMs()).toBe(0)
  expect(leadership.signal.reason).toMatchObject({ code: 'LEASE_EXPIRED' })

  const successor = await clock.settle(next)
  leader.link.heal()
  await clock.advance(60_000)
  expect(leadership.remainingMs()).toBe(0)
  expect(successor.signal.aborted).toBe(false)
})

test('a lone member is fenced by nobody when the response to its own epoch bump is lost', async () => {
  const { client } = startProcess('lone')
  cluster.rule({ api: 'InitProducerId', times: 3 }, { do: 'answer', errorCode: 51 })
  const lost = cluster.rule({ api: 'InitProducerId' }, { do: 'cutAnswer' })
  const leadership = await clock.settle(client.acquire(role))
  expect(lost.treated).toHaveLength(1)
  await sendCommand(leadership, 'one')
  await clock.advance(60_000)
  expect(leadership.signal.aborted).toBe(false)
})

test('a coordinator that loads for 20 s is asked with patience, and a wait that is shorter names it', async () => {
  const asked = { api: 'DescribeTransactions', times: 10_000 } as const
  const loading = cluster.rule(asked, { do: 'answer', errorCode: 14 })
  const patient = startProcess('patient').client.acquire(role)
  const attempt = startProcess('impatient').client.tryAcquire('other')
  attempt.catch(() => {})
  await clock.advance(20_000)
  loading.remove()
  await expect(clock.settle(attempt)).rejects.toMatchObject({
    code: 'TRANSPORT',
    message: expect.stringMatching(/COORDINATOR_LOAD_IN_PROGRESS/),
  })
  expect(await durationOf(patient)).toBeLessThan(5_000)
  expect(loading.treated.length).toBeLessThan(60)
})

test('a term goes on where its coordinator and the leaders of its partitions move', async () => {
  const leadership = await clock.settle(startProcess('leader').client.acquire(role))
  for (const value of ['1', '2', '3', '4', '5', '6']) {
    const to = (Number(value) % 3) + 1
    cluster.moveCoordinator(role, to)
    for (let partition = 0; partition < 16; partition += 1) cluster.moveLeader('__coordination_state', partition, to)
    await sendCommand(leadership, value)
    await clock.advance(15_000)
  }
  expect(leadership.signal.aborted).toBe(false)
  expect(commands()).toEqual(['1', '2', '3', '4', '5', '6'])
})
