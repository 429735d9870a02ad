/** `mandate/opentelemetry`: spans from the tracing channels, and trace context in the headers of guarded records. */
export type { Tracing, TracingOptions } from './bridge.js'
export { startTracing } from './bridge.js'
export type { TracedMessage } from './extract.js'
export { contextOf, linksTo } from './extract.js'
