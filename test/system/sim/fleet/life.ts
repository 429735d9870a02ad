/**
 * One life of a service: a `Fleet` in a simulated process, used through its public API alone.
 *
 * The users are careless in every way that the API allows: they give up, ignore signals, leave sends unawaited, and throw in `start` and `finish`.
 */

import { sleep } from '../../../../src/base/runtime.js'
import type { DurableEntity, LastTerm, Ownership, Updatable } from '../../../../src/fleet/index.js'
import { Fleet } from '../../../../src/fleet/index.js'
import type { CoordinationClient } from '../../../../src/index.js'
import { isCoordinationError } from '../../../../src/index.js'
import { aborted } from '../../../support/aborted.js'
import type { SimulatedProcess } from '../../../support/simulated-process.js'
import type { SimulatedNetwork } from '../simulated-network.js'
import { boundJudge } from './bound.js'
import { type Applied, codecs, type Version } from './codecs.js'
import type { Forget, Write } from './history.js'
import { migratedTo } from './lifecycle/history.js'
import { migrationsOf, Turns } from './lifecycle/turns.js'
import type { Letter } from './messages/history.js'
import { Post } from './messages/post.js'
import { dataTopic, fleetName } from './names.js'
import { Updater } from './updates.js'
import { hostileTimeoutMs, Vices } from './vices.js'
import type { FleetWorld } from './world.js'

type Owned = Ownership & Updatable<Applied>

/** The code that a process runs. */
export type Build = Pick<FleetLife, 'version' | 'shape' | 'plantsOldData'>

/** Thrown by a user. */
class UserError extends Error {}

export class FleetLife {
  readonly client: CoordinationClient
  readonly process: SimulatedProcess
  readonly network: SimulatedNetwork
  readonly version: Version
  /** The number of its migrations. */
  readonly shape: number
  readonly hasBrokenMigration: boolean
  /** A `ServingLife` replaces it with the fleet of its definition. */
  fleet: Fleet<undefined, Applied, Letter>
  readonly post: Post
  readonly turns: Turns
  readonly vices: Vices
  /** The member has no `receive`, as an older version of the service. */
  readonly isDeaf: boolean
  /** In the world `lifecycle` its `forget` leaves named timers. In the world `messages` it writes no watermarks. */
  readonly plantsOldData: boolean
  /** Calls of the API that have no result yet. */
  readonly unsettled: Set<{ readonly subcommand: string }> = new Set()
  /** The calls of `leave` that have not ended. */
  leaves = 0
  /** The process leaves for good, or a later one has its member id. */
  isRetired = false
  /** For how long all its clocks have stood still. It cannot notice that before it has renewed its lease. */
  frozenMs = 0
  /** When the process's wall clock last jumped ahead, by the world's monotonic clock. */
  jumpedAt: number = Number.NEGATIVE_INFINITY
  /** Its last `start` after a crash, with the time by its own monotonic clock. */
  takeover: { readonly at: number; readonly signal: AbortSignal } | undefined
  /** Whether the process has exited within a lease of `takeover`. */
  isBraked = false
  readonly #world: FleetWorld
  readonly #updater: Pick<Updater | Turns, 'update'>
  /** Entities whose `start` or `finish` runs. */
  readonly #inHook = new Set<string>()
  readonly #exclusive = new Map<string, Ownership>()

  constructor(
    world: FleetWorld,
    client: CoordinationClient,
    process: SimulatedProcess,
    network: SimulatedNetwork,
    { version, shape, plantsOldData }: Build,
  ) {
    this.plantsOldData = plantsOldData
    this.#world = world
    this.client = client
    this.process = process
    this.network = network
    this.version = version
    this.shape = shape
    this.hasBrokenMigration = world.setting.isNewestBroken === true && !world.isWhole && shape === world.newestShape
    this.turns = new Turns(world, this)
    this.post = new Post(world, this)
    this.vices = new Vices(world, this)
    const isLifecycle = world.kind === 'lifecycle'
    this.#updater = isLifecycle ? this.turns : new Updater(world, process, version, this.post, this.vices)
    const { isDurable, idMs, cacheBytes, hasHooks, isFirstDeaf, statePartitions, hasGrown } = world.setting
    this.isDeaf = isFirstDeaf === true && world.lives.length === 0
    const judged = boundJudge(world, process)
    const receiveLetter: Post['receive'] = (state, letter, turn) =>
      judged(turn, () => this.post.receive(state, letter, turn))
    const receive = world.kind === 'messages' && !this.isDeaf ? receiveLetter : undefined
    const partitions = hasGrown === true ? statePartitions : undefined
    const durable = { initial: () => ({ calls: [] }), codec: codecs[version], idMs, cacheBytes, receive, partitions }
    const ofLifecycle = isLifecycle && {
      initial: () => ({ calls: [], migrated: migratedTo(shape) }),
      migrations: migrationsOf(shape, this.hasBrokenMigration),
      receive: world.isByPartition ? this.turns.receive : undefined,
    }
    const timeoutMs = world.setting.siege === undefined ? undefined : hostileTimeoutMs
    this.fleet = new Fleet<undefined, Applied, Letter>({
      client,
      name: fleetName,
      address: `http://${client.memberId}.invalid`,
      durable: isDurable
        ? { ...durable, ...ofLifecycle, timeoutMs, concurrency: world.setting.concurrency }
        : undefined,
      idleMs: world.setting.idleMs,
      exitNotice: world.setting.hasExits,
      placement: world.setting.placement,
      start: hasHooks ? (entity, last) => this.#alone(entity, () => this.#start(entity, last)) : undefined,
      finish: hasHooks ? (entity) => this.#alone(entity, () => this.#finish(entity)) : undefined,
    })
  }

  get name(): string {
    return this.process.name
  }

  /** Joins, and takes requests until the world is whole. */
  async live(): Promise<void> {
    const { entities, setting } = this.#world
    await this.join()
    if (this.#world.kind === 'messages') void this.post.feed()
    while (!this.#world.isWhole) {
      const entity = entities[Math.floor(this.process.random() * entities.length)] ?? ''
      void (this.#happens(0.03) ? this.forget(entity) : this.#request(entity))
      await this.#pause(setting.requestMs)
    }
  }

  async join(): Promise<void> {
    while (!this.isRetired && (await this.call('join', this.fleet.join())) instanceof Error) await this.#pause(200)
  }

  /** Opens all that it can first, because only entities in use are handed off. */
  async leave(): Promise<void> {
    this.leaves += 1
    const answers = await Promise.all(this.#world.entities.map((entity) => this.open(entity)))
    for (const answer of answers) if (!(answer instanceof Error)) void this.#useGrace(answer)
    await this.call('leave', this.fleet.leave(this.#happens(0.2) ? { timeoutMs: 300 } : {}))
    this.leaves -= 1
  }

  async close(): Promise<void> {
    this.isRetired = true
    await this.call('close', this.client.close())
  }

  open(entity: string, options: Parameters<Fleet['open']>[1] = {}): Promise<DurableEntity<Applied> | Error> {
    return this.call('open', this.fleet.open(entity, options))
  }

  /** Asks as an operator, and goes on if that is refused, or if this process dies. */
  async operate(what: string, ask: (fleet: FleetLife['fleet']) => Promise<unknown>): Promise<void> {
    await Promise.race([this.call(what, ask(this.fleet)), this.process.ended])
  }

  /** Resolves with whether the record was acknowledged. */
  async send(owned: Owned): Promise<boolean> {
    const { history, entities, setting } = this.#world
    const isUpdate = setting.isDurable && !this.#happensByPartition(0.1)
    if (isUpdate) return (await this.call('updates', this.#updateInBurst(owned))) === true
    const write: Write = { entity: owned.name, term: owned.term, life: this.name, outcome: 'unknown' }
    const messages = [{ value: String(history.writes.push(write) - 1), partition: entities.indexOf(owned.name) }]
    const answer = await this.call('send', owned.send({ topic: dataTopic, messages }))
    if (!isCoordinationError(answer, 'COMMIT_UNKNOWN')) write.outcome = answer instanceof Error ? 'refused' : 'acked'
    return write.outcome === 'acked'
  }

  async #updateInBurst(owned: Owned): Promise<boolean> {
    const updates = [this.#updater.update(owned)]
    while (this.#happens(0.5)) {
      await this.#pause(5)
      updates.push(this.#updater.update(owned))
    }
    return (await Promise.all(updates)).every(Boolean)
  }

  async #request(entity: string): Promise<void> {
    const exclusive = this.#happens(0.2)
    const handle = await this.open(entity, { exclusive, signal: this.#happens(0.2) ? this.#impatience() : undefined })
    if (handle instanceof Error) return this.#redirect(entity, handle)
    if (exclusive) this.#trackExclusive(handle)
    const heedsSignal = this.#happens(0.5)
    let isHeld = true
    if (this.#happensByPartition(0.5)) {
      // The partition may be ending.
      const act = (): Promise<void> => (this.#happens(0.5) ? this.forget(entity) : this.#request(entity))
      handle.signal.addEventListener('abort', () => void (isHeld && this.#pause(20).then(act)))
    }
    do {
      const sending = this.send(handle)
      if (this.#happens(0.7)) await sending
      await this.#pause(this.#world.setting.holdMs)
    } while (this.#happens(0.5) && !(heedsSignal && handle.signal.aborted))
    isHeld = false
    await handle.close()
    if (!this.#happensByPartition(0.4)) return
    await this.#pause(20)
    await this.#request(entity)
  }

  /** So a new owner loads an entity just after the last write of the former one. */
  #redirect(entity: string, refusal: Error): void {
    if (!isCoordinationError(refusal, 'NOT_OWNER') || !this.#happensByPartition(0.8)) return
    const owner = this.#world.living.find(({ client }) => client.memberId === refusal.owner)
    owner?.process.setTimer(5, () => void owner.#request(entity))
  }

  async #useGrace(handle: DurableEntity<Applied>): Promise<void> {
    await aborted(handle.signal)
    await this.#pause(600)
    void this.send(handle)
    await handle.close()
  }

  async forget(entity: string): Promise<void> {
    const { history } = this.#world
    const call: Forget = { entity, member: this.client.memberId, began: history.events++ }
    history.forgets.push(call)
    this.#world.tell(`${this.name} forgets ${entity}`)
    if ((await this.call('forget', this.fleet.forget(entity))) === undefined) call.ended = history.events++
  }

  #impatience(): AbortSignal {
    const caller = new AbortController()
    this.process.setTimer(this.process.random() ** 3 * 500, () => caller.abort(new UserError('given up')))
    return caller.signal
  }

  #trackExclusive(handle: Ownership): void {
    if (handle.signal.aborted) return
    if (this.#exclusive.get(handle.name)?.signal.aborted === false) {
      this.#world.history.violations.push(`${this.name} has two exclusive handles on ${handle.name}`)
    }
    this.#exclusive.set(handle.name, handle)
  }

  async #start(owned: Owned, last: LastTerm | undefined): Promise<undefined> {
    const { history, cluster, entities, counts } = this.#world
    const { name: entity, term } = owned
    const readableBelow = cluster.position(dataTopic, entities.indexOf(entity)).highWatermark
    history.starts.push({ entity, term, life: this.name, last, readableBelow })
    this.#world.tell(`${this.name} starts ${entity} in term ${term} after ${JSON.stringify(last)}`)
    if (this.#world.isByPartition && last !== undefined) history.violations.push(`${entity} got a \`last\``)
    if (last?.note !== undefined) counts.note('start: with a note')
    if (last?.isClean === false) {
      counts.note('start: after a crash')
      this.takeover = { at: this.process.monotonicNow(), signal: owned.signal }
    }
    await this.#dawdle('start', owned)
    if (this.#happens(0.3)) void this.send(owned)
    // A timer that the user forgot to stop.
    if (this.#happens(0.3)) {
      owned.signal.addEventListener('abort', () => void this.#pause(100).then(() => this.send(owned)))
    }
  }

  async #finish(owned: Owned): Promise<string | undefined> {
    const { finishes } = this.#world.history
    const { name: entity, term } = owned
    await this.#dawdle('finish', owned)
    const { setting, hangsEnd } = this.#world
    if (setting.hangs && hangsEnd && this.process.random() < setting.hangs)
      await this.#hang('finish', entity, hangsEnd.promise)
    const sending = this.#happens(0.7) ? this.send(owned) : undefined
    if (this.#happens(0.5)) await sending
    const note = this.#happens(0.7) ? `note ${finishes.length}` : undefined
    finishes.push({ entity, term, life: this.name, note })
    this.#world.tell(`${this.name} finishes ${entity} in term ${term} with ${note}`)
    return note
  }

  async #hang(hook: string, entity: string, end: Promise<void>): Promise<void> {
    this.#world.counts.note(`${hook}: hung`)
    this.#world.tell(`the ${hook} of ${entity} hangs in ${this.name}`)
    if (this.#happens(0.5)) await this.#pause(4_000)
    else await end.then(() => this.#pause(10))
  }

  async #dawdle(hook: string, { name, signal }: Owned): Promise<void> {
    const { hangsEnd } = this.#world
    const vice = this.vices.draw(0.03)
    // The library gives no hook up, so one that hung for ever would stop its entity for ever.
    if (vice === 'computes' || vice === 'kills') await this.vices.indulge('hook', vice, signal)
    else if (vice !== undefined && hangsEnd !== undefined) await this.#hang(hook, name, hangsEnd.promise)
    if (this.#happens(0.2)) await this.#pause(200)
    if (!this.#happens(0.08)) return
    this.#world.counts.note(`${hook}: threw`)
    this.#world.tell(`${hook} throws in ${this.name}`)
    throw new UserError(`${hook} threw`)
  }

  async #alone<T>({ name }: Ownership, hook: () => Promise<T>): Promise<T | undefined> {
    // The crowd of a flood or a siege has no partition in the topic to which hooks send.
    if (!this.#world.entities.includes(name)) return undefined
    if (this.#inHook.has(name)) this.#world.history.violations.push(`${this.name} runs two hooks of ${name} at once`)
    this.#inHook.add(name)
    try {
      return await hook()
    } finally {
      this.#inHook.delete(name)
    }
  }

  /** Resolves with the call's value or its error. */
  async call<T>(subcommand: string, answer: Promise<T>): Promise<T | Error> {
    const { counts, history } = this.#world
    const call = { subcommand }
    this.unsettled.add(call)
    try {
      const value = await answer
      counts.note(`${subcommand}: done`)
      return value
    } catch (error) {
      this.#world.denials.judge(`${subcommand} of ${this.name}`, error)
      if (isCoordinationError(error)) counts.note(`${subcommand}: ${error.code}`)
      else if (error instanceof UserError) counts.note(`${subcommand}: ${error.message}`)
      else history.violations.push(`${subcommand} of ${this.name} rejected without a code: ${error}`)
      return error instanceof Error ? error : new Error(String(error))
    } finally {
      this.unsettled.delete(call)
    }
  }

  /** Nothing happens by chance once the world is whole. */
  #happens(chance: number): boolean {
    return !this.#world.isWhole && this.process.random() < chance
  }

  /** It draws nothing in the other worlds, whose seeds therefore keep their stories. */
  #happensByPartition(chance: number): boolean {
    return this.#world.isByPartition && this.#happens(chance)
  }

  #pause(maxMs: number): Promise<void> {
    return sleep(this.process, this.process.random() * maxMs)
  }
}
