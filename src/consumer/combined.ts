/** The public types of a `read` with `acrossPartitions`. */
import type { GroupBatch, ReadBatch, ReadMessage } from './messages.js'
import type { GroupReadOptions } from './options.js'

/** Options of a `read` whose batches combine partitions. */
export interface CombinedReadOptions extends GroupReadOptions {
  /** Puts the messages of all ready partitions into one batch, so that one transaction commits them. */
  readonly acrossPartitions: true
}

/** A batch of a `read` with `acrossPartitions`. Its `offsets` cover each partition that has a message in it. */
export interface CombinedBatch extends Pick<GroupBatch, 'offsets'> {
  /** The committed messages. Those of one partition are in offset order. The list is never empty. */
  readonly messages: readonly SourcedMessage[]
}

/** A message of a `CombinedBatch`. */
export interface SourcedMessage extends ReadMessage {
  /** The topic and partition that the message was read from. `send` ignores this field. */
  readonly source: Pick<ReadBatch, 'topic' | 'partition'>
}
