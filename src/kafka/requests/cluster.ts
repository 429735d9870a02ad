/** A Kafka cluster as one client knows it. Its parts must not import this file. */
import type { Runtime } from '../../base/runtime.js'
import type { ClusterConnection } from './connection.js'
import { Coordinators } from './coordinator.js'
import type { Deadline } from './deadline.js'
import { Metadata } from './metadata.js'
import { Minting } from './mint.js'
import { RequestLimits } from './request-limits.js'

interface ClusterSettings {
  readonly runtime: Runtime
  readonly requestTimeoutMs: number
  readonly transactionTimeoutMs: number
}

/** All that a request needs: the connection, what is known of leaders and coordinators, and the timeouts. */
export interface Cluster extends ClusterSettings {
  readonly connection: ClusterConnection
  readonly metadata: Metadata
  readonly coordinators: Coordinators
  readonly minting: Minting
  readonly requestLimits: RequestLimits
  /** A deadline that leaves time for so many requests in a row, from now. */
  deadline(requests: number, signal?: AbortSignal): Deadline
}

export function clusterOf(connection: ClusterConnection, settings: ClusterSettings): Cluster {
  const { runtime, requestTimeoutMs, transactionTimeoutMs } = settings
  const coordinators = new Coordinators(connection, runtime, requestTimeoutMs)
  return {
    runtime,
    requestTimeoutMs,
    transactionTimeoutMs,
    connection,
    metadata: new Metadata(connection, runtime),
    coordinators,
    minting: new Minting({ connection, coordinators, runtime }),
    requestLimits: new RequestLimits(connection, runtime),
    deadline(requests, signal) {
      const expiresAt = runtime.monotonicNow() + requests * requestTimeoutMs
      return signal === undefined ? { expiresAt } : { expiresAt, signal }
    },
  }
}
