/** `mandate/metrics`: Prometheus metrics on the application's prom-client registry. */
export type { MetricsOptions } from './collect.js'
export { collectMetrics } from './collect.js'
