/** For `node --import`: turns on OpenTelemetry's HTTP instrumentation before the application is loaded. */
import { createRequire } from 'node:module'
import { context, propagation, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { HttpInstrumentation } from '@opentelemetry/instrumentation-http'
import { BasicTracerProvider } from '@opentelemetry/sdk-trace-base'

context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
propagation.setGlobalPropagator(new W3CTraceContextPropagator())
trace.setGlobalTracerProvider(new BasicTracerProvider())
new HttpInstrumentation().enable()
// The instrumentation patches a module when it is first required.
for (const name of ['node:http', 'node:https']) createRequire(import.meta.url)(name)
