/** Each routine event leaves a client stale, and the kinds of call that had no second try now have one. */
import { describe, expect, it } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { listOffset } from '../../../src/kafka/requests/at-leader.js'
import type { Cluster } from '../../../src/kafka/requests/cluster.js'
import { transactionKey } from '../../../src/kafka/requests/coordinator.js'
import { describeTransactions } from '../../../src/kafka/requests/describe-transactions.js'
import { pause } from '../../support/memory.js'
import { readings } from './reading-rows.js'
import { type RoutineEvent, routineEvents } from './routine-events.js'
import { runTrial } from './routine-harness.js'
import type { Row } from './row.js'

type Probe = (cluster: Cluster) => Promise<boolean>

const keys = [transactionKey('role')]

/** Each sends one request to the broker that the client knows, and tells whether it was served. */
const probes: Readonly<Record<string, Probe>> = {
  coordinator: async (cluster) => (await describeTransactions(cluster, ['role'], cluster.deadline(1))).has('role'),
  leader: (cluster) =>
    listOffset(cluster, { topic: 'orders', partition: 0 }, 'latest', cluster.deadline(1)).then(
      () => true,
      () => false,
    ),
}

/** Whether the probe is served right after the event, and half a request timeout later. */
async function served(probe: Probe, event?: RoutineEvent): Promise<readonly boolean[]> {
  const results: boolean[] = []
  const row: Row = {
    name: 'probe',
    covers: [],
    withinMs: 0,
    trial: () => ({
      async operation({ client, isFirst }) {
        if (!isFirst) return
        const { cluster } = internalsOf(client).services
        results.push(await probe(cluster))
        await pause(cluster.requestTimeoutMs / 2)
        // The first lookup of a new broker may go to a seed that is gone.
        results.push((await probe(cluster)) || (await probe(cluster)))
      },
      judge() {},
    }),
  }
  await runTrial({ row, setup: {}, idle: 'first', at: 0, keys, ...(event && { event }) })
  return results
}

describe.each(Object.entries(probes))('a request to the cached %s', (_, probe) => {
  it('is served without an event', async () => expect(await served(probe)).toEqual([true, true]))

  it.each(routineEvents)('fails once $name, and is served when the cluster has settled', async (event) =>
    expect(await served(probe, event)).toEqual([false, true]),
  )
})

it.each([
  ['CoordinationClient.roles', 'coordinators and leaders have moved'],
  ['CoordinationClient.watch', 'a rolling restart'],
  ['CoordinationClient.verify', 'the brokers are about to listen'],
  ['CoordinationClient.verify', 'the brokers have just started'],
  ['CoordinationClient.verify', 'a rolling restart'],
  ['Fleet.leftovers', 'a broker was removed'],
  ['Fleet.members', 'a rolling restart'],
])('%s gives its usual result after this event: %s', async (operation, eventName) => {
  const row = readings.find(({ name }) => name === operation)
  const event = routineEvents.find(({ name }) => name === eventName)
  if (row === undefined || event === undefined) throw new Error('There is no such row or event')
  const stale = ['role', 'own', 'ledgers/owner'].map(transactionKey)
  // The row's judge compares the result.
  const { setbacks } = await runTrial({ row, setup: {}, idle: 'first', event, at: 0, keys: stale })
  expect(setbacks).toBeGreaterThan(0)
})
