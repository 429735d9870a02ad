/**
 * The committed ids of one entity with their answers, and how a write stores more of them. No clock and no I/O.
 *
 * The newest ids are in a header of the state's record. When they outgrow it, they move into an id record, which is never
 * written again. So a write costs what is new, however many ids there are.
 */
import { encodeIdsRecord, type StoredId, stateHeaderFor, type WriteClocks } from '../../format/fleet/state.js'

export interface NewId {
  readonly id: string
  /** JSON; undefined if the update returned undefined. */
  readonly answer: string | undefined
  /** Of the update's fingerprint. */
  readonly digest?: string | undefined
}

export interface RememberedId extends NewId {
  /** When it was committed at the latest, in monotonic ms. */
  readonly at: number
}

/** The monotonic times of a write, and what it stores of other clocks. */
export interface WriteTimes {
  readonly now: number
  /** When the oldest waiting update was called. Ids that had not expired then are kept for it. */
  readonly oldestCall: number
  readonly clocks: WriteClocks | undefined
}

/** The ids as the topic has them. `records` are the last id records; those from `first` up to them have expired. */
export interface LoadedIds {
  readonly first: number
  readonly next: number
  readonly records: readonly (readonly RememberedId[])[]
  readonly newest: readonly RememberedId[]
}

export interface IdsWrite {
  /** Undefined if the entity has neither ids nor a shape. */
  readonly header: string | undefined
  /** Id records by their number. Null deletes one. */
  readonly records: readonly (readonly [number: number, value: string | null])[]
  /** Call it when the write is committed, with the monotonic time. */
  committed(at: number): void
}

export const noIds: LoadedIds = { first: 0, next: 0, records: [], newest: [] }

const maxHeaderCharacters = 512
const maxRecordCharacters = 64 * 1024
export const maxTombstonesAtOnce = 1_000

export function charactersOf({ id, answer = '', digest = '' }: NewId): number {
  return id.length + answer.length + digest.length + 12
}

export function storedId({ id, answer, digest, at }: RememberedId, now: number): StoredId {
  return { id, answer, digest, ageMs: Math.floor(now - at) }
}

export class RememberedIds {
  characters = 0
  readonly #idMs: number
  /** An entity that only receives messages has no ids. */
  #byId: Map<string, RememberedId> | undefined
  readonly #records: (readonly RememberedId[])[]
  #first: number
  #next: number
  #newest: readonly RememberedId[]

  constructor({ first, next, records, newest }: LoadedIds, idMs: number) {
    this.#idMs = idMs
    this.#first = first
    this.#next = next
    this.#records = records.slice()
    this.#newest = newest
    for (const ids of records) for (const one of ids) this.#remember(one)
    for (const one of newest) this.#remember(one)
  }

  /** It may include expired ids that share a record with one that is not. */
  get count(): number {
    return this.#byId?.size ?? 0
  }

  get hasRecords(): boolean {
    return this.#records.length > 0
  }

  /** Whether the topic still has records whose ids `expire` has dropped. */
  get hasExpiredRecords(): boolean {
    return this.#first < this.#next - this.#records.length
  }

  /** The numbers of the id records that the topic has. */
  get numbers(): Pick<LoadedIds, 'first' | 'next'> {
    return { first: this.#first, next: this.#next }
  }

  find(id: string, calledAt: number): RememberedId | undefined {
    const found = this.#byId?.get(id)
    return found === undefined || this.#isExpired(found, calledAt) ? undefined : found
  }

  /** With `isAdding`, a further id is about to be committed. */
  msUntilExpired(now: number, isAdding: boolean): number {
    const newestAt = isAdding ? now : (this.#newest.at(-1) ?? this.#records.at(-1)?.at(-1))?.at
    return newestAt === undefined ? 0 : Math.max(0, newestAt + this.#idMs - now)
  }

  /** Frees the memory of ids that had expired at `now`. The next write deletes their records. */
  expire(now: number): void {
    const isExpired = (one: RememberedId | undefined): boolean => one === undefined || this.#isExpired(one, now)
    let expired = 0
    for (const ids of this.#records) {
      if (!isExpired(ids.at(-1))) break
      for (const one of ids) this.#forget(one)
      expired += 1
    }
    if (expired > 0) this.#records.splice(0, expired)
    if (this.#newest.length === 0 || !isExpired(this.#newest[0])) return
    for (const one of this.#newest) if (isExpired(one)) this.#forget(one)
    this.#newest = this.#newest.filter((one) => !isExpired(one))
  }

  /** Plans the write that adds `added` to a state of this shape. Nothing is remembered until it is committed. */
  write(added: Iterable<NewId>, { now, oldestCall, clocks }: WriteTimes, shape = 0): IdsWrite {
    this.expire(oldestCall)
    const dated = [...added].map(({ id, answer, digest }) => ({ id, answer, digest, at: now }))
    const all = this.#newest.concat(dated)
    const fits = all.reduce((sum, one) => sum + charactersOf(one), 0) <= maxHeaderCharacters
    const newest = fits ? all : []
    const groups = fits ? [] : groupsOf(all)
    const first = Math.min(this.#next - this.#records.length, this.#first + maxTombstonesAtOnce)
    const next = this.#next + groups.length
    const stored = (one: RememberedId): StoredId => storedId(one, now)
    const records: [number, string | null][] = groups.map((ids, index) => [
      this.#next + index,
      encodeIdsRecord({ ids: ids.map(stored), clocks }),
    ])
    for (let number = this.#first; number < first; number++) records.push([number, null])
    return {
      header: stateHeaderFor({ first, next, ids: newest.map(stored), clocks, shape }),
      records,
      committed: (at) => {
        this.#first = first
        this.#next = next
        this.#newest = newest
        for (const ids of groups) this.#records.push(ids)
        for (const one of dated) {
          one.at = at
          this.#remember(one)
        }
      },
    }
  }

  #isExpired({ at }: RememberedId, now: number): boolean {
    return now - at > this.#idMs
  }

  #remember(one: RememberedId): void {
    this.#byId ??= new Map()
    const expired = this.#byId.get(one.id)
    if (expired !== undefined) this.#forget(expired)
    this.#byId.set(one.id, one)
    this.characters += charactersOf(one)
  }

  #forget(one: RememberedId): void {
    if (this.#byId?.get(one.id) !== one) return
    this.#byId.delete(one.id)
    this.characters -= charactersOf(one)
  }
}

/** Divides ids among id records. An answer that is too large to share a record gets its own. */
function groupsOf(ids: readonly RememberedId[]): RememberedId[][] {
  const groups: RememberedId[][] = []
  let characters = Number.POSITIVE_INFINITY
  for (const one of ids) {
    characters += charactersOf(one)
    if (characters > maxRecordCharacters) {
      groups.push([])
      characters = charactersOf(one)
    }
    groups.at(-1)?.push(one)
  }
  return groups
}
