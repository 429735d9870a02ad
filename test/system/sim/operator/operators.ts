/** The people on call. Most orders come from a new process, as from a shell, and some from a client that lives on. */
import { sleep } from '../../../../src/base/runtime.js'
import { isCoordinationError } from '../../../../src/index.js'
import { codeOf } from '../../../support/code-of.js'
import { oneOf } from '../faults.js'
import { role } from '../jobs/plan.js'
import type { MemberLife } from '../member-life.js'
import { haunt } from './mishaps.js'
import { isPasted, type Order, type OrderCall, type Stage } from './plan.js'

export class Operators {
  readonly #stage: Stage
  /** The clients that have ended a call, and live on. */
  readonly #idle: MemberLife[] = []
  /** How many calls have begun, and have neither settled nor died with their process. */
  #unsettled = 0
  /** How many ids were given to requests. */
  #requests = 0
  /** Whether the last of the random orders to pause or to resume was one to pause. */
  #hasPaused = false

  constructor(stage: Stage) {
    this.#stage = stage
  }

  get areDone(): boolean {
    return this.#unsettled === 0
  }

  /**
   * Gives a random order. A request is often repeated: at once by a colleague, after a doubt, or after a success.
   * People also type a command again, alone or in a pair, which gives it a new id.
   */
  async giveAny(): Promise<void> {
    const { random, clock } = this.#stage.world
    const order =
      random() < (this.#hasPaused ? 0.5 : this.#stage.plan.pauseShare) ? this.#pauseOrResume() : this.#request()
    const waitMs = (): number => oneOf(this.#stage.world, [0, 2_000, 8_000, 8_000]) ?? 0
    if (order.call === 'trigger' && random() < 0.15) void this.give(this.#typedAgain(order), waitMs())
    let outcome = await this.give(order, waitMs())
    while (order.call === 'trigger' && random() < (outcome === 'begun' ? 0.25 : 0.7)) {
      await sleep(clock, random() * 4_000)
      if (this.#stage.isCalm) return
      outcome = await this.give(this.#typedAgain(order), waitMs())
    }
  }

  /** The same request, or the same command without its id. The command of the log always has its id. */
  #typedAgain(order: Order & { readonly call: 'trigger' }): Order {
    if (isPasted(order) || this.#stage.world.random() < 0.6) return order
    this.#stage.world.counts.note('a command is typed again')
    return { ...order, id: `request ${++this.#requests}` }
  }

  /**
   * The last command of the leaders' logs, or a request with a new id: for an extra run, the newest failure, a due time
   * that is recent or long past, or a time at which the job was not due.
   */
  #request(): Order {
    const { world, plan, jobCalls, offered } = this.#stage
    if (offered !== undefined && world.random() < 0.3) return offered
    const { periodMs } = plan
    // Each broker's clock has passed this due time.
    const passed = Math.floor((world.clock.wallNow() - 2_500) / periodMs) * periodMs
    const dues = [
      undefined,
      undefined,
      'failed',
      'failed',
      passed,
      passed - 3_600_000,
      jobCalls.at(-1)?.dueAt,
      passed - 1_000,
    ] as const
    const due = oneOf(world, dues)
    this.#requests += 1
    return { call: 'trigger', id: `request ${this.#requests}`, due }
  }

  #pauseOrResume(): Order {
    if (this.#stage.world.random() < 0.85) this.#hasPaused = !this.#hasPaused
    return { call: this.#hasPaused ? 'pause' : 'resume' }
  }

  /** Resolves with the outcome, the error's code, or `killed`. */
  async give(order: Order, waitMs: number): Promise<string> {
    const { world, orders } = this.#stage
    const life = this.#idle.pop() ?? this.#newOperator()
    const call: OrderCall = { order, operator: life.memberId, from: world.clock.wallNow() }
    orders.push(call)
    world.tell(`${life.process.name} orders ${JSON.stringify(order)}`)
    haunt(this.#stage, life)
    this.#unsettled += 1
    const outcome = await Promise.race([this.#call(life, call, waitMs), life.process.ended.then(() => 'killed')])
    this.#unsettled -= 1
    world.counts.note(`${order.call}: ${outcome}`)
    world.tell(`${life.process.name} gets ${call.told === undefined ? outcome : JSON.stringify(call.told.result)}`)
    const isSound = life.process.isRunning && !life.signal.aborted
    if (isSound && world.random() < 0.4) this.#idle.push(life)
    else life.process.kill()
    return outcome
  }

  #newOperator(): MemberLife {
    const { world } = this.#stage
    const life = world.bear(`operator${world.lives.length}`, [])
    if (world.random() < 0.3) life.process.stepWall(Math.round((world.random() - 0.5) * 4 * 86_400_000))
    return life
  }

  async #call({ client, signal }: MemberLife, call: OrderCall, waitMs: number): Promise<string> {
    const { world } = this.#stage
    const { order } = call
    const options = { waitMs, timeoutMs: world.random() < 0.2 && !this.#stage.isCalm ? 2_000 : 15_000 }
    try {
      const result = await (order.call === 'trigger'
        ? client.trigger(role, { ...options, id: order.id, due: order.due })
        : client[order.call](role, options))
      call.told = { result, at: world.clock.wallNow() }
      world.counts.note(`called: client.${order.call}`)
      return result.outcome === 'unconfirmed' ? `unconfirmed, ${result.reason}` : result.outcome
    } catch (error) {
      const isLawful =
        isCoordinationError(error, 'TRANSPORT') ||
        (isCoordinationError(error, 'CLOSED') && signal.aborted) ||
        (isCoordinationError(error, 'CONFIG') && error.option === 'due' && this.#mayBeRefused(call)) ||
        (isCoordinationError(error, 'CONFIG') && error.option === 'id' && isPasted(order))
      if (!isLawful) world.history.violations.push(`${order.call} of ${call.operator} rejected: ${error}`)
      return codeOf(error)
    }
  }

  /** Whether the time that a request names was never due, or the slowest broker's clock had not passed it. */
  #mayBeRefused({ order, from }: OrderCall): boolean {
    const slowestMs = Math.min(...this.#stage.world.brokerClocks.aheadMs.values())
    if (order.call !== 'trigger' || typeof order.due !== 'number') return false
    const { plan, jobCalls, world } = this.#stage
    const isWrong =
      order.due % plan.periodMs !== 0 && !jobCalls.some(({ dueAt, at }) => dueAt === order.due && at < from)
    if (isWrong) world.counts.note('judged: a wrong time is refused')
    return isWrong || order.due >= from + slowestMs
  }
}
