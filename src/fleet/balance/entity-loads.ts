/** Estimates how much of a member's load each of its entities causes. All functions are pure. */
import { utilisationOf } from '../../format/fleet/load.js'
import type { Tally } from '../member/traffic.js'
import type { EntityLoad } from '../placement/moves.js'
import { type Measurement, nothing } from './meter.js'

export interface Served extends Pick<EntityLoad, 'entity' | 'row'> {
  readonly isInUse: boolean
  readonly handles: number
  /** What the user's `cost` returned. */
  readonly cost?: number | undefined
}

/** Divides the use of the member's scarcest resource, and returns the entities with the highest load first. */
export function entityLoads(measured: Measurement, entities: readonly Served[]): readonly EntityLoad[] {
  const { seconds, tallies, scarcest, coreShare } = measured
  const load = utilisationOf(measured)
  const partOf = dividerFor(measured, entities)
  return entities
    .map((served) => {
      const { entity, row } = served
      const tally = tallies.get(entity) ?? nothing
      const hostShare = scarcest === 'processor' ? coreShare : 1
      return { entity, row, load: load * partOf(served, tally), bytes: tally.bytes / seconds, hostShare }
    })
    .sort((a, b) => b.load - a.load)
}

type Divider = (served: Served, tally: Readonly<Tally>) => number

function dividerFor(measured: Measurement, entities: readonly Served[]): Divider {
  const { scarcest, seconds, total, handles, processorMs } = measured
  if (scarcest === 'bytes') return (_, { bytes, httpBytes }) => (bytes + httpBytes) / (total.bytes + total.httpBytes)
  if (scarcest === 'handles') return (served) => Math.min(served.handles / handles, 1)
  const allCost = entities.reduce((sum, { cost = 0 }) => sum + cost, 0)
  if (allCost > 0) return ({ cost = 0 }) => cost / allCost
  const allWork = workOf(total) + seconds * entities.filter(({ isInUse }) => isInUse).length
  const byWork: Divider = ({ isInUse }, tally) =>
    allWork === 0 ? 1 / entities.length : (workOf(tally) + (isInUse ? seconds : 0)) / allWork
  // The user's `load` may measure memory, which idle entities occupy too.
  if (scarcest === 'custom') return (served, tally) => (1 / entities.length + byWork(served, tally)) / 2
  if (scarcest === 'sends' || total.loopMs === 0) return byWork
  // The time that no entity's callback took goes mostly into HTTP and Kafka, so it follows the counts.
  const allMs = Math.max(processorMs, total.loopMs)
  return (served, tally) => (tally.loopMs + (allMs - total.loopMs) * byWork(served, tally)) / allMs
}

function workOf({ calls, records, bytes }: Readonly<Tally>): number {
  return calls + records + bytes / 1_024
}
