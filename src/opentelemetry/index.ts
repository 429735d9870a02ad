/**
 * OpenTelemetry spans of the library's operations, trace context in the headers of fenced writes, and gauges of
 * messages and paused jobs. Needs the package `@opentelemetry/api`.
 *
 * @module mandate/opentelemetry
 */

export { startTracing, type Tracing, type TracingOptions } from './bridge.js'
export { contextOf, linksTo, type TracedMessage } from './extract.js'
export { type GaugeCallback, type GaugeMeter, type MessageGaugeOptions, observeMessages } from './gauges.js'
