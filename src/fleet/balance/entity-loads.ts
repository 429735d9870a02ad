/** Estimates how much of a member's load each of its entities causes. */
import { type Runtime, wallNow, yieldToEventLoop } from '../../base/runtime.js'
import { utilisationOf } from '../../format/fleet/load.js'
import type { Tally } from '../member/traffic.js'
import { candidatesAmong, type EntityLoad } from '../placement/moves.js'
import { type Measurement, nothing } from './meter.js'

export interface Served extends Pick<EntityLoad, 'entity' | 'row'> {
  readonly isInUse: boolean
  readonly handles: number
  /** What the user's `cost` returned. */
  readonly cost?: number | undefined
}

/** Sums over all entities of the member. */
interface Totals {
  readonly count: number
  readonly inUse: number
  readonly cost: number
}

const entitiesPerTick = 5_000

/** Yields the items in parts, and lets the event loop run between two parts. */
export async function* inSlices<T>(runtime: Runtime, items: readonly T[]): AsyncGenerator<readonly T[]> {
  for (let first = 0; first < items.length; first += entitiesPerTick) {
    if (first > 0) await yieldToEventLoop(runtime)
    yield items.slice(first, first + entitiesPerTick)
  }
}

/** As `entityLoads`, for any number of entities: keeps only those that `mayMove` and that a plan could choose. */
export async function candidateLoads(
  runtime: Runtime,
  measured: Measurement,
  entities: readonly Served[],
  mayMove: (entity: EntityLoad) => boolean,
): Promise<readonly EntityLoad[]> {
  const totals = totalsOf(entities)
  let kept: readonly EntityLoad[] = []
  for await (const part of inSlices(runtime, entities)) {
    const loads = kept.concat(entityLoads(measured, part, totals).filter(mayMove)).sort((a, b) => b.load - a.load)
    kept = candidatesAmong(loads, Number(wallNow(runtime)))
  }
  return kept
}

function totalsOf(entities: readonly Served[]): Totals {
  const totals = { count: entities.length, inUse: 0, cost: 0 }
  for (const { isInUse, cost = 0 } of entities) {
    if (isInUse) totals.inUse += 1
    totals.cost += cost
  }
  return totals
}

/** Divides the use of the member's scarcest resource, and returns the entities with the highest load first. */
export function entityLoads(
  measured: Measurement,
  entities: readonly Served[],
  totals: Totals = totalsOf(entities),
): readonly EntityLoad[] {
  const { seconds, tallies, scarcest, coreShare } = measured
  const load = utilisationOf(measured)
  const partOf = dividerFor(measured, totals)
  const hostShare = scarcest === 'processor' ? coreShare : 1
  return entities
    .map((served) => {
      const { entity, row } = served
      const tally = tallies.get(entity) ?? nothing
      const bytes = (tally.bytes + tally.httpBytes) / seconds
      return { entity, row, load: load * partOf(served, tally), bytes, hostShare }
    })
    .sort((a, b) => b.load - a.load)
}

type Divider = (served: Served, tally: Readonly<Tally>) => number

function dividerFor(measured: Measurement, { count, inUse, cost: allCost }: Totals): Divider {
  const { scarcest, seconds, total, handles, processorMs } = measured
  if (scarcest === 'bytes') return (_, { bytes, httpBytes }) => (bytes + httpBytes) / (total.bytes + total.httpBytes)
  if (scarcest === 'handles') return (served) => Math.min(served.handles / handles, 1)
  if (allCost > 0) return ({ cost = 0 }) => cost / allCost
  const allWork = workOf(total) + seconds * inUse
  const byWork: Divider = ({ isInUse }, tally) =>
    allWork === 0 ? 1 / count : (workOf(tally) + (isInUse ? seconds : 0)) / allWork
  // The user's `load` may measure memory, which idle entities occupy too.
  if (scarcest === 'custom') return (served, tally) => (1 / count + byWork(served, tally)) / 2
  if (scarcest === 'sends' || total.loopMs === 0) return byWork
  // The time that no entity's callback took goes mostly into HTTP and Kafka, so it follows the counts.
  const allMs = Math.max(processorMs, total.loopMs)
  return (served, tally) => (tally.loopMs + (allMs - total.loopMs) * byWork(served, tally)) / allMs
}

function workOf({ calls, records, bytes, httpBytes }: Readonly<Tally>): number {
  return calls + records + (bytes + httpBytes) / 1_024
}
