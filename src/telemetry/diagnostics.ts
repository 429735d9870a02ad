/**
 * Diagnostics: typed messages on `node:diagnostics_channel`, and the optional logger.
 *
 * Names and fields of the messages are under semver. A logger that throws is ignored.
 */

import diagnosticsChannel from 'node:diagnostics_channel'
import { isPromise } from '../base/is-promise.js'
import { dateOf, type Runtime, systemRuntime } from '../base/runtime.js'
import { describeThrown, thrownStack } from '../base/thrown.js'
import { type LossKind, lossLimit } from './losses.js'
import type { TraceObserver } from './tracing.js'

/** A logger in pino's shape. It never gets the payload of a record. */
export interface Logger {
  /** Gets routine events, such as renewals and transactions. */
  debug(fields: object, message: string): void
  /** Gets the beginning of a term, resignations and runs of jobs. */
  info(fields: object, message: string): void
  /** Gets lost terms, late renewals and failures. */
  warn(fields: object, message: string): void
  /** Completes the shape of pino. It takes the same arguments as the other levels. */
  error(fields: object, message: string): void
}

/** How long each phase of winning an election took, in ms. */
export interface AcquireSplit {
  /** How long this member waited for those ahead of it in the queue. */
  readonly staggerMs: number
  /**
   * The time from when the election rules allowed a takeover until the transaction coordinator's response confirmed
   * that.
   */
  readonly detectMs: number
  /** The time of the epoch bump that created the token. */
  readonly mintMs: number
  /** The time that it took to commit the first lease. */
  readonly firstLeaseMs: number
  /** The time since the previous leader resigned. Set only if this member was waiting for the role then. */
  readonly handoverMs?: number
  /**
   * The time since the last renewal of a previous leader that did not resign. Set only if this member was waiting for
   * the role then.
   */
  readonly failoverMs?: number
}

/** The fields of a diagnostic message that identify a term. */
export interface TermFields {
  /** The name of the role that the term belongs to. */
  readonly role: string
  /** The id of the member that leads the term. */
  readonly member: string
  /** The term's producer id and epoch, such as `4242:7`. Tokens have no order: to compare terms, use `term`. */
  readonly token: string
  /** The number of the term, as decimal text. It rises with each term of the role. */
  readonly term: string
}

/** The fields of a diagnostic message that identify a partition of one of the library's topics. */
export interface PartitionFields {
  /** The name of the partition's topic. Absent for the coordination topic. */
  readonly topic?: string
  /** The name of the fleet whose records are meant, or `/leases` for the lease store. Absent for other records. */
  readonly fleet?: string
  /** The number of the partition within its topic. */
  readonly partition: number
}

/** The fields of a diagnostic message about one record. */
export interface RecordFields extends PartitionFields {
  /** The role that the record is about, if it is known. */
  readonly role?: string
  /** The position of the record in its partition, as decimal text. */
  readonly offset: string
  /** Why the record is ignored or cannot be decoded, as a message for people. */
  readonly reason: string
}

/**
 * The messages on `node:diagnostics_channel`, by channel name without the prefix `mandate:`. 64-bit numbers are decimal
 * text.
 */
export interface DiagnosticMessages {
  /** A term began. */
  acquired: TermFields & AcquireSplit
  /** The broker confirmed a renewal of the lease. */
  renewed: TermFields & {
    /** How long the renewal took, in ms. */
    readonly durationMs: number
    /** The time until the leader's new deadline, in ms. */
    readonly remainingMs: number
  }
  /** Half a lease passed without a confirmed renewal. */
  'renewal-late': TermFields & {
    /** The time since the broker last confirmed a renewal, in ms. */
    readonly sinceConfirmedMs: number
  }
  /** A term ended, but not by resigning. */
  lost: TermFields & {
    /** The code of the error that ended the term, such as `FENCED`. */
    readonly code: string
    /** The error that ended the term. It is also the reason of `leadership.signal`. */
    readonly error: Error
  }
  /** A call of `resign()` has finished. */
  resigned: TermFields & {
    /** How long the resignation took, in ms. */
    readonly durationMs: number
    /** The result of `resign()`: `resigned` or `already-ended`. */
    readonly outcome: string
  }
  /** A member that wants a role took a step in the election, or is waiting for something. */
  challenge: {
    /** The role that the member wants to lead. */
    readonly role: string
    /** The id of the member that took the step. */
    readonly member: string
    /** What led to the step, such as `rules` for the rules of the election. */
    readonly by: string
    /** A short word for what the step achieved, or for what the member waits for. */
    readonly outcome: string
    /** Details of the outcome, as a message for people. */
    readonly reason?: string
  }
  /** A record of one of the library's topics is ignored. */
  'foreign-record': RecordFields
  /** A record of one of the library's topics cannot be decoded. */
  'unreadable-record': RecordFields
  /** This process is aborting an open transaction that blocks committed readers. */
  healed: {
    /** The id of the blocking transaction's producer. */
    readonly transactionalId: string
    /** The topic in which the open transaction was found. */
    readonly topic: string
    /** The number of the partition in which the open transaction was found. */
    readonly partition: number
    /**
     * Why the transaction was still open. `left-open`: its writer has frozen or died. `lost-marker`: Kafka ended the
     * transaction, but wrote no marker to this partition.
     */
    readonly cause: 'left-open' | 'lost-marker'
  }
  /** This member has found that it owns entities or shards that it has not started, as after it regained its lease. */
  dormant: {
    /** The name of the member's fleet. */
    readonly fleet: string
    /** The name of one of those entities or shards. */
    readonly entity: string
    /** How many were found. */
    readonly count: number
  }
  /** The reader of a shard has been stalled for 5 s, or has resumed. */
  'shard-waiting': {
    /** The name of the shard's fleet. */
    readonly fleet: string
    /** The name of the shard, in the form `/SET/NUMBER`. */
    readonly shard: string
    /** The topic that the shard is reading. */
    readonly topic: string
    /**
     * What the reader waits for: an open transaction in the partition, a group offset whose transaction is still open,
     * ordinary consumers in the group, or a partition that is unavailable.
     */
    readonly reason: 'open-transaction' | 'undecided-offset' | 'consumers' | 'unavailable'
    /** `began` when the stall is reported, and `ended` when reading has resumed. */
    readonly state: 'began' | 'ended'
  }
  /** The program called `schedule`. */
  scheduled: {
    /** The role whose leader runs the job. */
    readonly role: string
    /** The cron expression that was passed to `schedule`. */
    readonly cron: string
    /** The IANA name of the time zone in which the expression is read. */
    readonly timeZone: string
    /** The next three due times by this machine's clock, in ISO 8601 with the offset of the time zone. */
    readonly next: readonly string[]
  }
  /** A run of a job has begun, has ended or was skipped. */
  run: {
    /** The role whose leader runs the job. */
    readonly role: string
    /** The id of the member that leads the role. */
    readonly member: string
    /** The rising number of the leader's term, as decimal text. */
    readonly term: string
    /** The state of the run: `running`, `done`, `failed`, `interrupted` or `skipped`. */
    readonly outcome: string
    /** When the run was due, in ms since 1970 by the broker's clock. */
    readonly dueAt: number
    /** The number of this attempt, from 1. It is above 1 if earlier attempts were interrupted or have failed. */
    readonly attempt: number
    /** When the run began, in ms since 1970. */
    readonly beganAt?: number | undefined
    /** When the run ended, in ms since 1970. Undefined if no end is recorded. */
    readonly endedAt?: number | undefined
    /** For the outcome `skipped`, the last skipped due time, in ms since 1970. */
    readonly lastDueAt?: number | undefined
    /**
     * Why the job missed the due time: `no-leader`, `overlap`, `late` or `paused`. It is `retried` for a failed attempt
     * that is to be followed by another.
     */
    readonly reason?: string | undefined
  }
  /** A read of a topic from its start has taken over a second. It is reported every 5 s, and when it is complete. */
  reading: {
    /** The name of the topic that is being read. */
    readonly topic: string
    /** An estimate of how much has been read, from 0 to 100. */
    readonly percent: number
    /** How many bytes have been read so far. */
    readonly bytes: number
    /** The time since the read began, in ms. */
    readonly elapsedMs: number
  }
  /** This process has begun or finished reading a partition again from its start. */
  reread: PartitionFields & {
    /** `started` when the read begins, and `caught-up` when it has reached the end of the partition. */
    readonly state: 'started' | 'caught-up'
  }
  /** A transaction of a term ended. */
  transaction: TermFields & {
    /** How the transaction ended: `committed`, `aborted` or `unknown`. */
    readonly outcome: string
    /** How many records the transaction held, including the library's own. */
    readonly records: number
    /**
     * How many of the records were your application's. Leases, notes, positions and the rows of a fleet do not count.
     */
    readonly guardedRecords: number
    /** How long the transaction took, in ms. */
    readonly durationMs: number
  }
}

/** The name of a diagnostics channel without the prefix `mandate:`. */
export type DiagnosticName = keyof DiagnosticMessages

/** The full name of a channel, such as `mandate:acquired`. */
export function diagnosticChannelName(name: DiagnosticName): string {
  return `mandate:${name}`
}

const levels: { readonly [Name in DiagnosticName]: keyof Logger } = {
  acquired: 'info',
  renewed: 'debug',
  'renewal-late': 'warn',
  lost: 'warn',
  resigned: 'info',
  challenge: 'debug',
  'foreign-record': 'warn',
  'unreadable-record': 'warn',
  // Each place that heals logs a warning of its own, with the remedy.
  healed: 'debug',
  dormant: 'debug',
  'shard-waiting': 'debug',
  scheduled: 'info',
  run: 'info',
  reading: 'info',
  reread: 'debug',
  transaction: 'debug',
}

/** The events that are losses. A logger gets them as events, so these texts are only for a program without one. */
const lossReports: {
  readonly [Name in DiagnosticName]?: (message: DiagnosticMessages[Name], warn: Diagnostics['warn']) => void
} = {
  lost({ role, code, error }, warn) {
    if (code !== 'CLOSED')
      warn({ role }, `This process has lost the role '${role}' (${code}): ${error.message}`, 'role')
  },
  run({ role, outcome, dueAt, lastDueAt = dueAt, attempt, reason }, warn) {
    if (outcome === 'running' && attempt > 1) {
      const message = `The job '${role}' starts its run for ${dateOf(dueAt).toISOString()} again, as attempt ${attempt}. What earlier attempts wrote stays, so use run.dueAt to detect a repeated write`
      warn({ role }, message, 'repeated-run')
    }
    if (outcome !== 'skipped' || reason === 'paused') return
    const [first, last] = [dueAt, lastDueAt].map((at) => dateOf(at).toISOString())
    const times = first === last ? `time ${first}` : `times from ${first} to ${last}`
    const message = `The job '${role}' did not run for its due ${times}. Its option \`missed\` says whether one run makes up for missed times`
    warn({ role }, message, 'skipped-run')
  },
  'unreadable-record'(record, warn) {
    const { topic = 'the coordination topic', partition, offset, reason } = record
    const message = `The record at offset ${offset} in partition ${partition} of ${topic} cannot be decoded: ${reason}. Run mandate doctor`
    warn({ topic }, message, 'unreadable-record')
  },
}

/** Node.js holds channels weakly. When it collects one, it may forget a newer one of that name with its subscribers. */
const channels = new Map(
  (Object.keys(levels) as DiagnosticName[]).map((name) => [
    name,
    diagnosticsChannel.channel(diagnosticChannelName(name)),
  ]),
)

/**
 * `error`: the function of this process threw or timed out. `abandoned`: this process has succeeded a leader that did
 * not resign. The successor reports that, because a leader that has crashed cannot.
 */
export type TermFailure = 'error' | 'abandoned'

/** Sees the events and operations of one client. It must not throw. */
export interface Observer extends TraceObserver {
  readonly events: { readonly [Name in DiagnosticName]?: (message: DiagnosticMessages[Name]) => void }
  /** A state was committed in the newest shape in spite of `down`. */
  storedIrreversible?(fleet: string): void
  /** The listener for calls has refused a request. */
  refusedCall?(reason: string): void
  termFailed?(role: string, reason: TermFailure): void
  wroteDeadLetters?(feed: { readonly fleet: string; readonly topic: string }, count: number): void
}

/** The `event` of the line in which a standby says whom it waits for. No channel has that name. */
export const standbyEvent = 'standby'

export interface Diagnostics {
  readonly observers: Set<Observer>
  emit<Name extends DiagnosticName>(name: Name, message: DiagnosticMessages[Name]): void
  readonly debug: (fields: object, message: string) => void
  info(fields: object, message: string): void
  /** With `loss`, it prints also without a logger, at a limited rate. */
  warn(fields: object, message: string, loss?: LossKind): void
  /**
   * As `warn`. Without a logger it becomes a warning of the process, for what a program must not wait for in silence.
   */
  alert(fields: AlertFields, message: string): void
}

interface AlertFields {
  readonly err?: unknown
  readonly role?: string
  readonly fleet?: string
  readonly topic?: string
  readonly broker?: number
}

/** People read logs, so their durations have one decimal. Channels and metrics keep the clock's precision. */
function withRoundedMs(fields: object): object {
  const rounded: Record<string, unknown> = { ...fields }
  for (const [name, value] of Object.entries(fields))
    if (typeof value === 'number' && value % 1 !== 0 && name.endsWith('Ms')) rounded[name] = Math.round(value * 10) / 10
  return rounded
}

/** Diagnostics that publish to the channels, and to `logger` where there is one. */
export function diagnosticsTo(logger: Logger | undefined, runtime: Runtime = systemRuntime): Diagnostics {
  const log = (level: keyof Logger, fields: object, message: string): void => {
    // A logger that throws or rejects must not end a term.
    try {
      const result: unknown = logger?.[level](withRoundedMs(fields), message)
      if (isPromise(result)) result.catch(() => undefined)
    } catch {}
  }
  const limit = lossLimit(runtime)
  const warn = (fields: object, message: string, loss?: LossKind): void => {
    if (logger === undefined) {
      const text = loss && limit(loss, fields, message)
      if (text !== undefined) process.emitWarning(text, { type: 'MandateWarning' })
      return
    }
    const reason = 'err' in fields && describeThrown(fields.err).reason
    log('warn', { component: 'mandate', ...(reason && { reason }), ...fields }, message)
  }
  const observers = new Set<Observer>()
  return {
    observers,
    emit(name, message) {
      channels.get(name)?.publish(message)
      for (const { events } of observers) events[name]?.(message)
      if (logger === undefined) return lossReports[name]?.(message, warn)
      // pino prints the stack of an error only under the name `err`.
      const cause = 'error' in message && { err: message.error }
      log(levels[name], { component: 'mandate', event: name, ...message, ...cause }, `mandate ${name}`)
    },
    debug: (fields, message) => log('debug', fields, message),
    info: (fields, message) => log('info', { component: 'mandate', ...fields }, message),
    warn,
    alert(fields, message) {
      if (logger !== undefined) return warn(fields, message)
      const detail = fields.err !== undefined && { detail: thrownStack(fields.err) }
      process.emitWarning(message, { type: 'MandateWarning', ...detail })
    },
  }
}
