/** Makes the calls of one process to one fleet. It retries each under one id, until the call has an outcome or its deadline. */
import { coordinationError, isRetriableTransport, retriableError, thrownMessage } from '../base/errors.js'
import { noteNoEffect, noteUnknownEffect } from '../base/http-errors.js'
import { whenAborted } from '../base/linked-signal.js'
import { nextTurnOf } from '../base/runtime.js'
import type { ClientInternals } from '../client/internals.js'
import { encodeInput, named } from '../fleet/durable/encoding.js'
import { checkId, durableDefaults } from '../fleet/durable/options.js'
import type { FleetInternals } from '../fleet/internals.js'
import { refusalText } from '../fleet/routing/destination.js'
import type { Carrier } from '../fleet/routing/router.js'
import { noTrail } from '../fleet/routing/trail.js'
import type { CallError, CallOutcome, CallRequest, CallResponse } from '../format/fleet/call.js'
import type { EntityName, FleetName } from '../format/fleet/names.js'
import { backoffMs } from '../kafka/requests/retry.js'
import { isTraced, traced } from '../telemetry/tracing.js'
import type { Behaviour } from './behaviour.js'
import { callMsOf, errorFrom, maxWaitingCalls } from './call-rules.js'
import { type Endpoint, endpointOf } from './endpoint.js'
import type { Flight } from './network.js'
import { checkOptionsOf } from './options.js'
import type { Owner } from './owner.js'
import { callMember } from './remote-call.js'
import type { CallOptions } from './types.js'
import { type Waiting, WaitingCalls } from './waiting-calls.js'

/** It is also the request of its current attempt. */
interface WaitingCall extends CallRequest, Flight, Waiting<WaitingCall> {
  readonly entity: EntityName
  deadline: number
  isInDoubt: boolean
  retries: number
  /** Why the last attempt did not end the call. */
  why: string
  unlink: (() => void) | undefined
  onEnd: (() => void)[] | undefined
  resolve(result: unknown): void
  reject(error: unknown): void
}

const pauses = { firstMs: 10, longestMs: 500 }
const idBytes = 9
/** No owner runs an attempt with this deadline, so the attempt only asks for the time and for `callMs`. */
const expired = 0

export class Caller {
  readonly #client: ClientInternals
  readonly #fleet: FleetName
  readonly #internals: FleetInternals
  readonly #secrets: readonly string[]
  readonly #behaviour: Behaviour | undefined
  readonly #endpoint: Endpoint
  readonly #waiting: WaitingCalls<WaitingCall>
  /** The id of a call is this random text and a count. */
  readonly #idPrefix: string
  #count = 0
  #unlinkClosing: (() => void) | undefined
  /** Each response corrects this, and the time limit of the waiting calls. */
  #brokerAheadMs: number
  /** Set until a caller without the definition has had a response. A deadline from its guess could lie beyond `idMs`. */
  #isGuessing: boolean

  /** A caller that knows only the type of the definition has no `behaviour`. */
  constructor(client: ClientInternals, fleet: FleetInternals, secrets: readonly string[], behaviour?: Behaviour) {
    const { runtime, settings } = client.services
    this.#client = client
    this.#fleet = fleet.settings.fleet
    this.#internals = fleet
    this.#secrets = secrets
    this.#behaviour = behaviour
    this.#isGuessing = behaviour === undefined
    this.#idPrefix = Buffer.from(runtime.randomBytes(idBytes)).toString('base64url')
    this.#endpoint = endpointOf(client)
    const callMs = callMsOf(settings.policy.leaseMs, behaviour?.settings ?? durableDefaults)
    this.#waiting = new WaitingCalls(runtime, callMs, (call) => this.#expire(call))
    this.#brokerAheadMs = (this.#endpoint.ownerOf(this.#fleet)?.now ?? runtime.wallNow()) - runtime.monotonicNow()
  }

  /** A `method` of null forgets the entity. */
  call(entity: EntityName, method: string | null, input: unknown, options: CallOptions): Promise<unknown> {
    const { diagnostics, settings } = this.#client.services
    if (!isTraced(diagnostics, 'call')) return this.#call(entity, method, input, options, undefined)
    const headers = {}
    const fields = {
      member: settings.memberId,
      fleet: this.#fleet,
      entity,
      method: method ?? 'forget',
      isDefined:
        method === null || this.#behaviour?.methods.has(method) === true || this.#behaviour?.reads.has(method) === true,
      isIncoming: false,
      headers,
    }
    return traced(diagnostics, 'call', fields, () => this.#call(entity, method, input, options, headers))
  }

  untilCallsEnd(): Promise<unknown> {
    const endOf = (call: WaitingCall): Promise<void> =>
      new Promise((resolve) => {
        call.onEnd = [...(call.onEnd ?? []), resolve]
      })
    return Promise.all(this.#waiting.all().map(endOf))
  }

  // A local call awaits nothing: each promise that lives until the commit costs a few percent of its CPU time.
  #call(
    entity: EntityName,
    method: string | null,
    given: unknown,
    options: CallOptions,
    trace: CallRequest['trace'],
  ): Promise<unknown> {
    return new Promise((resolve, reject) => {
      checkOptionsOf.call(options)
      const { id, signal } = options
      checkId(id)
      const input = given === undefined ? undefined : encodeInput({ fleet: this.#fleet, entity }, given)
      noteNoEffect(signal)
      signal?.throwIfAborted()
      this.#client.closing.throwIfAborted()
      if (this.#client.refusesCalls || this.#waiting.size >= maxWaitingCalls) return resolve(this.#refuse())
      const call: WaitingCall = {
        entity,
        method,
        input,
        id,
        trace,
        call: this.#idPrefix + (this.#count++).toString(36).padStart(4, '0'),
        deadline: expired,
        beganAt: this.#client.services.runtime.monotonicNow(),
        isOver: false,
        older: undefined,
        newer: undefined,
        isInDoubt: false,
        isSent: false,
        retries: 0,
        why: 'its owner has not responded',
        cancel: undefined,
        onEnd: undefined,
        unlink: signal && whenAborted(signal, () => this.#abort(call, signal)),
        resolve,
        reject,
      }
      this.#add(call)
      this.#attempt(call, call.beganAt)
    })
  }

  async #refuse(): Promise<never> {
    // A caller that repeats at once then does not block the event loop.
    await nextTurnOf(this.#client.services.runtime)
    if (this.#client.refusesCalls)
      throw coordinationError('CLOSED', `A call to '${this.#fleet}' was not made, because this process is stopping`, {})
    throw retriableError(`${maxWaitingCalls} calls of this process to '${this.#fleet}' wait already; await some first`)
  }

  #attempt(call: WaitingCall, now: number): void {
    // All attempts that may run must share their deadline. A later one could outlast the id of an earlier one.
    if (!call.isInDoubt && !this.#isGuessing) call.deadline = this.#deadlineOf(call)
    const owner = this.#endpoint.ownerOf(this.#fleet)
    if (owner?.serves(call.entity) === true) {
      call.isSent = true
      owner.begin(call, (response) => this.#afterAttempt(call, this.#learnFrom(response, now)))
    } else {
      this.#route(call, owner, now).then(
        (ended) => this.#afterAttempt(call, ended),
        (error: unknown) => this.#fail(call, error),
      )
    }
  }

  #afterAttempt(call: WaitingCall, ended: CallOutcome): void {
    const { runtime } = this.#client.services
    call.isSent = false
    if (call.isOver) return
    if (ended.outcome === 'returned' || ended.outcome === 'failed') {
      this.#internals.participation.calls.noteResponded(call.entity)
      this.#remove(call)?.resolve(ended.outcome === 'returned' ? ended.result : rejectedWith(ended.error))
      return
    }
    call.isInDoubt ||= ended.outcome === 'unknown' && call.deadline !== expired
    call.why = ended.why
    const pause = runtime.setTimer(backoffMs(runtime, call.retries++, pauses), () =>
      this.#attempt(call, runtime.monotonicNow()),
    )
    call.cancel = () => pause.cancel()
  }

  async #route(call: WaitingCall, owner: Owner | undefined, sentAt: number): Promise<CallOutcome> {
    const { router } = this.#internals
    const { entity } = call
    const target = { fleet: this.#fleet, network: this.#endpoint.network, secrets: this.#secrets }
    const gone: CallOutcome = { outcome: 'retry', why: 'its caller has stopped waiting' }
    const carrier: Carrier<CallResponse | CallOutcome> = {
      here: async () => {
        if (call.isOver) return gone
        call.isSent = owner !== undefined
        return await owner?.respond(call)
      },
      there: async (hop) => (call.isOver ? gone : await callMember(target, hop, call)),
    }
    try {
      const delivery = await router.deliver(entity, noTrail, owner ? carrier : { there: carrier.there })
      if (delivery.kind === 'unserved') {
        return { outcome: 'retry', why: [delivery.why, ...(delivery.refusals ?? []).map(refusalText)].join('. ') }
      }
      return 'ended' in delivery.result ? this.#learnFrom(delivery.result, sentAt) : delivery.result
    } catch (error) {
      if (isRetriableTransport(error)) return { outcome: 'retry', why: thrownMessage(error) }
      throw error
    }
  }

  #learnFrom({ ended, now, callMs }: CallResponse, sentAt: number): CallOutcome {
    // The owner has read its clock at some time between the request and the response.
    const least = now - this.#client.services.runtime.monotonicNow()
    this.#brokerAheadMs = Math.min(Math.max(this.#brokerAheadMs, least), now - sentAt)
    this.#waiting.limitMs = callMs
    this.#isGuessing = false
    return ended
  }

  /** In the brokers' time. */
  #deadlineOf({ beganAt }: WaitingCall): number {
    const began = this.#client.testTime?.now ?? beganAt + this.#brokerAheadMs
    return Math.max(0, Math.floor(began + this.#waiting.limitMs))
  }

  #add(call: WaitingCall): void {
    const { closing } = this.#client
    this.#client.busyCallers.add(this)
    this.#waiting.add(call)
    if (this.#waiting.size > 1) return
    this.#unlinkClosing = whenAborted(closing, () => {
      for (const waiting of this.#waiting.all()) this.#fail(waiting, closing.reason)
    })
  }

  /** Undefined if the call has ended before. */
  #remove(call: WaitingCall): WaitingCall | undefined {
    if (!this.#waiting.delete(call)) return undefined
    call.unlink?.()
    call.cancel?.()
    if (call.onEnd !== undefined) for (const notify of call.onEnd) notify()
    if (this.#waiting.size > 0) return call
    this.#client.busyCallers.delete(this)
    this.#unlinkClosing?.()
    this.#unlinkClosing = undefined
    return call
  }

  #mayHaveEffect({ isInDoubt, isSent, method }: WaitingCall): boolean {
    return (isInDoubt || isSent) && this.#behaviour?.reads.has(method ?? '') !== true
  }

  #abort(call: WaitingCall, signal: AbortSignal): void {
    if (this.#mayHaveEffect(call)) noteUnknownEffect(signal)
    else noteNoEffect(signal)
    this.#remove(call)?.reject(signal.reason)
  }

  #expire(call: WaitingCall): void {
    const why = `its deadline passed after ${this.#waiting.limitMs} ms: ${call.why}`
    const error = retriableError(`${this.#subjectOf(call)} had no effect, because ${why}`)
    this.#internals.participation.calls.noteExpired(call.entity, why, call.beganAt)
    this.#remove(call)?.reject(this.#mayHaveEffect(call) ? this.#doubt(call, why) : error)
  }

  #fail(call: WaitingCall, error: unknown): void {
    this.#remove(call)?.reject(this.#mayHaveEffect(call) ? this.#doubt(call, thrownMessage(error), error) : error)
  }

  #doubt(call: WaitingCall, why: string, cause?: unknown): Error {
    const { entity, id } = call
    const remedy = id === undefined ? 'Give calls an id, so that you can retry them' : 'Retry it with the same id'
    const message = `${this.#subjectOf(call)} may have taken effect; ${why}. ${remedy}`
    return coordinationError('COMMIT_UNKNOWN', message, { role: `${this.#fleet}/${entity}` }, { cause })
  }

  #subjectOf({ entity, method }: WaitingCall): string {
    return `The call ${method ?? 'forget'} of ${named({ fleet: this.#fleet, entity })}`
  }
}

/** As `rejectedWithCallerLines`: the error is created late enough for its stack to name the code that awaits the call. */
async function rejectedWith(error: CallError): Promise<never> {
  await Promise.resolve()
  await Promise.resolve()
  throw errorFrom(error)
}
