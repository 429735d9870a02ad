/** The OpenTelemetry SDK with the bridge. It has no resource detector, and exports only to the given processors. */
import { context, propagation, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { AlwaysOnSampler, BasicTracerProvider, type SpanProcessor } from '@opentelemetry/sdk-trace-base'
import { startTracing, type Tracing } from '../../src/opentelemetry/index.js'

export function startSdk(spanProcessors: SpanProcessor[]): Tracing {
  // Before the SDK, as in an application whose imports come in that order.
  const tracing = startTracing()
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  propagation.setGlobalPropagator(new W3CTraceContextPropagator())
  trace.setGlobalTracerProvider(new BasicTracerProvider({ sampler: new AlwaysOnSampler(), spanProcessors }))
  return tracing
}

export function stopSdk(tracing: Tracing): void {
  tracing.stop()
  for (const api of [context, propagation, trace]) api.disable()
}

/** Traces a send as an application does without the bridge. */
export function tracedByHand<T>(send: (headers: Record<string, string>) => Promise<T>): Promise<T> {
  const span = trace.getTracer('application').startSpan('send')
  const headers = {}
  propagation.inject(trace.setSpan(context.active(), span), headers)
  return send(headers).finally(() => span.end())
}
