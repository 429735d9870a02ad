/**
 * Operations that take time, on the tracing channels of `node:diagnostics_channel`.
 *
 * Names and fields are under semver. Without a subscriber or an observer, an operation is called directly and its promise is handed on.
 */
import diagnosticsChannel from 'node:diagnostics_channel'

/** Names the role or the entity of an operation. */
export interface TraceSubject {
  readonly member: string
  /** Of a role; an entity has `fleet` and `entity` instead. */
  readonly role?: string
  readonly fleet?: string
  readonly entity?: string
  /** Decimal text; absent before the term is won. */
  readonly term?: string
  /** No caller waits for the operation, so the async context is that of an earlier, unrelated call. */
  readonly isBackground?: boolean
}

/** The fields of each operation on the tracing channels of `node:diagnostics_channel`. */
export interface TraceFields {
  acquire: TraceSubject
  renew: TraceSubject
  write: TraceSubject & {
    readonly topics: readonly string[]
    readonly messages: number
    /** A send within `transact` settles before its commit. */
    readonly isInTransact: boolean
    /** Subscribers of `start` may add headers here, for the messages of this call alone. */
    readonly headers: Record<string, string>
  }
  transact: TraceSubject
  resign: TraceSubject
  entity: TraceSubject & { readonly step: 'claim' | 'start' | 'finish' | 'release' | 'load' | 'update' }
}

/** The name of a tracing channel without the prefix `mandate:`. */
export type TraceName = keyof TraceFields

/** The message of a tracing channel. All events of one operation get the same object. */
export type TraceMessage<Name extends TraceName = TraceName> = TraceFields[Name] & {
  readonly result?: unknown
  readonly error?: unknown
  /** Subscribers of `start` may set this to run the operation in a context whose storage they cannot give to `bindStore`. */
  around?: <T>(operation: () => T) => T
}

/** Sees the operations of one client, which the channels of the process do not tell apart. It must not throw. */
export interface TraceObserver {
  /** Returns the function that is called when the operation has settled. */
  began<Name extends TraceName>(name: Name, fields: TraceFields[Name]): (settled: PromiseSettledResult<unknown>) => void
}

export interface Observed {
  readonly observers: ReadonlySet<TraceObserver>
}

/** The name to give to `tracingChannel`, such as `mandate:acquire`. */
export function tracingChannelName(name: TraceName): string {
  return `mandate:${name}`
}

const channelOf = (name: TraceName) => diagnosticsChannel.tracingChannel(tracingChannelName(name))

const channels = {
  acquire: channelOf('acquire'),
  renew: channelOf('renew'),
  write: channelOf('write'),
  transact: channelOf('transact'),
  resign: channelOf('resign'),
  entity: channelOf('entity'),
}

export const traceNames = Object.keys(channels) as readonly TraceName[]

export function isTraced({ observers }: Observed, name: TraceName): boolean {
  return observers.size > 0 || channels[name].hasSubscribers
}

/** Calls `operation` in this tick, so that calls keep their order. */
export function traced<Name extends TraceName, T>(
  { observers }: Observed,
  name: Name,
  fields: TraceFields[Name],
  operation: () => Promise<T>,
): Promise<T> {
  if (observers.size === 0) return published(name, fields, operation)
  const ends = [...observers].map((observer) => observer.began(name, fields))
  return published(name, fields, operation).then(
    (value) => {
      for (const end of ends) end({ status: 'fulfilled', value })
      return value
    },
    (reason: unknown) => {
      for (const end of ends) end({ status: 'rejected', reason })
      throw reason
    },
  )
}

function published<T>(name: TraceName, fields: TraceSubject, operation: () => Promise<T>): Promise<T> {
  const channel = channels[name]
  if (!channel.hasSubscribers) return operation()
  const message: TraceMessage = { ...fields }
  // Node.js publishes no `asyncEnd` for a function that throws before it has returned a promise.
  return channel.tracePromise(async () => await (message.around?.(operation) ?? operation()), message)
}
