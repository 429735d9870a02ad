/**
 * The state of one entity in memory, and its writes. An entity has one write in flight.
 *
 * Updates that end meanwhile merge into the next write, and their answers wait for its commit. Group commit never gets
 * two writes of one entity, because it could abort the first and commit the second.
 */
import { type Deferred, deferred } from '../../base/deferred.js'
import { coordinationError, isCoordinationError } from '../../base/errors.js'
import type { PreparedSend } from '../../client/internals.js'
import { type Encoded, named } from './encoding.js'
import { charactersOf, type RememberedId, type RememberedIds } from './remembered-ids.js'
import type { EntityStorage, StateRecord } from './storage.js'
import type { Update } from './update.js'

export interface Committed {
  readonly state: Encoded
  readonly ids: RememberedIds
}

/** How the function of an update ended. */
export type Outcome =
  | { readonly kind: 'threw'; readonly error: unknown }
  /** `read`: it changed nothing. `repeat`: its id was known. */
  | { readonly kind: 'read' | 'repeat'; readonly answer: unknown }
  /** `state` is set if it changed, or has to be written for the sake of `id`. */
  | { readonly kind: 'wrote'; readonly answer: unknown; readonly state?: Encoded; readonly id?: RememberedId }

export interface WritesOptions {
  readonly storage: EntityStorage
  now(): number
  /** Resolves when the calls that are ready have run. Entities share it, so that their writes share a transaction. */
  gathered(): Promise<void>
  /** Called after each write. With `failure`, no update that has begun may go on, because its state is void. */
  settled(failure?: { readonly error: unknown; readonly behind: Error }): void
}

interface Write {
  readonly updates: (readonly [Update, Outcome])[]
  readonly sends: PreparedSend[]
  state: Encoded | undefined
  ids: Map<string, RememberedId> | undefined
  idCharacters: number
  bytes: number
}

/** While the next write is larger, no further function runs. */
const maxWriteBytes = 1024 * 1024

export class EntityWrites {
  /** Undefined until it is loaded, and after a commit whose outcome is unknown. */
  committed: Committed | undefined
  readonly #options: WritesOptions
  #inFlight: Write | undefined
  #next: Write | undefined
  #isWriting = false
  #progress: Deferred<void> | undefined

  constructor(options: WritesOptions) {
    this.#options = options
  }

  /** The state after all updates so far, committed or not. */
  get state(): Encoded | undefined {
    return this.#next?.state ?? this.#inFlight?.state ?? this.committed?.state
  }

  /** How many updates wait for a commit. */
  get count(): number {
    return (this.#inFlight?.updates.length ?? 0) + (this.#next?.updates.length ?? 0)
  }

  get isFull(): boolean {
    return this.#next !== undefined && this.#next.bytes > maxWriteBytes
  }

  get isWriting(): boolean {
    return this.#isWriting
  }

  /** The size of all ids, committed or not. */
  get idsSize(): { readonly count: number; readonly characters: number } {
    const ids = this.committed?.ids
    ids?.expire(this.#options.now())
    return {
      count: (ids?.count ?? 0) + (this.#inFlight?.ids?.size ?? 0) + (this.#next?.ids?.size ?? 0),
      characters: (ids?.characters ?? 0) + (this.#inFlight?.idCharacters ?? 0) + (this.#next?.idCharacters ?? 0),
    }
  }

  findId(id: string): RememberedId | undefined {
    return this.#next?.ids?.get(id) ?? this.#inFlight?.ids?.get(id) ?? this.committed?.ids.find(id, this.#options.now())
  }

  /** Resolves when a write begins or settles. Call it only while `isWriting`. */
  progress(): Promise<void> {
    this.#progress ??= deferred()
    return this.#progress.promise
  }

  /** Every outcome waits for a commit that begins later. That proves the token, and the updates on which it rests. */
  add(update: Update, outcome: Outcome): void {
    this.#next ??= { updates: [], sends: [], state: undefined, ids: undefined, idCharacters: 0, bytes: 0 }
    const write = this.#next
    write.updates.push([update, outcome])
    if (outcome.kind === 'wrote') {
      write.state = outcome.state ?? write.state
      for (const send of update.sends) {
        write.sends.push(send)
        for (const { value } of send.messages) write.bytes += 100 + (value?.length ?? 0)
      }
      if (outcome.id !== undefined) {
        write.ids ??= new Map()
        write.ids.set(outcome.id.id, outcome.id)
        write.idCharacters += charactersOf(outcome.id)
        write.bytes += charactersOf(outcome.id)
      }
    }
    if (!this.#isWriting) void this.#writeAll()
  }

  /** Rejects the updates of the write that has not begun. */
  dropNext(error: unknown): void {
    const next = this.#next
    this.#next = undefined
    for (const [update] of next?.updates ?? []) update.fail(error)
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true
    while (this.#next !== undefined) {
      // The callers of the last write can then join this one. Otherwise they would alternate with those that waited.
      await this.#options.gathered()
      const write = this.#takeNext()
      if (write === undefined) break
      try {
        this.committed = await this.#commit(write)
        this.#inFlight = undefined
        for (const [update, outcome] of write.updates) {
          if (outcome.kind === 'threw') update.reject(outcome.error)
          else update.resolve(outcome.answer)
        }
        this.#options.settled()
      } catch (error) {
        this.#fail(write, error)
      }
    }
    this.#isWriting = false
    this.#noteProgress()
  }

  #takeNext(): Write | undefined {
    this.#inFlight = this.#next
    this.#next = undefined
    this.#noteProgress()
    return this.#inFlight
  }

  async #commit({ state, ids: added, sends }: Write): Promise<Committed> {
    const { storage, now } = this.#options
    const { committed } = this
    if (committed === undefined) throw new Error(`${named(storage.names)} writes before it is loaded`)
    if (state === undefined) {
      await storage.commit([], sends)
      return committed
    }
    const idsWrite = committed.ids.write([...(added?.values() ?? [])], now())
    const records: StateRecord[] = idsWrite.records.map(([number, value]) => ({ number, value }))
    records.push({ value: state, idsHeader: idsWrite.header })
    await storage.commit(records, sends)
    idsWrite.committed()
    return { state, ids: committed.ids }
  }

  #fail(write: Write, error: unknown): void {
    const { names } = this.#options.storage
    const why = error instanceof Error ? error.message : String(error)
    const message = `An update of ${named(names)} had no effect, because a write that it waited for failed; repeat it. ${why}`
    const role = `${names.fleet}/${names.entity}`
    const behind = coordinationError('TRANSACTION_ABORTED', message, { role }, { cause: error })
    if (isCoordinationError(error, 'COMMIT_UNKNOWN')) this.committed = undefined
    this.#inFlight = undefined
    for (const [update, outcome] of write.updates) update.fail(concerns(error, write, update, outcome) ? error : behind)
    this.dropNext(behind)
    this.#options.settled({ error, behind })
  }

  #noteProgress(): void {
    this.#progress?.resolve()
    this.#progress = undefined
  }
}

/** Whether the error of a write is true of one of its updates. The others can simply be repeated. */
function concerns(error: unknown, write: Write, { sends }: Update, { kind }: Outcome): boolean {
  // A repeat may be that of an update in the same write.
  if (isCoordinationError(error, 'COMMIT_UNKNOWN')) return kind === 'wrote' || kind === 'repeat'
  if (!isCoordinationError(error, 'REFUSED')) return true
  const isRefused = ({ topic }: PreparedSend): boolean => topic === error.topic
  return kind === 'wrote' && (sends.some(isRefused) || !write.sends.some(isRefused))
}
