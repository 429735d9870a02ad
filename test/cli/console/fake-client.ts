/**
 * A stand-in for the client of the console. A test sets the statuses of roles, their histories, and an outage.
 *
 * It does not behave like a cluster: `console.live.test.ts` has a real one.
 */

import { coordinationError } from '../../../src/base/errors.js'
import { whenAborted } from '../../../src/base/linked-signal.js'
import type { ConsoleClient } from '../../../src/cli/console/observer.js'
import type { PastTerm } from '../../../src/election/history.js'
import { type LeadershipStatus, leaderField, unconfirmed } from '../../../src/election/status.js'
import { withJson } from '../../../src/format/json.js'
import { parseMemberId, parseRole } from '../../../src/format/names.js'
import { FencingToken } from '../../../src/format/token.js'
import type { ClientHealth } from '../../../src/services/health.js'

/** The fields of a role that a test sets. The others are those of a healthy role. */
export interface RoleFields {
  readonly state?: LeadershipStatus['state']
  readonly holder?: string
  readonly token?: string
  readonly term?: number
  readonly beganAt?: number
  readonly authority?: LeadershipStatus['authority']
  readonly expiresInMs?: number
  readonly leaseMs?: number
  readonly roster?: readonly string[]
}

const withoutLease = new Set(['vacant', 'unreadable', 'unknown'])

/** A status as `CoordinationClient` returns it. */
export function statusOf(name: string, fields: RoleFields = {}): LeadershipStatus {
  const { state = 'held', holder = 'node-a', token = '7:0', term = 10, authority = 'current' } = fields
  const { expiresInMs = 25_000, leaseMs = 30_000, roster = ['node-b'] } = fields
  const observedAt = Date.now()
  const members = roster.map((member, rank) => ({ memberId: parseMemberId(member), offset: BigInt(rank), rank }))
  const common = {
    role: parseRole(name),
    state,
    roster: state === 'held' ? members : unconfirmed(members),
    observedAt,
  }
  if (withoutLease.has(state)) {
    return withJson({ ...common, termExact: false, authority: 'unknown' as const, current: false })
  }
  const grantedAt = BigInt(observedAt - leaseMs + expiresInMs)
  const times = { grantedAt, deadline: grantedAt + BigInt(leaseMs) }
  return withJson({
    ...common,
    ...leaderField({ state, authority, holder: parseMemberId(holder) }),
    holder: parseMemberId(holder),
    token: FencingToken.parse(token),
    term: BigInt(term),
    termExact: true,
    ...(fields.beganAt === undefined ? {} : { beganAt: BigInt(fields.beganAt) }),
    authority,
    current: authority === 'current',
    lease: state === 'unproven' ? times : { ...times, expiresInMs: state === 'expired' ? 0 : expiresInMs },
  })
}

/** A term as `CoordinationClient.history` returns it. */
export function pastTerm(fields: Partial<Omit<PastTerm, 'holder' | 'toJSON'>> & { readonly holder: string }): PastTerm {
  const { holder, ...rest } = fields
  return withJson({
    token: FencingToken.parse('7:0'),
    term: 1n,
    termExact: true,
    beganAt: 1_000n,
    beganExact: true,
    confirmedAt: 2_000n,
    ending: 'open' as const,
    ...rest,
    holder: parseMemberId(holder),
  })
}

export class FakeClient implements ConsoleClient {
  /** While it is set, `roles` and `history` reject with it. */
  outage: Error | undefined
  /** By role. */
  readonly histories: Map<string, readonly PastTerm[]> = new Map()
  /** Calls of `history`. */
  read = 0
  /** Calls of `roles`. */
  listed = 0
  isHealthy = true
  readonly #statuses = new Map<string, LeadershipStatus>()
  readonly #watches = new Set<(status: LeadershipStatus | Error) => void>()

  /** Sets the status of a role, and reports it to every watch. */
  set(name: string, fields: RoleFields = {}): void {
    const status = statusOf(name, fields)
    this.#statuses.set(name, status)
    for (const tell of this.#watches) tell(status)
  }

  /** Sets the status of a role without a report to the watches, as after a renewal or a new member. */
  setUntold(name: string, fields: RoleFields = {}): void {
    this.#statuses.set(name, statusOf(name, fields))
  }

  /** Removes the role from the topic. */
  clear(name: string): void {
    this.set(name, { state: 'vacant', roster: [] })
    this.#statuses.delete(name)
  }

  /** Every watch rejects with the error. */
  break(error: Error): void {
    for (const tell of this.#watches) tell(error)
  }

  get watches(): number {
    return this.#watches.size
  }

  async roles(): Promise<readonly LeadershipStatus[]> {
    this.listed += 1
    if (this.outage !== undefined) throw this.outage
    return [...this.#statuses.values()]
  }

  async describe(role: string): Promise<LeadershipStatus> {
    return this.#statuses.get(role) ?? statusOf(role, { state: 'vacant', roster: [] })
  }

  async history(role: string): Promise<readonly PastTerm[]> {
    this.read += 1
    if (this.outage !== undefined) throw this.outage
    return this.histories.get(role) ?? []
  }

  health(): ClientHealth {
    return withJson({ isHealthy: this.isHealthy, roles: [] })
  }

  async *#watch(signal: AbortSignal | undefined): AsyncGenerator<LeadershipStatus, undefined> {
    const waiting = new Map<string, LeadershipStatus>([...this.#statuses])
    let failure: unknown
    let wake: () => void = () => undefined
    const tell = (status: LeadershipStatus | Error): void => {
      if (status instanceof Error) failure = status
      else waiting.set(status.role, status)
      wake()
    }
    const unlink = signal === undefined ? undefined : whenAborted(signal, () => tell(signal.reason))
    this.#watches.add(tell)
    try {
      for (;;) {
        if (failure !== undefined) throw failure
        for (const [role, status] of waiting) {
          waiting.delete(role)
          yield status
        }
        if (waiting.size === 0 && failure === undefined) {
          await new Promise<void>((resolve) => {
            wake = resolve
          })
        }
      }
    } finally {
      this.#watches.delete(tell)
      unlink?.()
    }
  }

  watch(
    _roles?: string | readonly string[],
    options: { readonly signal?: AbortSignal } = {},
  ): AsyncIterableIterator<LeadershipStatus, undefined> {
    return this.#watch(options.signal)
  }
}

/** The error of a client whose cluster does not respond. */
export const away: Error = coordinationError('TRANSPORT', 'roles() was not answered within 10000 ms', {
  retriable: true,
})

/** What the console makes of `away`. */
export const awayText = 'no answer for 10 s'

/** The error of a closed client. */
export const closed: Error = coordinationError('CLOSED', 'The client is closed; create a new one', {})
