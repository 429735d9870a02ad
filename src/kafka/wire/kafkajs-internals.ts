/**
 * The parts of kafkajs 2.2 that are used and are not in its public types, and the checks that they are there.
 *
 * Another release of kafkajs may lack any member named here. So each object is checked when it is obtained, and a
 * missing member is a named error before anything is sent. Used are the user's configuration, sockets, TLS, SASL and
 * the matching of responses by correlation id. Not used are the cluster metadata (one topic without a leader stalls
 * it), retries, timeouts, and codecs other than those of the dial.
 */
import type { Socket } from 'node:net'
import { coordinationError } from '../../base/errors.js'
import { refusal, settingsForm } from './kafka-settings.js'

/** A request in kafkajs's queue. Its callbacks run inside a socket's `data` handler and must not throw. */
export interface QueueEntry {
  readonly apiKey: number
  readonly apiName: string
  readonly apiVersion: number
  readonly correlationId: number
  readonly resolve: (response: { readonly payload: Buffer }) => void
  readonly reject: (error: Error) => void
}

/** Matches responses to requests. Assignable members are those that `link.ts` takes over. */
export interface KafkajsRequestQueue {
  readonly inflight: ReadonlyMap<number, unknown>
  readonly pending: readonly unknown[]
  enforceRequestTimeout: boolean
  maxInFlightRequests: number | null
  scheduleCheckPendingRequests: () => void
  maybeThrottle: (throttleMs: number) => void
  push(request: {
    readonly entry: QueueEntry
    readonly expectResponse: boolean
    readonly requestTimeout: number | null
    readonly sendRequest: () => void
  }): void
  fulfillRequest(response: { readonly correlationId: number; readonly payload: Buffer; readonly size: number }): void
  rejectAll(error: Error): void
  destroy(): void
}

/** What kafkajs hands to a socket factory. */
export interface SocketFactoryArguments {
  readonly host: string
  readonly port: number
  readonly ssl?: unknown
  readonly onConnect: () => void
}

/** One socket. */
export interface KafkajsConnection {
  readonly clientId: string | null
  readonly ssl?: unknown
  readonly sasl: { readonly mechanism?: unknown } | null | undefined
  /** Milliseconds as a 64-bit number object; 0 = without an end. */
  readonly sessionLifetime: object
  readonly reauthenticationThreshold: number
  connectionTimeout: number
  readonly requestQueue: KafkajsRequestQueue
  socketFactory: (options: SocketFactoryArguments) => Socket
  logDebug: (message: string, extra?: object) => void
  logError: (message: string, extra?: object) => void
  processData: (chunk: Buffer) => void
  /** The bytes of a response that `processData` has begun. */
  readonly bytesBuffered: number
  nextCorrelationId(): number
  authenticate: () => Promise<void>
  /** Sends the requests of the dial and of log-ins. Only a response to SaslAuthenticate has `authBytes`. */
  send: (request: {
    readonly request?: { encode(): Promise<{ readonly buffer: Buffer }> }
  }) => Promise<{ readonly authBytes?: Buffer } | undefined>
}

/** Two sockets to one broker, of which only the first is used. */
export interface KafkajsConnectionPool {
  readonly host: string
  readonly port: number
  readonly pool: readonly unknown[]
}

export interface KafkajsBroker {
  /** Versions by API key; null when the dial failed half-way. */
  readonly versions: Readonly<Record<number, { readonly minVersion: number; readonly maxVersion: number }>> | null
  connect(): Promise<void>
}

export interface KafkajsBrokerPool {
  readonly rootLogger: unknown
  readonly connectionPoolBuilder: {
    /** Without a destination: the next broker of the user's list. */
    build(destination?: { readonly host: string; readonly port: number }): Promise<KafkajsConnectionPool>
  }
  createBroker(options: {
    readonly logger: unknown
    readonly connectionPool: KafkajsConnectionPool
    readonly nodeId: number | null
  }): KafkajsBroker
}

const createClusterSymbol = 'private:Kafka:createCluster'
const wayOut = `pass connection settings, as in ${settingsForm}, or a \`Kafka\` instance of kafkajs 2.2.4`

/** Whether `kafka` is meant as settings, and not as the client of kafkajs or of another package. */
export function isSettings(kafka: unknown): kafka is object {
  if (typeof kafka !== 'object' || kafka === null) return false
  if (createClusterOf(kafka) !== undefined || has(kafka, 'producer', 'function')) return false
  const prototype: unknown = Object.getPrototypeOf(kafka)
  // Not by `Object.prototype`: Jest has another one.
  return 'brokers' in kafka || prototype === null || Object.getPrototypeOf(prototype) === null
}

/**
 * The broker pool behind the user's `Kafka`, with a state of its own and nothing opened.
 *
 * Throws `CONFIG` when `kafka` is no Kafka client at all and `UNSUPPORTED` when it is another one, or a kafkajs without
 * a part that is needed.
 */
export function brokerPoolOf(kafka: unknown): KafkajsBrokerPool {
  if (typeof kafka !== 'object' || kafka === null)
    throw refusal(`the option \`kafka\` is ${describe(kafka)}: ${wayOut}`)
  const createCluster = createClusterOf(kafka)
  if (typeof createCluster !== 'function') {
    const message = `the option \`kafka\` is ${describe(kafka)}, which is not a kafkajs 2.2 client: ${wayOut}`
    if (has(kafka, 'producer', 'function')) {
      throw coordinationError('UNSUPPORTED', message, { wanted: `kafkajs ~2.2.4 with '${createClusterSymbol}'` })
    }
    throw refusal(message)
  }
  const cluster: unknown = createCluster.call(kafka, {
    metadataMaxAge: 300_000,
    allowAutoTopicCreation: false,
    maxInFlightRequests: null,
    instrumentationEmitter: null,
  })
  const brokerPool = part<KafkajsBrokerPool>(cluster, 'brokerPool', { createBroker: 'function', rootLogger: 'object' })
  part(brokerPool, 'connectionPoolBuilder', { build: 'function' })
  return brokerPool
}

/** The first socket of `pool`. Throws `UNSUPPORTED` when it lacks a part that is needed. */
export function connectionOf(pool: KafkajsConnectionPool): KafkajsConnection {
  const sockets = part(pool, 'pool', {})
  const connection = part<KafkajsConnection>(sockets, '0', {
    socketFactory: 'function',
    logDebug: 'function',
    logError: 'function',
    processData: 'function',
    bytesBuffered: 'number',
    nextCorrelationId: 'function',
    sessionLifetime: 'object',
    reauthenticationThreshold: 'number',
    connectionTimeout: 'number',
    authenticate: 'function',
    send: 'function',
  })
  part(connection, 'requestQueue', {
    push: 'function',
    fulfillRequest: 'function',
    rejectAll: 'function',
    destroy: 'function',
    maybeThrottle: 'function',
    scheduleCheckPendingRequests: 'function',
    enforceRequestTimeout: 'boolean',
    inflight: 'object',
    pending: 'object',
  })
  return connection
}

type MemberTypes = Readonly<Record<string, 'function' | 'object' | 'boolean' | 'number'>>

/** `owner[name]`, after a check that it has members of these types. The only cast to a type of kafkajs. */
function part<Part>(owner: unknown, name: string, members: MemberTypes): Part {
  const value: unknown = typeof owner === 'object' && owner !== null ? Reflect.get(owner, name) : undefined
  if (typeof value !== 'object' || value === null) throw missing(name)
  for (const [member, type] of Object.entries(members)) {
    if (!has(value, member, type)) throw missing(`${name}.${member}`)
  }
  return value as Part
}

function missing(name: string): Error {
  const message = `the installed kafkajs lacks the internal '${name}', which mandate needs: install kafkajs 2.2.4`
  return coordinationError('UNSUPPORTED', message, { wanted: `kafkajs ~2.2.4 with '${name}'` })
}

function has(owner: object, member: string, type: string): boolean {
  return typeof Reflect.get(owner, member) === type
}

function createClusterOf(kafka: object): unknown {
  const symbol = Object.getOwnPropertySymbols(kafka).find(({ description }) => description === createClusterSymbol)
  return symbol === undefined ? undefined : Reflect.get(kafka, symbol)
}

function describe(value: unknown): string {
  // A text with more than addresses may hold a password.
  if (typeof value === 'string' && /[^\w.:,-]/.test(value)) return 'a string'
  if (typeof value === 'function') return 'a function'
  if (typeof value !== 'object' || value === null) return String(value)
  const maker: unknown = value.constructor
  return typeof maker === 'function' && maker.name !== '' ? `an object of class ${maker.name}` : 'an object'
}
