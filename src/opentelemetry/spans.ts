/**
 * Names and attributes of the spans.
 *
 * OpenTelemetry's conventions for messaging are not stable, so all attributes but `error.type` are the library's own.
 */
import { type Attributes, type Span, SpanStatusCode } from '@opentelemetry/api'
import { type Action, traceOutcome } from '../telemetry/trace-outcome.js'
import type { TraceFields, TraceMessage, TraceName } from '../telemetry/tracing.js'

/** The message of any channel. */
export type Operation = TraceMessage<'acquire'> & Partial<TraceFields['write'] & TraceFields['entity']>

export function spanName(name: TraceName, { step }: Operation): string {
  return step === undefined ? `mandate.${name}` : `mandate.${name}.${step}`
}

const attributeNames = (['role', 'member', 'fleet', 'entity', 'term', 'messages'] as const).map(
  (field) => [field, `mandate.${field}`] as const,
)

export function attributesOf(operation: Operation): Attributes {
  const attributes: Attributes = {}
  for (const [field, name] of attributeNames) if (operation[field] !== undefined) attributes[name] = operation[field]
  if (operation.topics !== undefined) attributes['mandate.topics'] = [...operation.topics]
  return attributes
}

export function recordEnd(span: Span, name: TraceName, operation: Operation): void {
  const { step, result: value, error: reason } = operation
  const outcome = traceOutcome(
    step ?? (name as Action),
    'error' in operation ? { status: 'rejected', reason } : { status: 'fulfilled', value },
  )
  if (outcome === undefined) recordError(span, reason)
  else if (outcome !== 'done') span.setAttribute('mandate.outcome', outcome)
  if (outcome === 'won') span.setAttribute('mandate.term', String((value as { readonly term: bigint }).term))
}

function recordError(span: Span, error: unknown): void {
  if (error instanceof Error) {
    span.recordException(error)
    span.setAttribute('error.type', 'code' in error && typeof error.code === 'string' ? error.code : error.name)
    span.setStatus({ code: SpanStatusCode.ERROR, message: error.message })
  } else {
    span.setAttribute('error.type', '_OTHER')
    span.setStatus({ code: SpanStatusCode.ERROR, ...(typeof error === 'string' && { message: error }) })
  }
}
