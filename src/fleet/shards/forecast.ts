/**
 * Tells which partitions a member will probably get soon, so that it can read them ahead. Pure. No ownership depends on
 * it.
 */
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import type { FleetView } from '../log/fleet-view.js'
import { newestShapeOf, readableShapeOf } from '../placement/newest-shape.js'
import { type Participant, type PlanContext, planOf, type ShardPlan, takersOf, weightOf } from './plan.js'

export interface ForecastContext extends PlanContext {
  readonly member: MemberId
  /** Whether another member has missed a renewal of its lease. */
  isLate(member: MemberId): boolean
}

/** Limits the memory of a new member: it reads at most this many times what one old member would leave to it. */
const maxShares = 3
/** Each old member that is considered costs a plan in each round. */
const maxLeavers = 8

/** The shards that `targets` does not give to the member and a likely next plan does, the most urgent first. */
export function forecastOf(
  view: FleetView,
  names: readonly EntityName[],
  participants: readonly Participant[],
  targets: ShardPlan['targets'],
  context: ForecastContext,
): readonly number[] {
  const { member } = context
  const taking = takersOf(participants, targets.length, context)
  const self = taking.find((one) => one.member === member)
  if (self === undefined) return []
  const gainsWithout = (gone: readonly Participant[]): readonly number[] => {
    const isOut = (id: MemberId): boolean => context.isOut(id) || gone.some((one) => one.member === id)
    const next = planOf(view, names, participants, { ...context, isOut }).targets
    return next.flatMap((target, number) => (target === member && targets[number] !== member ? [number] : []))
  }
  const late = taking.filter((one) => one !== self && context.isLate(one.member))
  const ofLate = late.length > 0 ? gainsWithout(late) : []
  // Kubernetes tends to stop the youngest of the old pods first.
  const leavers = context.isJoinRecent ? replacedBy(self, taking, targets).slice(-maxLeavers).reverse() : []
  return [...new Set([...ofLate, ...someOfEach(leavers.map((one) => gainsWithout([one])))])]
}

/** The old members of a deploy whose shards `self` is there to take. */
function replacedBy(
  self: Participant,
  taking: readonly Participant[],
  targets: ShardPlan['targets'],
): readonly Participant[] {
  const { programVersion } = self.row
  const shape = newestShapeOf(taking)
  if (readableShapeOf(self.row) < shape) return []
  const fair = (targets.length * weightOf(self)) / taking.reduce((sum, one) => sum + weightOf(one), 0)
  const hasRoom = targets.filter((target) => target === self.member).length < Math.max(1, Math.floor(fair))
  const isPreferred = hasRoom && programVersion === taking.at(-1)?.row.programVersion
  // The shards of an older shape go to the newest one, however many that has already.
  return taking.filter(
    ({ row }) => readableShapeOf(row) < shape || (isPreferred && row.programVersion !== programVersion),
  )
}

/** Interleaves the lists. Any old member may stop next, so each of them should leave equally little to read. */
function someOfEach(lists: readonly (readonly number[])[]): readonly number[] {
  const longest = Math.max(0, ...lists.map(({ length }) => length))
  const rounds = Array.from({ length: longest }, (_, round) => lists.flatMap((list) => list[round] ?? []))
  return [...new Set(rounds.flat())].slice(0, maxShares * longest)
}
