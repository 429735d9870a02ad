/** The promises to monitoring: the type and the labels of each metric, and the names of the channels. */
import { Registry } from 'prom-client'
import type { DiagnosticName, TraceName } from '../../../src/index.js'
import { CoordinationClient, diagnosticChannelName, tracingChannelName } from '../../../src/index.js'
import { collectMetrics } from '../../../src/metrics/index.js'
import { MemoryCluster } from '../../../src/testing/index.js'
import { given, type PromiseLine } from './promise-line.js'

export async function promisesOfMetrics(): Promise<readonly PromiseLine[]> {
  const registry = new Registry()
  const client = new CoordinationClient({ kafka: new MemoryCluster() })
  collectMetrics({ client, registry })
  await client.close()
  return registry.getMetricsAsArray().flatMap((metric) => {
    // The types of prom-client leave the labels out.
    const labels: readonly string[] = Object(metric).labelNames
    const name = `metric ${metric.name}`
    return [given(name, `'${metric.type}'`), ...labels.map((label) => given(`${name}.${label}`, 'string'))]
  })
}

export function promisesOfChannels(events: readonly string[], operations: readonly string[]): readonly PromiseLine[] {
  return [
    ...events.map((name) => given(`channel ${name}`, `'${diagnosticChannelName(name as DiagnosticName)}'`)),
    ...operations.map((name) => given(`tracing channel ${name}`, `'${tracingChannelName(name as TraceName)}'`)),
  ]
}
