/** A call in its caller, and the errors with which it ends if no owner gives it an outcome. */
import type { AsyncResource } from 'node:async_hooks'
import { coordinationError, retriableError } from '../../base/errors.js'
import { named } from '../../fleet/durable/turns/encoding.js'
import type { CallError, CallRequest } from '../../format/fleet/call.js'
import type { EntityName } from '../../format/fleet/names.js'
import { errorFrom, expired, raisedByLibrary, withInnerCalls } from '../call-rules.js'
import type { InnerCall } from '../owner/escape-rules.js'
import type { MethodRun } from '../owner/method-run.js'
import type { Permit } from '../permits.js'
import type { Flight } from '../wire/network.js'
import { type CallState, firstState } from './retry-rules.js'
import type { Waiting } from './waiting-calls.js'

/** In its first state, a call is also its own request, which saves an object. `requestOf` gives that of any state. */
export interface WaitingCall extends CallRequest, Waiting<WaitingCall> {
  readonly fleet: string
  readonly entity: EntityName
  readonly isRead: boolean
  readonly permit: Permit
  /** The async context of a traced call. A retry begins in another one. */
  readonly context: AsyncResource | undefined
  /** Set for an inner call: the run that has made it, and when the call ends unless that run has returned. */
  readonly outer: { readonly run: MethodRun; readonly inner: InnerCall; readonly endsAt: number } | undefined
  /** In the brokers' time. It is `expired` until this process knows that time. */
  deadline: number
  /** The facts that the call's attempts have shown so far. */
  state: CallState
  /** The step that the call waits in. The header of `caller.ts` lists the transitions. */
  phase: CallPhase
  /** Each is called when the call ends. */
  onEnd: (() => void)[] | undefined
  resolve(result: unknown): void
  reject(error: unknown): void
}

export type CallPhase =
  | { readonly kind: 'new' }
  | Attempt
  | { readonly kind: 'paused'; cancel(): void }
  | { readonly kind: 'overdue'; readonly earlier: Attempt | undefined }
  /** `wasSent`: its last attempt may have begun, and has had no outcome. */
  | { readonly kind: 'ended'; readonly wasSent: boolean }

/** All calls share these phases, which saves an object for each. */
export const newCall: CallPhase = { kind: 'new' }
const endedUnsent: CallPhase = { kind: 'ended', wasSent: false }
const endedSent: CallPhase = { kind: 'ended', wasSent: true }

/** An attempt is the newest for as long as it is its call's `phase`. */
export interface Attempt extends Flight {
  readonly kind: 'attempting'
  /** An attempt without a response. It stays open beside this one, so that the call keeps its place at the owner. */
  readonly earlier: Attempt | undefined
}

export function requestOf(first: WaitingCall): CallRequest {
  if (first.state === firstState) return first
  const { entity, method, input, call, id, deadline, trace, firstDigest, within } = first
  const { isInDoubt, hasCalled, newId } = first.state
  // An origin tells the next owner that its run may be a repeat.
  const origin = first.origin ?? (hasCalled || newId !== undefined ? call : undefined)
  return { entity, method, input, call: newId ?? call, id, deadline, isInDoubt, trace, origin, firstDigest, within }
}

export function whenEnded(call: WaitingCall, callback: () => void): void {
  call.onEnd = [...(call.onEnd ?? []), callback]
}

/** Cancels the pause, or each open attempt. */
export function cancelWaits(phase: CallPhase | undefined): void {
  if (phase?.kind === 'attempting' || phase?.kind === 'paused') phase.cancel?.()
  if (phase?.kind === 'attempting' || phase?.kind === 'overdue') cancelWaits(phase.earlier)
}

export function endCall(call: WaitingCall): void {
  const last = call.phase
  call.phase = endedUnsent
  // The cancellation can show that the attempt has not begun.
  cancelWaits(last)
  if (isSent(last)) call.phase = endedSent
}

export function hasEnded({ phase }: WaitingCall): boolean {
  return phase.kind === 'ended'
}

/** Whether an owner may have the newest attempt. */
export function isSent(phase: CallPhase): boolean {
  return phase.kind === 'attempting' ? phase.isSent : phase.kind === 'ended' && phase.wasSent
}

/** For a call that has ended. */
export function mayHaveEffect({ state, phase, deadline, isRead }: WaitingCall): boolean {
  return !isRead && (state.isInDoubt || (isSent(phase) && deadline !== expired))
}

/** `cause` is the error to give if the call is certain to have had no effect. */
export function errorAtEnd(call: WaitingCall, why: string, cause?: unknown): unknown {
  const { fleet, entity, method, id } = call
  const subject = `The call ${method ?? 'forget'} of ${named(call)}`
  const mayStand = cause === undefined && !call.isRead && call.outer?.run.mayBeRepeat === true
  if (!mayHaveEffect(call) && !mayStand) {
    const error = cause ?? retriableError(`${subject} had no effect, because ${why}. Retry the call`)
    return call.state.hasCalled ? errorOfOwner(raisedByLibrary(error), true) : error
  }
  const remedy =
    id === undefined || id === call.origin
      ? 'Give calls an id, so that you can retry them'
      : 'Retry it with the same id'
  return coordinationError(
    'COMMIT_UNKNOWN',
    `${subject} may have taken effect; ${why}. ${remedy}`,
    { role: `${fleet}/${entity}` },
    { cause },
  )
}

/**
 * As `rejectedWithCallerLines`: the error is created late enough for its stack to name the code that awaits the call.
 */
export async function rejectedWith(error: CallError, hasCalled: boolean): Promise<never> {
  await Promise.resolve()
  await Promise.resolve()
  throw errorOfOwner(error, hasCalled)
}

function errorOfOwner(error: CallError, hasCalled: boolean): Error {
  return hasCalled ? Object.assign(errorFrom(withInnerCalls(error)), { innerCallsStand: true }) : errorFrom(error)
}
