/** Implements `read` and `table` of one shard. */
import { deferred } from '../../base/deferred.js'
import { coordinationError, isCoordinationError } from '../../base/errors.js'
import { linkedSignal, whenAborted, withSignal } from '../../base/linked-signal.js'
import { sleep } from '../../base/runtime.js'
import { partitionCountOf } from '../../cluster/partition-count.js'
import type { GroupOffsets } from '../../cluster/transaction.js'
import type { GuardedOffsets } from '../../index.js'
import { Cursor } from './cursor.js'
import { Feed } from './feed.js'
import type { Group } from './group.js'
import type { Batch, ReadRecord } from './messages.js'
import { mismatchOf, type Reading } from './reading.js'
import { nameOf, offsetAt, oneRequest, type Source } from './source.js'
import { tableOf } from './table.js'

export interface ReadShard {
  readonly name: string
  readonly number: number
  readonly shards: number
  /** When this signal aborts, every read throws its reason. */
  readonly signal: AbortSignal
  /** Commits offsets without records. The implementation must report the outcome to `ShardReader.noteSettled`. */
  commit(offsets: GuardedOffsets): Promise<unknown>
  sendsSettled(): Promise<unknown>
}

// By default Kafka deletes an offset 7 days after its commit, so an idle reader commits it again every day. The first
// repeat comes after a minute, because a shard that changes owner more than once a day would otherwise never get one.
const refreshMs = { first: 60_000, later: 24 * 60 * 60_000 }

export class ShardReader {
  readonly #reading: Reading
  readonly #shard: ReadShard
  readonly #cursors = new Set<Cursor>()
  /** Wakes the read loops when records arrive, a send settles or a signal aborts. */
  #change = deferred<void>()

  constructor(reading: Reading, shard: ReadShard) {
    this.#reading = reading
    this.#shard = shard
  }

  /** Yields batches until it throws: the signal's reason, `CONFIG`, `TRANSACTION_ABORTED` or an error from Kafka. */
  async *read(topics: readonly string[], groupId: string): AsyncGenerator<Batch> {
    const group = this.#reading.group(groupId)
    const { signal, end } = this.#scope()
    try {
      const cursors = await Promise.all(topics.map((topic) => this.#openCursor(topic, group, signal)))
      const consumersCame = (): void => {
        const message = `Consumers have joined the group '${groupId}', and get the same messages as its shards; stop them`
        end(coordinationError('TRANSPORT', message, { retriable: true }))
      }
      atEnd(signal, this.#reading.watch({ group, topics, shards: this.#shard.shards, consumersCame }))
      this.#refresh(cursors, signal).catch(() => undefined)
      for (;;) {
        await this.#until(() => cursors.some(({ isReady }) => isReady), signal)
        for (const cursor of cursors) {
          const batch = cursor.feed.isReady ? await cursor.take() : undefined
          await this.#shard.sendsSettled()
          signal.throwIfAborted()
          for (const each of cursors) this.#throwIfSendFailed(each)
          const { dueOffsets } = cursor
          if (batch !== undefined) yield batch
          else if (dueOffsets !== undefined) await this.#shard.commit(dueOffsets).catch(throwAsReader)
        }
      }
    } finally {
      end()
    }
  }

  async table(topic: string): Promise<Map<string, Buffer>> {
    const { services, fetcher } = this.#reading
    const { signal, end } = this.#scope()
    try {
      const source = await this.#openSource(topic, signal)
      // `latest` is the end of the log, including open transactions. Stopping at the first open transaction instead
      // could miss records that the shard's previous owner committed after that transaction began.
      const [first, last] = await Promise.all([
        offsetAt(services, source, 'earliest'),
        offsetAt(services, source, 'latest'),
      ])
      const feed = new Feed(source, first, () => this.#wake())
      const jumped = (text: string): void =>
        end(coordinationError('TRANSPORT', `The table cannot be read: ${text}`, { retriable: true }))
      if (first < last) fetcher.follow(feed, jumped)
      return await tableOf(this.#recordsUpTo(last, feed), nameOf(source))
    } finally {
      end()
    }
  }

  noteSettled(offsets: GroupOffsets, failure?: { readonly error: unknown }): void {
    for (const cursor of this.#cursors) cursor.noteSettled(offsets, failure)
    this.#wake()
  }

  #throwIfSendFailed({ failedSend, feed }: Cursor): void {
    if (failedSend === undefined) return
    const { error: cause } = failedSend
    const message =
      `A send with the offsets of ${nameOf(feed.source)} has failed, so reading on would skip its messages. ` +
      `To skip them, call send([], { offsets }). The failure: ${cause instanceof Error ? cause.message : String(cause)}`
    throw coordinationError('TRANSACTION_ABORTED', message, { role: this.#shard.name }, { cause })
  }

  async *#recordsUpTo(end: bigint, feed: Feed): AsyncGenerator<readonly ReadRecord[]> {
    const { signal } = feed.source
    while (feed.position < end) {
      await this.#until(() => feed.isReady, signal)
      yield await feed.take()
    }
    signal.throwIfAborted()
  }

  async #openCursor(topic: string, group: Group, signal: AbortSignal): Promise<Cursor> {
    const { services, fetcher, fleet } = this.#reading
    const source = await this.#openSource(topic, signal)
    atEnd(signal, group.reserve(source))
    const stored = await group.stableOffset(source)
    const feed = new Feed(source, stored ?? (await offsetAt(services, source, 'earliest')), () => this.#wake())
    fetcher.follow(feed, (text, to) =>
      services.diagnostics.alert({ fleet }, `Group '${group.id}': ${text}. Reading goes on at ${to}`),
    )
    const cursor = new Cursor(feed, group.id, { isStored: stored !== undefined })
    this.#cursors.add(cursor)
    atEnd(signal, () => this.#cursors.delete(cursor))
    return cursor
  }

  async #openSource(topic: string, signal: AbortSignal): Promise<Source> {
    const { services, stalls } = this.#reading
    const { name, number, shards } = this.#shard
    // Await sends in flight, because they may change the group's offset or the table's content.
    await this.#shard.sendsSettled()
    signal.throwIfAborted()
    // A cached partition count is used only if it is at least the number given, so Infinity forces a fresh lookup.
    const counting = partitionCountOf(
      services,
      topic,
      Number.POSITIVE_INFINITY,
      { ...oneRequest(services), signal },
      'Read',
    )
    const mismatch = mismatchOf(topic, await withSignal(counting, signal).catch(throwAsReader), shards)
    if (mismatch !== undefined) throw coordinationError('CONFIG', mismatch, { option: 'shards' })
    const note = stalls.track(name, topic)
    atEnd(signal, () => note(undefined))
    return { topic, partition: number, signal, noteStall: (cause) => note(signal.aborted ? undefined : cause) }
  }

  async #refresh(cursors: readonly Cursor[], signal: AbortSignal): Promise<never> {
    for (let ms = refreshMs.first; ; ms = refreshMs.later) {
      await sleep(this.#reading.services.runtime, ms, signal)
      for (const cursor of cursors) cursor.refresh()
      this.#wake()
    }
  }

  // Creates a signal that aborts when one `read` or `table` call ends, or when the shard's signal aborts. Cleanup
  // listens to this signal, because a generator's `finally` never runs if the user just stops calling `next`.
  #scope(): { readonly signal: AbortSignal; readonly end: (reason?: Error) => void } {
    const ending = new AbortController()
    const { signal, unlink } = linkedSignal([this.#shard.signal, ending.signal])
    atEnd(signal, () => {
      unlink()
      this.#wake()
    })
    return { signal, end: (reason) => void (signal.aborted || ending.abort(reason)) }
  }

  async #until(isMet: () => boolean, signal: AbortSignal): Promise<void> {
    while (!signal.aborted && !isMet()) await this.#change.promise
    signal.throwIfAborted()
  }

  #wake(): void {
    this.#change.resolve()
    this.#change = deferred()
  }
}

/** Lookups and commits wrap `UNAUTHORIZED` in `REFUSED`, and fetches do not. Unwraps it, so users see one code. */
function throwAsReader(error: unknown): never {
  throw isCoordinationError(error, 'REFUSED') && isCoordinationError(error.cause, 'UNAUTHORIZED') ? error.cause : error
}

function atEnd(signal: AbortSignal, close: () => void): void {
  if (signal.aborted) close()
  else whenAborted(signal, close)
}
