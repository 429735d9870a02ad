/** The arguments of `feed`, and their checks. */
import { badValueError } from '../../base/config-errors.js'
import { checkValue } from '../../base/option-checks.js'
import { aFunction } from '../../base/option-rules.js'
import { checkTopicName, maxBatchMessages, readPlanOf } from '../../client/internals.js'
import type { FleetName } from '../../format/fleet/names.js'
import type { ConsumedMessage, GuardedRecord } from '../../index.js'
import type { ShardReadOptions } from '../shards/shard.js'

/** A record that a feed has read. */
export interface FedRecord extends ConsumedMessage {
  /** The topic that the record was read from. */
  readonly topic: string
  /** The number of the partition that the record was read from. */
  readonly partition: number
}

/** The messages for one record: one, several or none. Records for ordinary topics may be among them. */
export type FedMessages = GuardedRecord | readonly GuardedRecord[] | null | undefined

/** Turns a record into messages. It may run again for a record, but only one of its results is committed. */
export type ToMessages = (record: FedRecord) => FedMessages | PromiseLike<FedMessages>

/** Options of `feed`. */
export interface FeedOptions extends Omit<ShardReadOptions, 'groupId'> {
  /** The consumer group that keeps the offsets. Default `mandate-feed-FLEET`. */
  readonly groupId?: string | undefined
  /**
   * The topic for bad records: those at which your function throws synchronously, or rejects with `retriable: false`.
   * Default: none, and such a record stops its partition.
   */
  readonly deadLetters?: string | undefined
  /** Stops the feed in this process. The call then resolves. */
  readonly signal?: AbortSignal | undefined
}

export interface FeedPlan {
  readonly topic: string
  readonly toMessages: ToMessages
  readonly read: ShardReadOptions
  readonly deadLetters: string | undefined
}

/** @throws `CONFIG` */
export function feedPlanOf(fleet: FleetName, topic: string, toMessages: ToMessages, options: FeedOptions): FeedPlan {
  // A feed commits and stops within a batch, so its batches need not fit its function.
  const { groupId = defaultGroupOf(fleet), from, maxMessages = maxBatchMessages, deadLetters } = options
  const read = { groupId, from, maxMessages }
  readPlanOf('shard.read', [topic], read)
  checkValue('toMessages', toMessages, aFunction)
  if (deadLetters !== undefined) checkTopicName(deadLetters, 'deadLetters')
  if (deadLetters === topic) throw badValueError('deadLetters', topic, 'a topic other than the one that the feed reads')
  return { topic, toMessages, read, deadLetters }
}

/** The bare name of the fleet may be the group of other consumers, whose offsets would make the feed skip records. */
export function defaultGroupOf(fleet: string): string {
  return `mandate-feed-${fleet}`
}

export function fedRecordOf(
  topic: string,
  partition: number,
  { key, value, headers, offset, timestamp, attributes }: ConsumedMessage,
): FedRecord {
  return { topic, partition, key, value, headers, offset, timestamp, attributes }
}
