/** A run that holds up later runs is reported while it lasts. */
import { Registry } from 'prom-client'
import { beforeEach, expect, test } from 'vitest'
import { longestTimeoutMs, type Runtime } from '../../src/base/runtime.js'
import { collectMetrics } from '../../src/metrics/index.js'
import { clock, failure, pause, until, useCluster, watchedClient } from '../support/memory.js'

const [second, minute, hour] = [1_000, 60_000, 3_600_000]
const never = (): Promise<void> => new Promise(() => {})

useCluster()
beforeEach(() => clock.stepWall(Date.parse('2027-03-31T23:59:50Z') - clock.wallNow()))

function member(leaseMs = 15 * minute, runtime: Runtime = clock) {
  const { client, warnings } = watchedClient({ leaseMs, runtime })
  const registry = new Registry()
  collectMetrics({ client, registry })
  const gauge = async () => /^mandate_run_overdue\{role="job"\} (\d)$/m.exec(await registry.metrics())?.[1]
  return { client, warnings, gauge }
}

/** Call it when the run has just begun. */
async function expectOverdueAfter({ client, warnings, gauge }: ReturnType<typeof member>, ms: number): Promise<void> {
  await clock.advance(ms - 500)
  expect([warnings, await gauge()]).toEqual([[], '0'])
  await clock.advance(1_000)
  expect(warnings).toEqual([expect.stringContaining(`A run of 'job' has not ended after ${ms / second} s`)])
  await clock.advance(Math.min(7 * ms, 15 * minute))
  expect([warnings.length, await gauge(), client.health().isHealthy]).toEqual([1, '1', true])
}

test.each([
  ['* * * * * *', 3, 10 * second],
  ['*/5 * * * * *', 1, 50 * second],
  ['*/20 * * * * *', 1, minute],
  ['0,1 0 * * * *', 1, minute],
  ['*/5 * * * *', 2, 5 * minute],
])("with '%s', run %i is overdue after %i ms", async (cron, hanging, ms) => {
  const leader = member()
  let runs = 0
  void leader.client.schedule('job', cron, async () => (++runs === hanging ? never() : undefined))
  await until(() => runs === hanging, hour)
  await expectOverdueAfter(leader, ms)
})

test('a catch-up run counts from its own start, and the metric ends with the run before', async () => {
  const leader = member()
  let runs = 0
  void leader.client.schedule('job', '* * * * * *', () => (++runs === 1 ? pause(30 * second) : never()))
  await until(() => runs === 2, hour)
  expect(leader.warnings.splice(0)).toHaveLength(1)
  await expectOverdueAfter(leader, 10 * second)
})

test.each([
  [second, 10 * second],
  [30 * second, minute],
  [10 * minute, 10 * minute],
])('a run of runOncePer(%i) is overdue after %i ms, and still gives its error', async (periodMs, ms) => {
  const leader = member()
  const leadership = await clock.settle(leader.client.acquire('job'))
  let fail: ((error: Error) => void) | undefined
  const running = leader.client.runOncePer(leadership, periodMs, () => new Promise((_, reject) => (fail = reject)))
  await until(() => fail !== undefined)
  await expectOverdueAfter(leader, ms)
  fail?.(new Error('late'))
  expect([await failure(running), await leader.gauge()]).toEqual([new Error('late'), '0'])
})

test('a long run that ends before the next due time gives no warning', async () => {
  const { client, warnings } = member()
  void client.schedule('job', '*/5 * * * *', () => pause(4 * minute))
  await clock.advance(12 * minute)
  expect(warnings).toEqual([])
})

test.each(['returns', 'hangs'])('a run that %s leaves no timer behind a closed client', async (how) => {
  const pending = new Set<object>()
  const runtime: Runtime = {
    monotonicNow: () => clock.monotonicNow(),
    wallNow: () => clock.wallNow(),
    randomBytes: (length) => clock.randomBytes(length),
    random: () => clock.random(),
    processName: () => clock.processName(),
    setTimer(ms, callback) {
      const timer = clock.setTimer(ms, callback)
      if (ms === longestTimeoutMs) pending.add(timer)
      return {
        cancel() {
          pending.delete(timer)
          timer.cancel()
        },
      }
    },
  }
  const { client, warnings } = member(30 * second, runtime)
  void client.schedule('job', '0 0 1 * *', () => (how === 'hangs' ? never() : pause(20 * second)))
  await until(() => pending.size === 1, minute)
  await clock.advance(30 * second)
  expect([pending.size, warnings]).toEqual([how === 'hangs' ? 1 : 0, []])
  await clock.settle(client.close())
  expect(pending.size).toBe(0)
})
