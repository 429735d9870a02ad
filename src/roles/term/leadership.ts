/** The handle that users get of a term. `term.ts` and its producer do the work. */
// For the declarations of users whose `lib` does not name it.
/// <reference lib="esnext.disposable" preserve="true" />

import { badValueError } from '../../base/config-errors.js'
import { noOptions } from '../../base/option-checks.js'
import { batchesOf } from '../../consumer/batches.js'
import type { GroupBatch, ReadBatch } from '../../consumer/messages.js'
import { type GroupReadOptions, type ReadOptions, readPlanOf, type TableOptions } from '../../consumer/options.js'
import { tableOf } from '../../consumer/table.js'
import type { MemberId, Role } from '../../format/names.js'
import { encodeNoteRow } from '../../format/notes/rows.js'
import type { FencingToken } from '../../format/token.js'
import type { SendOptions } from '../../producer/call.js'
import type { Sendable } from '../../producer/codec.js'
import type { TransactionScope } from '../../producer/guarded-transaction.js'
import type { RecordPosition } from '../../producer/records.js'
import type { RoleNote } from '../../topics/notes-view.js'
import type { ResignOutcome, Term } from './term.js'
import { type TermReader, termReader } from './term-reader.js'

const terms = new WeakMap<object, Term>()

/** @throws `CONFIG` for anything but a leadership of this copy of the package. */
export function termOf(leadership: Leadership): Term {
  const term = terms.get(leadership)
  if (term === undefined) throw badValueError('leadership', leadership, 'the leadership that acquire or lead gave')
  return term
}

/**
 * The handle with which this process leads a role for one term, until `signal` aborts. Its writes are guarded (fenced):
 * the broker refuses them once another member leads.
 */
export class Leadership implements AsyncDisposable {
  readonly role: Role
  readonly memberId: MemberId
  /** The producer id and epoch that the broker checks in every guarded write. It stays the same for the whole term. */
  readonly token: FencingToken
  /** The fencing number for systems outside Kafka: it is greater than that of every earlier term. */
  readonly term: bigint

  readonly #term: Term
  /** Made at the first `read` or `table`, so that other leaders pay nothing for it. */
  #reader: TermReader | undefined

  /** @internal */
  constructor(term: Term) {
    this.role = term.role
    this.memberId = term.memberId
    this.token = term.token
    this.term = term.number
    this.#term = term
    terms.set(this, term)
  }

  /** Aborts when the term has ended or the caller of `lead` aborts. `signal.reason` is the error. */
  get signal(): AbortSignal {
    return this.#term.signal
  }

  /**
   * For how long, in ms, this process may still act as the leader; 0 when the term has ended. It reads the clocks at each call, so it is right
   * even after code that blocked, and it counts the time for which the machine was suspended.
   */
  remainingMs(): number {
    return this.#term.remainingMs()
  }

  /**
   * Writes messages to one topic or, by a list of records, to several, and commits consumer offsets with them: all of it or nothing. Resolves
   * with the positions of the messages, in their order, once the transaction that holds them is committed under this token. Calls that wait at
   * the same time share a transaction, in call order.
   *
   * @throws `FENCED`, `LEASE_EXPIRED`, `TERM_ENDED`, `SUPERSEDED`, `RESIGNED`, `CLOSED` when the term has ended; `REFUSED` where the broker
   * refuses a message or an offset, or the topic does not exist; `UNAUTHORIZED` where it refuses the consumer group; `CONFIG` for a bad field;
   * `TRANSACTION_ABORTED`, `TRANSPORT` where nothing was committed, as above `maxBacklogBytes`; `COMMIT_UNKNOWN` where nobody can tell.
   */
  send<Value>(records: Sendable<Value>, options: SendOptions = noOptions): Promise<readonly RecordPosition[]> {
    const commits = this.#reader?.writer.commits
    if (commits !== undefined && options?.offsets !== undefined) {
      return commits.during((track) => this.#term.producer.send(records, track(options)))
    }
    commits?.noteSendWithoutOffsets()
    return this.#term.producer.send(records, options)
  }

  /**
   * Runs `work` in one transaction, which is committed when `work` returns and aborted when it throws; its error is
   * rethrown. If `work` writes nothing, the transaction renews the lease, so success always means that the broker
   * checked the token.
   *
   * The transaction is aborted when the lease has to be renewed, or after `timeoutMs` if that is sooner.
   *
   * @throws as `send`; `TRANSACTION_ABORTED` when its time was up.
   */
  transact<T>(
    work: (transaction: TransactionScope) => Promise<T>,
    options: { timeoutMs?: number | undefined } = {},
  ): Promise<T> {
    if (this.#reader === undefined || typeof work !== 'function') return this.#term.producer.transact(work, options)
    return this.#reader.writer.commits.during((track) => {
      const tracked = (scope: TransactionScope): TransactionScope => ({
        send: (records, sendOptions) => scope.send(records, track(sendOptions)),
        sendOffsets: (offsets) => scope.sendOffsets(track({ offsets }).offsets),
      })
      return this.#term.producer.transact((scope) => work(tracked(scope)), options)
    })
  }

  /**
   * As `client.read`, from the offsets of a consumer group. Pass each batch's `offsets` to `send` with its results, so that
   * each message takes effect in Kafka exactly once. Reading waits while ordinary consumers are in the group.
   *
   * The next batch comes when the sends with offsets have settled. If one has failed and no later one has committed its
   * offsets, the loop throws `TRANSACTION_ABORTED`, because reading on would skip messages. The loop also throws the reason
   * of `signal`.
   */
  read(topics: string | readonly string[], options: GroupReadOptions): AsyncIterableIterator<GroupBatch>
  /** As `client.read`. The loop also throws the reason of `signal`. */
  read(topics: string | readonly string[], options?: ReadOptions): AsyncIterableIterator<ReadBatch>
  read(topics: string | readonly string[], options: Partial<GroupReadOptions> = {}): AsyncIterableIterator<ReadBatch> {
    this.#reader ??= termReader(this.#term)
    return batchesOf(this.#reader, readPlanOf('leadership.read', topics, options))
  }

  /**
   * As `client.table`. The map has everything that earlier terms committed, and the sends of this term that have resolved.
   *
   * @throws as `client.table`; the reason of `signal`.
   */
  async table(topic: string, options: TableOptions = {}): Promise<Map<string, Buffer>> {
    this.#reader ??= termReader(this.#term)
    return await tableOf(this.#reader, readPlanOf('table', topic, options))
  }

  /**
   * Renews the lease now. Resolves only if the broker accepted the token after this call, so call it before an action outside Kafka.
   *
   * @throws as `send`.
   */
  renew(): Promise<void> {
    return this.#term.renew()
  }

  /**
   * Stores a text of at most 64 KiB for the role, in place of the last one. The broker refuses the note of a deposed leader. Resolves when
   * readers can see the note. A call that rejects while it waits for that has stored the note all the same.
   *
   * @throws as `send`; `TOPIC`, `UNAUTHORIZED` for the notes topic.
   */
  async note(text: string): Promise<void> {
    this.#term.producer.throwIfClosed('note')
    if (typeof text !== 'string') throw badValueError('text', text, 'a string, such as JSON.stringify gives')
    const { role, memberId, term } = this
    await this.#term.notes.write([[{ kind: 'note', role }, encodeNoteRow({ memberId, term, text })]])
  }

  /**
   * The role's newest note, whoever wrote it. It includes all that earlier terms committed.
   *
   * @throws the reason of the term's end; `TOPIC`, `UNAUTHORIZED`, `TRANSPORT`.
   */
  async lastNote(): Promise<RoleNote | undefined> {
    this.#term.throwIfEnded()
    return (await this.#term.notes.read()).note
  }

  /**
   * Gives the role up: refuses new writes, finishes those that wait, makes the broker refuse the token from then on, and lets the next member
   * lead at once. Never rejects after the term has ended.
   */
  resign(): Promise<ResignOutcome> {
    return this.#term.resign()
  }

  /** Resigns. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.resign()
  }

  /** Returns `role`, `memberId`, `token` and `term` as text, for `JSON.stringify`. */
  toJSON(): { role: string; memberId: string; token: string; term: string } {
    return { role: this.role, memberId: this.memberId, token: this.token.toString(), term: this.term.toString() }
  }
}
