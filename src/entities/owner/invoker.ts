/** Runs the user's function for a call, and turns its result or its error into what the caller gets. */

import { coordinationError, thrownMessage } from '../../base/errors.js'
import { thrownText } from '../../base/thrown.js'
import { WarningLimit } from '../../base/warning-limit.js'
import type { Services } from '../../client/internals.js'
import { type EntityNames, encodeJson, isThenable, named } from '../../fleet/durable/turns/encoding.js'
import type { CallOutcome, CallRequest } from '../../format/fleet/call.js'
import type { Method, Read } from '../behaviour.js'
import { isMeantForCaller, thrownByMethod } from '../call-rules.js'
import type { EntityInbox } from '../types.js'
import type { MethodRun } from './method-run.js'

/** Ends an update without a change, and carries the outcome of its attempt. */
export class Ended extends Error {
  readonly outcome: CallOutcome

  constructor(outcome: CallOutcome) {
    super(outcome.outcome === 'failed' ? outcome.error.message : 'The call came too late')
    this.outcome = outcome
  }
}

/** Without a logger, a stack goes to standard error at most this often for each method. */
const alertEveryMs = 60_000

export class Invoker {
  readonly #services: Services
  readonly #fleet: string
  readonly #callMs: number
  readonly #alerts: WarningLimit
  readonly #optionsWarning = new WarningLimit()

  constructor(services: Services, fleet: string, callMs: number) {
    this.#services = services
    this.#fleet = fleet
    this.#callMs = callMs
    this.#alerts = new WarningLimit({ runtime: services.runtime, everyMs: alertEveryMs })
  }

  method(request: CallRequest, method: Method, state: unknown, run: MethodRun): unknown {
    if (method.length < 2 && request.input?.startsWith('{"id":') === true) this.#checkNotOptions(request, method)
    const threw = (error: unknown): never => {
      // An entity that forgets its ids before the last repeat would be changed twice.
      if (run.sequel?.repeatsCall && run.idMs >= this.#callMs)
        throw new Ended({ outcome: 'retry', why: thrownMessage(error) })
      // A method that was given up passes the reason of its signal on.
      throw run.control.isGivenUp ? error : this.#thrown(request, error)
    }
    let result: unknown
    try {
      result = run.run(method, state, inputOf(request))
    } catch (error) {
      threw(error)
    }
    return isThenable(result) ? result.then((value) => this.#copy(request, value), threw) : this.#copy(request, result)
  }

  read(request: CallRequest, read: Read, state: object, inbox: EntityInbox): unknown {
    let result: unknown
    try {
      result = read(state, inputOf(request), inbox)
    } catch (error) {
      throw this.#thrown(request, error)
    }
    if (!isThenable(result)) return this.#copy(request, result)
    Promise.resolve(result).catch(() => undefined)
    const message = `The read ${request.method} of '${this.#fleet}' returned a promise; make it synchronous, or move it to methods`
    throw coordinationError('CONFIG', message, { option: 'reads' })
  }

  /** A local caller must get what a remote one gets. @throws `SCHEMA` */
  #copy(request: CallRequest, result: unknown): unknown {
    return result === undefined ? undefined : JSON.parse(encodeJson(this.namesOf(request), 'result', result))
  }

  #thrown(request: CallRequest, thrown: unknown): Ended {
    const names = this.namesOf(request)
    const error = thrownByMethod(thrown)
    const isExpected = isMeantForCaller(thrown)
    const isNews = !isExpected && this.#alerts.allows(request.method)
    const message = `${request.method ?? 'forget'} of ${named(names)} has thrown, and its caller gets the error: ${thrownText(thrown)}`
    const fields = { ...names, err: thrown, isExpected }
    this.#services.diagnostics[isNews ? 'alert' : 'warn'](fields, message)
    return new Ended({ outcome: 'failed', error })
  }

  /**
   * A parameter with a default, or a wrapper, hides an input from a function's `length`. So only an input that is
   * nothing but `{ id }`, for a method that takes just the state, is refused. @throws `CONFIG`
   */
  #checkNotOptions(request: CallRequest, { length }: Method): void {
    const { method } = request
    const isRefused = length === 1 && Object.keys(inputOf(request) as object).length === 1
    if (!isRefused && !this.#optionsWarning.allows()) return
    const message = `${method} of '${this.#fleet}' seems to take no input, but got { id } as its input; to pass an idempotency key, call ${method}(undefined, { id }). If it takes an input, declare that parameter without a default`
    if (isRefused) throw coordinationError('CONFIG', message, { option: 'input' })
    this.#services.diagnostics.alert({ fleet: this.#fleet }, message)
  }

  namesOf({ entity }: CallRequest): EntityNames {
    return { fleet: this.#fleet, entity }
  }
}

function inputOf({ input }: CallRequest): unknown {
  return input === undefined ? undefined : JSON.parse(input)
}
