/** The steps of the world `calls` after its last fault. */
import { sleep } from '../../../../../src/base/runtime.js'
import type { FleetWorld } from '../world.js'
import { committedEffects, type Request } from './history.js'

/** A seed does not wait for ids that last longer. */
const longestIdMs = 20_000

export function settlesCalls({ calling }: FleetWorld): boolean {
  return calling.users.every(({ unsettled }) => unsettled === 0)
}

/** A timer is owed only while the state has the order that set it, because forgetting cancels it. */
export async function runsMessagesAndTimers(world: FleetWorld): Promise<boolean> {
  const effects = committedEffects(world)
  const done = new Set(effects.map(({ order }) => order.number))
  for (const { number, entity, next } of effects.map(({ order }) => order)) {
    if (next === undefined || done.has(next.order.number)) continue
    if (next.by === 'message') return false
    const read = await world.calling.someUser?.call({ kind: 'read', entity })
    if (read?.saw?.split(',').includes(String(number)) !== false) return false
  }
  return true
}

/** In that time the forgotten entities that nobody has used get their tombstones. */
export async function repeatsOldRequests(world: FleetWorld): Promise<boolean> {
  const { clock, setting, counts, calling, brokerClocks } = world
  const isAfterIds = setting.idMs <= longestIdMs
  if (isAfterIds) await sleep(clock, setting.idMs + brokerClocks.spreadMs)
  world.tell('the requests of all broken connections arrive again')
  counts.note(`wire: duplicate ${isAfterIds ? 'after' : 'within'} idMs`, calling.network.deliverDuplicates())
  await sleep(clock, 500)
  return true
}

/** Callers get no second try. */
export async function servesEveryCaller({ calling, entities, history }: FleetWorld): Promise<boolean> {
  const write = (entity: string): Request => ({ kind: 'method', entity, order: calling.order(entity) })
  const read = (entity: string): Request => ({ kind: 'read', entity })
  for (const requestOf of [write, read]) {
    const calls = calling.users.flatMap((user) => entities.map((entity) => user.call(requestOf(entity))))
    for (const { name, outcome } of await Promise.all(calls)) {
      if (outcome !== 'returned') history.violations.push(`${name} failed after the last fault`)
    }
  }
  return true
}
