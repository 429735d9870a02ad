/** Alters requests and responses, to imitate a stale replica and to plant old data. */
import type {
  ServedOutcome,
  ServedRequest,
  ServedResponse,
  StoredBatch,
} from '../../../../src/testing/memory/served.js'
import { textOf } from './ledger.js'
import { fleetTopic, stateTopic } from './names.js'

/** The records of the state topic and the markers of the fleet's log that a stale replica lacks. The checkers go on seeing the whole log. */
export class LostRecords {
  readonly #places = new Set<string>()
  readonly #markers = new Set<bigint>()

  add(partition: number, offset: bigint): void {
    this.#places.add(`${partition} ${offset}`)
  }

  addMarker(offset: bigint): void {
    this.#markers.add(offset)
  }

  has(partition: number, offset: bigint): boolean {
    return this.#places.has(`${partition} ${offset}`)
  }

  takenFrom<Outcome extends ServedOutcome>(fetched: Promise<Outcome>): Promise<Outcome> {
    return this.#places.size + this.#markers.size === 0 ? fetched : fetched.then((outcome) => this.#without(outcome))
  }

  #without<Outcome extends ServedOutcome>(outcome: Outcome): Outcome {
    if (outcome.kind !== 'response') return outcome
    const response = outcome.response as ServedResponse<'Fetch'>
    const kept = (topic: string, partition: number, batch: StoredBatch): StoredBatch => {
      // A batch without records keeps the marker's offset, so that a reader still reaches the end.
      if (topic === fleetTopic && this.#markers.has(batch.baseOffset)) return { ...batch, control: undefined }
      if (topic !== stateTopic) return batch
      return { ...batch, records: batch.records.filter(({ offset }) => !this.has(partition, offset)) }
    }
    const topics = response.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map((one) => ({
        ...one,
        batches: one.batches.map((batch) => kept(topic, one.partition, batch)),
      })),
    }))
    return { ...outcome, response: { ...response, topics } }
  }
}

/** A member that does not learn the state topic's id writes no watermarks, and so leaves receipts as old topics have them. */
export function withoutStateTopicId<Outcome extends ServedOutcome>(outcome: Outcome): Outcome {
  if (outcome.kind !== 'response') return outcome
  const response = outcome.response as ServedResponse<'Metadata'>
  const topics = response.topics.map((one) => (one.topic === stateTopic ? { ...one, topicId: undefined } : one))
  return { ...outcome, response: { ...response, topics } }
}

/** No member knows this key. Its tombstone keeps the offsets and sequence numbers of the batch as they were. */
export const leftTimersKeyOf = (entity: string): string => `/x/${entity}`

/** Leaves an erased entity's named timers in the topic, as old erasures have. */
export function withoutErasureOfTimers<Request>(given: Request): Request {
  const request = given as ServedRequest
  if (request.api !== 'Produce') return given
  const topics = request.topics.map(({ topic, partitions }) => ({
    topic,
    partitions: partitions.map((one) => {
      const erased = one.batch.records.flatMap(({ key, value }) => (value === null ? textOf(key) : []))
      const records = one.batch.records.map((record) => {
        const entity = topic === stateTopic ? erased.find((name) => textOf(record.key) === `/t/${name}`) : undefined
        return entity === undefined ? record : { ...record, key: Buffer.from(leftTimersKeyOf(entity)) }
      })
      return { ...one, batch: { ...one.batch, records } }
    }),
  }))
  return { ...given, topics }
}
