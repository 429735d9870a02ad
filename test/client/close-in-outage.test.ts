/** A client that is closed while Kafka is down must not keep the process alive, whatever it was retrying. */
import { expect, test } from 'vitest'
import type { Runtime } from '../../src/base/runtime.js'
import { Fleet } from '../../src/fleet/index.js'
import type { CoordinationClient } from '../../src/index.js'
import { LeaseStore } from '../../src/leases/index.js'
import { silentLogger } from '../support/logger.js'
import { clock, cluster, freshCluster, newClient, record, withOrders } from '../support/memory.js'

type Call = () => Promise<unknown>

async function durableFleet(client: CoordinationClient, placement: 'load' | 'partition'): Promise<Call> {
  const durable = { initial: () => ({ count: 0 }) }
  const fleet = new Fleet({ client, name: 'counters', address: 'http://one', durable, placement })
  await fleet.join()
  const counter = await fleet.open('ann')
  await counter.update((state) => ++state.count)
  return () => Promise.allSettled([counter.update((state) => ++state.count), fleet.open('bob'), fleet.members()])
}

/** Each prepares while Kafka works, and returns the call that is made during the outage. */
const uses: Record<string, (client: CoordinationClient) => Promise<Call>> = {
  acquire: async (client) => () => client.acquire('pump'),
  describe: async (client) => () => client.describe('pump'),
  depose: async (client) => () => client.depose('pump'),
  send: (client) => client.acquire('pump').then((leadership) => () => leadership.send(record('a'))),
  resign: (client) => client.acquire('pump').then((leadership) => () => leadership.resign()),
  'a fleet by entity': (client) => durableFleet(client, 'load'),
  'a fleet by partition': (client) => durableFleet(client, 'partition'),
  'the lease store': async (client) => {
    const store = new LeaseStore({ client })
    await store.acquire('billing', 0, 'one', 30_000)
    return () => store.acquire('billing', 1, 'one', 30_000)
  },
}

/** The clock, with the place at which each of its pending timers was set. */
function recordingRuntime(pending: Set<Error>): Runtime {
  return {
    monotonicNow: () => clock.monotonicNow(),
    wallNow: () => clock.wallNow(),
    randomBytes: (length) => clock.randomBytes(length),
    random: () => clock.random(),
    processName: () => 'one',
    setTimer(delayMs, callback) {
      const place = new Error(`a timer of ${delayMs} ms`)
      pending.add(place)
      const timer = clock.setTimer(delayMs, () => {
        pending.delete(place)
        callback()
      })
      return {
        cancel() {
          pending.delete(place)
          timer.cancel()
        },
      }
    },
  }
}

test.each(Object.entries(uses))('close leaves no timer behind %s', async (_, prepare) => {
  for (const outageMs of [0, 700, 6_000, 25_000]) {
    freshCluster({ ...withOrders, brokers: 1, seed: outageMs })
    const pending = new Set<Error>()
    const client = newClient({ runtime: recordingRuntime(pending), logger: silentLogger })
    const call = await clock.settle(prepare(client))
    cluster.killBroker(1)
    const settled = Promise.allSettled([call()])
    await clock.advance(outageMs)
    await clock.settle(client.close({ timeoutMs: 1_000 }))
    await clock.advance(1)
    expect([...pending].map(({ stack }) => stack).join('\n'), `after ${outageMs} ms`).toBe('')
    await settled
  }
})
