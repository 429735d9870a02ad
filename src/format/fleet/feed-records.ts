/** The records of feeds in a state topic, and their offsets in a backup. `golden-vectors/backup.md` describes them. */
import { maxInt32, utf8, utf8Text } from '../bytes.js'
import { formatVersion } from '../version.js'
import { documentIn, integerIn, isWithin, textIn } from './document.js'
import { keyKind } from './key-kind.js'

/** A running feed writes this record, so that an export finds its offsets. */
export interface FeedSource {
  readonly kind: 'source'
  readonly topic: string
  readonly groupId: string
}

/** Says that the group's offset for one partition belongs to this imported fleet. */
export interface FeedStart {
  readonly kind: 'start'
  readonly topic: string
  readonly partition: number
  /** How many partitions the topic had. Those that are added later need no such record. */
  readonly partitions: number
}

export type FeedRow = FeedSource | FeedStart

/** The position of a feed in an exact backup. */
export interface SavedFeed {
  readonly topic: string
  readonly groupId: string
  readonly clusterId?: string | undefined
  readonly topicId?: string | undefined
  /** By partition, as decimal text, or null if unknown. The feed has read nothing of further partitions. */
  readonly offsets: readonly (string | null)[]
}

/** The fields of a backup's last line that tell a restored feed where to begin. An import passes them on. */
export interface SavedFeeds {
  readonly feeds?: readonly SavedFeed[] | undefined
  /** By topic, a time that is not later than the oldest record that the feed had not applied, or null if unknown. */
  readonly fedTopics?: Readonly<Record<string, number | null>> | undefined
  readonly hasAllFedTopics?: boolean | undefined
  /** Set if the exported fleet was imported too, so its groups may never have fitted it. */
  readonly wasImported?: boolean | undefined
}

const keyPattern = /^\/(?:source|start\/(\d{1,9}))\/([^/]+)$/

/** Both kinds lie in partition 0. */
export function encodeFeedRecord(record: FeedRow): { readonly key: Uint8Array; readonly value: Uint8Array } {
  const [prefix, fields] =
    record.kind === 'source'
      ? ['/source', { groupId: record.groupId }]
      : [`/start/${record.partition}`, { partitions: record.partitions }]
  return { key: utf8(`${prefix}/${record.topic}`), value: utf8(JSON.stringify({ version: formatVersion, ...fields })) }
}

/** Undefined for a key of another kind. @throws `FORMAT` */
export function decodeFeedRecord(key: Uint8Array, value: Uint8Array): FeedRow | undefined {
  const [, partition, topic] = (keyKind(key) === 'other' && keyPattern.exec(utf8Text(key) ?? '')) || []
  if (topic === undefined) return undefined
  const document = documentIn('feed', value)
  if (partition === undefined) return { kind: 'source', topic, groupId: textIn(document, 'groupId') }
  const partitions = integerIn(document, 'partitions', 1, maxInt32)
  return { kind: 'start', topic, partition: Number(partition), partitions }
}

export function startCovers(row: FeedRow, topic: string, partition: number): boolean {
  return row.kind === 'start' && row.topic === topic && (row.partition === partition || row.partitions <= partition)
}

export function isFedTopics(value: unknown): boolean {
  return value === Object(value) && Object.values(Object(value)).every((at) => at === null || isWithin(at, 0, 8.64e15))
}

export function isSavedFeed(value: unknown): value is SavedFeed {
  const { topic, groupId, clusterId = '', topicId = '', offsets } = Object(value)
  return (
    [topic, groupId, clusterId, topicId].every((text) => typeof text === 'string') &&
    Array.isArray(offsets) &&
    offsets.every((offset) => offset === null || (typeof offset === 'string' && /^\d{1,18}$/.test(offset)))
  )
}
