/**
 * Opens a fleet's log at first use, and keeps it open until the client closes. Only a member creates the fleet topic. A
 * process that only routes or observes treats a missing topic as an empty fleet.
 */

import { entryOf } from '../../base/maps.js'
import type { Runtime } from '../../base/runtime.js'
import { fleetTopicSpec, type Services } from '../../client/internals.js'
import type { FleetName } from '../../format/fleet/names.js'
import { LazyTopic } from '../../topics/table/lazy-topic.js'
import { type FleetLog, openFleetLog } from './fleet-log.js'

/** How often to check whether a missing fleet topic has been created. */
export const pollIntervalMs = 1_000

const sources = new WeakMap<Services, Map<FleetName, LogSource>>()

/** Returns the client's one source for the fleet. Two would share a connection and block each other's fetches. */
export function logSourceOf(services: Services, fleet: FleetName): LogSource {
  const ofClient = entryOf(sources, services, () => new Map())
  return entryOf(ofClient, fleet, () => new LogSource(services, fleet))
}

export class LogSource extends LazyTopic<FleetLog> {
  readonly fleet: FleetName
  readonly #runtime: Runtime
  #missedAt = Number.NEGATIVE_INFINITY

  constructor(services: Services, fleet: FleetName) {
    super({
      cluster: services.cluster,
      topic: () => fleetTopicSpec(services.settings, false).topic,
      open: (create) => openFleetLog(services, fleet, { create }, { expiresAt: Number.POSITIVE_INFINITY }),
    })
    this.fleet = fleet
    this.#runtime = services.runtime
  }

  /**
   * Returns the log, or undefined if its topic is missing. Routing calls this for every request. So once the topic was
   * found missing, Kafka is not asked again for one second.
   */
  async findForRouting(signal: AbortSignal | undefined): Promise<FleetLog | undefined> {
    signal?.throwIfAborted()
    const now = this.#runtime.monotonicNow()
    if (!this.isUsed && now < this.#missedAt + pollIntervalMs) return undefined
    const log = await this.find(signal)
    if (log === undefined) this.#missedAt = now
    return log
  }
}
