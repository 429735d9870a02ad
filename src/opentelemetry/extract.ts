/** Reads trace context from the headers of consumed messages, with the application's propagator. */
import { type Context, type Link, propagation, ROOT_CONTEXT, type TextMapGetter, trace } from '@opentelemetry/api'
import type { GuardedMessage } from '../index.js'

/** A message of kafkajs, or one that this library has read. */
export type TracedMessage = Pick<GuardedMessage, 'headers'>

const utf8 = new TextDecoder()

const getter: TextMapGetter<NonNullable<TracedMessage['headers']>> = {
  keys: (headers) => Object.keys(headers),
  get(headers, name) {
    // Of a repeated header the last one counts, as in Kafka's own clients.
    const value = [headers[name]].flat().at(-1) ?? undefined
    return typeof value === 'object' ? utf8.decode(value) : value
  },
}

/**
 * Returns the trace context in which the message was sent, or the root context if its headers have none.
 *
 * @example
 * ```ts
 * import { trace } from '@opentelemetry/api'
 * import { contextOf } from 'mandate/opentelemetry'
 *
 * for await (const { messages } of client.read('commands')) {
 *   for (const message of messages) trace.getTracer('valves').startSpan('command', {}, contextOf(message)).end()
 * }
 * ```
 * @param message
 */
export function contextOf({ headers }: TracedMessage): Context {
  return propagation.extract(ROOT_CONTEXT, headers ?? {}, getter)
}

/** Returns the links for a span that processes a batch: one link to each span that sent some of the messages. */
export function linksTo(messages: Iterable<TracedMessage>): Link[] {
  const links = new Map<string, Link>()
  for (const message of messages) {
    const context = trace.getSpanContext(contextOf(message))
    if (context !== undefined) links.set(context.traceId + context.spanId, { context })
  }
  return [...links.values()]
}
