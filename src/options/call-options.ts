/** The options of a client's calls: their types, and the checks that need no cluster. */
import { badValueError } from '../base/config-errors.js'
import { checkNames, checkSignal, checkTimeout } from '../base/option-checks.js'
import type { FencingToken } from '../format/token.js'
import type { Deadline } from '../kafka/requests/deadline.js'

/** The timing of a lease, in milliseconds. `acquire` and `lead` may override the client's for one role. */
export interface LeaseOptions {
  /** How long the other members wait after each renewal before they take over. Default 30000; from 100 to 900000. */
  readonly leaseMs?: number | undefined
  /** How often the holder renews. Default a third of the lease; less than the lease. */
  readonly renewIntervalMs?: number | undefined
  /** How much longer each member in the queue waits than the one before it. Default a sixth of the lease. */
  readonly staggerMs?: number | undefined
  /** After this time the broker aborts a transaction left open. Default the lease; not less. */
  readonly transactionTimeoutMs?: number | undefined
}

/** Options of `acquire` and `tryAcquire`. The lease options override the client's for this role. */
export interface AcquireOptions extends LeaseOptions {
  /** Ends the wait: `acquire` and `tryAcquire` reject with its reason; `lead` and `schedule` resign and resolve. */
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
  /**
   * How long the answer may take, in ms. The default is three times the client's `requestTimeoutMs`, and begins anew
   * while the client's first read of a topic makes progress.
   */
  readonly timeoutMs?: number | undefined
}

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

const leaseNames = ['leaseMs', 'renewIntervalMs', 'staggerMs', 'transactionTimeoutMs']

type Call =
  | ('acquire and tryAcquire' | 'lead' | 'schedule' | 'runOncePer' | 'forget' | 'send' | 'transact' | 'close')
  | ('roles, history, runs, depose, checkToken and verify' | 'describe' | 'watch' | 'prepareTopic')

const namesByCall: Readonly<Record<Call, ReadonlySet<string>>> = {
  'acquire and tryAcquire': new Set(['signal', ...leaseNames]),
  lead: new Set(['signal', ...leaseNames, 'onError']),
  schedule: new Set(['signal', ...leaseNames, 'timeZone', 'missed', 'interrupted', 'clockSetBack']),
  runOncePer: new Set(['signal', 'waitedMs', 'interrupted', 'clockSetBack']),
  forget: new Set(['signal']),
  'roles, history, runs, depose, checkToken and verify': new Set(['signal', 'timeoutMs']),
  describe: new Set(['signal', 'timeoutMs', 'notes']),
  watch: new Set(['signal', 'notes']),
  prepareTopic: new Set([
    'signal',
    'timeoutMs',
    'fleet',
    'notes',
    'durable',
    'statePartitions',
    'aboveTerm',
    'onProgress',
  ]),
  send: new Set(['offsets', 'note']),
  transact: new Set(['timeoutMs']),
  close: new Set(['timeoutMs']),
}

const isRunOrSkip = (value: unknown): boolean => value === 'run' || value === 'skip'
const isBoolean = (value: unknown): boolean => typeof value === 'boolean'

/** Options without a row are checked where they are used. */
const wantedValues: Readonly<Record<string, readonly [isValid: (value: unknown) => boolean, wanted: string]>> = {
  onError: [(value) => value === 'reject' || value === 'retry', "'reject' or 'retry'"],
  missed: [isRunOrSkip, "'run' or 'skip'"],
  interrupted: [isRunOrSkip, "'run' or 'skip'"],
  clockSetBack: [(value) => value === 'wait' || value === 'run', "'wait' or 'run'"],
  waitedMs: [(value) => Number.isFinite(value) && Number(value) >= 0, 'milliseconds from 0'],
  note: [(value) => typeof value === 'string', 'a string, such as JSON.stringify gives'],
  fleet: [isBoolean, 'true or false'],
  notes: [isBoolean, 'true or false'],
  durable: [
    (value) => Array.isArray(value) && value.every((name) => typeof name === 'string'),
    "a list of the names of fleets, such as ['accounts']",
  ],
  statePartitions: [
    (value) => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= 10_000,
    'a whole number from 1 to 10000',
  ],
  aboveTerm: [(value) => typeof value === 'bigint' && value >= 0n, 'a term, such as 4711n'],
  onProgress: [(value) => typeof value === 'function', 'a function that takes how far it is'],
}

/** @throws `CONFIG` for an unknown option or a bad value. */
export function checkCallOptions(call: Call, options: object): void {
  const names = namesByCall[call]
  checkNames(call, options, names)
  for (const name of names) {
    const value: unknown = Reflect.get(options, name)
    if (value === undefined) continue
    const [isValid, wanted = ''] = wantedValues[name] ?? []
    if (isValid?.(value) === false) throw badValueError(name, value, wanted)
    if (name === 'signal') checkSignal(value)
    if (name !== 'timeoutMs') continue
    // `close` also takes 0, which waits for nothing, and Infinity.
    if (call !== 'close') checkTimeout(value)
    else if (!(typeof value === 'number' && value >= 0)) throw badValueError(name, value, 'milliseconds from 0')
  }
}

/** @throws `CONFIG` for anything but a name or a list of names. */
export function listOfRoles(roles: string | readonly string[]): readonly string[] {
  if (typeof roles === 'string') return [roles]
  if (!Array.isArray(roles) || roles.length === 0) {
    throw badValueError('roles', roles, 'a role, a list of roles that is not empty, or nothing for all of them')
  }
  return roles
}

export function leaseOptionsOf(options: LeaseOptions): LeaseOptions {
  const { leaseMs, renewIntervalMs, staggerMs, transactionTimeoutMs } = options
  return {
    ...(leaseMs === undefined ? {} : { leaseMs }),
    ...(renewIntervalMs === undefined ? {} : { renewIntervalMs }),
    ...(staggerMs === undefined ? {} : { staggerMs }),
    ...(transactionTimeoutMs === undefined ? {} : { transactionTimeoutMs }),
  }
}
