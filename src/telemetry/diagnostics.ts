/**
 * Diagnostics: typed messages on `node:diagnostics_channel`, and the optional logger.
 *
 * Names and fields of the messages are under semver. A logger that throws is ignored.
 */
import diagnosticsChannel from 'node:diagnostics_channel'
import type { TraceObserver } from './tracing.js'

/** A logger in pino's shape. It never gets the payload of a record. */
export interface Logger {
  /** Gets routine events, such as renewals and transactions. */
  debug(fields: object, message: string): void
  /** Gets the beginning of a term, resignations and runs of jobs. */
  info(fields: object, message: string): void
  /** Gets lost terms, late renewals and failures. */
  warn(fields: object, message: string): void
  /** Takes fields and a message, as the other levels do. */
  error(fields: object, message: string): void
}

/** How long each phase of winning an election took, in ms. */
export interface AcquireSplit {
  /** How long this member waited for those ahead of it in the queue. */
  readonly staggerMs: number
  /** From the instant at which the rules allowed a challenge to the coordinator's answer that confirmed it. */
  readonly detectMs: number
  /** The mint (epoch bump) that made the token. */
  readonly mintMs: number
  /** Committing the first lease. */
  readonly firstLeaseMs: number
  /** Since the role was given up, if this member was waiting for it then. */
  readonly handoverMs?: number
  /** Since the last renewal of a leader that did not give the role up, if this member was waiting then. */
  readonly failoverMs?: number
}

/** The fields of a diagnostic message that identify a term. */
export interface TermFields {
  readonly role: string
  readonly member: string
  readonly token: string
  /** Decimal text. */
  readonly term: string
}

/** The fields of a diagnostic message that identify a partition of one of the library's topics. */
export interface PartitionFields {
  /** Absent for the coordination topic. */
  readonly topic?: string
  /** Of a fleet's log; `/leases` for the lease store. */
  readonly fleet?: string
  readonly partition: number
}

/** The fields of a diagnostic message about one record. */
export interface RecordFields extends PartitionFields {
  readonly role?: string
  readonly offset: string
  readonly reason: string
}

/**
 * The messages on `node:diagnostics_channel`, by channel name without the prefix `mandate:`. 64-bit numbers are decimal
 * text.
 */
export interface DiagnosticMessages {
  /** A term began. */
  acquired: TermFields & AcquireSplit
  /** A renewal was confirmed. */
  renewed: TermFields & { readonly durationMs: number; readonly remainingMs: number }
  /** Half a lease passed without a confirmed renewal. */
  'renewal-late': TermFields & { readonly sinceConfirmedMs: number }
  /** A term ended, but not by resigning. */
  lost: TermFields & { readonly code: string; readonly error: Error }
  /** `resign()` has ended. */
  resigned: TermFields & { readonly durationMs: number; readonly outcome: string }
  /** A member took a step of its campaign, or waits for something. */
  challenge: {
    readonly role: string
    readonly member: string
    readonly by: string
    readonly outcome: string
    /** Details of the outcome. */
    readonly reason?: string
  }
  /** A record of one of the library's topics is ignored. */
  'foreign-record': RecordFields
  /** A record of one of the library's topics cannot be decoded. */
  'unreadable-record': RecordFields
  /** This process aborts a transaction that holds readers back. `topic` and `partition` are where it was found. */
  healed: {
    readonly transactionalId: string
    readonly topic: string
    readonly partition: number
    /** `left-open`: its writer has frozen or died. `lost-marker`: Kafka has ended it without a marker there. */
    readonly cause: 'left-open' | 'lost-marker'
  }
  /** The reader of a shard has been held up for 5 s, or goes on. */
  'shard-waiting': {
    readonly fleet: string
    readonly shard: string
    readonly topic: string
    readonly reason: 'open-transaction' | 'undecided-offset' | 'consumers' | 'unavailable'
    readonly state: 'began' | 'ended'
  }
  /** `schedule` was called. `next` has the next three due times by this machine's clock, in ISO 8601 with the zone's offset. */
  scheduled: {
    readonly role: string
    readonly cron: string
    readonly timeZone: string
    readonly next: readonly string[]
  }
  /** A run has begun, has ended or was left out. The fields are those of `PastRun`. */
  run: {
    readonly role: string
    readonly member: string
    readonly term: string
    readonly outcome: string
    readonly dueAt: number
    readonly attempt: number
    readonly beganAt?: number | undefined
    readonly endedAt?: number | undefined
    readonly lastDueAt?: number | undefined
    readonly reason?: string | undefined
  }
  /** A read of a topic from its start has taken over a second. It is reported every 5 s, and when it is complete. */
  reading: { readonly topic: string; readonly percent: number; readonly bytes: number; readonly elapsedMs: number }
  /** A partition is being read again from its start, or has been. */
  reread: PartitionFields & { readonly state: 'started' | 'caught-up' }
  /** A transaction of a term ended. */
  transaction: TermFields & {
    /** `committed`, `aborted` or `unknown`. */
    readonly outcome: string
    readonly records: number
    /** `records` without the library's own: leases, notes, positions and the rows of a fleet. */
    readonly guardedRecords: number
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
  'shard-waiting': 'debug',
  scheduled: 'info',
  run: 'info',
  reading: 'info',
  reread: 'debug',
  transaction: 'debug',
}

/** Node.js holds channels weakly. When it collects one, it may forget a newer one of that name with its subscribers. */
const channels = new Map(
  (Object.keys(levels) as DiagnosticName[]).map((name) => [
    name,
    diagnosticsChannel.channel(diagnosticChannelName(name)),
  ]),
)

/** Sees the events and operations of one client. It must not throw. */
export interface Observer extends TraceObserver {
  readonly events: { readonly [Name in DiagnosticName]?: (message: DiagnosticMessages[Name]) => void }
}

export interface Diagnostics {
  readonly observers: Set<Observer>
  emit<Name extends DiagnosticName>(name: Name, message: DiagnosticMessages[Name]): void
  readonly debug: (fields: object, message: string) => void
  warn(fields: object, message: string): void
  /** As `warn`. Without a logger it becomes a warning of the process, for what a program must not wait for in silence. */
  alert(fields: { readonly err?: unknown; readonly role?: string; readonly fleet?: string }, message: string): void
}

/** Diagnostics that publish to the channels, and to `logger` where there is one. */
export function diagnosticsTo(logger: Logger | undefined): Diagnostics {
  const log = (level: keyof Logger, fields: object, message: string): void => {
    // A logger that throws or rejects must not end a term.
    try {
      const result: unknown = logger?.[level](fields, message)
      if (result instanceof Promise) result.catch(() => undefined)
    } catch {}
  }
  const observers = new Set<Observer>()
  return {
    observers,
    emit(name, message) {
      channels.get(name)?.publish(message)
      for (const { events } of observers) events[name]?.(message)
      if (logger !== undefined) log(levels[name], { component: 'mandate', event: name, ...message }, `mandate ${name}`)
    },
    debug: (fields, message) => log('debug', fields, message),
    warn: (fields, message) => log('warn', { component: 'mandate', ...fields }, message),
    alert(fields, message) {
      if (logger !== undefined) log('warn', { component: 'mandate', ...fields }, message)
      else process.emitWarning(message, { type: 'MandateWarning', ...detailOf(fields.err) })
    },
  }
}

/** Printed below a warning of the process. */
function detailOf(error: unknown): { readonly detail?: string } {
  if (error === undefined) return {}
  return { detail: error instanceof Error ? (error.stack ?? error.message) : String(error) }
}
