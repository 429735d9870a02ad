/**
 * Lists the entries of one partition of a state topic, each entity as of one instant.
 *
 * A first pass finds the offsets, and a second one the values. Compaction may remove a record between the two, if its
 * entity was written meanwhile. Such entities are listed again.
 */
import { retriableError } from '../../base/errors.js'
import { staleReplicaRunbook } from '../../base/retention.js'
import { type PassOptions, passOver, type Services, type TimedRecord } from '../../client/internals.js'
import type { FleetName } from '../../format/fleet/names.js'
import { keyPartition } from '../../format/partition.js'
import { retryListOffset } from '../../kafka/requests/at-leader.js'
import { type ReplicaSource, readSoundReplica } from '../durable/store/stale-replica.js'
import { entryText, type RecordEntry } from './entries.js'
import { type CutOptions, PartitionCut } from './partition-cut.js'
import { entryOf, isHousekeeping, parseEntityKey } from './record-entries.js'

export interface PartitionSource extends Pick<CutOptions, 'tailer' | 'deadline'> {
  readonly services: Services
  readonly pass: PassOptions
  readonly fleet: FleetName
  /** The count by which keys are placed. */
  readonly partitions: number
  /** How many characters of messages and timers may wait in memory to be exported. Any more take further passes. */
  readonly timerCharacters: number
  /** Called for a record that belongs to no entity, or lies in another partition than its entity. */
  other(record: TimedRecord): void
}

/** The line of a message, of timers or of attempts. It waits until its entity's lines can be sorted. */
interface QueueLine {
  readonly entity: string
  readonly rank: number
  readonly offset: number
  readonly characters: number
  text: string | undefined
}

const maxRounds = 20
/** Replaces the offset of a key whose record was read. */
const found = Number.POSITIVE_INFINITY

/** Yields the results of `entryText` in batches. @throws as `PartitionCut.read`, `readSoundReplica` and `passOver`. */
export async function* partitionEntries(source: PartitionSource, partition: number): AsyncGenerator<readonly string[]> {
  const { services, fleet, tailer } = source
  let only: ReadonlySet<string> | undefined
  for (let round = 0; round < maxRounds; round++) {
    const entities = only
    const isWanted = (key: Uint8Array): boolean =>
      entities === undefined ? !isHousekeeping(key) : entities.has(parseEntityKey(fleet, key)?.entity ?? '')
    const seed = Math.floor(services.runtime.random() * 2 ** 31)
    const cut = await soundCut({ ...source, partition, seed, isWanted })
    only = yield* cutEntries(source, partition, cut)
    if (only.size === 0) return
    yield [...only].map((entity) => entryText({ kind: 'again', entity }))
  }
  const message = `Compaction of ${tailer.topic}-${partition} overtook the export ${maxRounds} times; export again, to a faster output or while the fleet writes less`
  throw retriableError(message)
}

/** @throws as `partitionEntries` does for a stale replica or an unreadable batch. */
export async function checkExportable(source: PartitionSource, partition: number): Promise<void> {
  await soundCut({ ...source, partition, seed: 0, isWanted: () => false })
}

async function soundCut(options: PartitionSource & CutOptions): Promise<PartitionCut> {
  const { services, tailer, partition, deadline } = options
  const within: ReplicaSource['within'] = (request) => request(deadline())
  const replica = { cluster: services.cluster, topic: tailer.topic, partition, within }
  const cut = await readSoundReplica(replica, () => PartitionCut.read(options))
  await checkReadable(options, partition, cut)
  return cut
}

/**
 * The second pass reads committed records, which a stale broker withholds behind a transaction that it has left open.
 */
async function checkReadable(
  source: PartitionSource,
  partition: number,
  { withoutMarker }: PartitionCut,
): Promise<void> {
  if (withoutMarker.length === 0) return
  const place = { topic: source.tailer.topic, partition }
  const stable = await retryListOffset(source.services.cluster, place, 'stable', source.deadline())
  if (withoutMarker.every((offset) => offset < stable)) return
  const message = `${place.topic}-${partition} cannot be exported, because its leader has a stale replica, in which the transaction at offset ${stable} stays open. Replace that replica, and export again; see ${staleReplicaRunbook}`
  throw retriableError(message)
}

/** Returns the entities of which a record was gone. */
async function* cutEntries(
  source: PartitionSource,
  partition: number,
  cut: PartitionCut,
): AsyncGenerator<readonly string[], ReadonlySet<string>> {
  const { fleet, partitions, timerCharacters } = source
  const { offsets } = cut
  const queued: QueueLine[] = []
  const lastSentAt = new Map<string, number>()
  let held = 0
  for await (const records of recordsUpTo(source, partition, offsets.size === 0 ? -1 : offsets.highest)) {
    const texts: string[] = []
    for (const record of records) {
      const { key } = record
      const offset = Number(record.offset)
      if (key === null || offsets.get(key) !== offset) continue
      offsets.set(key, found)
      const named = parseEntityKey(fleet, key)
      const name = named?.kind === 'state' ? key : Buffer.from(named?.entity ?? '')
      if (named === undefined || keyPartition(name, partitions) !== partition) {
        source.other(record)
        continue
      }
      const entry = entryOf(cut, named, record)
      if (entry === undefined) continue
      const text = entryText(entry)
      const rank = rankOf(entry, lastSentAt)
      if (rank === undefined) texts.push(text)
      else {
        held += text.length
        const { entity } = entry
        queued.push({ entity, rank, offset, characters: text.length, text: held > timerCharacters ? undefined : text })
      }
    }
    if (texts.length > 0) yield texts
  }
  const lacking = new Set<string>()
  for (const key of offsets.keysBelow(found)) {
    const named = parseEntityKey(fleet, key)
    if (named !== undefined) lacking.add(named.entity)
  }
  // An import can keep the order of an entity's messages and timers only if they come together, the earliest first.
  queued.sort((a, b) => (a.entity === b.entity ? a.rank - b.rank : a.entity < b.entity ? -1 : 1))
  for (const window of windowsOf(queued, timerCharacters)) {
    await readTexts(source, partition, cut, window)
    yield window.flatMap(({ text }) => text ?? [])
    for (const line of window) {
      if (line.text === undefined) lacking.add(line.entity)
      line.text = undefined
    }
  }
  return lacking
}

/** Orders an entity's attempts, then its named timers, and then its messages as its owner would run them. */
function rankOf(entry: RecordEntry, lastSentAt: Map<string, number>): number | undefined {
  if (entry.kind === 'attempts') return -2
  if (entry.kind === 'timers') return -1
  if (entry.kind !== 'message') return undefined
  // A timer runs after a message of the same millisecond.
  if (entry.dueAt !== undefined) return entry.dueAt + 0.5
  // Undelayed messages keep the order of the log, even if a broker's clock was behind.
  const sentAt = Math.max(entry.sentAt ?? 0, lastSentAt.get(entry.entity) ?? 0)
  lastSentAt.set(entry.entity, sentAt)
  return sentAt
}

function* windowsOf(lines: readonly QueueLine[], limit: number): Generator<readonly QueueLine[]> {
  let [start, characters] = [0, 0]
  for (const [index, line] of lines.entries()) {
    characters += line.characters
    if (characters < limit && index < lines.length - 1) continue
    yield lines.slice(start, index + 1)
    start = index + 1
    characters = 0
  }
}

async function readTexts(
  source: PartitionSource,
  partition: number,
  cut: PartitionCut,
  lines: readonly QueueLine[],
): Promise<void> {
  const unread = lines.filter(({ text }) => text === undefined).sort((a, b) => a.offset - b.offset)
  const byOffset = new Map(unread.map((line) => [line.offset, line]))
  for await (const records of recordsUpTo(source, partition, unread.at(-1)?.offset ?? -1, unread[0]?.offset)) {
    for (const record of records) {
      const line = byOffset.get(Number(record.offset))
      const named = line && record.key && parseEntityKey(source.fleet, record.key)
      const entry = named && entryOf(cut, named, record)
      if (line && entry) line.text = entryText(entry)
    }
  }
}

async function* recordsUpTo(
  { services, pass }: PartitionSource,
  partition: number,
  last: number,
  first?: number,
): AsyncGenerator<readonly TimedRecord[]> {
  if (last < 0) return
  const from = first === undefined ? undefined : BigInt(first)
  for await (const records of passOver(services, partition, { ...pass, from })) {
    yield records
    if ((records.at(-1)?.offset ?? -1) >= last) return
  }
}
