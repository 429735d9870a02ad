/**
 * Fills the state topic of a new fleet from a backup.
 *
 * The import checks the whole file before it writes. It then writes as the leader of a role, so a second import waits, and an
 * interrupted one cannot write beside its rerun.
 */
import { coordinationError, isCoordinationError } from '../../base/errors.js'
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
}

export interface Imported extends Readonly<Counts>, Pick<Head, 'placement' | 'partitions'> {
  readonly fleet: string
  readonly topic: string
  readonly isSnapshot: boolean
}

/** A rerun waits so long for the role of an import that was killed. */
const leaseMs = 10_000

/** The role's name begins as those of members do, so that the same ACLs cover it. */
export function importRole(fleet: string): string {
  return `${fleet}//import`
}

/** Undefined if another import held the fleet throughout `timeoutMs`. @throws `CONFIG` for the file; `TOPIC`; as `send`. */
export async function importFleet(
  client: CoordinationClient,
  name: string,
  text: BackupText,
  options: ImportOptions,
): Promise<Imported | undefined> {
  const internals = internalsOf(client)
  const fleet = parseFleetName(name)
  const { partitions, timeoutMs, onProgress = () => undefined } = options
  const backup = await checkBackup(text, fleet, (line) => onProgress(`checking line ${line}`)).catch(
    (error: unknown) => {
      if (!isCoordinationError(error, 'CONFIG')) throw error
      throw coordinationError('CONFIG', `${error.message}. This run has written nothing`, { option: 'backup' })
    },
  )
  const { head, identity: file, isSnapshot, messageLine } = backup
  const { placement = head.placement } = options
  if (placement === 'entity' && messageLine !== undefined) {
    const message = `Line ${messageLine} of the backup has a message or a timer, which a fleet that is owned by entity cannot hold; use --placement partition`
    throw coordinationError('CONFIG', message, { option: 'placement' })
  }
  const layout = { isByPartition: placement === 'partition', partitions, defaultPartitions: head.partitions }
  const target = new ImportTarget(internals, { fleet, file, timeoutMs, ...layout })
  onProgress(`checking the topic ${target.topic}`)
  await target.check()
  onProgress('waiting for an earlier import to end')
  const leadership = await acquireWithin(client, fleet, timeoutMs)
  if (leadership === undefined) return undefined
  try {
    const held = await target.hold()
    const writing = { internals, leadership, target, held, text, backup, onProgress }
    const counts = await writeRecords(writing).catch((error: unknown) => {
      throw unfinishedError(error, target.topic)
    })
    await target.release(held)
    return { fleet, topic: target.topic, placement, partitions: held.partitions, ...counts, isSnapshot }
  } finally {
    await leadership.resign()
  }
}

async function acquireWithin(
  client: CoordinationClient,
  fleet: FleetName,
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

interface Writing {
  readonly internals: ClientInternals
  readonly leadership: Leadership
  readonly target: ImportTarget
  readonly held: HeldTarget
  readonly text: BackupText
  readonly backup: CheckedBackup
  onProgress(text: string): void
}

async function writeRecords(writing: Writing): Promise<Counts> {
  const { internals, leadership, target, held, text, backup, onProgress } = writing
  const { producer } = termOf(leadership)
  onProgress('reading what an earlier run has imported')
  const importedDueAt = held.isResumed ? await target.importedMessages(held) : () => undefined
  const size = new TransactionSize(internals.services.runtime, leaseMs / 3)
  const counts = { entities: 0, messages: 0, timers: 0 }
  let messages: ImportedRecord[] = []
  let bytes = 0
  let last: Promise<unknown> | undefined
  const take = (record: ImportedRecord): void => {
    messages.push(record)
    bytes += recordOverheadBytes + (record.key?.length ?? 0) + (record.value?.length ?? 0)
    for (const [, value] of record.headers) bytes += value?.length ?? 0
  }
  const converter = new EntryRecords({ ...held, importedDueAt, take })
  const send = async (): Promise<void> => {
    // If a later transaction could commit after this one has failed, a rerun would reorder messages.
    await last
    // Without a stamp of its own, a message keeps that of its sender.
    const call = new Call(plainCaller, [{ topic: target.topic, messages, partitionsNamed: held.partitions }], noStamp)
    call.isKept = true
    producer.add(call)
    last = size.learnFrom(bytes, () => call.promise)
    last.catch(() => undefined)
    messages = []
    bytes = 0
  }
  for await (const { entries, line } of recordEntries(text, backup)) {
    for (const entry of entries) {
      count(counts, entry)
      converter.add(entry)
      if (bytes >= size.bytes) await send()
    }
    onProgress(`importing line ${line} of ${backup.lines}`)
  }
  converter.end()
  if (messages.length > 0) await send()
  await last
  return counts
}

function count(counts: Counts, entry: RecordEntry): void {
  if (entry.kind === 'state') counts.entities += 1
  else if (entry.kind === 'timers') counts.timers += timersOrUnknown(Buffer.from(contentOf(entry.value)), 0).length
  else if (entry.kind === 'message') counts[entry.dueAt === undefined ? 'messages' : 'timers'] += 1
}

function unfinishedError(error: unknown, topic: string): unknown {
  if (!isCoordinationError(error)) return error
  const message = `The import into '${topic}' is unfinished, and no member serves it; run it again with the same backup. It failed with: ${error.message}`
  return coordinationError(error.code, message, { ...error }, { cause: error })
}
