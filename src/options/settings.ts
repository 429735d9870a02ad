/** The options of a client: their defaults, and the checks that need no cluster. */

import type { ConnectionOptions } from 'node:tls'
import { getHeapStatistics } from 'node:v8'
import { badValueError } from '../base/config-errors.js'
import { coordinationError } from '../base/errors.js'
import { booleanOption, checkNames, integerOption } from '../base/option-checks.js'
import { type Runtime, systemRuntime } from '../base/runtime.js'
import { type LeasePolicy, leasePolicy } from '../election/policy.js'
import { type MemberId, parseMemberId } from '../format/names.js'
import type { Compression, Decoders } from '../kafka/requests/connection.js'
import type { Logger } from '../telemetry/diagnostics.js'
import { asLogger, isTextLogger, type TextLogger } from '../telemetry/text-logger.js'
import { type LeaseOptions, leaseOptionsOf } from './call-options.js'

export const defaultTopic = '__coordination_state'

/** How to connect to Kafka, in the names of kafkajs. */
export interface KafkaOptions {
  /** `host:port` of some brokers, as a list or with commas. A prefix such as `SASL_SSL://` sets the default of `ssl`. */
  readonly brokers: string | readonly string[] | (() => readonly string[] | Promise<readonly string[]>)
  /**
   * `true`, or options of `tls.connect`, such as `ca`, `cert` and `key` with PEM contents. Default: as the prefix of
   * `brokers` says, else false.
   */
  readonly ssl?: boolean | ConnectionOptions | undefined
  /** The log-in; default none. */
  readonly sasl?: SaslOptions | undefined
  /** The client id that brokers log and apply quotas to. Default `mandate`. */
  readonly clientId?: string | undefined
  /** How long a connection may take to be made, TLS included, in ms. Default 4000. */
  readonly connectionTimeout?: number | undefined
}

/** A SASL mechanism and its credentials. */
export type SaslOptions =
  | {
      readonly mechanism: 'plain' | 'scram-sha-256' | 'scram-sha-512' | 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512'
      readonly username: string
      readonly password: string
    }
  | {
      readonly mechanism: 'oauthbearer' | 'OAUTHBEARER'
      /** Returns the bearer token. */
      readonly oauthBearerProvider: () => Promise<{ readonly value: string }>
    }
  | {
      readonly mechanism: string
      /** The provider of a custom mechanism, as kafkajs takes it. */
      readonly authenticationProvider: (connection: never) => object
    }

/** Options of a `CoordinationClient`. */
export interface ClientOptions extends LeaseOptions {
  /**
   * `{ brokers, ssl, sasl }`, or the kafkajs `Kafka` of the application. That is never closed, and none of its
   * producers or consumers is used. The type takes any value; `satisfies KafkaOptions` has the compiler check settings.
   */
  readonly kafka: KafkaOptions | NonNullable<unknown> | null | undefined
  /** The clocks, timers and randomness; default this machine's. Tests pass a `ManualClock`. */
  readonly runtime?: Runtime | undefined
  /**
   * The name of this member in the queue of each role, 1 to 249 bytes; default host, process id and random digits. With
   * a stable id, such as a pod's name, a restarted leader takes its role back at once. Of two processes with one id,
   * the older ends with `SUPERSEDED`.
   */
  readonly memberId?: string | undefined
  /** The coordination topic. Default `__coordination_state`. */
  readonly topic?: string | undefined
  /** Whether the library's topics are created if they are missing. Default true. */
  readonly createTopic?: boolean | undefined
  /** Partitions of a topic that is made. Default 16. If given, an existing topic must have as many. */
  readonly partitions?: number | undefined
  /** Replication of a topic that is made. Default 3, or the number of brokers where that is smaller. */
  readonly replicationFactor?: number | undefined
  /**
   * How long one request may take, in ms. Default 5000. Unless it is set, a leader's writes get half its lease (from
   * 5000 to 12000), and the end of its transactions gets 12000: Kafka needs up to 11 s to recover from a crashed
   * broker, and a commit that times out ends the term.
   */
  readonly requestTimeoutMs?: number | undefined
  /** How many bytes of records may wait in `send`, per leadership. Further calls wait for space. Default 32 MiB. */
  readonly maxQueuedBytes?: number | undefined
  /**
   * How much memory all unsettled calls of `send` of this client may take. Above it, `send` rejects with a retriable `TRANSPORT`. Default: half of
   * the heap limit of the process.
   */
  readonly maxBacklogBytes?: number | undefined
  /** Whether the records of guarded (fenced) writes carry role, term and token as headers. Default true. */
  readonly stampRecords?: boolean | undefined
  /**
   * How guarded records are compressed; default not at all. `zstd` needs Node.js 22.15 or 23.8. A batch that does not get smaller is sent
   * uncompressed, and so are all records of the coordination topic.
   */
  readonly compression?: 'gzip' | 'zstd' | undefined
  /** Functions that decompress the topics that are read, the library's own too. For bundles, which cannot load `snappy`, `lz4-napi` or `zstddec`. */
  readonly decoders?: Decoders | undefined
  /** Where to log, such as a pino logger or the `Logger` of NestJS; default nowhere. */
  readonly logger?: Logger | TextLogger | undefined
}

/** Without `kafka`, whose credentials must not be reachable from the parts of a client. */
export interface Settings {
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
  readonly maxBacklogBytes: number
  readonly stampRecords: boolean
  readonly compression: Compression | undefined
  readonly decoders: Decoders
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
  'maxBacklogBytes',
  'stampRecords',
  'compression',
  'decoders',
  'logger',
])

export function isTopicName(text: string): boolean {
  return /^[a-zA-Z0-9._-]{1,249}$/.test(text) && text !== '.' && text !== '..'
}

/** @throws `CONFIG` naming the option, its value and the way out. */
export function settingsOf(options: ClientOptions): Settings {
  if (typeof options !== 'object' || options === null)
    throw badValueError('options', options, 'an object with at least kafka')
  if (!('kafka' in options)) {
    const remedy = 'write new CoordinationClient({ kafka: { brokers, ssl, sasl } }), or give a kafkajs Kafka as kafka'
    throw coordinationError('CONFIG', `kafka is missing in the options; ${remedy}`, { option: 'kafka' })
  }
  checkNames('CoordinationClient', options, optionNames)
  const topic = options.topic ?? defaultTopic
  if (typeof topic !== 'string' || !isTopicName(topic)) {
    throw badValueError('topic', topic, '1 to 249 of a-z A-Z 0-9 . _ -')
  }
  const runtime = options.runtime ?? systemRuntime
  const leaseOptions = leaseOptionsOf(options)
  return {
    runtime,
    memberId: parseMemberId(options.memberId ?? shortened(runtime.processName())),
    topic,
    createTopic: booleanOption('createTopic', options.createTopic, true),
    partitions: integerOption('partitions', options.partitions, 16, 1, 10_000),
    partitionsAreFixed: options.partitions !== undefined,
    replicationFactor:
      options.replicationFactor === undefined
        ? undefined
        : integerOption('replicationFactor', options.replicationFactor, 3, 1, 32_767),
    leaseOptions,
    policy: leasePolicy(leaseOptions),
    requestTimeoutMs: integerOption('requestTimeoutMs', options.requestTimeoutMs, 5_000, 1, 900_000),
    requestTimeoutIsFixed: options.requestTimeoutMs !== undefined,
    maxQueuedBytes: integerOption(
      'maxQueuedBytes',
      options.maxQueuedBytes,
      32 * 1024 * 1024,
      1,
      Number.MAX_SAFE_INTEGER,
    ),
    maxBacklogBytes: integerOption(
      'maxBacklogBytes',
      options.maxBacklogBytes,
      Math.floor(getHeapStatistics().heap_size_limit / 2),
      1,
      Number.MAX_SAFE_INTEGER,
    ),
    stampRecords: booleanOption('stampRecords', options.stampRecords, true),
    compression: compressionOf(options.compression),
    decoders: decodersOf(options.decoders),
    logger: loggerOf(options.logger),
  }
}

function compressionOf(value: unknown): Compression | undefined {
  if (value === undefined || value === 'gzip' || value === 'zstd') return value
  throw badValueError('compression', value, "'gzip' or 'zstd'")
}

function decodersOf(decoders: Decoders = {}): Decoders {
  if (typeof decoders !== 'object' || decoders === null)
    throw badValueError('decoders', decoders, '{ snappy, lz4, zstd }')
  checkNames('decoders', decoders, new Set(['snappy', 'lz4', 'zstd']))
  for (const [codec, decoder] of Object.entries(decoders)) {
    if (decoder !== undefined && typeof decoder !== 'function')
      throw badValueError(
        `decoders.${codec}`,
        decoder,
        'a function that takes compressed bytes and returns them decompressed',
      )
  }
  return { ...decoders }
}

function loggerOf(logger: Logger | TextLogger | undefined): Logger | undefined {
  if (logger === undefined) return undefined
  if (isTextLogger(logger)) return asLogger(logger)
  // `info` comes last, because a logger with `log` does without it.
  for (const level of ['debug', 'warn', 'error', 'info'] as const) {
    if (typeof logger?.[level] !== 'function') {
      throw badValueError(
        'logger',
        logger,
        `an object with the functions debug, info (or log), warn and error; ${level} is missing`,
      )
    }
  }
  return logger
}

/** The last 249 bytes: a process name's random digits are at its end. */
function shortened(name: string): string {
  const ascii = name.replace(/[^\x21-\x7e]/g, '_')
  return ascii.slice(-249)
}
