/** A Kafka cluster as one client knows it. Its parts must not import this file. */
import type { Runtime } from '../../base/runtime.js'
import type { ClusterConnection } from './connection.js'
import { Coordinators } from './coordinator.js'
import { type Deadline, growingMs } from './deadline.js'
import { EpochBumps } from './epoch-bump.js'
import { Metadata } from './metadata.js'
import { OffsetRequests } from './offset-requests.js'
import { RequestLimits } from './request-limits.js'

interface ClusterSettings {
  readonly runtime: Runtime
  /** The default grows while the cluster is slow, so read it anew for each request. */
  readonly requestTimeoutMs: number
  readonly transactionTimeoutMs: number
  /** The timeout as it will be if the next response is as slow as the last. Default: the present one. */
  readonly expected?: { readonly requestTimeoutMs: number }
}

/** All that a request needs: the connection, what is known of leaders and coordinators, and the timeouts. */
export interface Cluster extends ClusterSettings {
  readonly connection: ClusterConnection
  readonly metadata: Metadata
  readonly coordinators: Coordinators
  readonly epochBumps: EpochBumps
  readonly offsetRequests: OffsetRequests
  readonly requestLimits: RequestLimits
  /** A deadline that leaves time for so many requests in a row, from now. */
  deadline(requests: number, signal?: AbortSignal): Deadline
  /** As `deadline`, but one slow response moves it. For a client's first steps, which come before the timeout grows. */
  growingDeadline(requests: number, signal?: AbortSignal): Deadline
}

export function clusterOf(connection: ClusterConnection, settings: ClusterSettings): Cluster {
  const { runtime, transactionTimeoutMs, expected = settings } = settings
  const coordinators = new Coordinators(connection, runtime, () => settings.requestTimeoutMs)
  return {
    runtime,
    get requestTimeoutMs() {
      return settings.requestTimeoutMs
    },
    transactionTimeoutMs,
    connection,
    metadata: new Metadata(connection, runtime),
    coordinators,
    epochBumps: new EpochBumps({ connection, coordinators, runtime }),
    offsetRequests: new OffsetRequests(connection),
    requestLimits: new RequestLimits(connection, runtime),
    deadline(requests, signal) {
      const expiresAt = runtime.monotonicNow() + requests * settings.requestTimeoutMs
      return signal === undefined ? { expiresAt } : { expiresAt, signal }
    },
    growingDeadline(requests, signal) {
      const madeAt = runtime.monotonicNow()
      const ms = growingMs(expected, requests * expected.requestTimeoutMs)
      return {
        ...(signal && { signal }),
        get expiresAt() {
          return madeAt + ms()
        },
      }
    },
  }
}
