/** Reads a fleet's log from Kafka, and applies each committed record to an in-memory `FleetView`. */

import { fleetTopicSpec, type Services } from '../../client/internals.js'
import type { Deadline } from '../../cluster/deadline.js'
import type { Follower } from '../../cluster/read/follower.js'
import type { FleetKey } from '../../format/fleet/key.js'
import type { EntityName, FleetName } from '../../format/fleet/names.js'
import { fleetPartitions } from '../../format/fleet/topic.js'
import { rolePartition } from '../../format/partition.js'
import { TableView } from '../../table/table-view.js'
import type { Diagnostics } from '../../telemetry/diagnostics.js'
import {
  type EntityOwner,
  emptyFleetFold,
  type FleetFold,
  forgetTombstones,
  newestOffsetOf,
  ownerOf,
  takeRecord,
} from './fleet-view.js'

/** How far a process has read the log. Offsets are comparable only within one `topicId`, which is empty if unknown. */
export interface LogPosition {
  readonly topicId: string
  readonly offset: bigint
}

/**
 * Reads the fleet's partition to its end, and keeps reading new records in the background. With `create`, a missing
 * topic is created first, if the client's settings allow that.
 *
 * @throws `TOPIC` if the topic is missing or misconfigured; `UNAUTHORIZED`, `UNSUPPORTED`, `CLOSED`; `TRANSPORT` at the
 * deadline.
 */
export async function openFleetLog(
  services: Services,
  fleet: FleetName,
  { create }: { readonly create: boolean },
  deadline: Deadline,
): Promise<FleetLog> {
  const { settings, diagnostics } = services
  const follower = await services.follow(fleetTopicSpec(settings, create), `fleet ${fleet}`, deadline)
  const log = new FleetLog(follower, fleet, diagnostics)
  try {
    await log.readToEnd(deadline)
    return log
  } catch (error) {
    log.close()
    throw error
  }
}

export class FleetLog extends TableView<FleetFold, FleetKey> {
  readonly #follower: Follower

  constructor(follower: Follower, fleet: FleetName, diagnostics: Diagnostics) {
    super(
      { follower, partition: rolePartition(fleet, fleetPartitions), diagnostics, fleet },
      { empty: () => emptyFleetFold(fleet), take: takeRecord, settled: forgetTombstones },
    )
    this.#follower = follower
  }

  get position(): LogPosition {
    return { topicId: this.#follower.topicId ?? '', offset: this.#follower.positionOf(this.partition) ?? 0n }
  }

  isBefore({ topicId, offset }: LogPosition): boolean {
    const own = this.position
    return own.topicId === topicId && own.offset < offset
  }

  ownerOf(entity: EntityName): EntityOwner | undefined {
    return ownerOf(this.view, entity)
  }

  newestOffsetOf(entity: EntityName): bigint | undefined {
    return newestOffsetOf(this.view, entity)
  }

  close(): void {
    this.#follower.close()
  }
}
