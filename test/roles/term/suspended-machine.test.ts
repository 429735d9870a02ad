/**
 * A machine that sleeps with a request in flight: when it wakes, the response is there and looks new, because the monotonic clock stood still.
 * Whole clients on the cluster in memory, one of them in a process whose machine can be suspended.
 */
import { afterEach, beforeEach, expect, test } from 'vitest'
import type { CoordinationClient } from '../../../src/index.js'
import type { Passage } from '../../../src/testing/memory/channel.js'
import { MemoryConnection } from '../../../src/testing/memory/connection.js'
import { clock, cluster, newClient, useCluster } from '../../support/memory.js'
import { SimulatedProcess } from '../../support/simulated-process.js'

const role = 'controller'
const leaseMs = 9_000

let machine: SimulatedProcess
/** The machine is suspended once its process has sent a request of this API. */
let sleepsAt: Passage['api'] | undefined
let bumped: number
let sleeper: CoordinationClient
let others: CoordinationClient

useCluster()
beforeEach(() => {
  machine = new SimulatedProcess('sleeper', clock, { seed: 1, wallOffsetMs: 0 })
  sleepsAt = undefined
  bumped = 0
  const network = {
    carry(passage: Passage) {
      // The log comes a little later than all other responses, so that it does not tell of a loss first.
      if (passage.channel === 'poll') clock.setTimer(200, () => passage.arrive())
      else passage.arrive()
      if (passage.direction !== 'toBroker') return
      if (passage.api === 'InitProducerId') bumped += 1
      if (passage.api !== sleepsAt) return
      sleepsAt = undefined
      machine.suspend()
    },
    dial: (_: number, connected: () => void) => connected(),
    enter: (event: () => void) => machine.enter(event),
  }
  const kafka = { connectCluster: () => new MemoryConnection({ cluster, network, runtime: machine }) }
  sleeper = newClient({ kafka, runtime: machine, memberId: 'sleeper', leaseMs })
  others = newClient({ memberId: 'other', leaseMs })
})

afterEach(async () => {
  machine.wake()
  await clock.settle(Promise.all([sleeper.close(), others.close()]))
})

test('a leader that slept over the response to its renewal has no time left when it wakes', async () => {
  const leadership = await clock.settle(sleeper.acquire(role))
  const next = others.acquire(role)
  sleepsAt = 'EndTxn'
  const successor = await clock.settle(next)
  machine.wake()
  for (let waited = 0; waited < 1_000; waited += 1) {
    expect(leadership.remainingMs()).toBe(0)
    await clock.advance(1)
  }
  expect(leadership.signal.reason).toMatchObject({ code: 'FENCED' })
  expect(successor.remainingMs()).toBeGreaterThan(0)
})

test('a winner that slept over the response to its first lease is given no term that is over', async () => {
  sleepsAt = 'EndTxn'
  const won = sleeper.acquire(role)
  await clock.advance(2_000)
  expect(machine.isSuspended).toBe(true)
  const successor = await clock.settle(others.acquire(role))
  machine.wake()
  await clock.advance(1_000)
  expect(successor.remainingMs()).toBeGreaterThan(0)
  await clock.settle(successor.resign())
  const leadership = await clock.settle(won)
  expect(leadership.term > successor.term).toBe(true)
})

test('a challenger that slept over the response to its lookup deposes nobody', async () => {
  const holder = await clock.settle(others.acquire(role))
  const waiting = sleeper.acquire(role)
  await clock.advance(1_000)
  sleepsAt = 'DescribeTransactions'
  await clock.settle(holder.resign())
  await clock.advance(2_000)
  expect(machine.isSuspended).toBe(true)
  const successor = await clock.settle(others.acquire(role))
  machine.wake()
  await clock.advance(1_000)
  expect(bumped).toBe(0)
  expect(successor.signal.aborted).toBe(false)
  await clock.settle(successor.resign())
  await clock.settle(waiting)
})

test('a leader that slept for a moment has that much less time', async () => {
  const leadership = await clock.settle(sleeper.acquire(role))
  const before = leadership.remainingMs()
  machine.suspend()
  await clock.advance(600)
  machine.wake()
  expect(before - leadership.remainingMs()).toBeGreaterThan(599)
})
