/**
 * Opens the log of a fleet at its first use, for members, gateways and observers alike. The log stays open until the client closes.
 *
 * Only a member makes the fleet topic. To all others a missing topic is an empty fleet.
 */
import type { Runtime } from '../../base/runtime.js'
import { fleetTopicSpec, type Services } from '../../client/internals.js'
import type { FleetName } from '../../format/fleet/names.js'
import { LazyTopic } from '../../table/lazy-topic.js'
import { type FleetLog, openFleetLog } from './fleet-log.js'

/** A topic that was missing is looked for again after this time. */
export const pollIntervalMs = 1_000

const sources = new WeakMap<Services, Map<FleetName, LogSource>>()

/** A client has one source for each fleet, because the long polls of two logs would wait for each other on the fleet's channel. */
export function logSourceOf(services: Services, fleet: FleetName): LogSource {
  const ofClient = sources.get(services) ?? new Map<FleetName, LogSource>()
  const source = ofClient.get(fleet) ?? new LogSource(services, fleet)
  sources.set(services, ofClient.set(fleet, source))
  return source
}

export class LogSource extends LazyTopic<FleetLog> {
  readonly fleet: FleetName
  readonly #runtime: Runtime
  #missedAt = Number.NEGATIVE_INFINITY

  constructor(services: Services, fleet: FleetName) {
    super({
      ...services.transactions,
      topic: () => fleetTopicSpec(services.settings, false).topic,
      open: (create) => openFleetLog(services, fleet, { create }, { expiresAt: Number.POSITIVE_INFINITY }),
    })
    this.fleet = fleet
    this.#runtime = services.runtime
  }

  /** A gateway calls this for each request, so a missing topic is remembered for a moment. */
  override async find(signal: AbortSignal | undefined): Promise<FleetLog | undefined> {
    signal?.throwIfAborted()
    const now = this.#runtime.monotonicNow()
    if (!this.isUsed && now < this.#missedAt + pollIntervalMs) return undefined
    const log = await super.find(signal)
    if (log === undefined) this.#missedAt = now
    return log
  }
}
