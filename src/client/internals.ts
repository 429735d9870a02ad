/**
 * What a client lends to the layers above it: its services and its campaigns.
 *
 * The package does not export this file. So a layer such as the fleet shares the client's connection, roles and term handles, and users see none of it.
 */

import { coordinationError } from '../base/errors.js'
import type { Campaigns } from './campaign/campaigns.js'
import type { AskOptions, CoordinationClient, Question } from './client.js'
import type { Services } from './context/services.js'

/** The part that this process has in a fleet. */
export interface FleetCensus {
  readonly fleet: string
  readonly entities: number
  readonly unservedMs: number
  /** These are absent until the process has joined. */
  readonly load?: number
  readonly isSaturated?: boolean
  readonly isStranded?: boolean
}

export interface ClientInternals {
  readonly services: Services
  readonly campaigns: Campaigns
  /** Called by `close` before any role is resigned, with the time that it may take in ms, if the caller named one. They must not throw. */
  readonly closers: Set<(timeoutMs: number | undefined) => Promise<void>>
  /** One function for each fleet of which the client is a member. The metrics call them. */
  readonly fleets: Set<() => FleetCensus>
  /** Aborts with `CLOSED` once the closers have settled. */
  readonly closing: AbortSignal
  /** Answers a question within the caller's time, as `describe` does. `what` names the call in the error. */
  ask<T>(options: AskOptions, what: string, question: Question<T>): Promise<T>
}

const internals = new WeakMap<CoordinationClient, ClientInternals>()

/** Called once, by the constructor of the client. */
export function lendInternals(client: CoordinationClient, lent: ClientInternals): void {
  internals.set(client, lent)
}

/** @throws `CONFIG` for anything that the constructor of this copy of the package did not make. */
export function internalsOf(client: CoordinationClient): ClientInternals {
  const lent = internals.get(client)
  if (lent === undefined) {
    throw coordinationError(
      'CONFIG',
      'client is no CoordinationClient of this copy of the package; where two copies are installed, import both classes from one',
      { option: 'client' },
    )
  }
  return lent
}
