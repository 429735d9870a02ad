/** The `shard` object that the user's `work` gets. Each call gets a new one, so an ended call can no longer write. */
import { badValueError } from '../../base/config-errors.js'
import { isCoordinationError } from '../../base/errors.js'
import { linkedSignal } from '../../base/linked-signal.js'
import { checkNames } from '../../base/option-checks.js'
import { checkTopicName, prepareOffsets } from '../../client/internals.js'
import { maxInt16 } from '../../format/bytes.js'
import type { Ownership } from '../entities/handle.js'
import type { Traffic } from '../member/traffic.js'
import type { Batch } from '../reading/messages.js'
import type { Reading } from '../reading/reading.js'
import { ShardReader } from '../reading/shard-reader.js'

/** A shard that this process owns. Its name is `/SET/NUMBER`. */
export interface Shard extends Ownership {
  /** The shard's number, from 0. `read` and `table` read the partition of this number. */
  readonly number: number
  /**
   * Yields the committed messages of the shard's partition of each topic, from the offset stored for `groupId`, or else
   * from the oldest message. Reading waits while ordinary consumers are in that group. The loop ends when the shard is
   * about to move; return from `work` then. It throws if this process has lost the shard.
   *
   * The next batch comes only after the shard's sends have settled. If a `send` with a batch's offsets has failed and
   * no later `send` has committed them, the loop throws instead, because reading on would skip that batch.
   */
  read(topics: string | readonly string[], options: { readonly groupId: string }): AsyncIterable<Batch>
  /**
   * The newest value of each key in the shard's partition, in the order in which these values were written. Deleted
   * keys are left out. The map has everything that earlier owners committed. The whole partition is read, so the topic
   * should be compacted.
   *
   * @throws the reason of `signal` when the shard is to move, or was lost; `FORMAT` for a key that is not UTF-8.
   */
  table(topic: string): Promise<Map<string, Buffer>>
}

export interface ShardTerm {
  readonly ownership: Ownership
  readonly number: number
  readonly shards: number
  readonly reading: Reading
  readonly traffic: Traffic
  /** Aborts when a planned handoff of the shard begins. */
  readonly moving: AbortSignal
  /** Called with a `CONFIG` error from `read` or `table`, which restarting the work cannot fix. */
  misused(error: Error): void
}

const readOptionNames: ReadonlySet<string> = new Set(['groupId'])

/** Creates the handle for one call of `work`. The returned `close` resolves when the handle's sends have settled. */
export function openShard(term: ShardTerm): { readonly shard: Shard; close(reason: Error): Promise<unknown> } {
  const { ownership, number, shards, moving } = term
  const { name } = ownership
  const closed = new AbortController()
  const { signal, unlink } = linkedSignal([ownership.signal, moving, closed.signal])
  const sends = new Set<Promise<unknown>>()
  const sendsSettled = (): Promise<unknown> => Promise.allSettled(sends)
  let hasLoopEndedForMove = false
  const reader = new ShardReader(term.reading, {
    name,
    number,
    shards,
    signal,
    sendsSettled,
    commit: (offsets) => shard.send([], { offsets }),
  })
  const failed = (error: unknown): never => {
    if (isCoordinationError(error, 'CONFIG')) term.misused(error)
    throw error
  }
  const sendAndNote: Shard['send'] = async (records, options) => {
    if (options?.offsets === undefined) return await ownership.send(records, options)
    const offsets = prepareOffsets(options.offsets)
    try {
      const positions = await ownership.send(records, options)
      reader.noteSettled(offsets)
      return positions
    } catch (error) {
      // The batch may or may not be committed, so sending it again could duplicate it. Close the handle to prevent
      // that. `work` is then restarted and reads from the group's stored offset, which is right in either case.
      if (isCoordinationError(error, 'COMMIT_UNKNOWN')) closed.abort(error)
      reader.noteSettled(offsets, { error })
      throw error
    }
  }
  const shard: Shard = {
    name,
    number,
    signal,
    term: ownership.term,
    renew: () => ownership.renew(),
    remainingMs: () => ownership.remainingMs(),
    toJSON: () => ({ ...ownership.toJSON(), number }),
    async send(records, options) {
      closed.signal.throwIfAborted()
      const sending = sendAndNote(records, options)
      sends.add(sending)
      return await sending.finally(() => sends.delete(sending))
    },
    async *read(topics, options) {
      // When the shard begins to move, the read loop ends without an error. A later `read` must throw instead: if it
      // also ended at once, a `work` that calls `read` in an endless loop would spin and never return.
      if (hasLoopEndedForMove) throw moving.reason
      try {
        for await (const batch of reader.read(listOfTopics(topics), groupIdIn(options))) {
          term.traffic.count(name, batch.messages.length, bytesIn(batch))
          yield batch
        }
      } catch (error) {
        if (!moving.aborted || error !== moving.reason) failed(error)
        hasLoopEndedForMove = true
      }
    },
    async table(topic) {
      try {
        checkTopicName(topic)
        return await reader.table(topic)
      } catch (error) {
        return failed(error)
      }
    },
  }
  return {
    shard,
    close(reason) {
      closed.abort(reason)
      unlink()
      return sendsSettled()
    },
  }
}

function bytesIn({ messages }: Batch): number {
  return messages.reduce((sum, { key, value }) => sum + (key?.length ?? 0) + (value?.length ?? 0), 0)
}

function listOfTopics(topics: string | readonly string[]): readonly string[] {
  const list = typeof topics === 'string' ? [topics] : topics
  if (!Array.isArray(list) || list.length === 0)
    throw badValueError('topics', topics, 'the name of a topic, or a list of names')
  for (const topic of list) checkTopicName(topic)
  return [...new Set(list)]
}

function groupIdIn(options: { readonly groupId?: unknown } = {}): string {
  checkNames('read', options, readOptionNames)
  const { groupId } = options
  if (typeof groupId === 'string' && groupId !== '' && Buffer.byteLength(groupId) <= maxInt16) return groupId
  throw badValueError(
    'groupId',
    groupId,
    `the name of the consumer group that keeps the offsets, 1 to ${maxInt16} bytes`,
  )
}
