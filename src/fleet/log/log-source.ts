/**
 * Opens the log of a fleet at its first use, for members, gateways and observers alike. The log stays open until the client closes.
 *
 * Only a member makes the fleets' topic. To all others a missing topic is an empty fleet.
 */

import { isCoordinationError } from '../../base/errors.js'
import { withSignal } from '../../base/linked-signal.js'
import type { Services } from '../../client/context/services.js'
import { fleetTopicWish } from '../../client/logs/topic-specs.js'
import type { FleetName } from '../../format/fleet/names.js'
import { type FleetLog, openFleetLog } from './fleet-log.js'

/** A topic that was missing is looked for again after this time. */
export const lookAgainMs = 1_000

const sources = new WeakMap<Services, Map<FleetName, LogSource>>()

/** A client has one source for each fleet, because the long polls of two logs would wait for each other on the fleet's channel. */
export function logSourceOf(services: Services, fleet: FleetName): LogSource {
  const ofClient = sources.get(services) ?? new Map<FleetName, LogSource>()
  const source = ofClient.get(fleet) ?? new LogSource(services, fleet)
  sources.set(services, ofClient.set(fleet, source))
  return source
}

export class LogSource {
  readonly fleet: FleetName
  readonly #services: Services
  #log: FleetLog | undefined
  #opening: Promise<FleetLog> | undefined
  #missedAt = Number.NEGATIVE_INFINITY

  constructor(services: Services, fleet: FleetName) {
    this.fleet = fleet
    this.#services = services
  }

  /** The log, once it is open. */
  get log(): FleetLog | undefined {
    return this.#log
  }

  /** The log for a member, which makes a missing topic. Throws the signal's reason, or as `openFleetLog`. */
  async create(signal: AbortSignal): Promise<FleetLog> {
    // An opening under way may be one that does not make the topic.
    await withSignal(Promise.allSettled([this.#opening]), signal)
    return await withSignal(this.#open(true), signal)
  }

  /** The log, or undefined while the topic is missing. Throws the signal's reason, or as `openFleetLog`. */
  async find(signal: AbortSignal | undefined): Promise<FleetLog | undefined> {
    try {
      if (this.#opening === undefined && (await withSignal(this.#isMissing(), signal))) return undefined
      return await withSignal(this.#open(false), signal)
    } catch (error) {
      if (isCoordinationError(error, 'TOPIC') && error.setting === 'existence') return undefined
      throw error
    }
  }

  /** One answer is enough here. The check of a topic waits for two seconds before it calls it missing. */
  async #isMissing(): Promise<boolean> {
    const { metadata, runtime, settings } = this.#services
    const now = runtime.monotonicNow()
    if (now < this.#missedAt + lookAgainMs) return true
    const { topic } = fleetTopicWish(settings, false)
    // After a failure the opening asks again, and reports what cannot be mended.
    const look = await metadata.look(topic, { deadline: now + settings.requestTimeoutMs }).catch(() => undefined)
    if (look?.kind !== 'absent') return false
    this.#missedAt = now
    return true
  }

  /** All callers share the opening, so it has no caller's signal or deadline. It ends with the client at the latest. */
  #open(create: boolean): Promise<FleetLog> {
    this.#opening ??= openFleetLog(this.#services, this.fleet, { create }, { deadline: Number.POSITIVE_INFINITY }).then(
      (log) => {
        this.#log = log
        return log
      },
      (error: unknown) => {
        this.#opening = undefined
        throw error
      },
    )
    return this.#opening
  }
}
