/**
 * OpenTelemetry spans of the library's operations, and trace context in the headers of fenced writes. Needs the
 * package `@opentelemetry/api`.
 *
 * @module mandate/opentelemetry
 */

export type { Tracing, TracingOptions } from './bridge.js'
export { startTracing } from './bridge.js'
export type { TracedMessage } from './extract.js'
export { contextOf, linksTo } from './extract.js'
