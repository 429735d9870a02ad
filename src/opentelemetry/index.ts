/**
 * OpenTelemetry spans of the library's operations, trace context in the headers of fenced writes, and gauges of
 * messages. Needs the package `@opentelemetry/api`.
 *
 * @module mandate/opentelemetry
 */

export type { Tracing, TracingOptions } from './bridge.js'
export { startTracing } from './bridge.js'
export type { TracedMessage } from './extract.js'
export { contextOf, linksTo } from './extract.js'
export type { GaugeCallback, GaugeMeter, MessageGaugeOptions } from './gauges.js'
export { observeMessages } from './gauges.js'
