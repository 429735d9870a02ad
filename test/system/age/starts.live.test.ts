/** The first calls of a new process on topics that are a week old. No speed is judged: the benchmark's `age` has the times. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { tell } from '../../support/form.js'
import { type FrameProxy, startFrameProxy } from '../../support/frame-proxy.js'
import { describeWithBrokers } from '../../support/kafka-suites.js'
import { type AgingBroker, changeSettings, oldTopicSettings, startAgingBroker } from './aged-topics.js'
import {
  agedCount,
  busyMember,
  type Caller,
  firstMessage,
  foundService,
  note,
  type Service,
  starts,
  type Timer,
  topicsOf,
  trafficOf,
} from './starts.js'

const current: Service = { topic: 'current', statePartitions: 16, releasesEvery: 10 }
const older: Service = { topic: 'older', statePartitions: 1 }
const [fetchDelayMs, requestTimeoutMs] = [250, 1_000]
const deadlineMs = 3 * requestTimeoutMs

/** Just enough for 14 Fetches or more on the slow link. Those of the state topic are eight times as large. */
const olderTraffic = trafficOf(older, 0.45).map((one) =>
  one.topic === topicsOf(older).state ? { ...one, markersPerSecond: 3 } : one,
)

const rightResults: Record<keyof typeof starts, unknown> = {
  acquire: expect.toSatisfy((term: bigint) => term > 50_000n),
  describe: busyMember,
  join: true,
  lastNote: note,
  firstBatch: firstMessage,
  update: [agedCount + 1],
}

/** By call, its result or its error. */
async function startAll(caller: Caller, timerOf: (name: string) => Timer): Promise<Record<string, unknown>> {
  const outcomes = Object.entries(starts).map(async ([name, start]) => [
    name,
    await start(caller, timerOf(name)).catch((error: unknown) => error),
  ])
  return Object.fromEntries(await Promise.all(outcomes))
}

describeWithBrokers('topics that are a week old', () => {
  let broker: AgingBroker
  let proxy: FrameProxy | undefined
  const callerOf = (service: Service): Caller => ({ CoordinationClient, Fleet, brokers: broker.brokers, service })

  beforeAll(async () => {
    broker = await startAgingBroker()
    // Both use one role, and so one transactional id.
    for (const service of [current, older]) await foundService(callerOf(service))
    await changeSettings(broker.brokers, Object.values(topicsOf(older)), oldTopicSettings)
    await broker.age([...trafficOf(current, 10), ...olderTraffic])
  })
  afterAll(async () => {
    await proxy?.close()
    await broker?.[Symbol.asyncDispose]()
  })

  test('each first call gives the right result', async () => {
    expect(await startAll(callerOf(current), () => (call) => call())).toEqual(rightResults)
  })

  test("with the settings of an old topic, each call succeeds although its first read outlasts the call's deadline", async () => {
    proxy = await startFrameProxy(broker.brokers)
    proxy.rule({ api: 'Fetch', times: Number.POSITIVE_INFINITY }, { do: 'delayAnswer', ms: fetchDelayMs })
    const caller = { ...callerOf(older), brokers: proxy.bootstrap, requestTimeoutMs, loadTimeoutMs: deadlineMs }
    const tookMs = new Map<string, number>()
    const timerOf =
      (name: string): Timer =>
      (call) => {
        const calledAt = performance.now()
        return call().finally(() => tookMs.set(name, Math.round(performance.now() - calledAt)))
      }
    expect(await startAll(caller, timerOf)).toEqual(rightResults)
    tell(`On the slow link, in ms: ${JSON.stringify(Object.fromEntries(tookMs))}`)
    // The delays alone cause this, so a slow machine cannot fail it.
    expect(
      [...tookMs].filter(([, ms]) => ms <= deadlineMs),
      'calls that need older topics',
    ).toEqual([])
  })
})
