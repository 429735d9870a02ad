/** The spans that the SDK makes during one test. */
import { type Span, trace } from '@opentelemetry/api'
import { NoopSpanProcessor, type ReadableSpan, type SpanProcessor } from '@opentelemetry/sdk-trace-base'
import { afterEach, beforeEach } from 'vitest'
import type { Tracing } from '../../src/opentelemetry/index.js'
import { startSdk, stopSdk } from './sdk.js'

/** In the order in which they began, ended or not. */
export const spans: ReadableSpan[] = []
export let tracing: Tracing
export let processor: SpanProcessor

export function recordEachTest(): void {
  beforeEach(() => {
    spans.length = 0
    processor = new NoopSpanProcessor()
    processor.onStart = (span) => spans.push(span)
    tracing = startSdk([processor])
  })
  afterEach(() => stopSdk(tracing))
}

export function inSpan<T>(name: string, work: (span: Span) => Promise<T>): Promise<T> {
  return trace.getTracer('test').startActiveSpan(name, (span) => work(span).finally(() => span.end()))
}

export const named = (name: string): readonly ReadableSpan[] => spans.filter((span) => span.name === name)

/** The names from the root down to a span, such as `request > mandate.write`. */
function pathTo(spanId: string | undefined): string {
  const span = spans.find((one) => one.spanContext().spanId === spanId)
  if (span?.parentSpanContext === undefined) return span?.name ?? 'no span'
  return `${pathTo(span.parentSpanContext.spanId)} > ${span.name}`
}

export const paths = (): readonly string[] => spans.map((span) => pathTo(span.spanContext().spanId))
export const pathOfHeader = (traceparent: unknown): string => pathTo(String(traceparent).split('-')[2])
