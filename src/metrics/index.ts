/**
 * Prometheus metrics of a client and its fleets, on the application's registry. Needs the package `prom-client`.
 *
 * @module mandate/metrics
 */

export type { MetricsOptions } from './collect.js'
export { collectMetrics } from './collect.js'
