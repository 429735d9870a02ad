/** Runs one attempt of a call in a member. A local attempt and a remote one both enter through `begin`. */
import { coordinationError, isCoordinationError, retriableError, thrownMessage } from '../base/errors.js'
import { httpErrorOf } from '../base/http-errors.js'
import { noOptions } from '../base/option-checks.js'
import type { Services } from '../client/internals.js'
import { type EntityNames, encodeResult, isThenable, named } from '../fleet/durable/encoding.js'
import type { EntityTurn } from '../fleet/durable/options.js'
import { UpdateTurn } from '../fleet/durable/turn.js'
import { isFinalRefusal, type Update } from '../fleet/durable/update.js'
import type { Handle } from '../fleet/entities/handle.js'
import type { Participation } from '../fleet/participation.js'
import {
  type CallError,
  type CallOutcome,
  type CallRequest,
  type CallResponse,
  failureIdOf,
  fingerprintOf,
} from '../format/fleet/call.js'
import type { EntityName } from '../format/fleet/names.js'
import { type Behaviour, type Method, type Read, run, unknownMethodError } from './behaviour.js'
import { callMsOf, isInTime, maxWaitingCalls, raisedByLibrary, thrownByMethod } from './call-rules.js'

/** Ends an update without a change, and carries the outcome of its attempt. */
class Ended extends Error {
  readonly outcome: CallOutcome

  constructor(outcome: CallOutcome) {
    super(outcome.outcome === 'failed' ? outcome.error.message : 'The call came too late')
    this.outcome = outcome
  }
}

const forget: Method = (_state, _input, turn) => turn.forget()
const late: CallOutcome = {
  outcome: 'retry',
  why: "by the brokers' clock, its deadline has passed or is too far ahead",
}
const callEnded = 'its call has ended'
/** Without a logger, a stack goes to standard error at most this often for each method. */
const alertEveryMs = 60_000

export class Owner {
  readonly #services: Services
  readonly #behaviour: Behaviour
  readonly #participation: Participation<unknown>
  readonly #callMs: number
  readonly #alertedAt = new Map<string | null, number>()
  #hasWarnedOfOptions = false
  #waiting = 0

  constructor(services: Services, behaviour: Behaviour, participation: Participation<unknown>) {
    this.#services = services
    this.#behaviour = behaviour
    this.#participation = participation
    this.#callMs = callMsOf(services.settings.policy.leaseMs, behaviour.settings)
  }

  /** Whether the process is a member, or is becoming one. */
  get isActive(): boolean {
    return this.#participation.isActive
  }

  /** The brokers' time, or the best guess of a process that is no member. */
  get now(): number {
    return Math.ceil(this.#participation.parts?.member.latestBrokerNow() ?? this.#services.runtime.wallNow())
  }

  serves(entity: EntityName): boolean {
    return this.#participation.serves(entity)
  }

  /** Never rejects. */
  respond(request: CallRequest): Promise<CallResponse> {
    return new Promise((resolve) => this.begin(request, resolve))
  }

  /** As `respond`, without a promise. It may call `done` at once. */
  begin(request: CallRequest, done: (response: CallResponse) => void): void {
    const end = (ended: CallOutcome): void => {
      this.#waiting -= 1
      done({ ended, now: this.now, callMs: this.#callMs })
    }
    const sealAndEnd = (ended: CallOutcome): void =>
      ended.outcome === 'failed' ? void this.#seal(request, ended.error).then(end) : end(ended)
    this.#waiting += 1
    this.#attempt(request, request.isInDoubt && this.#readOf(request) === undefined ? sealAndEnd : end)
  }

  #attempt(request: CallRequest, end: (ended: CallOutcome) => void): void {
    const refusal = this.#refusalOf(request)
    if (refusal !== undefined) return void end(refusal)
    let handle: Handle<unknown> | undefined
    let update: Update | undefined
    const change = (state: unknown, turn: EntityTurn): unknown => {
      update = UpdateTurn.updateOf(turn)
      return this.#run(request, this.#methodOf(request), state, turn as UpdateTurn)
    }
    const use = (opened: Handle<unknown>): Promise<unknown> => {
      handle = opened
      const read = this.#readOf(request)
      if (read !== undefined) return opened.read().then((state) => this.#read(request, read, state))
      const fingerprint = request.id === undefined ? undefined : fingerprintOf(request)
      return opened.run(change, { id: request.id ?? request.call, fingerprint })
    }
    const returned = (result: unknown): void => {
      handle?.end(callEnded)
      end({ outcome: 'returned', result })
    }
    const threw = (error: unknown): void => {
      handle?.end(callEnded)
      if (error instanceof Ended) end(error.outcome)
      else end(update?.fault?.error === error ? failed(error) : outcomeOfError(this.#namesOf(request), error))
    }
    try {
      const opening = this.#open(request)
      const result = opening instanceof Promise ? opening.then(use) : use(opening)
      result.then(returned, threw)
    } catch (error) {
      threw(error)
    }
  }

  /** Undefined if the attempt may open its entity. */
  #refusalOf(request: CallRequest): CallOutcome | undefined {
    if (!this.#isInTime(request)) return late
    if (this.#waiting > maxWaitingCalls) {
      const why = `${maxWaitingCalls} calls wait in a member of '${this.#behaviour.fleet}' already; retry later`
      // The failure of a call in doubt would have to be stored, and so would wait too.
      return request.isInDoubt ? { outcome: 'retry', why } : failed(retriableError(why))
    }
    // The id of a call in doubt may be known from a member that has the method.
    const mayRun = request.isInDoubt || (this.#methodOf(request) ?? this.#readOf(request)) !== undefined
    return mayRun ? undefined : this.#unknown(request)
  }

  #methodOf({ method }: CallRequest): Method | undefined {
    return method === null ? forget : this.#behaviour.methods.get(method)
  }

  #readOf({ method }: CallRequest): Read | undefined {
    return method === null ? undefined : this.#behaviour.reads.get(method)
  }

  /** Stores the error, so that a late duplicate fails too. If a duplicate has succeeded meanwhile, its result holds. */
  async #seal(request: CallRequest, error: CallError): Promise<CallOutcome> {
    const { call, id = call } = request
    let handle: Handle<unknown> | undefined
    let isTaken = false
    try {
      handle = await this.#open(request)
      const store = (_state: unknown, turn: EntityTurn): CallError => {
        isTaken = UpdateTurn.findId(turn, id) !== undefined
        if (isTaken || !this.#isInTime(request)) throw new Ended(late)
        return error
      }
      return { outcome: 'failed', error: await handle.update(store, { id: failureIdOf(call) }) }
    } catch {
      const again = isTaken ? await new Promise<CallOutcome>((end) => this.#attempt(request, end)) : undefined
      const isCertain = again?.outcome === 'failed' ? Object(again.error.details).option === 'fingerprint' : true
      return again !== undefined && isCertain ? again : { outcome: 'retry', why: error.message }
    } finally {
      handle?.end(callEnded)
    }
  }

  #open({ entity }: CallRequest): Handle<unknown> | Promise<Handle<unknown>> {
    const entities = this.#participation.parts?.entities
    if (entities === undefined) throw retriableError('its member is joining, or has left')
    return entities.open(entity, noOptions) as Handle<unknown> | Promise<Handle<unknown>>
  }

  /** The entity calls this only if it does not know the call's id. */
  #run(request: CallRequest, method: Method | undefined, state: unknown, turn: UpdateTurn): unknown {
    const sealed = UpdateTurn.findId(turn, failureIdOf(request.call))?.answer
    if (sealed !== undefined) throw new Ended({ outcome: 'failed', error: JSON.parse(sealed) })
    if (!this.#isInTime(request)) throw new Ended(late)
    if (method === undefined) throw new Ended(this.#unknown(request))
    if (method.length < 2 && request.input?.startsWith('{"id":') === true) this.#warnOfOptions(request)
    const threw = (error: unknown): never => {
      // A method that was given up passes the reason of its signal on.
      throw UpdateTurn.updateOf(turn).isSettled ? error : this.#thrown(request, error)
    }
    let result: unknown
    try {
      result = run(this.#behaviour, method, state, inputOf(request), turn)
    } catch (error) {
      threw(error)
    }
    return isThenable(result) ? result.then((value) => this.#copy(request, value), threw) : this.#copy(request, result)
  }

  #read(request: CallRequest, read: Read, state: object): unknown {
    const inbox = { name: request.entity, due: 0, attempts: 0, ...this.#participation.inboxOf(request.entity) }
    let result: unknown
    try {
      result = read(state, inputOf(request), inbox)
    } catch (error) {
      throw this.#thrown(request, error)
    }
    if (!isThenable(result)) return this.#copy(request, result)
    Promise.resolve(result).catch(() => undefined)
    const message = `The read ${request.method} of '${this.#behaviour.fleet}' returned a promise; make it synchronous, or move it to methods`
    throw coordinationError('CONFIG', message, { option: 'reads' })
  }

  /** A local caller must get what a remote one gets. @throws `SCHEMA` */
  #copy(request: CallRequest, result: unknown): unknown {
    return result === undefined ? undefined : JSON.parse(encodeResult(this.#namesOf(request), result))
  }

  #thrown(request: CallRequest, thrown: unknown): Ended {
    const { diagnostics, runtime } = this.#services
    const [names, error, now] = [this.#namesOf(request), thrownByMethod(thrown), runtime.monotonicNow()]
    // An error with a code is meant for its caller.
    const isExpected = error.code !== undefined
    const isNews =
      !isExpected && now - (this.#alertedAt.get(request.method) ?? Number.NEGATIVE_INFINITY) >= alertEveryMs
    if (isNews) this.#alertedAt.set(request.method, now)
    const message = `${request.method ?? 'forget'} of ${named(names)} has thrown, and its caller gets the error: ${error.message}`
    const fields = { ...names, err: thrown, isExpected }
    diagnostics[isNews ? 'alert' : 'warn'](fields, message)
    return new Ended({ outcome: 'failed', error })
  }

  /** It cannot refuse the call, because a parameter with a default does not count in a function's `length`. */
  #warnOfOptions({ method }: CallRequest): void {
    if (this.#hasWarnedOfOptions) return
    this.#hasWarnedOfOptions = true
    const { fleet } = this.#behaviour
    const message = `${method} of '${fleet}' seems to take no input, and has got { id } as one; to pass an idempotency key, call ${method}(undefined, { id })`
    this.#services.diagnostics.alert({ fleet }, message)
  }

  #unknown({ method }: CallRequest): CallOutcome {
    const { fleet, methods, reads } = this.#behaviour
    return failed(unknownMethodError(fleet, String(method), [...methods.keys(), ...reads.keys()]))
  }

  #isInTime({ deadline }: CallRequest): boolean {
    return isInTime(deadline, this.now, this.#behaviour.settings.idMs)
  }

  #namesOf({ entity }: CallRequest): EntityNames {
    return { fleet: this.#behaviour.fleet, entity }
  }
}

function inputOf({ input }: CallRequest): unknown {
  return input === undefined ? undefined : JSON.parse(input)
}

function failed(error: unknown): CallOutcome {
  return { outcome: 'failed', error: raisedByLibrary(error) }
}

/** For an error that the method has not caused. */
function outcomeOfError(names: EntityNames, error: unknown): CallOutcome {
  if (isCoordinationError(error, 'CONFIG') && error.option === 'update') {
    const message = `A method of ${named(names)} has called the same entity, and would wait for itself; change the state directly, or send the entity a message`
    return failed(coordinationError('CONFIG', message, { option: 'entity' }))
  }
  const { status } = httpErrorOf(error)
  if (status < 502 || isFinalRefusal(error)) return failed(error)
  return { outcome: status === 502 ? 'unknown' : 'retry', why: thrownMessage(error) }
}
