/**
 * Stores and checks the layout of a state topic: its partition count, and whether it is owned by partition.
 *
 * Keys are placed by the count. With another count an entity's record would not be found, and the entity would look
 * new.
 */
import { coordinationError } from '../base/errors.js'
import { wallNow } from '../base/runtime.js'
import { isSameBytes, utf8 } from '../format/bytes.js'
import { decodeImportRecord, type ImportRecord, importKey } from '../format/fleet/import-record.js'
import {
  decodeLayout,
  encodeLayout,
  partitionsKey,
  placementKey,
  placementValue,
  type StateLayout,
  wayOf,
} from '../format/fleet/state.js'
import { fetchAt, listOffset, readingOf, retryListOffset } from '../kafka/requests/at-leader.js'
import type { Cluster } from '../kafka/requests/cluster.js'
import type { Deadline } from '../kafka/requests/deadline.js'
import { OperatingFailure } from '../kafka/requests/failures.js'
import { appendPlain } from '../kafka/requests/plain-append.js'
import type { FetchedBatch } from '../kafka/requests/record-types.js'
import { retryRequest } from '../kafka/requests/retry.js'
import { codecError } from '../kafka/requests/topic.js'
import { importEnd } from './import-end.js'
import { decoded } from './table/rows.js'

export const stateRunbook = 'see docs/operations/runbooks.md#a-state-topic-is-refused'
const keyOfPartitions = utf8(partitionsKey)
const keyOfPlacement = utf8(placementKey)
const keyOfImport = utf8(importKey)
/** An import has one producer id, unless Kafka forgot that id before a rerun. */
export const maxSearches = 4
const probeBytes = 4 * 1024

/** Runs one request of a longer read, and gives it its deadline. */
type Within = <T>(request: (deadline: Deadline) => Promise<T>) => Promise<T>

interface FoundTopic {
  readonly topic: string
  readonly partitionCount: number
}

interface LayoutRecord {
  readonly key: Uint8Array
  readonly value: Uint8Array | null
}

/** What partition 0 holds up to the first layout that counts. */
export interface TopicHead {
  readonly layout: StateLayout | undefined
  readonly lastImport: (ImportRecord & { readonly appendedAt: number; readonly offset: bigint }) | undefined
  /** A layout lies behind the record of an unfinished import. It does not count, but shows that a member has joined. */
  readonly hasStrayLayout: boolean
}

/** What a caller expects of a topic. It accepts any value for a field that is undefined. */
export interface WantedLayout {
  readonly partitions: number | undefined
  readonly isByPartition: boolean | undefined
  readonly isDefinition?: boolean
}

/**
 * Returns the topic's layout, and stores it in a topic that is empty. A topic that has gained partitions is accepted
 * only if the stored count is the wanted one.
 *
 * @throws `TOPIC`, `UNAUTHORIZED`; the signal's reason; `TRANSPORT` at the deadline.
 */
export async function ensureLayout(
  cluster: Cluster,
  { topic, partitionCount }: FoundTopic,
  wanted: WantedLayout,
  deadline: Deadline,
): Promise<StateLayout> {
  let stored = await storedLayout(cluster, topic, deadline)
  if (stored === undefined && (await isEmptyTopic(cluster, topic, partitionCount, deadline))) {
    const own = { partitions: partitionCount, isByPartition: wanted.isByPartition ?? false }
    await storeInHead(cluster, topic, layoutRecords(own), deadline)
    stored = await storedLayout(cluster, topic, deadline)
    // Of two processes that found the topic empty, the first one counts. But compaction would keep the second's
    // records.
    if (stored?.isByPartition === !own.isByPartition)
      await storeInHead(cluster, topic, layoutRecords(stored, true), deadline)
  }
  // Another process may have stored the count, and then state, since the first look.
  stored ??= await storedLayout(cluster, topic, deadline)
  if (stored === undefined) throw noCountError(topic)
  const { partitions, isByPartition } = stored
  if (wanted.isByPartition === !isByPartition) {
    const isUnused = await isEmptyTopic(cluster, topic, partitionCount, deadline, layoutRecords(stored).length)
    throw wanted.isDefinition ? unfitForDefinitionError(topic, isUnused) : otherPlacementError(topic, stored, isUnused)
  }
  if (partitions === partitionCount || (partitions === wanted.partitions && partitions < partitionCount)) return stored
  throw otherCountError(topic, partitionCount, partitions)
}

/**
 * The layout, for those who only read; undefined for an empty topic. It accepts a topic that has gained partitions.
 * Throws as `ensureLayout`.
 */
export async function readLayout(
  cluster: Cluster,
  { topic, partitionCount }: FoundTopic,
  deadline: Deadline,
  within?: Within,
): Promise<StateLayout | undefined> {
  let stored = await storedLayout(cluster, topic, deadline, within)
  if (stored === undefined && (await isEmptyTopic(cluster, topic, partitionCount, deadline))) return undefined
  // A member may have stored the count since the first look.
  stored ??= await storedLayout(cluster, topic, deadline, within)
  if (stored === undefined) throw noCountError(topic)
  if (stored.partitions > partitionCount) throw otherCountError(topic, partitionCount, stored.partitions)
  return stored
}

/** The count by which messages to entities are placed. Throws as `ensureLayout`, and for a topic that takes none. */
export async function countForMessages(cluster: Cluster, found: FoundTopic, deadline: Deadline): Promise<number> {
  const { topic } = found
  // A read that gave up while it made progress would fail in the same way for every later message.
  const within: Within = (request) => request(cluster.deadline(2, deadline.signal))
  const layout = await readLayout(cluster, found, deadline, within)
  if (layout === undefined) throw unjoinedError(topic)
  if (layout.isByPartition) return layout.partitions
  const message = `A message was not sent, because the state in topic '${topic}' is owned by entity. Only a fleet with placement: 'partition' receives messages; to copy the state to one, see docs/operations/backup.md#copy-a-fleet`
  throw coordinationError('TOPIC', message, { topic, setting: 'placement', found: 'entity', wanted: 'partition' })
}

export function unjoinedError(topic: string, cause?: Error): Error {
  const message = `A message was not sent, because the state topic '${topic}' of its fleet is missing or empty; check the fleet's name, and start a process that serves it first, or give its definition to testEntities`
  return coordinationError(
    'TOPIC',
    message,
    { topic, setting: 'existence', found: 'missing', wanted: 'present' },
    { cause },
  )
}

/**
 * Checks the newest records of a topic that is owned by partition. They differ from the first ones if somebody has
 * overwritten them, and compaction then keeps the wrong ones.
 *
 * @throws `TOPIC`
 */
export function checkNewestLayout(
  topic: string,
  partitions: number,
  newest: { readonly partitions: Uint8Array | null | undefined; readonly hasPlacement: boolean },
): void {
  const layout = newest.partitions ? decoded(newest.partitions, decodeLayout).value : undefined
  if (layout === undefined) throw noCountError(topic)
  if (!layout.isByPartition || !newest.hasPlacement) throw disagreementError(topic)
  if (layout.partitions !== partitions) throw otherCountError(topic, partitions, layout.partitions)
}

/** `placementKey` comes first, so that a reader has seen it when it finds `partitionsKey`. */
export function layoutRecords(layout: StateLayout, isRepair = false): readonly LayoutRecord[] {
  const placement = { key: keyOfPlacement, value: layout.isByPartition ? utf8(placementValue) : null }
  const count = { key: keyOfPartitions, value: utf8(encodeLayout(layout)) }
  return layout.isByPartition || isRepair ? [placement, count] : [count]
}

/** Appends records to partition 0, in one batch. */
export async function storeInHead(
  cluster: Cluster,
  topic: string,
  all: readonly LayoutRecord[],
  deadline: Deadline,
  what = 'its partition count',
): Promise<void> {
  const timestamp = wallNow(cluster.runtime)
  const records = all.map((record) => ({ ...record, headers: [], timestamp }))
  await appendPlain(cluster, what, [{ topic, partition: 0, records }], deadline)
}

/** It advises a deletion only for a topic that has never held state. */
function otherPlacementError(topic: string, stored: StateLayout, isUnused: boolean): Error {
  const found = wayOf(stored)
  const [wanted, change, flag] = stored.isByPartition
    ? ['entity', "set placement: 'partition'", 'without']
    : ['partition', "remove placement: 'partition' and durable.receive, which implies it", 'with']
  const wayOut = isUnused
    ? `since the topic has no state yet, stop the fleet, delete the topic, and recreate it by starting a member or running \`mandate init\` ${flag} --placement partition`
    : 'copy the state to a new fleet as in docs/guides/durable.md#change-the-way-of-owning'
  const message = `The state in topic '${topic}' is owned by ${found}, and that cannot change; ${change}, or ${wayOut}`
  return coordinationError('TOPIC', message, { topic, setting: 'placement', found, wanted })
}

function unfitForDefinitionError(topic: string, isUnused: boolean): Error {
  const wayOut = isUnused
    ? 'as it holds no state yet, delete it, and let serve() create it again, or create it as in docs/operations/topics.md'
    : 'give the definition another name, and copy the state as in docs/operations/backup.md#copy-a-fleet'
  const message = `The topic '${topic}' was created for another kind of fleet, so defineEntity cannot use it; ${wayOut}`
  return coordinationError('TOPIC', message, { topic, setting: 'placement', found: 'entity', wanted: 'partition' })
}

function disagreementError(topic: string): Error {
  const message = `The records '${partitionsKey}' and '${placementKey}' of topic '${topic}' disagree on whether it is owned by partition, so one of them was overwritten; ${stateRunbook}`
  return coordinationError('TOPIC', message, {
    topic,
    setting: placementKey,
    found: 'disagreement',
    wanted: 'agreement',
  })
}

function unfinishedImportError(topic: string): Error {
  const message = `Topic '${topic}' holds an unfinished import; wait for \`mandate fleet import\`, run it again with the same backup, or delete the topic; see docs/operations/backup.md#finish-an-interrupted-import`
  return coordinationError('TOPIC', message, { topic, setting: importKey, found: 'unfinished', wanted: 'finished' })
}

function noCountError(topic: string): Error {
  const message = `Topic '${topic}' has records, but none with the key '${partitionsKey}' in partition 0, so state may have been deleted or partitioned differently; ${stateRunbook}`
  return coordinationError('TOPIC', message, { topic, setting: partitionsKey, found: 'missing', wanted: 'present' })
}

function otherCountError(topic: string, partitionCount: number, stored: number): Error {
  const remedy =
    stored < partitionCount ? `set the option partitions to ${stored}, which leaves the others unused` : stateRunbook
  const message = `Topic '${topic}' has ${partitionCount} partitions, but had ${stored} when its state was written; ${remedy}`
  const details = { topic, setting: 'partitions', found: String(partitionCount), wanted: String(stored) }
  return coordinationError('TOPIC', message, details)
}

/** The first layout in the topic, if there is one. Throws as `ensureLayout`. */
async function storedLayout(
  cluster: Cluster,
  topic: string,
  deadline: Deadline,
  within: Within = (request) => request(deadline),
): Promise<StateLayout | undefined> {
  const { layout, lastImport } = await readTopicHead(cluster, topic, within, maxSearches)
  if (lastImport?.isDone === false) throw unfinishedImportError(topic)
  return layout
}

/**
 * The layout is at the start, except after a race, a repair or an import. With `searches`, the read skips the records
 * of an import, and can miss a stray layout among them. Throws as `ensureLayout`.
 */
export async function readTopicHead(cluster: Cluster, topic: string, within: Within, searches = 0): Promise<TopicHead> {
  const place = { topic, partition: 0 }
  const ask: Within = (request) =>
    within((deadline) => retryRequest(cluster.runtime, readingOf(place), deadline, () => request(deadline)))
  const batchesAt = (offset: bigint): Promise<readonly FetchedBatch[]> =>
    ask((deadline) => fetchAt(cluster, place, offset, deadline, probeBytes))
  let position = await ask((deadline) => listOffset(cluster, place, 'earliest', deadline))
  const end = await ask((deadline) => listOffset(cluster, place, 'latest', deadline))
  let searched = 0
  let hasPlacement = false
  let hasDisagreed = false
  let hasStrayLayout = false
  let lastImport: TopicHead['lastImport']
  // Without the record of an import, the skipped batches may be those of a member, with a layout between them.
  const isUnproven = (): boolean => searched > 0 && lastImport === undefined
  while (position < end) {
    const batches = await ask(async (deadline) => {
      const fetched = await fetchAt(cluster, place, position, deadline)
      if (fetched.length === 0) throw new OperatingFailure(`nothing was read at offset ${position}`)
      return fetched
    })
    for (const { records, lastOffset, maxTimestamp, missingCodec } of batches) {
      if (missingCodec !== undefined) throw codecError(topic, missingCodec)
      for (const { key, value } of records) {
        if (key === null) continue
        if (isSameBytes(key, keyOfPlacement)) hasPlacement = value !== null
        if (isSameBytes(key, keyOfImport)) {
          const record = value === null ? undefined : decoded(value, decodeImportRecord).value
          lastImport = record && { ...record, appendedAt: Number(maxTimestamp), offset: lastOffset }
        }
        const layout =
          value !== null && isSameBytes(key, keyOfPartitions) ? decoded(value, decodeLayout).value : undefined
        if (layout === undefined) continue
        if (isUnproven()) return await readTopicHead(cluster, topic, within)
        if (lastImport?.isDone === false) hasStrayLayout = true
        else if (layout.isByPartition === hasPlacement) return { layout, lastImport, hasStrayLayout }
        // A repair may follow.
        else hasDisagreed = true
      }
      position = lastOffset + 1n
    }
    const last = batches.at(-1)
    if (last?.transactional && position < end && searched < searches && !lastImport?.isDone) {
      searched += 1
      position = await importEnd(last, end, batchesAt)
    }
  }
  if (isUnproven()) return await readTopicHead(cluster, topic, within)
  if (hasDisagreed) throw disagreementError(topic)
  return { layout: undefined, lastImport, hasStrayLayout }
}

/** Whether nothing was ever written to the topic, apart from the first `apartFrom` records of partition 0. */
export async function isEmptyTopic(
  cluster: Cluster,
  topic: string,
  count: number,
  deadline: Deadline,
  apartFrom = 0,
): Promise<boolean> {
  const endOf = (partition: number): Promise<bigint> =>
    retryListOffset(cluster, { topic, partition }, 'latest', deadline)
  const ends = await Promise.all(Array.from({ length: count }, (_, partition) => endOf(partition)))
  return ends.every((end, partition) => end <= (partition === 0 ? apartFrom : 0))
}
