/** The options of a client's calls: their types, and the checks that need no cluster. */

import { badValueError } from '../base/config-errors.js'
import { booleanOption, checkNames, checkSignal, checkTimeout } from '../base/option-checks.js'
import type { Deadline } from '../cluster/deadline.js'
import type { FencingToken } from '../format/token.js'

/** Lengths of a lease in milliseconds. `acquire` and `lead` may override the client's for one role. */
export interface LeaseOptions {
  /** How long others hold back after each renewal. Default 30000; at most 900000. */
  readonly leaseMs?: number | undefined
  /** How often the holder renews. Default a third of the lease; less than the lease. */
  readonly renewIntervalMs?: number | undefined
  /** How much longer each member in the queue waits than the one before it. Default a sixth of the lease. */
  readonly staggerMs?: number | undefined
  /** After this time the broker aborts a transaction left open. Default the lease; not less. */
  readonly transactionTimeoutMs?: number | undefined
}

/** Options of `acquire`, `tryAcquire` and `lead`. The lease options override the client's for this role. */
export interface AcquireOptions extends LeaseOptions {
  /** Ends the wait: `acquire` and `tryAcquire` reject with its reason; `lead` winds up and resolves. */
  readonly signal?: AbortSignal | undefined
}

/** Options of `lead`. */
export interface LeadOptions extends AcquireOptions {
  /**
   * What `lead` does when the work throws while it leads. Both resign the role, so that another member leads. `reject` (default): `lead`
   * rejects with the error, and this process leads no more. `retry`: `lead` logs the error, pauses up to 5 s and campaigns again.
   */
  readonly onError?: 'reject' | 'retry'
}

/** Options of the calls that ask the cluster a question. */
export interface AskOptions {
  /** Ends the call, which rejects with its reason. */
  readonly signal?: AbortSignal | undefined
  /** How long the answer may take, in ms. Default three times the client's `requestTimeoutMs`. */
  readonly timeoutMs?: number | undefined
}

/** Asks the cluster until the deadline. */
export type Question<T> = (deadline: Deadline & { readonly signal: AbortSignal }) => Promise<T>

/** Options of `describe`. */
export interface DescribeOptions extends AskOptions {
  /** Reads the role's note too. Default false. */
  readonly notes?: boolean | undefined
}

/** Options of `depose`. */
export interface DeposeOptions extends AskOptions {
  /**
   * Ends only the term with this token. Where another term has begun by then, that term goes on and its state is returned: compare the tokens.
   */
  readonly token?: FencingToken | string | undefined
}

export const acquireOptionNames: ReadonlySet<string> = new Set([
  'signal',
  'leaseMs',
  'renewIntervalMs',
  'staggerMs',
  'transactionTimeoutMs',
])

const leadOptionNames: ReadonlySet<string> = new Set([...acquireOptionNames, 'onError'])

const closeOptionNames: ReadonlySet<string> = new Set(['timeoutMs'])
const askOptionNames: ReadonlySet<string> = new Set(['signal', 'timeoutMs'])
const prepareOptionNames: ReadonlySet<string> = new Set([
  ...askOptionNames,
  'fleet',
  'notes',
  'aboveTerm',
  'onProgress',
])
const watchOptionNames = new Set(['signal', 'notes'])
const describeOptionNames: ReadonlySet<string> = new Set([...askOptionNames, 'notes'])

const sendOptionNames: ReadonlySet<string> = new Set(['offsets'])
const transactOptionNames: ReadonlySet<string> = new Set(['timeoutMs'])

/** @throws `CONFIG` for an unknown option or a value that is no AbortSignal. */
export function checkAcquireOptions(options: object & { readonly signal?: unknown }): void {
  checkNames('acquire and tryAcquire', options, acquireOptionNames)
  checkSignal(options.signal)
}

/** @throws `CONFIG` for an unknown option, a value that is no AbortSignal, or a bad `onError`. */
export function checkLeadOptions(options: { readonly signal?: unknown; readonly onError?: unknown }): void {
  checkNames('lead', options, leadOptionNames)
  checkSignal(options.signal)
  const { onError } = options
  if (onError !== undefined && onError !== 'reject' && onError !== 'retry') {
    throw badValueError('onError', onError, "'reject' or 'retry'")
  }
}

/** @throws `CONFIG` for an unknown option, a value that is no AbortSignal, or a bad `timeoutMs`. */
export function checkAskOptions(options: { readonly signal?: unknown; readonly timeoutMs?: unknown }): void {
  checkNames('roles, history, runs, depose, checkToken and verify', options, askOptionNames)
  checkSignal(options.signal)
  checkTimeout(options.timeoutMs)
}

/** @throws `CONFIG` for an unknown option or a bad `timeoutMs`. 0 waits for nothing, Infinity until all is done. */
export function checkCloseOptions(options: { readonly timeoutMs?: unknown }): void {
  checkNames('close', options, closeOptionNames)
  const { timeoutMs } = options
  if (timeoutMs !== undefined && !(typeof timeoutMs === 'number' && timeoutMs >= 0)) {
    throw badValueError('timeoutMs', timeoutMs, 'milliseconds from 0')
  }
}

/** @throws `CONFIG` for an unknown option or a bad `aboveTerm`. */
export function checkPrepareOptions(options: {
  readonly fleet?: unknown
  readonly notes?: unknown
  readonly aboveTerm?: unknown
  readonly onProgress?: unknown
}): void {
  checkNames('prepareTopic', options, prepareOptionNames)
  const { fleet, aboveTerm, onProgress } = options
  booleanOption('fleet', fleet, false)
  booleanOption('notes', options.notes, false)
  if (aboveTerm !== undefined && (typeof aboveTerm !== 'bigint' || aboveTerm < 0n)) {
    throw badValueError('aboveTerm', aboveTerm, 'a term, such as 4711n')
  }
  if (onProgress !== undefined && typeof onProgress !== 'function') {
    throw badValueError('onProgress', onProgress, 'a function that takes how far it is')
  }
}

/** @throws `CONFIG` for an unknown option or a value that is no AbortSignal. */
export function checkWatchOptions(options: { readonly signal?: unknown; readonly notes?: unknown }): void {
  checkNames('watch', options, watchOptionNames)
  checkSignal(options.signal)
  booleanOption('notes', options.notes, false)
}

/** @throws `CONFIG` for an unknown option or a bad `notes`. */
export function checkDescribeOptions(options: { readonly notes?: unknown }): void {
  checkNames('describe', options, describeOptionNames)
  booleanOption('notes', options.notes, false)
}

/** @throws `CONFIG` for anything but a name or a list of names. */
export function listOfRoles(roles: string | readonly string[]): readonly string[] {
  if (typeof roles === 'string') return [roles]
  if (!Array.isArray(roles) || roles.length === 0) {
    throw badValueError('roles', roles, 'a role, a list of roles that is not empty, or nothing for all of them')
  }
  return roles
}

/** @throws `CONFIG` for an unknown option. */
export function checkSendOptions(options: object): void {
  checkNames('send', options, sendOptionNames)
}

/** @throws `CONFIG` for an unknown option or a bad `timeoutMs`. */
export function checkTransactOptions(options: { readonly timeoutMs?: unknown }): void {
  checkNames('transact', options, transactOptionNames)
  checkTimeout(options.timeoutMs)
}

/** The lease options among other options; absent ones are left out. */
export function leaseOptionsOf(options: LeaseOptions): LeaseOptions {
  const { leaseMs, renewIntervalMs, staggerMs, transactionTimeoutMs } = options
  return {
    ...(leaseMs === undefined ? {} : { leaseMs }),
    ...(renewIntervalMs === undefined ? {} : { renewIntervalMs }),
    ...(staggerMs === undefined ? {} : { staggerMs }),
    ...(transactionTimeoutMs === undefined ? {} : { transactionTimeoutMs }),
  }
}
