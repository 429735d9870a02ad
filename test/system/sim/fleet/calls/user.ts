/** The code that calls entities in one process. It records each call and its outcome, and judges only the kind of an error. */
import { httpErrorOf } from '../../../../../src/base/http-errors.js'
import { sleep } from '../../../../../src/base/runtime.js'
import type { EntitiesOf } from '../../../../../src/entities/index.js'
import { isCoordinationError } from '../../../../../src/index.js'
import { oneOf } from '../faults.js'
import type { FleetWorld, Host } from '../world.js'
import { flakyCode, methodTimeoutMs, type Tenant } from './definition.js'
import type { Call, Order, Request } from './history.js'

/**
 * A deadline, a refused record, a method that has run out of time, and a denial. The library retries after all other
 * errors.
 */
const expectedCodes: readonly string[] = [
  'COMMIT_UNKNOWN',
  'TRANSPORT',
  'REFUSED',
  'TRANSACTION_ABORTED',
  'UNAUTHORIZED',
]

export class User {
  readonly host: Host
  unsettled = 0
  readonly #world: FleetWorld
  readonly #tenants: EntitiesOf<Tenant>

  constructor(world: FleetWorld, host: Host, tenants: EntitiesOf<Tenant>) {
    this.#world = world
    this.host = host
    this.#tenants = tenants
  }

  /** Calls until the world is whole. */
  async live(): Promise<void> {
    const world = this.#world
    while (!world.isWhole) {
      void this.#act(this.#someEntity)
      // Calls of one tick share a request.
      if (this.#happens(0.2)) void this.#act(this.#someEntity)
      await sleep(this.host.process, world.random() * world.setting.requestMs)
    }
  }

  /** Never rejects. */
  async call(request: Request, signal?: AbortSignal): Promise<Call> {
    const world = this.#world
    const { history, calling, counts } = world
    const { kind, entity, order } = request
    const name = `call ${calling.calls.length} (${order ? `order ${order.number}` : kind} of ${entity})`
    const call: Call = {
      ...request,
      name,
      began: history.events++,
      ended: Number.POSITIVE_INFINITY,
      outcome: 'unknown',
    }
    calling.calls.push(call)
    world.tell(`${this.host.process.name} begins ${name}`)
    this.unsettled += 1
    try {
      call.saw = (await this.#send(request, signal))?.trimEnd()
      call.outcome = 'returned'
      world.tell(`${name} returns [${call.saw ?? ''}]`)
    } catch (error) {
      call.outcome = this.#outcomeOf(error, signal)
      if (order !== undefined && request.id === undefined && error === signal?.reason)
        calling.left.set(order.number, this.host.process)
      if (call.outcome === 'threw') call.saw = (error as Error).message.slice(1, -1)
      world.tell(`${name} rejects as '${call.outcome}': ${error}`)
    }
    this.unsettled -= 1
    if (call.outcome !== 'unknown') call.ended = history.events++
    counts.note(`call: ${kind} ${call.outcome}`)
    return call
  }

  async #send({ kind, entity, order, id }: Request, signal: AbortSignal | undefined): Promise<string | undefined> {
    const { take, takeNew = take } = this.#tenants.get(entity)
    if (order !== undefined) return await (order.isNew === true ? takeNew : take)(order, { id, signal })
    if (kind === 'read') return await this.#tenants.get(entity).list(undefined, { signal })
    await this.#tenants.forget(entity, { signal })
    return undefined
  }

  #outcomeOf(error: unknown, signal: AbortSignal | undefined): Call['outcome'] {
    const { counts, denials, history } = this.#world
    denials.judge(`a call of ${this.host.process.name}`, error)
    if (Object(error).code === flakyCode) return 'threw'
    if (error === signal?.reason) return httpErrorOf(error).status === 503 ? 'refused' : 'unknown'
    // A caller that knows only the type does not wait for a deploy.
    if (isCoordinationError(error, 'CONFIG') && error.option === 'method' && Object(this.#tenants.get('any')).other)
      return 'refused'
    if (isCoordinationError(error) && expectedCodes.includes(error.code)) counts.note(`call: ${error.code}`)
    else history.violations.push(`a call of ${this.host.process.name} rejected with ${error}`)
    return isCoordinationError(error, 'COMMIT_UNKNOWN') ? 'unknown' : 'refused'
  }

  async #act(entity: string): Promise<void> {
    const signal = this.#happens(0.15) ? this.#impatience() : undefined
    if (this.#happens(0.35)) return void this.call({ kind: this.#happens(0.1) ? 'forget' : 'read', entity }, signal)
    const hasId = this.#happens(0.25)
    const order = {
      ...this.#order(entity),
      ...(this.#happens(0.01) && { pauseMs: 1.2 * methodTimeoutMs }),
      // A caller's own retry makes new inner calls, and must name the same method.
      ...(!hasId && { isNew: this.#happens(0.1), ...(this.#happens(0.2) && { inner: this.#order(this.#someEntity) }) }),
    }
    const request: Request = { kind: 'method', entity, order, id: hasId ? `id ${order.number}` : undefined }
    // The deadline of the repeat lies within the shortest `idMs`.
    if (request.id !== undefined) this.#elsewhere(2_000, request)
    if (this.#happens(0.3)) this.#elsewhere(100, { kind: 'read', entity })
    await this.call(request, signal)
    if (this.#happens(0.3)) this.#elsewhere(1, { kind: 'read', entity })
  }

  #elsewhere(withinMs: number, request: Request): void {
    const world = this.#world
    world.clock.setTimer(world.random() ** 2 * withinMs, () => void world.calling.someUser?.call(request))
  }

  #order(entity: string): Order {
    const { calling, random } = this.#world
    const order = {
      ...calling.order(entity),
      isFlaky: this.#happens(0.3),
      isLarge: this.#happens(0.05),
      ...(this.#happens(0.2) && { pauseMs: random() * 300 }),
    }
    if (!this.#happens(0.25)) return { ...order, forgets: this.#happens(0.05) }
    const by = this.#happens(0.5) ? 'message' : 'timer'
    const afterMs = this.#happens(0.5) ? 0 : Math.ceil(random() * 2_000)
    return { ...order, next: { by, afterMs, order: this.#order(by === 'timer' ? entity : this.#someEntity) } }
  }

  #impatience(): AbortSignal {
    const caller = new AbortController()
    const giveUp = (): void => caller.abort(new DOMException('given up', 'TimeoutError'))
    this.host.process.setTimer(this.#world.random() ** 3 * 1_000, giveUp)
    return caller.signal
  }

  get #someEntity(): string {
    return oneOf(this.#world, this.#world.entities) ?? ''
  }

  #happens(chance: number): boolean {
    return this.#world.random() < chance
  }
}
