/**
 * The failed writes that their caller has not answered yet. Pure. `docs/internals/checkpoint-rule.md` has an example.
 *
 * A checkpoint that passes such a write would skip its records. These events answer a failed write:
 *
 *     `answer`       later writes have sent all its messages again, or one stores the same note or offsets
 *     `noteRead`     the caller has called `lastNote`, and so resumes before the write
 *     `batchEnded`   the batch that it was for is committed, or a new loop reads that batch again
 *     `runBegan`     the job whose run has made the write begins its next run
 *
 * A message is known by a checksum of its topic, key and value. Past the limits below the checksums are dropped, and
 * the write stays unanswered. So a leader that drops writes and stores no checkpoint neither grows nor stays slow.
 */

/** The name of the role's note among the checkpoints. The names of offsets have blanks, so none equals it. */
export const theNote = 'note'

/** The text of a note, or the offset of a group in one partition. */
export interface Checkpoint {
  readonly name: string
  readonly value: string | bigint
}

/** About 4 MB. */
export const maxChecksums = 100_000
/** How much is compared in a row without finding an unsent message, by the weight of `contents.ts`. */
const maxSearchedBytes = 64 * 2 ** 20

/** A write, by its place among the writer's calls and the checkpoints that it stores. */
export interface StoringWrite {
  readonly serial: number
  readonly stores: readonly Checkpoint[]
}

/** A failed write that waits for its answer. */
export interface FailedWrite {
  /**
   * `checkpoint`: a write that has a checkpoint of its own. `plain`: a write that has none. `merged`: several plain
   * writes. `batch`: a read loop's batch, during which a write has failed that needs no answer itself.
   */
  kind: 'checkpoint' | 'plain' | 'merged' | 'batch'
  /** The serial of the write, or of the oldest one if several are kept as one. */
  serial: number
  readonly error: unknown
  /** The checkpoints that answer the write if they are stored again. An offset leaves the list when it is. */
  stores: readonly Checkpoint[]
  /** The names of the checkpoints that pass the write. Partial answers shorten the list. Undefined means all. */
  passedBy: readonly string[] | undefined
  /** The names of the offsets whose batches were uncommitted at the failure, and still are. */
  batches: readonly string[]
  /** How many messages with each checksum must be sent again. Undefined if they are unknown, so no retry counts. */
  unsent: Map<number, number> | undefined
  /** Whether a job's run has made the write. */
  readonly isOfRun: boolean
  /** Set if the note was read since the failure, and the write has stayed unanswered. The caller may be sound. */
  isNoteRead?: true
}

/** Only the functions of this file change it. */
export interface Unanswered {
  /** Replaced when one is answered. The list is nearly always empty, and a new write then checks nothing else. */
  writes: readonly FailedWrite[]
  /** The bytes that were compared since a write has last held an unsent message. */
  searchedBytes: number
  /** The newest write whose checkpoint was allowed to pass an unanswered write. */
  lastPassing: StoringWrite | undefined
}

export function noneUnanswered(): Unanswered {
  return { writes: [], searchedBytes: 0, lastPassing: undefined }
}

/** Whether a message could answer a failed write, so that the checksums of a new write are worth computing. */
export function needsChecksums({ writes }: Unanswered): boolean {
  return writes.some(({ unsent }) => unsent !== undefined)
}

/** Adds a failed write. `checksums` is called only if a retry can still answer that write. */
export function add(all: Unanswered, write: Omit<FailedWrite, 'unsent'>, checksums: () => readonly number[]): void {
  const alike = all.writes.find((other) => isAlike(other, write))
  const failed: FailedWrite = alike ?? { ...write, unsent: new Map() }
  if (alike === undefined) all.writes = [...all.writes, failed]
  else if (alike.kind === 'plain') alike.kind = 'merged'
  failed.serial = Math.min(failed.serial, write.serial)
  const { unsent } = failed
  if (unsent === undefined) return
  const added = checksums()
  const room = all.writes.reduce((rest, one) => rest - (one.unsent?.size ?? 0), maxChecksums)
  if (added.length === 0 || added.length > room) failed.unsent = undefined
  else for (const checksum of added) unsent.set(checksum, (unsent.get(checksum) ?? 0) + 1)
}

/** The whole or partial answer that a new write gives to one failed write. */
export interface Answer {
  readonly to: FailedWrite
  /** The failed write as it was before this answer. */
  readonly before: FailedWrite
  /**
   * Whether the new write is a *retry* of the failed one, or of a part of it. It is one if it holds unsent messages of
   * that write and no others, or if it stores no more than that write did.
   */
  readonly isRetry: boolean
  /** Whether the answer is whole although messages are unsent, so that the new write takes their place. */
  readonly replaces: boolean
}

/**
 * Takes the messages and checkpoints of a new write out of the failed writes, and drops those that are then answered.
 * `bytes` is the size of the messages that `checksums` stand for.
 */
export function answer(
  all: Unanswered,
  { stores }: StoringWrite,
  checksums: readonly number[],
  bytes: number,
): Answer[] {
  const answers: Answer[] = []
  const kept: FailedWrite[] = []
  // Each message answers only one failed write.
  let unmatched = checksums
  for (const failed of all.writes) {
    const before = { ...failed }
    const rest = takeResent(failed, unmatched)
    const resent = unmatched.length - rest.length
    unmatched = rest
    // A message of several merged writes may be all of one of them, and its checkpoint would skip the others.
    const isPart = resent > 0 && resent === checksums.length && failed.kind !== 'merged'
    const isStoredAgain = storesNoMore(stores, failed.stores)
    const isAllSent = failed.unsent?.size === 0
    const isAllStored = isStoredAgain && takeStored(failed, stores)
    if (resent > 0 || isStoredAgain)
      answers.push({ to: failed, before, isRetry: isPart || isStoredAgain, replaces: isAllStored && !isAllSent })
    if (!isAllSent && !isAllStored) kept.push(failed)
  }
  all.writes = kept
  all.searchedBytes = unmatched.length < checksums.length || kept.length === 0 ? 0 : all.searchedBytes + bytes
  if (all.searchedBytes > maxSearchedBytes) {
    for (const failed of kept) failed.unsent = undefined
    all.searchedBytes = 0
  }
  return answers
}

/**
 * The first failed write that a new write's checkpoints would skip, after the `answers` that the write has given. If
 * there is none, the write may become `lastPassing`.
 */
export function findLost(all: Unanswered, write: StoringWrite, answers: readonly Answer[]): FailedWrite | undefined {
  const { serial, stores } = write
  const passed = all.writes.filter((failed) => failed.serial < serial && passes(stores, failed.passedBy))
  const retries = answers.filter(({ isRetry }) => isRetry)
  const lost = passed.find((failed) => !mayPass(write, failed, retries, all.lastPassing))
  if (passed.length > 0 && lost === undefined) all.lastPassing = { serial, stores }
  return lost
}

/** The three cases in which a checkpoint may pass a failed write that is not wholly answered yet. */
function mayPass(
  write: StoringWrite,
  failed: FailedWrite,
  retries: readonly Answer[],
  lastPassing: StoringWrite | undefined,
): boolean {
  // 1. The write is a retry of the failed one. A caller that splits a write gives each part its own checkpoint.
  if (retries.some(({ to }) => to === failed)) return true
  // 2. The write is a retry of a later write, whose checkpoint was allowed before that write failed too.
  if (retries.some(({ before }) => before.kind === 'checkpoint' && isCoveredBy(write, before, failed))) return true
  // 3. The write stores no more than the checkpoint that was last allowed, as the dead letter for a part does.
  if (lastPassing === undefined) return false
  return storesNoMore(write.stores, lastPassing.stores) && isCoveredBy(write, lastPassing, failed)
}

/** Whether the permission of `allowed` covers `write`: it came no sooner than `failed`, and names each checkpoint. */
function isCoveredBy(write: StoringWrite, allowed: StoringWrite, failed: FailedWrite): boolean {
  return (
    failed.serial <= allowed.serial && write.stores.every(({ name }) => valueIn(allowed.stores, name) !== undefined)
  )
}

/**
 * The caller has called `lastNote`, and so resumes before the failed writes. That answers them, with two exceptions:
 *
 * - The note rewinds no read loop, so the offsets of uncommitted batches still pass a failed write.
 * - Other code may have read the note, as for a gauge. So a write with a note of its own stays unanswered if a new term
 *   cures its failure. Other failures may recur in each term, and would then stop a sound leader for ever.
 */
export function noteRead(all: Unanswered, isCuredByNewTerm: (error: unknown) => boolean): void {
  all.writes = all.writes.filter((failed) => {
    if (valueIn(failed.stores, theNote) !== undefined && !failed.isOfRun && isCuredByNewTerm(failed.error)) {
      failed.isNoteRead = true
      return true
    }
    failed.passedBy = (failed.passedBy ?? failed.batches).filter((name) => name !== theNote)
    return failed.passedBy.length > 0
  })
}

/** A write that has named no offsets may have been for something else than the batches, so a note still passes it. */
export function batchEnded(all: Unanswered, name: string): void {
  const kept: FailedWrite[] = []
  for (const failed of all.writes) {
    if (failed.batches.includes(name)) {
      failed.batches = failed.batches.filter((other) => other !== name)
      if (failed.batches.length === 0) failed.passedBy ??= [theNote]
      if (takePartition(failed, name)) continue
    }
    // Without this, a leader that restarts its loop after each failure would grow.
    const alike = kept.find((other) => isAlike(other, failed))
    if (alike === undefined) kept.push(failed)
    else alike.unsent = undefined
  }
  all.writes = kept
}

export function runBegan(all: Unanswered): void {
  all.writes = all.writes.filter(({ isOfRun }) => !isOfRun)
}

/** Compares only names. `mayPass` decides whether a checkpoint that passes a write would skip it. */
export function passes(stores: readonly Checkpoint[], passedBy: FailedWrite['passedBy']): boolean {
  return stores.some(({ name }) => passedBy?.includes(name) ?? true)
}

export function valueIn(stores: readonly Checkpoint[], name: string): Checkpoint['value'] | undefined {
  return stores.findLast((one) => one.name === name)?.value
}

/** Of two values of a checkpoint, the later one counts. */
export function merged(earlier: readonly Checkpoint[], later: readonly Checkpoint[]): readonly Checkpoint[] {
  return [...earlier.filter(({ name }) => valueIn(later, name) === undefined), ...later]
}

/**
 * Whether a write stores no more than an earlier one. If they have partitions in common, none of those offsets may be
 * higher, and nothing else is compared. Otherwise both must have the same note, because notes have no order.
 */
function storesNoMore(stores: readonly Checkpoint[], earlier: readonly Checkpoint[]): boolean {
  const offsets = stores.filter(({ name }) => name !== theNote && valueIn(earlier, name) !== undefined)
  if (offsets.length > 0) return offsets.every(({ name, value }) => value <= (valueIn(earlier, name) ?? value))
  const note = valueIn(stores, theNote)
  return note !== undefined && note === valueIn(earlier, theNote)
}

/** Takes the messages that are sent again out of a failed write. Returns the other messages. */
function takeResent({ unsent }: FailedWrite, checksums: readonly number[]): readonly number[] {
  const rest: number[] = []
  for (const checksum of checksums) {
    const count = unsent?.get(checksum)
    if (count === undefined) rest.push(checksum)
    else if (count === 1) unsent?.delete(checksum)
    else unsent?.set(checksum, count - 1)
  }
  return rest
}

/** Takes the checkpoints that are stored again out of a failed write. Returns true if that answers the write. */
function takeStored(failed: FailedWrite, stores: readonly Checkpoint[]): boolean {
  for (const { name, value } of stores) {
    if (valueIn(failed.stores, name) === value && (name === theNote || takePartition(failed, name))) return true
  }
  return false
}

/**
 * Takes one partition out of a failed write. Returns true if that answers the write, because no checkpoint passes it
 * any more, or because this was the last of its own offsets.
 */
function takePartition(failed: FailedWrite, name: string): boolean {
  const wasOwn = valueIn(failed.stores, name) !== undefined
  failed.stores = failed.stores.filter((one) => one.name !== name)
  failed.passedBy = failed.passedBy?.filter((other) => other !== name)
  return failed.passedBy?.length === 0 || (wasOwn && failed.stores.every((one) => one.name === theNote))
}

/** Failed writes that the same events answer are kept as one, because a burst may fail a million writes. */
function isAlike(one: Omit<FailedWrite, 'unsent'>, other: Omit<FailedWrite, 'unsent'>): boolean {
  return (
    (one.kind === 'batch') === (other.kind === 'batch') &&
    one.isOfRun === other.isOfRun &&
    one.stores.length === other.stores.length &&
    one.stores.every(({ name, value }) => valueIn(other.stores, name) === value) &&
    `${one.passedBy} ${one.batches}` === `${other.passedBy} ${other.batches}`
  )
}
