/**
 * Fills the state topic of a new fleet from a backup.
 *
 * The import checks the whole file before it writes. It then writes as the leader of a role, so a second import waits,
 * and an interrupted one cannot write beside its rerun.
 */
import { coordinationError, isCoordinationError, retriableError } from '../../base/errors.js'
import { sleep } from '../../base/runtime.js'
import {
  Call,
  type ClientInternals,
  internalsOf,
  noStamp,
  plainCaller,
  TransactionSize,
  termOf,
} from '../../client/internals.js'
import { type FleetName, parseFleetName } from '../../format/fleet/names.js'
import { timersOrUnknown } from '../../format/fleet/timers.js'
import type { CoordinationClient, Leadership } from '../../index.js'
import { recordOverheadBytes } from '../../kafka/requests/batches.js'
import { type BackupText, type CheckedBackup, checkBackup, recordEntries } from './backup-file.js'
import { contentOf, type Head, type RecordEntry } from './entries.js'
import { EntryRecords, type ImportedRecord } from './entry-records.js'
import { type HeldTarget, ImportTarget } from './import-target.js'
import { ProvenRate } from './proven-rate.js'
import { FleetTerms, type RaisedTerms } from './rising-terms.js'

export interface ImportOptions {
  /** Default: that of the exported fleet. */
  readonly placement?: Head['placement'] | undefined
  /** Default: the count of the topic if it exists, else that of the exported fleet. */
  readonly partitions?: number | undefined
  /** Limits each wait for Kafka, and the wait for another import. */
  readonly timeoutMs: number
  onProgress?(text: string): void
}

interface Counts {
  entities: number
  messages: number
  /** Named and unnamed ones. */
  timers: number
  /** Those of `timers` that were overdue at the import. */
  dueTimers: number
}

export interface Imported extends Readonly<Counts>, Pick<Head, 'placement' | 'partitions'> {
  readonly fleet: string
  readonly topic: string
  readonly isSnapshot: boolean
  readonly terms: RaisedTerms
}

/** A rerun waits so long for the role of an import that was killed. */
const firstLeaseMs = 10_000
/** A quota can pause a client for longer than a lease. The import then goes on under the next one. */
const leasesMs = [firstLeaseMs, 60_000, 300_000]

/** The named timers of so many entities may wait in memory for the new times of earlier messages. */
const maxWaiting = 10_000
const markerPauseMs = 50

/** The role's name begins as those of members do, so that the same ACLs cover it. */
export function importRole(fleet: string): string {
  return `${fleet}//import`
}

/**
 * Undefined if another import held the fleet throughout `timeoutMs`.
 * @throws `CONFIG` for the file; `TOPIC`; as `send`.
 */
export async function importFleet(
  client: CoordinationClient,
  name: string,
  text: BackupText,
  options: ImportOptions,
): Promise<Imported | undefined> {
  const internals = internalsOf(client)
  const fleet = parseFleetName(name)
  const { partitions, timeoutMs, onProgress = () => undefined } = options
  const checking = checkBackup(text, fleet, (line) => onProgress(`checking line ${line}`))
  const backup = await checking.catch((error: unknown) => {
    if (!isCoordinationError(error, 'CONFIG')) throw error
    throw coordinationError('CONFIG', `${error.message}. This run has written nothing`, { option: 'backup' })
  })
  const { head, identity: file, isSnapshot, messageLine } = backup
  const { placement = head.placement } = options
  if (placement === 'entity' && messageLine !== undefined) {
    const message = `Line ${messageLine} of the backup has a message or a timer, which only a fleet with placement: 'partition' can hold; use --placement partition`
    throw coordinationError('CONFIG', message, { option: 'placement' })
  }
  const layout = { isByPartition: placement === 'partition', partitions, defaultPartitions: head.partitions }
  const target = new ImportTarget(internals, { fleet, file, timeoutMs, ...layout })
  onProgress(`checking the topic ${target.topic}`)
  await target.check()
  const terms = await new FleetTerms(internals, fleet, timeoutMs).raise(backup, onProgress)
  let committed: Committed = { topicId: undefined, entries: 0 }
  let failure: unknown
  for (const leaseMs of leasesMs) {
    onProgress(failure === undefined ? 'waiting for an earlier import to end' : 'Kafka is slow; taking a longer lease')
    const leadership = await acquireWithin(client, fleet, leaseMs, timeoutMs).catch((error: unknown) => {
      throw failure ?? error
    })
    if (leadership === undefined) break
    try {
      const held = await target.hold()
      if (!held.isResumed || held.topicId !== committed.topicId) committed = { topicId: held.topicId, entries: 0 }
      const writing = { internals, leadership, target, held, text, backup, committed, timeoutMs, onProgress }
      const counts = await writeRecords(writing).catch((error: unknown) => {
        failure = unfinishedError(error, target.topic)
        if (!isLate(error, leadership)) throw failure
      })
      if (counts === undefined) continue
      await target.release(held, backup.origin)
      return { fleet, topic: target.topic, placement, partitions: held.partitions, ...counts, isSnapshot, terms }
    } finally {
      await leadership.resign()
    }
  }
  if (failure !== undefined) throw failure
  return undefined
}

/** A transaction that times out fences its producer, so any end of the term can be the result of a pause. */
function isLate(error: unknown, { signal }: Leadership): boolean {
  if (!isCoordinationError(error)) return false
  return signal.aborted || ['TRANSPORT', 'COMMIT_UNKNOWN', 'TRANSACTION_ABORTED'].includes(error.code)
}

async function acquireWithin(
  client: CoordinationClient,
  fleet: FleetName,
  leaseMs: number,
  ms: number,
): Promise<Leadership | undefined> {
  const late = new AbortController()
  const timer = internalsOf(client).services.runtime.setTimer(ms, () => late.abort())
  try {
    return await client.acquire(importRole(fleet), { leaseMs, signal: late.signal })
  } catch (error) {
    if (!late.signal.aborted) throw error
    return undefined
  } finally {
    timer.cancel()
  }
}

/** How far this run has come, under all its leases. */
interface Committed {
  readonly topicId: string | undefined
  entries: number
}

interface Writing {
  readonly committed: Committed
  readonly internals: ClientInternals
  readonly leadership: Leadership
  readonly target: ImportTarget
  readonly held: HeldTarget
  readonly text: BackupText
  readonly backup: CheckedBackup
  readonly timeoutMs: number
  onProgress(text: string): void
}

async function writeRecords(writing: Writing): Promise<Counts> {
  const { internals, leadership, target, held, text, backup, committed, timeoutMs, onProgress } = writing
  const { runtime } = internals.services
  const { producer } = termOf(leadership)
  onProgress('reading what an earlier run has imported')
  const imported = target.importedMessages(held)
  if (held.isResumed) await imported.read()
  const size = new TransactionSize(runtime, firstLeaseMs / 3)
  const rate = new ProvenRate()
  const counts = { entities: 0, messages: 0, timers: 0, dueTimers: 0 }
  let seen = 0
  let messages: ImportedRecord[] = []
  let bytes = 0
  let last: Promise<unknown> | undefined
  const take = (record: ImportedRecord): void => {
    messages.push(record)
    bytes += recordOverheadBytes + (record.key?.length ?? 0) + (record.value?.length ?? 0)
    for (const [, value] of record.headers) bytes += value?.length ?? 0
  }
  const converter = new EntryRecords({ ...held, importedDueAt: imported.dueAt, take })
  const send = async (): Promise<void> => {
    // If a later transaction could commit after this one has failed, a rerun would reorder messages.
    await last
    // Without a stamp of its own, a message keeps that of its sender.
    const call = new Call(plainCaller, [{ topic: target.topic, messages, partitionsNamed: held.partitions }], noStamp)
    call.isKept = true
    producer.add(call)
    const sent = { bytes, entries: seen }
    last = size.learnFrom(bytes, async () => {
      await call.promise
      rate.committed(sent.bytes, runtime.monotonicNow())
      committed.entries = Math.max(committed.entries, sent.entries)
    })
    last.catch(() => undefined)
    messages = []
    bytes = 0
  }
  const isFull = (): boolean => bytes >= Math.min(size.bytes, rate.bytes)
  const commitAll = async (): Promise<void> => {
    if (messages.length > 0) await send()
    await last
  }
  const writeWaiting = async (): Promise<void> => {
    await commitAll()
    // A commit returns before its markers are written, so the first read may miss its records.
    for (let waitedMs = 0; converter.waiting > 0; waitedMs += markerPauseMs) {
      if (waitedMs > timeoutMs) throw retriableError(`Its committed messages were not readable after ${timeoutMs} ms`)
      if (waitedMs > 0) await sleep(runtime, markerPauseMs)
      await imported.read()
      while (converter.takeWaiting()) if (isFull()) await send()
    }
  }
  for await (const { entries, line } of recordEntries(text, backup)) {
    const now = held.brokerNow()
    onProgress(`importing line ${line} of ${backup.lines} (${Math.floor((100 * line) / backup.lines)} %)`)
    for (const entry of entries) {
      const pauseMs = converter.pauseBefore(entry)
      if (pauseMs !== undefined) await commitAll().then(() => sleep(runtime, pauseMs))
      count(counts, entry, now)
      seen += 1
      // The converter must see all messages and timers to keep their order.
      if (seen > committed.entries || (entry.kind !== 'state' && entry.kind !== 'ids')) converter.add(entry)
      if (isFull()) await send()
      if (converter.waiting >= maxWaiting) await writeWaiting()
    }
  }
  converter.end()
  await writeWaiting()
  await commitAll()
  return counts
}

function count(counts: Counts, entry: RecordEntry, now: number): void {
  if (entry.kind === 'state') counts.entities += 1
  if (entry.kind !== 'timers' && entry.kind !== 'message') return
  for (const { dueAt } of entry.kind === 'timers' ? timersOrUnknown(Buffer.from(contentOf(entry.value)), 0) : [entry]) {
    counts[dueAt === undefined ? 'messages' : 'timers'] += 1
    if (dueAt !== undefined && dueAt <= now) counts.dueTimers += 1
  }
}

function unfinishedError(error: unknown, topic: string): unknown {
  if (!isCoordinationError(error)) return error
  const message = `The import into '${topic}' is unfinished, and no member serves it; run it again with the same backup. It failed with: ${error.message}`
  return coordinationError(error.code, message, { ...error }, { cause: error })
}
