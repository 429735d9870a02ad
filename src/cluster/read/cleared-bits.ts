/**
 * Detects a server whose compaction clears the transactional bit of committed batches, as Redpanda's can.
 *
 * Only transactional rows count, so such a log would look empty: an entity would get a second owner. The batch of an
 * idempotent producer looks the same, and is only a stray record. The evidence is that the producer id is transactional.
 */
import { type CoordinationError, coordinationError } from '../../base/errors.js'
import type { FetchedBatch } from '../connection.js'
import type { Deadline } from '../deadline.js'
import { Survey, type SurveyDependencies } from '../survey.js'
import type { TopicPartition } from './at-leader.js'
import { nameOf } from './source.js'

/** A batch that has a producer id and no transactional bit. */
interface Suspect {
  readonly offset: bigint
  /** Compaction begins with the oldest batches. A suspect behind a batch that has kept its bit is more likely forged. */
  readonly isAmongOldest: boolean
}

/** The check of one read of a partition from its earliest offset. */
export class ClearedBits {
  readonly #cluster: SurveyDependencies
  readonly #place: TopicPartition
  /** By producer id. */
  readonly #suspects = new Map<bigint, Suspect>()
  #hasSeenBit = false

  constructor(cluster: SurveyDependencies, place: TopicPartition) {
    this.#cluster = cluster
    this.#place = place
  }

  /**
   * Takes the next batches, and gives a `TOPIC` error if they show a cleared bit. The result is a promise only if the
   * coordinators have to be asked, because the server may have removed the markers too.
   */
  check(
    batches: readonly FetchedBatch[],
    deadline: Deadline,
  ): CoordinationError | undefined | Promise<CoordinationError | undefined> {
    const unexplained: bigint[] = []
    for (const { producerId, baseOffset, transactional, control, records } of batches) {
      if (transactional || control !== undefined) {
        this.#hasSeenBit ||= records.length > 0
        const suspect = this.#suspects.size === 0 ? undefined : this.#suspects.get(producerId)
        if (suspect === undefined) continue
        if (control === 'commit' || suspect.isAmongOldest) return this.#errorFor(producerId)
        this.#suspects.delete(producerId)
      } else if (producerId >= 0n && records.length > 0 && !this.#suspects.has(producerId)) {
        this.#suspects.set(producerId, { offset: baseOffset, isAmongOldest: !this.#hasSeenBit })
        if (!this.#hasSeenBit) unexplained.push(producerId)
      }
    }
    return unexplained.length === 0 ? undefined : this.#askCoordinators(unexplained, deadline)
  }

  /** Call it at the end of the log: a batch is compacted only after its marker was written. */
  forgetSuspects(): void {
    this.#suspects.clear()
  }

  async #askCoordinators(producerIds: readonly bigint[], deadline: Deadline): Promise<CoordinationError | undefined> {
    const [producerId] = (await new Survey(this.#cluster).transactionalIdsOf(producerIds, deadline)).keys()
    return producerId === undefined ? undefined : this.#errorFor(producerId)
  }

  #errorFor(producerId: bigint): CoordinationError {
    return coordinationError(
      'TOPIC',
      `The batch at offset ${this.#suspects.get(producerId)?.offset} of ${nameOf(this.#place)} has no transactional bit, although its producer ${producerId} is transactional: the server's compaction has cleared the bit, so committed records cannot be told from stray ones; use a server that keeps it (docs/operations/cluster.md#cleared-transactional-bits)`,
      { topic: this.#place.topic, setting: 'transactional bit', found: 'cleared', wanted: 'kept' },
    )
  }
}
