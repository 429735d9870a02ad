/**
 * Prometheus metrics of a client and its fleets, on the application's registry. Needs the package `prom-client`.
 *
 * @module mandate/metrics
 */

export { collectMetrics, type MetricsOptions } from './collect.js'
