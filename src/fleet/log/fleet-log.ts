/** Reads a fleet's log from Kafka, and applies each committed record to an in-memory `FleetView`. */
import type { Runtime } from '../../base/runtime.js'
import { fleetTopicSpec, type Services } from '../../client/internals.js'
import { encodeFleetKey, type FleetKey } from '../../format/fleet/key.js'
import type { EntityName, FleetName } from '../../format/fleet/names.js'
import { fleetPartitions } from '../../format/fleet/topic.js'
import type { MemberId } from '../../format/names.js'
import { rolePartition } from '../../format/partition.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import type { Diagnostics } from '../../telemetry/diagnostics.js'
import { longPollMs } from '../../topics/read/long-poll.js'
import type { EndReached } from '../../topics/read/partition-reader.js'
import type { Tailer } from '../../topics/read/tailer.js'
import { keyText } from '../../topics/table/judge.js'
import { TableView } from '../../topics/table/table-view.js'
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
  const tailer = await services.tail(fleetTopicSpec(settings, create), `fleet ${fleet}`, deadline)
  const log = new FleetLog(tailer, fleet, diagnostics, services.runtime)
  try {
    await log.readToEnd(deadline)
    return log
  } catch (error) {
    log.close()
    throw error
  }
}

/** A response from Kafka that is this late counts as missing. */
const lateMs = 500

export class FleetLog extends TableView<FleetFold, FleetKey> {
  readonly #tailer: Tailer
  readonly #runtime: Runtime
  /** When the oldest pending read to the end began, in monotonic ms. */
  #askedAt: number | undefined

  constructor(tailer: Tailer, fleet: FleetName, diagnostics: Diagnostics, runtime: Runtime) {
    super(
      { tailer, partition: rolePartition(fleet, fleetPartitions), diagnostics, fleet },
      { empty: () => emptyFleetFold(fleet), take: takeRecord, settled: forgetTombstones },
    )
    this.#tailer = tailer
    this.#runtime = runtime
  }

  /** The age of the view in ms if a response from Kafka is overdue, to a long poll or to `readToEnd`. Otherwise 0. */
  get staleMs(): number {
    const now = this.#runtime.monotonicNow()
    const heardAt = this.#tailer.lastResponseAt(this.partition) ?? now
    const dueAt = Math.min(heardAt + longPollMs, this.#silentSince ?? now)
    return now - dueAt > lateMs ? now - heardAt : 0
  }

  get #silentSince(): number | undefined {
    const heardAt = this.#tailer.lastResponseAt(this.partition) ?? Number.NEGATIVE_INFINITY
    return this.#askedAt !== undefined && this.#askedAt >= heardAt ? this.#askedAt : undefined
  }

  override async readToEnd(deadline: Deadline): Promise<EndReached> {
    this.#askedAt = this.#silentSince ?? this.#runtime.monotonicNow()
    const reached = await super.readToEnd(deadline)
    this.#askedAt = undefined
    return reached
  }

  /** Reads to the end, and waits until each open transaction with the row of one of the members has ended. */
  async readRowsOf(members: readonly MemberId[], deadline: Deadline): Promise<void> {
    await this.readToEnd(deadline)
    const keys = new Set(
      members.map((member) => keyText(encodeFleetKey({ kind: 'member', fleet: this.view.fleet, member }))),
    )
    const open = [...this.openRows()].filter(({ key }) => key !== null && keys.has(keyText(key)))
    await Promise.all(open.map(({ producerId, offset }) => this.readMarker(producerId, offset, deadline)))
  }

  get position(): LogPosition {
    return { topicId: this.#tailer.topicId ?? '', offset: this.#tailer.positionOf(this.partition) ?? 0n }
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
    this.#tailer.close()
  }
}

export function staleView(ageMs: number): string {
  return `This process's view of the fleet is ${Math.round(ageMs)} ms old, because it cannot read from Kafka; it keeps trying, so check the brokers and the network`
}
