/**
 * The options of the public calls: their types, defaults, and every check that needs no cluster.
 */

import { badValueError, unknownNameError } from '../base/config-errors.js'
import { coordinationError } from '../base/errors.js'
import { type Runtime, systemRuntime } from '../base/runtime.js'
import type { Compression } from '../cluster/connection.js'
import { type LeasePolicy, leasePolicy } from '../election/policy.js'
import { type MemberId, parseMemberId } from '../format/names.js'
import type { Logger } from '../telemetry/diagnostics.js'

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

/** Options of a `CoordinationClient`. */
export interface ClientOptions extends LeaseOptions {
  /** The kafkajs `Kafka` of the application. It is never closed, and none of its producers or consumers is used. */
  readonly kafka: unknown
  /** The clocks, timers and randomness; default this machine's. Tests pass a `ManualClock`. */
  readonly runtime?: Runtime | undefined
  /**
   * The name of this member in the queue of each role; default host, process id and random digits. A stable id, such as a pod's name, lets
   * a restarted holder take its role back at once. Two processes with one id end with `SUPERSEDED` for the older.
   */
  readonly memberId?: string | undefined
  /** The coordination topic. Default `__coordination_state`. */
  readonly topic?: string | undefined
  /** Whether the first call, also of `describe`, makes the coordination topic if it is missing. Default true. */
  readonly createTopic?: boolean | undefined
  /** Partitions of a topic that is made. Default 16. If given, an existing topic must have as many. */
  readonly partitions?: number | undefined
  /** Replication of a topic that is made. Default 3, or the number of brokers where that is smaller. */
  readonly replicationFactor?: number | undefined
  /**
   * How long one request may take, in ms. Default 5000; by default a leader's writes may take half its lease, if that is longer, up to 12000,
   * and the end of its transactions 12000. Kafka needs up to 11 s to go on without a broker that crashed, and a commit that is given up before
   * that ends the term.
   */
  readonly requestTimeoutMs?: number | undefined
  /** How many bytes of records may wait in `send`, per leadership. Further calls wait until there is room. Default 32 MiB. */
  readonly maxQueuedBytes?: number | undefined
  /** Whether guarded records carry role, term and token as headers. Default true. */
  readonly stampRecords?: boolean | undefined
  /**
   * How guarded records are compressed; default not at all. `zstd` needs Node.js 22.15 or 23.8. A batch that does not get smaller is sent
   * uncompressed, and so are all records of the coordination topic.
   */
  readonly compression?: 'gzip' | 'zstd' | undefined
  /** Where to log; default nowhere. */
  readonly logger?: Logger | undefined
}

/** The options, complete and checked. */
export interface Settings {
  readonly kafka: unknown
  readonly runtime: Runtime
  readonly memberId: MemberId
  readonly topic: string
  readonly createTopic: boolean
  readonly partitions: number
  readonly partitionsAreFixed: boolean
  readonly replicationFactor: number | undefined
  readonly leaseOptions: LeaseOptions
  readonly policy: LeasePolicy
  readonly requestTimeoutMs: number
  readonly requestTimeoutIsFixed: boolean
  readonly maxQueuedBytes: number
  readonly stampRecords: boolean
  readonly compression: Compression | undefined
  readonly logger: Logger | undefined
}

const optionNames: ReadonlySet<string> = new Set([
  'kafka',
  'runtime',
  'memberId',
  'topic',
  'createTopic',
  'partitions',
  'replicationFactor',
  'leaseMs',
  'renewIntervalMs',
  'staggerMs',
  'transactionTimeoutMs',
  'requestTimeoutMs',
  'maxQueuedBytes',
  'stampRecords',
  'compression',
  'logger',
])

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

/** Kafka needs up to 11 s to go on without a broker that crashed. */
const longestReplicationMs = 12_000

const topicName = /^[a-zA-Z0-9._-]{1,249}$/

/** @throws `CONFIG` naming the option, its value and the way out. */
export function settingsOf(options: ClientOptions): Settings {
  if (typeof options !== 'object' || options === null)
    throw badValueError('options', options, 'an object with at least kafka')
  if (!('kafka' in options)) {
    const remedy = 'give the kafkajs client by its name: new CoordinationClient({ kafka })'
    throw coordinationError('CONFIG', `kafka is missing in the options; ${remedy}`, { option: 'kafka' })
  }
  checkNames('CoordinationClient', options, optionNames)
  const topic = options.topic ?? '__coordination_state'
  if (typeof topic !== 'string' || !topicName.test(topic) || topic === '.' || topic === '..') {
    throw badValueError('topic', topic, '1 to 249 of a-z A-Z 0-9 . _ -')
  }
  const runtime = options.runtime ?? systemRuntime
  const leaseOptions = leaseOptionsOf(options)
  return {
    kafka: options.kafka,
    runtime,
    memberId: parseMemberId(options.memberId ?? shortened(runtime.processName())),
    topic,
    createTopic: flag('createTopic', options.createTopic, true),
    partitions: whole('partitions', options.partitions, 16, 1, 10_000),
    partitionsAreFixed: options.partitions !== undefined,
    replicationFactor:
      options.replicationFactor === undefined
        ? undefined
        : whole('replicationFactor', options.replicationFactor, 3, 1, 32_767),
    leaseOptions,
    policy: leasePolicy(leaseOptions),
    requestTimeoutMs: whole('requestTimeoutMs', options.requestTimeoutMs, 5_000, 1, 900_000),
    requestTimeoutIsFixed: options.requestTimeoutMs !== undefined,
    maxQueuedBytes: whole('maxQueuedBytes', options.maxQueuedBytes, 32 * 1024 * 1024, 1, Number.MAX_SAFE_INTEGER),
    stampRecords: flag('stampRecords', options.stampRecords, true),
    compression: compressionOf(options.compression),
    logger: loggerOf(options.logger),
  }
}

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
  flag('fleet', fleet, false)
  flag('notes', options.notes, false)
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
  flag('notes', options.notes, false)
}

/** @throws `CONFIG` for an unknown option or a bad `notes`. */
export function checkDescribeOptions(options: { readonly notes?: unknown }): void {
  checkNames('describe', options, describeOptionNames)
  flag('notes', options.notes, false)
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

/** @throws `CONFIG` for anything but a function. */
export function checkWork(work: unknown): void {
  if (typeof work !== 'function') throw badValueError('work', work, 'a function that takes what it works with')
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

/** The last part of a lease, in ms, which is kept for its renewal: nothing else may be under way then. */
export function renewalReserveMs({ leaseMs, renewIntervalMs }: LeasePolicy): number {
  return (leaseMs - renewIntervalMs) / 3
}

/**
 * How long a leader's request may take if the broker answers only once the replicas have it. By default long enough for Kafka to go on without a
 * broker that crashed, and short enough that a second renewal fits into the lease after a first that failed.
 */
export function replicationTimeoutMs(settings: Settings, { leaseMs }: LeasePolicy): number {
  const { requestTimeoutMs, requestTimeoutIsFixed } = settings
  return requestTimeoutIsFixed
    ? requestTimeoutMs
    : Math.max(requestTimeoutMs, Math.min(leaseMs / 2, longestReplicationMs))
}

/**
 * How long the end of a leader's transaction may take. An answer that is given up ends the term (I9), so it makes no sense to leave time for a
 * second try.
 */
export function endTimeoutMs({ requestTimeoutMs, requestTimeoutIsFixed }: Settings): number {
  return requestTimeoutIsFixed ? requestTimeoutMs : Math.max(requestTimeoutMs, longestReplicationMs)
}

function flag(option: string, value: unknown, byDefault: boolean): boolean {
  if (value === undefined) return byDefault
  if (typeof value !== 'boolean') throw badValueError(option, value, 'true or false')
  return value
}

function whole(option: string, value: unknown, byDefault: number, least: number, most: number): number {
  if (value === undefined) return byDefault
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < least || value > most) {
    throw badValueError(option, value, `a whole number from ${least} to ${most}`)
  }
  return value
}

function compressionOf(value: unknown): Compression | undefined {
  if (value === undefined || value === 'gzip' || value === 'zstd') return value
  throw badValueError('compression', value, "'gzip' or 'zstd'")
}

function loggerOf(logger: Logger | undefined): Logger | undefined {
  if (logger === undefined) return undefined
  for (const level of ['debug', 'info', 'warn', 'error'] as const) {
    if (typeof logger?.[level] !== 'function') {
      throw badValueError(
        'logger',
        logger,
        `an object with the functions debug, info, warn and error; ${level} is missing`,
      )
    }
  }
  return logger
}

/** @throws `CONFIG` for anything but an object with known names. */
export function checkNames(owner: string, options: unknown, known: ReadonlySet<string>): void {
  if (typeof options !== 'object' || options === null) throw badValueError('options', options, `an object of ${owner}`)
  for (const name of Object.keys(options)) {
    if (!known.has(name)) throw unknownNameError(name, `the options of ${owner}`, known)
  }
}

export function checkSignal(signal: unknown): void {
  if (signal === undefined) return
  // Not by `instanceof`: a signal may come from another realm or a polyfill.
  if (typeof signal !== 'object' || signal === null || !('throwIfAborted' in signal)) {
    throw badValueError('signal', signal, 'an AbortSignal, such as the `signal` of an AbortController')
  }
}

export function checkTimeout(timeoutMs: unknown): void {
  if (timeoutMs === undefined) return
  if (typeof timeoutMs !== 'number' || !Number.isFinite(timeoutMs) || timeoutMs <= 0) {
    throw badValueError('timeoutMs', timeoutMs, 'a positive number of milliseconds')
  }
}

/** The last 249 bytes: a process name's random digits are at its end. */
function shortened(name: string): string {
  const ascii = name.replace(/[^\x21-\x7e]/g, '_')
  return ascii.slice(-249)
}
