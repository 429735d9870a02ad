/** Every 5 s, measures and publishes this member's load, and hands off the entities that `planner.ts` selects. */

import { badValueError } from '../../base/config-errors.js'
import { isPromise } from '../../base/is-promise.js'
import { type Timer, wallNow } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'
import { isSameBytes } from '../../format/bytes.js'
import { encodeLoadRow, type LoadRow, utilisationOf } from '../../format/fleet/load.js'
import type { MessageReport } from '../../format/fleet/message-report.js'
import type { EntityName } from '../../format/fleet/names.js'
import { rowNameOf } from '../log/partitions.js'
import { requestedMove } from '../log/requests.js'
import type { Member } from '../member/member.js'
import { type EntityLoad, hottestOf, type LoadMove, loadElsewhere, noReturnMs, restMs } from '../placement/moves.js'
import { emptyPlan, type MovePlan, nextPlan } from '../placement/planner.js'
import { saturationAfter, tickMs, unsaturated } from '../placement/saturation.js'
import { motives, surveyOf } from '../placement/survey.js'
import type { ClaimedEntities } from '../serving/claimed-entities.js'
import { candidateLoads, inSlices, type Served } from './entity-loads.js'
import { type Capacity, type Measurement, Meter } from './meter.js'

export interface BalancerOptions<State> {
  readonly services: Services
  readonly member: Member
  readonly entities: Pick<ClaimedEntities<State>, 'serving' | 'handOff'>
  readonly capacity: Capacity
  readonly cost: ((state: State, name: string) => number) | undefined
  /** Undefined unless the member owns its entities by partition. */
  messageReport(): MessageReport | undefined
}

const graceMs = 5_000
// A member publishes its load (0 to 1) only if the load or the bytes that it sends per second reach these limits. An
// idle fleet therefore writes no load rows to the log.
const minLoad = 0.05
const minBytes = 64 * 1_024
// Time the entities' callbacks only above this load. That is early enough: a move needs several ticks above 0.5.
const timedAbove = 0.4
/** Placement treats a load row with these figures like a missing row. */
const idle = { axes: { event_loop: 0, cpu: 0, sends: 0, custom: 0 }, bytes: 0, records: 0, hottest: [] }

export class Balancer<State> {
  readonly #options: BalancerOptions<State>
  readonly #meter: Meter
  // The entities that this member tried to hand off in the last 10 minutes, and when. A failed handoff leaves no trace
  // in the log, so without this map the planner could pick the same entity again at once.
  readonly #given = new Map<EntityName, EntityLoad['row']>()
  readonly #running = new Set<LoadMove>()
  #timer: Timer | undefined
  #load = 0
  #saturation = unsaturated
  /** When a measurement last found this member saturated (overloaded), in ms on the monotonic clock. */
  #saturatedAt = Number.NEGATIVE_INFINITY
  #gaveAt = Number.NEGATIVE_INFINITY
  #plan: MovePlan = emptyPlan
  #hottest: LoadRow['hottest'] = []
  #isPublishing = false
  #hasCostFailed = false

  constructor(options: BalancerOptions<State>) {
    const { services, member, capacity } = options
    const failed = (error: unknown): void => this.#warn({ err: error }, 'load() must return 0 to 1; using 0 instead')
    this.#options = options
    this.#meter = new Meter({ runtime: services.runtime, member, capacity, failed })
    this.#tickLater()
  }

  get stats(): { readonly load: number; readonly isSaturated: boolean; readonly isStranded: boolean } {
    return {
      load: this.#load,
      isSaturated: this.#saturation.isSaturated,
      isStranded: this.#plan.stranded !== undefined,
    }
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#options.member.traffic.timeLoop(false)
  }

  #tickLater(): void {
    this.#timer = this.#options.services.runtime.setTimer(tickMs, () => void this.#tick())
  }

  async #tick(): Promise<void> {
    const { services, member, cost } = this.#options
    const { session, ended } = member
    if (session === undefined) this.#plan = emptyPlan
    if (ended !== undefined) {
      this.#load = 0
      this.#saturation = unsaturated
      member.traffic.timeLoop(false)
      return
    }
    this.#tickLater()
    const measured = this.#meter.measure()
    this.#load = utilisationOf(measured)
    const isBusy = Math.max(measured.activity, measured.axes.cpu) > timedAbove
    member.traffic.timeLoop(cost === undefined && isBusy && this.#hasChoice())
    this.#saturation = saturationAfter(this.#saturation, this.#load)
    if (this.#saturation.isSaturated) this.#saturatedAt = services.runtime.monotonicNow()
    if (session === undefined || this.#isPublishing) return
    const mayGoOn = (): boolean => this.#timer !== undefined && member.session === session
    this.#isPublishing = true
    try {
      // Publish before balancing. If Kafka is unreachable, publishing throws and balancing is skipped. Balancing would
      // stop entities whose handoff could not be written, and then nobody would serve them.
      await Promise.all([this.#publishLoad(session, measured), this.#publishSaturation()])
      if (mayGoOn()) await this.#balance(measured, mayGoOn)
    } catch (error) {
      if (mayGoOn()) this.#warn({ err: error }, "The member's load could not be published; trying again")
    } finally {
      this.#isPublishing = false
    }
  }

  /**
   * Whether per-entity loads can affect a move: the member owns at least two entities or shards, and not only shards.
   * Shards do not move by their own load.
   */
  #hasChoice(): boolean {
    const { log, session = -1n } = this.#options.member
    const owned = log.view.owned.get(session) ?? 0
    return owned > 1 && owned > (log.view.ownedShards.get(session) ?? 0)
  }

  async #publishLoad(session: bigint, { axes, total, seconds, tallies }: Measurement): Promise<void> {
    const { member } = this.#options
    const [bytes, records] = [(total.bytes + this.#servedHttpBytes(tallies)) / seconds, total.records / seconds]
    const messages = this.#options.messageReport()
    const published = member.log.view.loads.newest.get(member.member)
    if (this.#load >= minLoad || bytes >= minBytes) {
      const { stranded } = this.#plan
      await member.publish({ session, axes, bytes, records, stranded, hottest: this.#hottest, messages })
    } else if (messages !== undefined) {
      // Publish only if the row has changed: timers may be pending for months, and an idle member must not keep
      // writing.
      const row = { ...idle, session, messages }
      const isNew = published?.row === undefined || !isSameBytes(encodeLoadRow(published.row), encodeLoadRow(row))
      if (isNew) await member.publish(row)
    } else if (published !== undefined) await member.publish(undefined)
  }

  /** The HTTP bytes of this member's own entities. Relayed requests do not count, because no move would reduce them. */
  #servedHttpBytes(tallies: Measurement['tallies']): number {
    const { member } = this.#options
    let sum = 0
    for (const [name, { httpBytes }] of tallies) {
      if (httpBytes > 0 && member.termOf(rowNameOf(member.log.view, name as EntityName)) !== undefined) sum += httpBytes
    }
    return sum
  }

  async #publishSaturation(): Promise<void> {
    const { services, member } = this.#options
    const row = member.log.view.members.newest.get(member.member)?.row
    if (row === undefined) return
    // A member that reads shards reports itself as saturated for 10 more minutes after its load has dropped. The flag
    // moves some shards to other members. Clearing it at once would bring them back and repeat the overload.
    const doShardsRest = row.shardSets.size > 0 && services.runtime.monotonicNow() - this.#saturatedAt < restMs
    const isSaturated = this.#saturation.isSaturated || doShardsRest
    if (row.isSaturated !== isSaturated) await member.updateRow({ isSaturated })
  }

  async #balance(measured: Measurement, mayGoOn: () => boolean): Promise<void> {
    const { services, member } = this.#options
    const now = wallNow(services.runtime)
    for (const [entity, { since }] of this.#given) if (now - since >= restMs) this.#given.delete(entity)
    const survey = surveyOf(member.log.view, Number(now), (other) => member.isExpired(other))
    const planWith = (entities: () => readonly EntityLoad[]): MovePlan =>
      nextPlan(this.#plan, survey, {
        member: member.member,
        entities,
        isInProgress: (move) => this.#isInProgress(move),
      })
    // Computing the loads of many entities takes several ticks of the event loop, so first check with a dry run whether
    // the planner needs them.
    let isAsked = false
    const { streaks } = planWith(() => {
      isAsked = true
      return []
    })
    const mayGive = isAsked || motives.some((motive) => streaks[motive] > 0 && survey.sides[motive].targets.length > 0)
    const loads = mayGive ? await this.#entityLoads(measured) : []
    if (!mayGoOn()) return
    const wasStranded = this.#plan.stranded !== undefined
    this.#plan = planWith(() => loads)
    const { moves, stranded } = this.#plan
    const leaving = new Set(moves.map(({ entity }) => entity))
    const staying = loads.filter(({ entity }) => !leaving.has(entity))
    this.#hottest = hottestOf(staying, survey.wallNow).map((one) => ({
      ...one,
      load: loadElsewhere(one, survey.wallNow),
    }))
    if (stranded !== undefined && !wasStranded) {
      const message = `This member is saturated, and no other can take any of its entities. Add members; if that does not help, '${stranded}' is too busy for any one member, so split its work`
      this.#warn({ entity: stranded }, message)
    }
    if (moves.length > 0) void this.#handOff(moves, now)
  }

  async #handOff(moves: readonly LoadMove[], now: bigint): Promise<void> {
    this.#gaveAt = this.#options.services.runtime.monotonicNow()
    for (const move of moves) {
      this.#given.set(move.entity, { since: now, reason: 'load' })
      this.#running.add(move)
    }
    await this.#options.entities.handOff(
      moves.map(({ entity, to }) => ({ entity, to: () => to })),
      { reason: 'load', graceMs },
    )
    for (const move of moves) this.#running.delete(move)
  }

  // Whether a handoff is still running, in which case the planner counts the entity's load as already moved. A handoff
  // can hang for ever in `finish`, so this turns false after 10 minutes, when the entity leaves `#given`.
  #isInProgress(move: LoadMove): boolean {
    const isOwned = this.#options.member.termOf(move.entity) !== undefined
    return isOwned && this.#running.has(move) && this.#given.has(move.entity)
  }

  async #entityLoads(measured: Measurement): Promise<readonly EntityLoad[]> {
    const { services, member } = this.#options
    const served = await this.#served()
    // For an hour after a handoff, ignore that the host is short of CPU. Otherwise an entity that is too hot for any
    // member would seem to fit elsewhere, and would follow the entities that were moved out of its way.
    const coreShare = services.runtime.monotonicNow() - this.#gaveAt < noReturnMs ? 1 : measured.coreShare
    const mayMove = ({ entity }: EntityLoad): boolean => requestedMove(member.log.view, entity) === undefined
    return await candidateLoads(services.runtime, { ...measured, coreShare }, served, mayMove)
  }

  async #served(): Promise<readonly Served[]> {
    const { services, member, entities, cost } = this.#options
    const served: { -readonly [Field in keyof Served]: Served[Field] }[] = []
    let hasCosts = cost !== undefined
    for await (const part of inSlices(services.runtime, entities.serving())) {
      const serving = part.filter(({ phase }) => phase === 'serving')
      const costs: readonly number[] | undefined = hasCosts ? this.#costsOf(serving) : undefined
      if (hasCosts && costs === undefined) for (const one of served) one.cost = undefined
      hasCosts = costs !== undefined
      for (const [index, { name: entity, isInUse, handles }] of serving.entries()) {
        const row = this.#given.get(entity) ?? member.log.view.entities.newest.get(entity)?.row
        if (row !== undefined) served.push({ entity, row, isInUse, handles, cost: costs?.[index] })
      }
    }
    this.#hasCostFailed = !hasCosts
    return served
  }

  #costsOf(serving: ReturnType<ClaimedEntities<State>['serving']>): readonly number[] | undefined {
    const { cost } = this.#options
    if (cost === undefined) return undefined
    try {
      return serving.map(({ name, started }) => {
        const value: unknown = started === undefined ? 0 : cost(started.state, name)
        if (isPromise(value)) value.catch(() => undefined)
        if (typeof value === 'number' && Number.isFinite(value) && value >= 0) return value
        throw badValueError(`cost() of '${name}'`, value, 'a number from 0')
      })
    } catch (error) {
      if (!this.#hasCostFailed) this.#warn({ err: error }, 'cost() must return 0 or more; counting calls instead')
      return undefined
    }
  }

  #warn(fields: object, message: string): void {
    const { services, member } = this.#options
    services.diagnostics.warn({ fleet: member.fleet, ...fields }, message)
  }
}
