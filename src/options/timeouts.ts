/** How long requests may take. Pure. */
import type { LeasePolicy } from '../election/policy.js'
import type { Settings } from './settings.js'

/** Kafka typically needs about 12 s to recover from a crashed broker. */
const longestReplicationMs = 12_000

/** One timeout may have to cover a dial with SASL, and the requests that are ahead on the same connection. */
const responsesInTimeout = 20
const longestDefaultMs = 30_000

/** The settings, with a default `requestTimeoutMs` that grows with `responseMs`. A value that the user gave stays. */
export function withGrowingTimeout(settings: Settings, responseMs: () => number): Settings {
  if (settings.requestTimeoutIsFixed) return settings
  return {
    ...settings,
    get requestTimeoutMs() {
      const wantedMs = Math.min(Math.ceil(responsesInTimeout * responseMs()), longestDefaultMs)
      return Math.max(settings.requestTimeoutMs, wantedMs)
    },
  }
}

/** The last part of a lease, in ms, which is kept for its renewal: nothing else may be in flight then. */
export function renewalReserveMs({ leaseMs, renewIntervalMs }: LeasePolicy): number {
  return (leaseMs - renewIntervalMs) / 3
}

/**
 * How long a leader's request may take if the broker responds only once the replicas have it. By default long enough
 * for Kafka to go on without a broker that crashed, and short enough that a second renewal fits into the lease after a
 * first that failed.
 */
export function replicationTimeoutMs(settings: Settings, { leaseMs }: LeasePolicy): number {
  const { requestTimeoutMs, requestTimeoutIsFixed } = settings
  return requestTimeoutIsFixed
    ? requestTimeoutMs
    : Math.max(requestTimeoutMs, Math.min(leaseMs / 2, longestReplicationMs))
}

/**
 * How long the end of a leader's transaction may take. Giving up on the response ends the term (I9, unknown outcome),
 * so it makes no sense to leave time for a second try.
 */
export function endTimeoutMs({ requestTimeoutMs, requestTimeoutIsFixed }: Settings): number {
  return requestTimeoutIsFixed ? requestTimeoutMs : Math.max(requestTimeoutMs, longestReplicationMs)
}

/** The words for an end that has timed out, if it would have had more time without the option. Otherwise empty. */
export function shortEndAdvice(settings: Settings): string {
  const ms = endTimeoutMs(settings)
  if (ms >= longestReplicationMs) return ''
  return `; it timed out after ${ms} ms because requestTimeoutMs is set, so raise that option, or remove it to give a commit or abort ${longestReplicationMs} ms`
}
