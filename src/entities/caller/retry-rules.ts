/** The rules of a call: from its state and the outcome of an attempt to its next step. Pure. */
import type { CallError, CallOutcome } from '../../format/fleet/call.js'
import type { CallHop } from '../wire/exchange.js'

export interface CallState {
  /** An attempt may have taken effect, or may still arrive. */
  readonly isInDoubt: boolean
  /** A run of its method has made inner calls. */
  readonly hasCalled?: boolean
  /** Replaces the library's first id. */
  readonly newId?: string
  readonly retries: number
  /** How many owners have died or lost their lease while they had the call. */
  readonly lostOwners: number
  /** The member whose connection broke or fell silent last, until it is known whether it has died. */
  readonly suspect?: CallHop | undefined
  /** Why the last attempt did not end the call. */
  readonly why: string
}

/** An attempt that has returned ends its call in any state, so it needs no step. */
type Ended = Exclude<CallOutcome, { readonly outcome: 'returned' }>

export interface CallFacts {
  /** Set if the attempt could only ask for the brokers' time: whether the caller knows that time now. */
  readonly probe: 'responded' | 'no-response' | undefined
  /** This process's definition has the method. */
  readonly isDefined: boolean
  /** This process is stopping, and was the last member. */
  readonly hasOutlivedFleet: boolean
}

/** `repeat` has no pause. `needsNewId`: the owner has stored a failure under the library's id. */
export type Step = { readonly state: CallState; readonly needsNewId?: boolean } & (
  | { readonly next: 'repeat' | 'retry' | 'awaitDeploy' | 'stop' }
  | { readonly next: 'reject'; readonly error: CallError }
)

/** A call that harms its owner must not go through the whole fleet. */
export const maxLostOwners = 3
/** All calls share this state until an attempt fails. */
export const firstState: CallState = { isInDoubt: false, retries: 0, lostOwners: 0, why: 'its owner has not responded' }

export function stepAfter(before: CallState, ended: Ended, facts: CallFacts): Step {
  const state = ended.hasCalled === true ? { ...before, hasCalled: true } : before
  const isSettled = ended.isSettled === true
  if (ended.outcome === 'failed') return stepAfterFailure(state, ended.error, facts)
  if (facts.probe === 'responded') return { next: 'repeat', state }
  const isInDoubt = !isSettled && (state.isInDoubt || (ended.outcome === 'unknown' && facts.probe === undefined))
  const lostOwners = state.lostOwners + (ended.hasBlocked === true ? 1 : 0)
  const next = facts.hasOutlivedFleet ? 'stop' : 'retry'
  return { next, state: { ...state, isInDoubt, lostOwners, why: ended.why }, needsNewId: isSettled }
}

function stepAfterFailure(state: CallState, error: CallError, facts: CallFacts): Step {
  const lacksMethod = error.code === 'CONFIG' && Object(error.details).option === 'method'
  if (!lacksMethod || !facts.isDefined) return { next: 'reject', state: { ...state, isInDoubt: false }, error }
  const why = `its owner runs older code: ${error.message}`
  return { next: 'awaitDeploy', state: { ...state, isInDoubt: false, why }, needsNewId: state.isInDoubt }
}

/**
 * A signed response clears its member, unless it is `unknown`: a restarted process with the same secret signs that too.
 */
export function afterResponse(state: CallState, { calls }: Pick<CallHop, 'calls'>, ended?: CallOutcome): CallState {
  const isAlive = ended?.outcome !== 'unknown' && state.suspect?.calls?.token === calls?.token
  return isAlive ? { ...state, suspect: undefined } : state
}

/** The suspect no longer has the entity. It counts as lost, unless it has handed the entity over. */
export function withoutOwner(state: CallState, hasHandedOver: boolean): CallState {
  return { ...state, suspect: undefined, lostOwners: state.lostOwners + (hasHandedOver ? 0 : 1) }
}
