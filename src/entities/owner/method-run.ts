/**
 * One run of a method, for a call, a message or a timer.
 *
 * A call inside a method belongs to that method. Its id is derived from the run's origin, so a repeat of the run gives
 * the same call the same id. It ends with the method's time, and it names the runs that led to it, so owners find call
 * cycles.
 */
import { badValueError } from '../../base/config-errors.js'
import type { EntityTurn } from '../../fleet/durable/options.js'
import { isThenable, named } from '../../fleet/durable/turns/encoding.js'
import type { MethodHooks, Sequel } from '../../fleet/durable/turns/methods.js'
import { runningMethod } from '../../fleet/durable/turns/queued-call.js'
import { controlOf } from '../../fleet/durable/turns/turn.js'
import type { TurnControl } from '../../fleet/durable/turns/turn-control.js'
import { abortedError, appended } from '../../fleet/durable/turns/update.js'
import type { CallRequest } from '../../format/fleet/call.js'
import { checkIsData, instructionIn } from '../../format/fleet/method-body.js'
import { fingerprintDigest } from '../../format/fleet/state.js'
import type { Behaviour, Method } from '../behaviour.js'
import { changedAfter, compensationIn, type InnerCall, sequelOf } from './escape-rules.js'
import { keepEntity, resetEntity } from './forgetting.js'

/** The context that the runs of one served definition share. */
export interface RunHost {
  readonly behaviour: Behaviour
  /** By entity, the run that has made an inner call and has not ended. */
  readonly calling: Map<string, MethodRun>
  entitiesOf(definition: unknown): unknown
  /** Warns of what a message of the entity has done. Each kind has its own limit. */
  warn(kind: 'undo' | 'idMs', entity: string, text: string): void
}

/** Calls that nobody awaits can form an endless chain. A longer call cycle ends at its deadlines. */
const maxCycleLength = 32

export class MethodRun implements MethodHooks {
  readonly turn: EntityTurn
  readonly control: TurnControl
  sequel: Sequel | undefined
  /** The inner calls, in the order in which they began. */
  calls: InnerCall[] | undefined
  /** The shortest `idMs` of the entities that it may have changed. */
  idMs: number = Number.POSITIVE_INFINITY
  readonly #host: RunHost
  readonly #request: CallRequest | undefined
  /** How often each inner call was made. */
  #counts: Map<string, number> | undefined
  /**
   * The origins of inner calls that have failed. A retry takes one over, so its id does not depend on the number of
   * failures.
   */
  #unused: string[] | undefined

  /** A message has no `request`. */
  constructor(host: RunHost, turn: EntityTurn, request?: CallRequest) {
    this.turn = turn
    this.control = controlOf(turn)
    this.#host = host
    this.#request = request
  }

  /** The run from which the running code was called, if its method has not returned. */
  static get current(): MethodRun | undefined {
    const running = runningMethod()
    return running instanceof MethodRun ? running : undefined
  }

  /** The origin stays the same when a crash, a move or a failed write repeats the run. */
  get origin(): string {
    const request = this.#request
    return (
      request?.origin ?? request?.call ?? `${this.#host.behaviour.fleet}/${this.turn.name}/${this.control.messageRun}`
    )
  }

  /** Whether an earlier run may have made the same inner calls. No owner can rule that out for a message. */
  get mayBeRepeat(): boolean {
    return this.#request === undefined || this.#request.isInDoubt || this.#request.origin !== undefined
  }

  hasCompensated(error: unknown): boolean {
    return compensationIn(this.calls ?? [], error) !== undefined
  }

  /** Returns a promise only if the method does. */
  run(method: Method, state: unknown, input: unknown): unknown {
    const { turn, control } = this
    control.begin(this)
    keepEntity(turn, control)
    let result: unknown
    try {
      result = method(state, input, turn)
    } catch (error) {
      this.#threw(error)
    }
    if (!isThenable(result)) return this.#returned(result)
    // An async method may have outside effects, and a crash must repeat only the last of them.
    if (method !== this.#host.behaviour.receive) control.holdMessages()
    return Promise.resolve(result).then(
      (value) => this.#returned(value),
      (error: unknown) => this.#threw(error),
    )
  }

  /** The `within` of its inner calls. */
  get path(): readonly string[] {
    return [...(this.#request?.within ?? []), this.origin].slice(-maxCycleLength)
  }

  /** Records a further inner call. @throws `TRANSACTION_ABORTED` if this run was given up */
  innerCall(fleet: string, entity: string, method: string | null, input: string, isRead: boolean): InnerCall {
    if (this.control.isGivenUp) throw this.givenUpError()
    const digest = fingerprintDigest(JSON.stringify([this.origin, fleet, entity, method]) + input)
    this.#counts ??= new Map()
    const count = this.#counts.get(digest) ?? 0
    const unusedAt = this.#unused?.findIndex((one) => one.startsWith(digest)) ?? -1
    const unused = unusedAt < 0 ? undefined : this.#unused?.splice(unusedAt, 1)[0]
    if (unused === undefined) this.#counts.set(digest, count + 1)
    this.#host.calling.set(this.turn.name, this)
    const call: InnerCall = {
      origin: unused ?? `${digest}.${count}`,
      digest,
      target: `${fleet}/${entity}`,
      effect: isRead ? 'none' : 'possible',
      phase: 'open',
      findings: [],
    }
    this.calls = appended(this.calls ?? [], call)
    return call
  }

  get openCalls(): readonly InnerCall[] {
    return this.calls?.filter(({ phase }) => phase === 'open') ?? []
  }

  /** Records the failure of an inner call before the method hears of it. */
  trackInnerCall(call: InnerCall, answer: Promise<unknown>): Promise<unknown> {
    return answer.catch((error: unknown) => {
      call.failure = { error, callsBegun: this.calls?.length ?? 0 }
      // A tick that a promise job queues runs after all further promise jobs, and before any timer or I/O.
      process.nextTick(Object.assign, call.failure, { hasTickPassed: true })
      throw error
    })
  }

  /** Call it when an inner call with this id may have taken effect. `idMs` is that of the called entity. */
  checkAge({ target, origin }: InnerCall, id: string | undefined, idMs: number): void {
    const ageMs = this.control.ageOfCall(`${target} ${id}`, id !== origin)
    if (ageMs < idMs) return
    const text = `called '${target}' ${Math.floor(ageMs / 1_000)} s after an earlier run may have made the same call. The called entity's idMs is ${idMs}, so the call may have taken effect twice. Raise that idMs above your longest outage, backoff and backlog`
    this.#host.warn('idMs', this.turn.name, text)
  }

  /** Call it when an inner call has ended without an effect. */
  release(call: InnerCall): void {
    call.effect = 'none'
    call.phase = 'ended'
    this.#unused = appended(this.#unused ?? [], call.origin)
  }

  givenUpError(): Error {
    const names = { fleet: this.#host.behaviour.fleet, entity: this.turn.name }
    return abortedError(names, `A call was cancelled, because the method of ${named(names)} that made it was aborted`)
  }

  checkTimerBody(body: unknown): void {
    const { fleet, methods, receive } = this.#host.behaviour
    const instruction = instructionIn(body)
    if (instruction !== undefined && instruction.kind !== 'method') return void checkIsData(body)
    if (instruction ? methods.has(instruction.method) : receive) return
    const wanted = `a method of '${fleet}', such as the result of its definition's timer.${[...methods.keys()][0] ?? 'method'}()`
    throw badValueError('body', instruction?.method ?? body, wanted)
  }

  of(definition: unknown): unknown {
    return this.#host.entitiesOf(definition)
  }

  #returned(result: unknown): unknown {
    this.#end()
    if (this.control.hasForgotten) resetEntity(this.#host.behaviour, this.turn, this.control)
    return result
  }

  #threw(error: unknown): never {
    this.#end()
    if (this.control.isGivenUp) throw error
    this.sequel = sequelOf(this.calls ?? [], error, this.#host.behaviour.settings.timeoutMs)
    const target = this.sequel && !this.#request && changedAfter(this.calls ?? [], error)
    const next = this.sequel?.hasNewIds ? 'repeats each inner call that lacks your own id' : 'skips even an undone call'
    const text = `changed '${target}' after an inner call had failed, and then threw. Its next run ${next}. Call no entity in a catch or finally that throws: let the error escape, or send a message that undoes the work, and return`
    if (target) this.#host.warn('undo', this.turn.name, text)
    throw error
  }

  #end(): void {
    const { calling } = this.#host
    if (this.#counts !== undefined && calling.get(this.turn.name) === this) calling.delete(this.turn.name)
  }
}

/** The run that has led to this call, if the call's entity is still running it. */
export function runBehind({ calling }: RunHost, { entity, within }: CallRequest): MethodRun | undefined {
  const run = within && calling.get(entity)
  return run?.control.isGivenUp === false && within?.includes(run.origin) === true ? run : undefined
}
