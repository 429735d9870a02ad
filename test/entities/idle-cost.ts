/** What a member costs while its entities wait for an hour, each in a pause of the retry policy or for a timer. */
import { Registry } from 'prom-client'
import { expect } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { collectMetrics } from '../../src/metrics/index.js'
import { clock, cluster, freshCluster, newClient, withDelays } from '../support/memory.js'

export interface IdleCost {
  readonly requests: number
  readonly cpuMs: number
}

const hourMs = 3_600_000
const scrapeMs = 15_000

/** Resolves when the entities wait, with a function that lets time pass while metrics and health are read. */
export async function waitingEntities(
  kind: 'pauses' | 'timers',
  count: number,
): Promise<(ms: number) => Promise<IdleCost>> {
  freshCluster(withDelays)
  const [client, registry] = [newClient(), new Registry()]
  collectMetrics({ client, registry })
  const receive = (): never => {
    throw new Error('Status 503')
  }
  const durable = { initial: () => ({}), receive, retry: { pausesMs: [hourMs] } }
  const fleet = new Fleet({ client, name: 'hooks', placement: 'partition', idleMs: 10_000, durable })
  await clock.settle(fleet.join())
  const leader = await clock.settle(client.acquire('sender'))
  const options = { afterMs: kind === 'timers' ? hourMs : 0 }
  for (let from = 0; from < count; from += 1_000) {
    const length = Math.min(1_000, count - from)
    await clock.settle(
      leader.send(Array.from({ length }, (_, at) => fleet.message(`customer-${from + at}`, 1, options))),
    )
  }
  await clock.settle(leader.resign())
  await clock.advance(60_000)
  const metrics = await registry.metrics()
  expect(metrics).toContain(`mandate_fleet_pending_messages{fleet="hooks"} ${count}\n`)
  expect(metrics).toContain(`mandate_fleet_paused_entities{fleet="hooks"} ${kind === 'pauses' ? count : 0}\n`)

  return async (ms) => {
    let requests = 0
    const counter = cluster.rule({ when: () => ++requests < 0 }, { do: 'drop' })
    const before = process.cpuUsage()
    for (let passed = 0; passed < ms; passed += scrapeMs) {
      await clock.advance(scrapeMs)
      await registry.metrics()
      expect(fleet.health().isHealthy).toBe(true)
    }
    const { user, system } = process.cpuUsage(before)
    counter.remove()
    return { requests, cpuMs: Math.round((user + system) / 1_000) }
  }
}
