/** What a user has begun and then abandoned must leave no timer once the client is closed, so that the process ends. */
import { beforeEach, expect, test } from 'vitest'
import { closableRuntime } from '../../src/base/closable-runtime.js'
import type { Runtime } from '../../src/base/runtime.js'
import { Fleet } from '../../src/fleet/index.js'
import type { CoordinationClient } from '../../src/index.js'
import { createTopics, group, numbers, write } from '../support/input-topic.js'
import { clock, cluster, newClient, useCluster, watchedClient, withOrders } from '../support/memory.js'
import { mistakesIn } from '../support/mistakes.js'

useCluster(withOrders)
beforeEach(() => {
  createTopics(2)
  for (const partition of [0, 1]) write(partition, numbers(300))
})

/** The clock for one client. `timers` has the stack of each timer that is still set. */
function countingClock(): { readonly runtime: Runtime; readonly timers: ReadonlySet<Error> } {
  const timers = new Set<Error>()
  const setTimer: Runtime['setTimer'] = (ms, callback) => {
    const origin = new Error(`a timer of ${ms} ms`)
    timers.add(origin)
    const timer = clock.setTimer(ms, () => {
      timers.delete(origin)
      callback()
    })
    return {
      cancel() {
        timers.delete(origin)
        timer.cancel()
      },
    }
  }
  return { runtime: { ...closableRuntime(clock, new AbortController().signal), setTimer }, timers }
}

const first = (items: AsyncIterable<unknown>): Promise<unknown> => items[Symbol.asyncIterator]().next()
const never = new Promise<never>(() => undefined)
const durable = { placement: 'here', durable: { initial: () => ({ count: 0 }), partitions: 2 } } as const

const abandoned: Record<string, (client: CoordinationClient) => Promise<unknown>> = {
  'a batch of a group': async (client) => first((await client.acquire('a')).read('in', group)),
  'a batch across partitions': async (client) =>
    first((await client.acquire('a')).read('in', { ...group, acrossPartitions: true })),
  'a batch of a term that has ended': async (client) => {
    const leadership = await client.acquire('a')
    await first(leadership.read('in', group))
    await leadership.resign()
  },
  'a batch of a shard': (client) =>
    new Fleet({ client, name: 'f' }).lead('set', 2, async (shard) => {
      await first(shard.read('in', group))
      await new Promise((resolve) => shard.signal.addEventListener('abort', resolve))
    }),
  'a batch in a work that hangs': (client) =>
    client.lead('a', (leadership) => first(leadership.read('in', group)).then(() => never)),
  'a batch without a group': (client) => first(client.read('in', { from: 'earliest' })),
  'a read that waits': (client) => first(client.read('in', { from: 'latest' })),
  'a read that was never iterated': async (client) => void client.read('in', { from: 'latest' }),
  'a read of a missing topic': (client) => first(client.read('missing', { from: 'earliest' })),
  'a table': (client) => client.table('in'),
  'a watch of a role': (client) => first(client.watch('held')),
  'a watch of all roles': (client) => first(client.watch()),
  'a watch with notes': (client) => first(client.watch('held', { notes: true })),
  'a history': (client) => client.history('held'),
  'a describe that waits': (client) => client.describe('held', { waitMs: 60_000 }),
  'a watch of a missing fleet': (client) => first(new Fleet({ client, name: 'missing' }).watch()),
  'a watch of a fleet': (client) => first(new Fleet({ client, name: 'other', ...durable }).watch()),
  'a list of stored entities': (client) => first(new Fleet({ client, name: 'other', ...durable }).stored()),
}

test.each(Object.entries(abandoned))('%s leaves no timer after close', async (_, begin) => {
  const other = newClient()
  await clock.settle(other.acquire('held'))
  const fleet = new Fleet({ client: other, name: 'other', ...durable })
  await clock.settle(fleet.join())
  await clock.settle(fleet.open('entity').then((entity) => entity.update((state) => (state.count += 1))))
  for (const isCutOff of [false, true]) {
    for (const afterMs of [0, 3, 3_000]) {
      const { runtime, timers } = countingClock()
      const kafka = cluster.link()
      const { client, warnings } = watchedClient({ runtime, kafka, leaseMs: 10_000 })
      begin(client).catch(() => undefined)
      await clock.advance(afterMs)
      if (isCutOff) kafka.cut()
      await clock.settle(client.close({ timeoutMs: 1_000 }))
      await clock.advance(100)
      expect(
        [...timers].map(({ stack }) => stack),
        `after ${afterMs} ms, cut off: ${isCutOff}`,
      ).toEqual([])
      await clock.advance(11_000)
      expect(mistakesIn(warnings.join('\n'))).toEqual([])
    }
  }
})
