/** The time of a request on a slow link, in round trips. It includes the work of member and broker, so it is a little too high. */
import { setTimeout as delay } from 'node:timers/promises'
import { type ProxiedRequest, startFrameProxy } from '../../../test/support/frame-proxy.js'
import { withCallers } from '../durable/callers.js'
import type { Stored } from '../durable/stored.js'
import type { Bench, Measure } from '../measure.js'
import { bankOf, soleMemberOf } from './bank.js'
import { bothWays, million } from './fleets.js'
import { rowsOf } from './trials.js'

const delayMs = 20

/** With `delayAnswer` the delays of answers on one connection would add up. On a network they overlap. */
function releaseLater({ responded: answered, release }: ProxiedRequest): true {
  void answered.then(() => delay(delayMs)).then(release, release)
  return true
}

async function countTrips(stored: Stored, bench: Bench): Promise<Record<'alone' | 'beside', readonly number[]>> {
  const proxy = await startFrameProxy(bench.brokers)
  const member = await soleMemberOf({ ...stored, stage: { ...stored.stage, brokers: proxy.bootstrap } })
  const tripsOf = async (callers: number): Promise<readonly number[]> => {
    // Without pauses all callers would share each commit, and none would wait for the commit of another.
    const load = { entities: million, callers, pauseMs: delayMs, sample: 'ms', hasDefaults: true } as const
    const warm = await withCallers(bench, load, await bankOf(member, stored))
    const rule = proxy.rule({ when: releaseLater, times: Number.POSITIVE_INFINITY }, { do: 'holdAnswer' })
    const times = await warm.round()
    rule.remove()
    await warm.close()
    return times.map((ms) => ms / delayMs)
  }
  const trips = { beside: await tripsOf(9), alone: await tripsOf(1) }
  await member.client.close()
  await proxy.close()
  return trips
}

const common = { unit: 'round trips', better: 'lower', rounds: 1 } as const

export const tripMeasures: readonly Measure[] = [
  {
    name: 'idle-trips',
    title: `The time of one caller's request to an idle entity, divided by the link's delay of ${delayMs} ms`,
    ...common,
    subjects: rowsOf(countTrips, 'alone', bothWays),
  },
  {
    name: 'idle-trips-beside',
    partOf: 'idle-trips',
    title: 'As idle-trips, beside 8 other callers',
    ...common,
    subjects: rowsOf(countTrips, 'beside', bothWays),
  },
]
