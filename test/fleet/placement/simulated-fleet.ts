/**
 * A fleet of the real planners, placement and saturation, without Kafka. All members plan each tick from the same view, and the load rows show a move
 * only two ticks later.
 */

import type { EntityLoad } from '../../../src/fleet/placement/moves.js'
import { placed } from '../../../src/fleet/placement/placement.js'
import type { MovePlan, MoveSource } from '../../../src/fleet/placement/planner.js'
import { emptyPlan, nextPlan } from '../../../src/fleet/placement/planner.js'
import type { Saturation } from '../../../src/fleet/placement/saturation.js'
import { saturationAfter, tickMs, unsaturated } from '../../../src/fleet/placement/saturation.js'
import type { LoadSurvey, Motive } from '../../../src/fleet/placement/survey.js'
import { surveyOf } from '../../../src/fleet/placement/survey.js'
import type { EntityName } from '../../../src/format/fleet/names.js'
import type { MemberId } from '../../../src/format/names.js'
import { putLoad, putMember, viewOf } from './loaded-view.js'

export interface Tenant {
  readonly entity: EntityName
  /** The load that it brings a member of weight 1. */
  heat: number
  row: EntityLoad['row']
}

export interface Pod extends MoveSource {
  readonly session: bigint
  readonly weight: number
  readonly programVersion: string
  readonly tenants: Map<EntityName, Tenant>
  heat: number
  measuredHeat: number
  saturation: Saturation
  plan: MovePlan
  /** The result of `entities`, until a tenant changes. */
  loads?: readonly EntityLoad[] | undefined
}

export interface MadeMove {
  readonly at: number
  readonly entity: EntityName
  readonly from: MemberId
  readonly to: MemberId
  readonly motive: Motive
  readonly isToLarger: boolean
}

/** After this time the smoothed load differs from a constant one by less than 0.00001. */
const smoothedWithinMs = 180_000
const bytesPerHeat = 8 * 2 ** 20

export class SimulatedFleet {
  readonly pods: Map<MemberId, Pod> = new Map()
  readonly moves: MadeMove[] = []
  now = 0
  readonly #view = viewOf({})
  #sessions = 0n

  join(weight: number, programVersion: string): Pod {
    const session = this.#sessions++
    const member = `pod-${session}` as MemberId
    const pod: Pod = {
      member,
      session,
      weight,
      programVersion,
      tenants: new Map(),
      heat: 0,
      measuredHeat: 0,
      saturation: unsaturated,
      plan: emptyPlan,
      entities: () => {
        pod.loads ??= loadsIn(pod)
        return pod.loads
      },
    }
    this.pods.set(member, pod)
    putMember(this.#view, member, session, { weight, programVersion })
    this.#view.joinedAt.set(member, this.now)
    return pod
  }

  /** The pods go at once, and placement finds new owners. It checks every member, so a large fleet asks it once for up to 10 entities. */
  remove(pods: readonly Pod[]): void {
    for (const { member } of pods) {
      this.pods.delete(member)
      this.#view.members.newest.delete(member)
    }
    const together = Math.min(Math.ceil(this.pods.size / 50), 10)
    for (const { member: asked, tenants } of pods) {
      const context = { policy: 'load', asked, isOut: () => false, wallNow: this.now } as const
      let target: MemberId | undefined
      for (const [index, { entity, heat }] of [...tenants.values()].entries()) {
        if (index % together === 0) target = placed(this.#view, entity, context)?.member
        this.add(this.#pod(target), entity, heat)
      }
    }
  }

  add(pod: Pod, entity: EntityName, heat: number, row: Tenant['row'] = { since: 0n, reason: 'placement' }): void {
    pod.tenants.set(entity, { entity, heat, row })
    pod.heat += heat
    pod.loads = undefined
    this.#view.owned.set(pod.session, pod.tenants.size)
  }

  reheat(heatOf: (tenant: Tenant, pod: Pod) => number): void {
    for (const pod of this.pods.values()) {
      pod.heat = 0
      pod.loads = undefined
      for (const tenant of pod.tenants.values()) {
        tenant.heat = heatOf(tenant, pod)
        pod.heat += tenant.heat
      }
    }
  }

  /** Once the rows have stopped changing, their survey is kept and only sources that have targets plan, because no other can move anything. */
  runUntil(end: number): void {
    let steady: LoadSurvey | undefined
    for (let changedAt = this.now; this.now < end; this.now += tickMs) {
      if (steady === undefined) for (const pod of this.pods.values()) this.#publish(pod)
      const survey: LoadSurvey =
        steady === undefined ? surveyOf(this.#view, this.now, () => false) : { ...steady, wallNow: this.now }
      for (const pod of steady === undefined ? this.pods.values() : this.#giversIn(steady)) {
        const { stranded } = pod.plan
        pod.plan = nextPlan(pod.plan, survey, pod)
        if (pod.plan.moves.length > 0 || pod.plan.stranded !== stranded) changedAt = this.now
      }
      if (changedAt === this.now) for (const pod of this.pods.values()) this.#carryOut(pod)
      steady = survey.isSettled && this.now - changedAt > smoothedWithinMs ? survey : undefined
    }
  }

  #giversIn({ sides }: LoadSurvey): Iterable<Pod> {
    const members = Object.values(sides).flatMap(({ sources, targets }) => (targets.length > 0 ? sources : []))
    return new Set(members.map(({ member }) => this.#pod(member)))
  }

  #publish(pod: Pod): void {
    const { member, session, weight, programVersion, measuredHeat, tenants, plan } = pod
    const load = Math.min(measuredHeat / weight, 1)
    const saturation = saturationAfter(pod.saturation, load)
    const { isSaturated } = saturation
    if (isSaturated !== pod.saturation.isSaturated)
      putMember(this.#view, member, session, { weight, programVersion, isSaturated })
    putLoad(this.#view, member, session, {
      load,
      bytes: measuredHeat * bytesPerHeat,
      owns: tenants.size,
      stranded: plan.stranded,
    })
    pod.saturation = saturation
    pod.measuredHeat = pod.heat
  }

  #carryOut(pod: Pod): void {
    for (const { entity, to, motive } of pod.plan.moves) {
      const tenant = pod.tenants.get(entity)
      if (tenant === undefined) throw new Error(`${pod.member} gives ${entity} away and does not own it`)
      pod.tenants.delete(entity)
      pod.heat -= tenant.heat
      pod.loads = undefined
      this.add(this.#pod(to), entity, tenant.heat, { since: BigInt(this.now), reason: 'load', lastMember: pod.member })
      this.moves.push({
        at: this.now,
        entity,
        from: pod.member,
        to,
        motive,
        isToLarger: this.#pod(to).weight > pod.weight,
      })
    }
  }

  #pod(member: MemberId | undefined): Pod {
    const pod = member && this.pods.get(member)
    if (pod === undefined) throw new Error(`An entity goes to ${member}, which is no member`)
    return pod
  }
}

/** A member cannot measure more than full load, so an overloaded one underrates its entities. */
function loadsIn(pod: Pod): readonly EntityLoad[] {
  return [...pod.tenants.values()]
    .map(({ entity, heat, row }) => ({
      entity,
      row,
      load: heat / Math.max(pod.weight, pod.heat),
      bytes: heat * bytesPerHeat,
    }))
    .sort((a, b) => b.load - a.load)
}
