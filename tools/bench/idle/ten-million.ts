/** What a request and an indexed key cost one member at ten million entities, beside a million. */
import { Pod } from '../durable/pod.js'
import { probesOf, type Stored } from '../durable/stored.js'
import { many } from '../durable/updates.js'
import type { Bench, Measure } from '../measure.js'
import { bothWays, million, withoutCache } from './fleets.js'
import { rowsOf } from './trials.js'

async function countCosts(stored: Stored, bench: Bench): Promise<Record<'cpu' | 'bytes', readonly number[]>> {
  await using pod = new Pod(stored.stage)
  // By partition `join` begins to index.
  const before = await pod.ask('weigh')
  await pod.ask('join')
  await pod.ask('read', probesOf(stored))
  const { bytes, keys } = await pod.ask('weigh')
  if (keys < stored.accounts) throw new Error(`It indexed ${keys} keys of ${stored.accounts}`)
  const load = { ...many, entities: stored.accounts * (bench.shrink ?? 1), sample: 'cpu', hasDefaults: true } as const
  const cpu = await pod.ask('call', bench, load, stored.accounts, 3)
  await pod.ask('close')
  return { cpu, bytes: [(bytes - before.bytes) / keys] }
}

const fleets = [
  withoutCache,
  ...bothWays.map((fleet) => ({ ...fleet, name: `${fleet.name}, ten million`, accounts: 10 * million })),
]
const common = { better: 'lower', rounds: 1 } as const

export const tenMillionMeasures: readonly Measure[] = [
  {
    name: 'idle-cpu',
    title: "A member's CPU time for each request of 512 callers; the first row has a million entities",
    unit: 'µs',
    ...common,
    subjects: rowsOf(countCosts, 'cpu', fleets),
  },
  {
    name: 'idle-cpu-memory',
    partOf: 'idle-cpu',
    title: 'Heap and buffers in use for each indexed key, without cached values; the first row has a million entities',
    unit: 'bytes',
    ...common,
    subjects: rowsOf(countCosts, 'bytes', fleets),
  },
]
