/** Brokers that no longer respond: those that the cluster still lists, and those that it has removed. */
import { describe, expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { RemovedBrokers } from '../../../src/kafka/requests/removed-brokers.js'
import { SilentBrokers } from '../../../src/kafka/requests/silent-brokers.js'
import { unreachable } from '../../support/scripted-connection.js'
import { metadataOf, node, otherNode, watched, world } from './support.js'

test.each([
  ['refuses connections', unreachable],
  ['takes over a second', 'silent'],
] as const)('a listed broker that %s is silent until it responds again', async (_, step) => {
  const cluster = world()
  const { connection, runtime } = cluster
  const brokers = new SilentBrokers({ ...cluster, deadline: () => cluster.deadline(3) })
  const versions = { errorCode: 0, apis: [], features: new Map<string, number>() }
  const watchForTwoSeconds = async () => {
    const startedAt = runtime.monotonicNow()
    for (let count = 0; count < 4; count++) {
      brokers.since(startedAt)
      await runtime.advance(count === 3 ? 499 : 500)
    }
    const silent = brokers.since(startedAt)
    await runtime.advance(2_000)
    return silent
  }
  connection.next('ApiVersions', versions, step).always('ApiVersions', versions)
  expect(await watchForTwoSeconds()).toEqual(otherNode)
  expect(await watchForTwoSeconds()).toBeUndefined()
  expect(connection.of('Metadata')).toHaveLength(4)
})

describe('while a step is held up', () => {
  function watching() {
    const cluster = world()
    const { connection, runtime } = cluster
    const removed: unknown[] = []
    const brokers = new RemovedBrokers({
      runtime,
      cluster: () => cluster,
      removed: (one) => {
        removed.push(one)
      },
    })
    brokers.trackRequest(node, 'work')
    brokers.trackRequest({ ...otherNode, port: 1 }, 'work')
    brokers.trackRequest(otherNode, 'mint')
    return {
      connection,
      runtime,
      brokers,
      removed,
      hold: (ms: number, since?: number) => watched(brokers.during(sleep(runtime, ms), since)),
    }
  }

  test('brokers are asked every 250 ms from its second second on, and once more when the last step ends', async () => {
    const { connection, runtime, hold } = watching()
    const startedAt = runtime.monotonicNow()
    connection.always('Metadata', (seen) => (seen.node === otherNode ? 'silent' : metadataOf([])))
    await runtime.advance(400)
    hold(700, startedAt)
    hold(1_200)
    await runtime.advance(5_000)
    const times = (asked: unknown) =>
      connection.seen.filter((seen) => seen.node === asked).map(({ at }) => at - startedAt)
    expect([node, otherNode, 'seed'].map(times)).toEqual([[1_000, 1_250, 1_500, 1_600], [1_000], [1_000]])
    expect(runtime.pendingTimers).toBe(0)
  })

  test('an unlisted broker is given up on all its channels, once it has been quiet for two checks', async () => {
    const { connection, runtime, brokers, removed, hold } = watching()
    connection.always('Metadata', (seen) => ({ ...metadataOf([]), ...(seen.node === node && { brokers: [node] }) }))
    hold(3_000)
    await runtime.advance(1_100)
    brokers.trackResponse(otherNode)
    await runtime.advance(300)
    expect([removed, brokers.responding]).toEqual([[], node])
    await runtime.advance(100)
    expect(removed).toEqual([otherNode])
    await runtime.advance(2_500)
    expect(connection.resets).toEqual([
      { node: 2, channel: 'work' },
      { node: 2, channel: 'mint' },
    ])
    expect(brokers.responding).toBeUndefined()
  })

  test.each([node, otherNode])('the broker $id is preferred if it lists fewer brokers', async (current) => {
    const { connection, runtime, brokers, hold } = watching()
    connection.always('Metadata', (seen) => ({
      ...metadataOf([]),
      ...(seen.node === current && { brokers: [current] }),
    }))
    hold(3_000)
    await runtime.advance(1_100)
    expect(brokers.responding).toEqual(current)
  })

  test.each([
    ['fail', unreachable],
    ['list no broker', { ...metadataOf([]), brokers: [] }],
  ])('no broker is given up if the checks %s', async (_, step) => {
    const { connection, runtime, removed, hold } = watching()
    connection.always('Metadata', step)
    hold(2_000)
    await runtime.advance(2_000)
    expect(removed).toEqual([])
  })
})
