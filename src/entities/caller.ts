/** Makes the calls of one process to one fleet. It retries each under one id, until the call has an outcome or its deadline. */
import { Deadlines } from '../base/deadlines.js'
import { coordinationError, isRetriableTransport, retriableError, thrownMessage } from '../base/errors.js'
import { noteNoEffect, noteUnknownEffect } from '../base/http-errors.js'
import { whenAborted } from '../base/linked-signal.js'
import { sleep } from '../base/runtime.js'
import type { ClientInternals } from '../client/internals.js'
import { encodeInput, named } from '../fleet/durable/encoding.js'
import { checkId, durableDefaults } from '../fleet/durable/options.js'
import type { FleetInternals } from '../fleet/internals.js'
import { refusalText } from '../fleet/routing/destination.js'
import type { Carrier } from '../fleet/routing/router.js'
import { noTrail } from '../fleet/routing/trail.js'
import type { CallOutcome, CallRequest, CallResponse } from '../format/fleet/call.js'
import type { EntityName, FleetName } from '../format/fleet/names.js'
import { backoffMs } from '../kafka/requests/retry.js'
import { isTraced, traced } from '../telemetry/tracing.js'
import type { Behaviour } from './behaviour.js'
import { callMsOf, errorFrom, maxWaitingCalls } from './call-rules.js'
import { type Endpoint, endpointOf } from './endpoint.js'
import type { Flight } from './network.js'
import { checkOptionsOf } from './options.js'
import { callMember } from './remote-call.js'
import type { CallOptions } from './types.js'

type Invocation = Pick<CallRequest, 'method' | 'input' | 'id'> & { readonly entity: EntityName }
type FinalOutcome = Extract<CallOutcome, { outcome: 'returned' | 'failed' }>

interface WaitingCall extends Flight {
  readonly invocation: Invocation
  /** Both are in monotonic ms. */
  readonly beganAt: number
  deadline: number
  isInDoubt: boolean
  /** Why the last attempt did not end the call. */
  why: string
  unlink: (() => void) | undefined
  onEnd: (() => void)[] | undefined
  resolve(outcome: FinalOutcome): void
  reject(error: unknown): void
}

const pauses = { firstMs: 10, longestMs: 500 }
const idBytes = 12
/** No owner runs an attempt with this deadline, so the attempt only asks for the time and for `callMs`. */
const expired = 0

export class Caller {
  readonly #client: ClientInternals
  readonly #fleet: FleetName
  readonly #internals: FleetInternals
  readonly #secrets: readonly string[]
  readonly #behaviour: Behaviour | undefined
  readonly #endpoint: Endpoint
  readonly #waiting = new Set<WaitingCall>()
  readonly #deadlines: Deadlines<WaitingCall>
  #unlinkClosing: (() => void) | undefined
  /** Each response corrects these two. */
  #callMs: number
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
    this.#endpoint = endpointOf(client)
    this.#deadlines = new Deadlines(runtime, (call) => this.#expire(call))
    this.#callMs = callMsOf(settings.policy.leaseMs, behaviour?.settings ?? durableDefaults)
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

  /** Later calls do not count, because a loop of calls would never let it resolve. */
  untilCallsEnd(): Promise<unknown> {
    const endOf = (call: WaitingCall): Promise<void> =>
      new Promise((resolve) => {
        call.onEnd = [...(call.onEnd ?? []), resolve]
      })
    return Promise.all([...this.#waiting].map(endOf))
  }

  async #call(
    entity: EntityName,
    method: string | null,
    given: unknown,
    options: CallOptions,
    trace: CallRequest['trace'],
  ): Promise<unknown> {
    checkOptionsOf.call(options)
    const { id, signal } = options
    checkId(id)
    const input = given === undefined ? undefined : encodeInput({ fleet: this.#fleet, entity }, given)
    noteNoEffect(signal)
    signal?.throwIfAborted()
    this.#client.closing.throwIfAborted()
    if (this.#waiting.size >= maxWaitingCalls) {
      // A caller that repeats at once then does not block the event loop.
      await sleep(this.#client.services.runtime, 0)
      throw retriableError(
        `${maxWaitingCalls} calls of this process to '${this.#fleet}' wait already; await some first`,
      )
    }
    const ended = await new Promise<FinalOutcome>((resolve, reject) => {
      const beganAt = this.#client.services.runtime.monotonicNow()
      const call: WaitingCall = {
        invocation: { entity, method, input, id },
        beganAt,
        deadline: beganAt + this.#callMs,
        isInDoubt: false,
        isSent: false,
        why: 'its owner has not responded',
        cancel: undefined,
        onEnd: undefined,
        unlink: signal && whenAborted(signal, () => this.#abort(call, signal)),
        resolve,
        reject,
      }
      this.#add(call)
      void this.#pursue(call, trace)
    })
    this.#internals.participation.calls.noteResponded(entity)
    if (ended.outcome === 'returned') return ended.result
    throw errorFrom(ended.error)
  }

  /** Never rejects. */
  async #pursue(call: WaitingCall, trace: CallRequest['trace']): Promise<void> {
    const { runtime } = this.#client.services
    const { entity, method, input, id } = call.invocation
    const callId = Buffer.from(runtime.randomBytes(idBytes)).toString('base64url')
    let deadline = expired
    try {
      for (let attempt = 0; this.#waiting.has(call); attempt++) {
        const { isInDoubt } = call
        // All attempts that may run must share their deadline. A later one could outlast the id of an earlier one.
        if (!isInDoubt && !this.#isGuessing) deadline = this.#setDeadline(call)
        const ended = await this.#attempt(call, { entity, method, input, call: callId, id, deadline, isInDoubt, trace })
        call.isSent = false
        if (ended.outcome === 'returned' || ended.outcome === 'failed') return this.#remove(call)?.resolve(ended)
        call.isInDoubt ||= ended.outcome === 'unknown' && deadline !== expired
        call.why = ended.why
        if (this.#waiting.has(call)) await sleep(runtime, backoffMs(runtime, attempt, pauses), this.#client.closing)
      }
    } catch (error) {
      this.#fail(call, error)
    }
  }

  async #attempt(call: WaitingCall, request: CallRequest): Promise<CallOutcome> {
    const { runtime } = this.#client.services
    const { router, participation } = this.#internals
    const { entity } = call.invocation
    const owner = this.#endpoint.ownerOf(this.#fleet)
    const sentAt = runtime.monotonicNow()
    if (owner !== undefined && participation.serves(entity)) {
      call.isSent = true
      return this.#learnFrom(await owner.respond(request), sentAt)
    }
    const target = { fleet: this.#fleet, network: this.#endpoint.network, secrets: this.#secrets }
    const gone: CallOutcome = { outcome: 'retry', why: 'its caller has stopped waiting' }
    const carrier: Carrier<CallResponse | CallOutcome> = {
      here: async () => {
        if (!this.#waiting.has(call)) return gone
        call.isSent = owner !== undefined
        return await owner?.respond(request)
      },
      there: async (hop) => (this.#waiting.has(call) ? await callMember(target, hop, request, call) : gone),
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
    this.#callMs = callMs
    this.#isGuessing = false
    return ended
  }

  /** Returns the deadline in the brokers' time. */
  #setDeadline(call: WaitingCall): number {
    if (call.deadline !== call.beganAt + this.#callMs) {
      this.#deadlines.delete(call)
      call.deadline = call.beganAt + this.#callMs
      this.#deadlines.add(call)
    }
    if (this.#client.testTime !== undefined) return this.#client.testTime.now + this.#callMs
    return Math.max(0, Math.floor(call.deadline + this.#brokerAheadMs))
  }

  #add(call: WaitingCall): void {
    const { closing } = this.#client
    this.#client.busyCallers.add(this)
    this.#waiting.add(call)
    this.#deadlines.add(call)
    this.#unlinkClosing ??= whenAborted(closing, () => {
      for (const waiting of this.#waiting) this.#fail(waiting, closing.reason)
    })
  }

  /** Undefined if the call has ended before. */
  #remove(call: WaitingCall): WaitingCall | undefined {
    if (!this.#waiting.delete(call)) return undefined
    this.#deadlines.delete(call)
    call.unlink?.()
    call.cancel?.()
    if (call.onEnd !== undefined) for (const notify of call.onEnd) notify()
    if (this.#waiting.size > 0) return call
    this.#client.busyCallers.delete(this)
    this.#unlinkClosing?.()
    this.#unlinkClosing = undefined
    return call
  }

  #mayHaveEffect({ isInDoubt, isSent, invocation }: WaitingCall): boolean {
    return (isInDoubt || isSent) && this.#behaviour?.reads.has(invocation.method ?? '') !== true
  }

  #abort(call: WaitingCall, signal: AbortSignal): void {
    if (this.#mayHaveEffect(call)) noteUnknownEffect(signal)
    else noteNoEffect(signal)
    this.#remove(call)?.reject(signal.reason)
  }

  #expire(call: WaitingCall): void {
    const why = `its deadline passed after ${Math.round(call.deadline - call.beganAt)} ms: ${call.why}`
    const error = retriableError(`${this.#subjectOf(call)} had no effect, because ${why}`)
    this.#internals.participation.calls.noteExpired(call.invocation.entity, why, call.beganAt)
    this.#remove(call)?.reject(this.#mayHaveEffect(call) ? this.#doubt(call, why) : error)
  }

  #fail(call: WaitingCall, error: unknown): void {
    this.#remove(call)?.reject(this.#mayHaveEffect(call) ? this.#doubt(call, thrownMessage(error), error) : error)
  }

  #doubt(call: WaitingCall, why: string, cause?: unknown): Error {
    const { entity, id } = call.invocation
    const remedy =
      id === undefined ? 'Read the entity before you call again, or give calls an id' : 'Retry it with the same id'
    const message = `${this.#subjectOf(call)} may have taken effect; ${why}. ${remedy}`
    return coordinationError('COMMIT_UNKNOWN', message, { role: `${this.#fleet}/${entity}` }, { cause })
  }

  #subjectOf({ invocation: { entity, method } }: WaitingCall): string {
    return `The call ${method ?? 'forget'} of ${named({ fleet: this.#fleet, entity })}`
  }
}
