/** Measures the time that a new process needs to index a stored fleet. */
import { Pod } from '../durable/pod.js'
import { probesOf, type Stored } from '../durable/stored.js'

/** From the `join` of a sole member until an entity of each partition has responded. */
export async function indexAll(stored: Stored, megabits: number): Promise<number> {
  await using pod = new Pod(stored.stage)
  await pod.ask('limit', megabits)
  const startedAt = performance.now()
  await pod.ask('join')
  await pod.ask('read', probesOf(stored))
  const ms = performance.now() - startedAt
  const { keys } = await pod.ask('count')
  if (keys < stored.accounts) throw new Error(`It indexed ${keys} keys of ${stored.accounts}`)
  await pod.ask('close')
  return ms
}
