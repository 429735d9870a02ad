/**
 * Keeps a copy of each committed offset, its *position*, in a compacted topic of the library.
 *
 * Kafka deletes a group's offsets after `offsets.retention.minutes`. For a group that once had consumers it counts that
 * time from when they left, whatever is committed later. A reader would then begin at the oldest message again.
 */

import { coordinationError, isCoordinationError, isPermanent, retriableError } from '../base/errors.js'
import { type Runtime, wallNow } from '../base/runtime.js'
import { utf8 } from '../format/bytes.js'
import { notesPartitions } from '../format/notes/topic.js'
import { keyPartition } from '../format/partition.js'
import {
  decodePositionKey,
  decodePositionRow,
  encodePositionKey,
  encodePositionRow,
  type PositionRow,
} from '../format/position.js'
import type { TopicPartition } from '../kafka/requests/at-leader.js'
import type { Cluster } from '../kafka/requests/cluster.js'
import { OperatingFailure } from '../kafka/requests/failures.js'
import { untilAborted } from '../kafka/requests/retry.js'
import { nameOf } from '../kafka/requests/source.js'
import { operations, Survey } from '../kafka/requests/survey.js'
import { ensureTopic } from '../kafka/requests/topic.js'
import type { PreparedSend } from '../producer/records.js'
import type { Services } from '../services/services.js'
import type { FirstReads } from '../topics/read/first-reads.js'
import type { SettledRecord } from '../topics/read/markers.js'
import { scanPartition } from '../topics/read/scan.js'
import { decoded, emptyRows, takeRow } from '../topics/table/rows.js'
import { notesTopicSpec } from '../topics/topic-specs.js'

/** `committedAt` is on the brokers' clock. */
type DatedPosition = PositionRow & { readonly committedAt: number }
/** By the name of the partition. */
type PositionRows = ReadonlyMap<string, DatedPosition>

/** The notes topic and the fleet topic have the same number of partitions. */
function partitionOf(group: string): number {
  return keyPartition(utf8(group), notesPartitions)
}

/** The records for `topic` that store these positions of one group. */
export function positionRecords(
  runtime: Runtime,
  topic: string,
  group: string,
  positions: readonly (readonly [TopicPartition, PositionRow])[],
): PreparedSend {
  const partition = partitionOf(group)
  const timestamp = wallNow(runtime)
  const messages = positions.map(([source, position]) => ({
    partition,
    key: encodePositionKey({ group, topic: source.topic, partition: source.partition }),
    value: encodePositionRow(position),
    headers: [],
    timestamp,
  }))
  return { topic, messages, partitionsNamed: partition + 1 }
}

/**
 * Finds or makes the notes topic for a leader's positions. Undefined, after a warning, if this client may not use it.
 *
 * @throws `TRANSPORT`, `CLOSED`
 */
export async function notesTopicForPositions(services: Services, role: string): Promise<string | undefined> {
  const { cluster, settings, diagnostics } = services
  try {
    const spec = notesTopicSpec(settings, true)
    const deadline = cluster.deadline(3)
    await ensureTopic(cluster, spec, deadline)
    const asked = await new Survey(cluster).metadata([spec.topic], deadline)
    if (asked.kind !== 'responded')
      throw retriableError(
        `Topic '${spec.topic}' could not be looked up: ${asked.reason}; check the brokers, and try again`,
      )
    const needed = (1 << operations.read) | (1 << operations.write)
    if (((asked.value.topics[0]?.authorizedOperations ?? needed) & needed) === needed) return spec.topic
    const attempted = { operation: 'Write', resource: `topic '${spec.topic}'` }
    const message = `READ and WRITE on ${attempted.resource} are not both granted; grant both to this client's Kafka user`
    throw coordinationError('UNAUTHORIZED', message, attempted)
  } catch (error) {
    if (!isCoordinationError(error) || error.code === 'CLOSED' || !isPermanent(error)) throw error
    const message = `The offsets of '${role}' are stored only in their consumer group, so messages are read again if the offsets expire. The notes topic, which would keep a copy, cannot be used: ${error.message}`
    diagnostics.alert({ role }, message)
    return undefined
  }
}

/**
 * Reads stored positions. That is needed only at a start where the group may have lost an offset, so it scans and keeps
 * nothing.
 */
export class PositionLookups {
  readonly #cluster: Cluster
  readonly #warn: (text: string) => void
  readonly #firstReads: FirstReads | undefined
  /** The scans that have not begun. One in progress is not shared, because it may end before the newest position. */
  readonly #waiting = new Map<string, Promise<PositionRows>>()
  #last: Promise<unknown> = Promise.resolve()

  constructor(cluster: Cluster, warn: (text: string) => void, firstReads?: FirstReads) {
    this.#firstReads = firstReads
    this.#warn = warn
    this.#cluster = cluster
  }

  /** @throws OperatingFailure if the positions could not be read to their end; `TOPIC` as `scanPartition` refuses. */
  ofGroup(topic: string, group: string): Promise<PositionRows> {
    const key = `${topic} ${group}`
    let scan = this.#waiting.get(key)
    if (scan === undefined) {
      scan = this.#last.then(() => {
        this.#waiting.delete(key)
        return this.#scan(topic, group)
      })
      this.#waiting.set(key, scan)
      this.#last = scan.catch(() => undefined)
    }
    return scan
  }

  async #scan(topic: string, group: string): Promise<PositionRows> {
    const newest = emptyRows<string, DatedPosition>()
    const take = (records: readonly SettledRecord[]): void => {
      for (const record of records) {
        const key = record.transactional && record.key ? decoded(record.key, decodePositionKey).value : undefined
        if (key?.group !== group) continue
        const committedAt = Number(record.markerTime ?? 0)
        takeRow(newest, nameOf(key), record, (bytes) => ({ ...decodePositionRow(bytes), committedAt }))
      }
    }
    const place = { topic, partition: partitionOf(group) }
    const scan = await scanPartition(this.#cluster, place, take, untilAborted(undefined), this.#firstReads)
    const { problem, refusal, undecodable } = scan
    if (refusal !== undefined) throw refusal
    if (problem !== undefined) throw new OperatingFailure(`The positions in ${nameOf(place)} were not read: ${problem}`)
    const [unreadable] = [...undecodable, ...[...newest.newest.values()].filter(({ row }) => row === undefined)]
    if (unreadable !== undefined) {
      this.#warn(
        `The record at offset ${unreadable.offset} of ${nameOf(place)} cannot be decoded, so a position of the group '${group}' may be missing. A partition without an offset can then begin too early or too late; check the group's offsets`,
      )
    }
    return new Map([...newest.newest].flatMap(([name, { row }]) => (row === undefined ? [] : [[name, row]])))
  }
}
