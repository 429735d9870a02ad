import { expect } from 'vitest'
import type { MetricsOptions } from '../../src/metrics/index.js'

/** The values of a registry's page by series, such as `mandate_held{role="valves"}`. A series that stands twice fails the test. */
export async function scrape(registry: MetricsOptions['registry']): Promise<Record<string, number>> {
  const lines = [...(await registry.metrics()).matchAll(/^(\w.*) (\S+)$/gm)]
  const series = Object.fromEntries(lines.map(([, name, value]) => [name, Number(value)]))
  expect(Object.keys(series)).toHaveLength(lines.length)
  return series
}
