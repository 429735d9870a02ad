/** Measures the time and the CPU that a new process needs to index a stored fleet. */
import { Pod } from '../durable/pod.js'
import { probesOf, type Stored, storedShape } from '../durable/stored.js'
import type { Measure } from '../measure.js'
import { byPartition } from './fleets.js'
import { rowsOf } from './trials.js'

/** From the `join` of a sole member until an entity of each partition has responded. */
export async function indexAll(stored: Stored, megabits?: number): Promise<Record<'ms' | 'cpuMs', number>> {
  await using pod = new Pod(stored.stage)
  if (megabits !== undefined) await pod.ask('limit', megabits)
  const before = { cpuMs: await pod.ask('cpuMs'), at: performance.now() }
  await pod.ask('join')
  await pod.ask('read', probesOf(stored))
  const costs = { ms: performance.now() - before.at, cpuMs: (await pod.ask('cpuMs')) - before.cpuMs }
  const { keys } = await pod.ask('count')
  if (keys < stored.accounts) throw new Error(`It indexed ${keys} keys of ${stored.accounts}`)
  await pod.ask('close')
  return costs
}

async function indexing(stored: Stored): Promise<Record<'cpuMs', readonly number[]>> {
  return { cpuMs: [(await indexAll(stored)).cpuMs] }
}

export const idleIndex: Measure = {
  name: 'idle-index',
  title: `CPU time of a new member to join and to index ${storedShape}`,
  unit: 'ms',
  better: 'lower',
  rounds: 3,
  subjects: rowsOf(indexing, 'cpuMs', [byPartition]),
}
