/** The first calls of a new process on topics that are a week old. No speed is judged: the benchmark's `age` has the times. */
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { CoordinationClient } from '../../src/index.js'
import { describeWithBrokers } from '../brokers/suites.js'
import { segmentsIn } from '../reading/segments.js'
import { type FrameProxy, startFrameProxy } from '../support/frame-proxy.js'
import { type AgingBroker, changeSettings, settingsOfDurableRelease, startAgingBroker } from './aged-topics.js'
import {
  agedCount,
  busyMember,
  type Caller,
  firstMessage,
  foundService,
  note,
  type Service,
  starts,
  topicsOf,
  trafficOf,
} from './starts.js'

const current: Service = { topic: 'current', statePartitions: 16, releasesEvery: 10 }
const older: Service = { topic: 'older', statePartitions: 1 }
const [currentRate, olderRate] = [10, 2]

/** A Fetch is answered from one segment. With small ones a read takes many round trips, however much the reader asks for. */
const olderSettings = { ...settingsOfDurableRelease, 'segment.bytes': `${1024 * 1024}` }
const [fetchDelayMs, requestTimeoutMs] = [250, 1_000]
const deadlineMs = 3 * requestTimeoutMs

function rightResults(): Record<keyof typeof starts, unknown> {
  return {
    acquire: expect.toSatisfy((term: bigint) => term > 100_000n),
    describe: busyMember,
    join: true,
    lastNote: note,
    firstBatch: firstMessage,
    update: [agedCount + 1],
  }
}

/** By call, its result or its error. */
async function startAll(caller: Caller): Promise<Record<string, unknown>> {
  const outcomes = Object.entries(starts).map(async ([name, start]) => [
    name,
    await start(caller, (call) => call()).catch((error: unknown) => error),
  ])
  return Object.fromEntries(await Promise.all(outcomes))
}

describeWithBrokers('topics that are a week old', () => {
  let broker: AgingBroker
  let proxy: FrameProxy | undefined
  const callerOf = (service: Service): Caller => ({ CoordinationClient, Fleet, brokers: broker.brokers, service })

  beforeAll(async () => {
    broker = await startAgingBroker()
    await Promise.all([current, older].map((service) => foundService(callerOf(service))))
    await changeSettings(broker.brokers, Object.values(topicsOf(older)), olderSettings)
    await broker.age([...trafficOf(current, currentRate), ...trafficOf(older, olderRate)])
  })
  afterAll(async () => {
    await proxy?.close()
    await broker?.[Symbol.asyncDispose]()
  })

  test('each first call gives the right result', async () => {
    expect(await startAll(callerOf(current))).toEqual(rightResults())
  })

  test("with the settings of 0.3.0, each call succeeds although its first read outlasts the call's deadline", async () => {
    for (const { topic, partition } of trafficOf(older, olderRate)) {
      const fetches = segmentsIn(join(broker.folder, `${topic}-${partition}`)).length
      expect(fetches * fetchDelayMs, topic).toBeGreaterThan(deadlineMs)
    }
    proxy = await startFrameProxy(broker.brokers)
    proxy.rule({ api: 'Fetch', times: Number.POSITIVE_INFINITY }, { do: 'delayAnswer', ms: fetchDelayMs })
    const caller = { ...callerOf(older), brokers: proxy.bootstrap, requestTimeoutMs, loadTimeoutMs: deadlineMs }
    expect(await startAll(caller)).toEqual(rightResults())
  })
})
