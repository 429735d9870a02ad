/** Some of three brokers are down, and the cluster has not noticed yet: how often a client dials them, and what it says. */
import { describe, expect, test, vi } from 'vitest'
import { leasePolicy } from '../../src/election/policy.js'
import type { CoordinationClient } from '../../src/index.js'
import { RequestFailure } from '../../src/kafka/requests/connection.js'
import { RequestFailures } from '../../src/services/request-failures.js'
import { diagnosticsTo } from '../../src/telemetry/diagnostics.js'
import { warningsTo } from '../support/logger.js'
import { clock, cluster, durationOf, freshCluster, newClient, useCluster, watchedClient } from '../support/memory.js'

const role = 'pump'
const options = { topic: 'leases', partitions: 1 }

/** Broker 2 has the role's log. Broker 3 is its coordinator, and owes the marker of a renewal. */
async function owedMarker(): Promise<void> {
  let markerMs = 0
  freshCluster({ brokers: 3, timings: { markerMs: () => markerMs, sessionTimeoutMs: 600_000 } })
  const link = cluster.link()
  const leadership = await clock.settle(watchedClient({ ...options, kafka: link }).client.acquire(role))
  cluster.moveLeader(options.topic, 0, 2)
  cluster.moveCoordinator(role, 3)
  await clock.advance(1_000)
  markerMs = 600_000
  await clock.settle(leadership.renew())
  link.cut()
}

describe('a coordinator that owes a marker', () => {
  const calls: Record<string, (client: CoordinationClient) => Promise<unknown>> = {
    describe: (client) => client.describe(role),
    roles: (client) => client.roles(),
    history: (client) => client.history(role),
    tryAcquire: (client) => client.tryAcquire(role),
  }

  test.each(Object.entries(calls))('is dialled with a backoff by %s after a crash', async (_, call) => {
    await owedMarker()
    cluster.killBroker(3)
    const accepts = vi.spyOn(cluster, 'accepts')
    call(watchedClient(options).client).catch(() => undefined)
    await clock.advance(4_000)
    const dials = accepts.mock.calls.filter(([nodeId]) => nodeId === 3).length
    expect(dials).toBeGreaterThan(3)
    expect(dials).toBeLessThan(25)
  })

  test.each([
    ['DescribeTransactions', 14],
    ['DescribeTransactions', 16],
    ['FindCoordinators', 15],
  ] as const)('is asked with a backoff, for half of the timeout, while %s gets error %i', async (api, errorCode) => {
    await owedMarker()
    const refusal = cluster.rule({ api, times: 10_000 }, { do: 'answer', errorCode })
    // The call needs a lookup after it has stopped waiting for the marker.
    clock.setTimer(1_999, () => refusal.remove())
    expect(await durationOf(newClient(options).history(role, { timeoutMs: 4_000 }))).toBeCloseTo(2_000, -1)
    expect(refusal.treated.length).toBeGreaterThan(3)
    expect(refusal.treated.length).toBeLessThan(25)
  })
})

function watchedFailures(
  settings = {},
  lastSlowMs?: number,
): { readonly failures: RequestFailures; readonly warnings: readonly string[] } {
  const warnings: string[] = []
  const pace = {
    responseTimes: { responseMs: lastSlowMs ?? 0, lastSlowMs },
    settings: { policy: leasePolicy({}), requestTimeoutMs: 5_000, requestTimeoutIsFixed: false, ...settings },
  }
  return { failures: new RequestFailures(clock, diagnosticsTo(warningsTo(warnings)), pace), warnings }
}

describe('the warning about requests without a response', () => {
  useCluster()

  test.each([
    [600, {}, 'raise requestTimeoutMs to 12000'],
    [2_000, {}, 'raise leaseMs and requestTimeoutMs to 40000'],
    [2_000, { requestTimeoutMs: 60_000, requestTimeoutIsFixed: true }, 'raise only leaseMs to 40000'],
    [600, { requestTimeoutMs: 60_000, requestTimeoutIsFixed: true }, undefined],
  ])('advises to raise only what is too short, with responses of %i ms and %j', (ms, settings, advice) => {
    const { failures, warnings } = watchedFailures(settings, ms)
    failures.trackFailure('seed', new Error('timed out'))
    expect(warnings.map((text) => /raise .*/.exec(text)?.[0])).toEqual([advice])
  })

  test.each(['killBroker', 'pauseBroker'] as const)('names the broker after %s', async (fault) => {
    await owedMarker()
    cluster[fault](2)
    const { client, warnings } = watchedClient(options)
    client.describe(role).catch(() => undefined)
    await clock.advance(30_000)
    expect(warnings.filter((text) => text.includes('answered for'))).toEqual([
      expect.stringMatching(/^Kafka broker 2 \(\S+\) has not answered for \d+ s/),
    ])
  })

  test.each([
    ['2 fails, seed answers, wait, seed fails', ['Kafka broker 2 (k:2) has not']],
    ['2 fails, seed answers, wait, 3 fails', ['Kafka broker 2 (k:2) and broker 3 (k:3) have not']],
    ['2 fails, 2 answers, 3 fails, seed answers, wait, 3 fails', ['Kafka broker 3 (k:3) has not']],
    ['seed answers, 2 fails, wait, seed fails', ['No Kafka broker has']],
    ['2 fails, seed answers, 2 answers, 2 fails, wait, seed fails', ['No Kafka broker has']],
    ['seed fails, seed answers, wait, 2 fails', []],
  ])('after "%s" is %j', async (steps, subjects) => {
    const { failures, warnings } = watchedFailures()
    for (const [who, outcome] of steps.split(', ').map((step) => step.split(' '))) {
      const broker = who === 'seed' ? who : { id: Number(who), host: 'k', port: Number(who) }
      if (outcome === 'fails') failures.trackFailure(broker, new Error('refused'))
      else if (outcome === 'answers') failures.trackResponse(broker)
      else await clock.advance(5_000)
    }
    expect(warnings.map((text) => text.split(' answered for 5 s: refused')[0])).toEqual(subjects)
  })

  test.each([
    ['unreachable, wait, timeout', 'unreachable'],
    ['unreachable, timeout, wait, closed', 'unreachable'],
    ['timeout, wait, unreachable', 'unreachable'],
    ['unreachable, response, closed, wait, timeout', 'timeout'],
  ])('after the failures "%s" gives the reason %s', async (steps, reason) => {
    const { failures, warnings } = watchedFailures()
    for (const step of steps.split(', ')) {
      if (step === 'wait') await clock.advance(5_000)
      else if (step === 'response') failures.trackResponse('seed')
      else failures.trackFailure('seed', new RequestFailure(step as RequestFailure['kind'], step, { written: false }))
    }
    expect(warnings).toEqual([expect.stringContaining(`for 5 s: ${reason};`)])
  })
})
