/** Decides where the feed of an imported fleet begins in one partition. Pure. */

import { coordinationError } from '../../base/errors.js'
import { dateOf } from '../../base/runtime.js'
import { shellWord } from '../../base/shell-word.js'
import { isOtherTopic, type StoredStart, type TimedRecord } from '../../client/internals.js'
import { decodeFeedRecord, type FeedRow, type SavedFeed } from '../../format/fleet/feed-records.js'
import type { ImportOrigin } from '../../format/fleet/import-record.js'
import { nameOf } from '../../kafka/requests/source.js'
import { decoded } from '../../topics/table/rows.js'
import { defaultGroupOf } from './options.js'

export interface StartFacts {
  readonly fleet: string
  readonly topic: string
  readonly groupId: string
  readonly importedAt: number
  /** Old records of an import lack this field. */
  readonly origin: ImportOrigin | undefined
  readonly saved: SavedFeed | undefined
  /** The backup's offset, or why it has none that is of use. */
  readonly offset: bigint | string
  readonly stored: StoredStart | undefined
  /** When a shard last committed to the group. */
  readonly committedAt: number | undefined
  readonly isAdded: boolean
  /** The fed topics of which this one, which the backup does not name, may be a mirror's copy. */
  readonly originals: readonly string[]
}

export type StartDecision =
  /** The group's offset fits the fleet. */
  | { readonly kind: 'keep' }
  | { readonly kind: 'adopt'; readonly offset: bigint }
  | { readonly kind: 'refuse'; readonly why: string }

interface InputPartition {
  readonly clusterId: string | undefined
  readonly topicId: string | undefined
  readonly partition: number
  readonly earliest: bigint
  readonly latest: bigint
}

const keep = { kind: 'keep' } as const

export function decideStart(facts: StartFacts): StartDecision {
  const { origin, offset, stored, committedAt } = facts
  // A mirror goes on copying offsets after a backup, so they say nothing about it.
  if (stored?.isMirrored && origin !== undefined)
    return typeof offset === 'bigint' ? { kind: 'adopt', offset } : { kind: 'refuse', why: offset }
  // Our readers commit the count of partitions, so an offset without one is an operator's choice.
  if (stored !== undefined && stored.firstPartitions === undefined) return keep
  if (stored !== undefined && (committedAt ?? 0) > facts.importedAt) {
    // A reader that recorded no start may have fed this fleet since.
    const isShared = sharesGroup(facts) && stored.offset !== offset
    return isShared
      ? { kind: 'refuse', why: `its group's offsets have changed since, perhaps for the fleet '${origin?.fleet}'` }
      : keep
  }
  if (typeof offset === 'bigint') return { kind: 'adopt', offset }
  const fits = stored === undefined ? facts.isAdded || isNewTopic(facts) : isAsAtBackup(facts)
  return fits ? keep : { kind: 'refuse', why: offset }
}

function isNewTopic({ origin, topic, groupId, fleet, originals }: StartFacts): boolean {
  const topics = Object.keys(origin?.fedTopics ?? {})
  // Old state topics lack the records of their feeds. An export finds such a feed only under the default group.
  const isUnlisted = topics.length > 0 ? !topics.includes(topic) : groupId === defaultGroupOf(fleet)
  return origin?.hasAllFedTopics === true && isUnlisted && originals.length === 0
}

export function sharesGroup({ saved, groupId, origin, fleet }: StartFacts): boolean {
  return saved?.groupId === groupId && origin?.fleet !== fleet
}

function isAsAtBackup({ fleet, groupId, origin, committedAt = Number.POSITIVE_INFINITY }: StartFacts): boolean {
  if (origin === undefined) return true
  const mayBeOfOtherCopy = origin.wasImported === true || (origin.fleet !== fleet && groupId === defaultGroupOf(fleet))
  return !mayBeOfOtherCopy && committedAt <= origin.startedAt
}

/** The field `offset` of `StartFacts`. */
export function savedOffset(saved: SavedFeed | undefined, input: InputPartition): bigint | string {
  const text = saved === undefined ? null : saved.offsets[input.partition]
  if (saved === undefined || text === null) return 'its backup has no offset for that partition'
  if (saved.clusterId !== input.clusterId) return 'the offsets of its backup are those of another cluster'
  if (isOtherTopic(saved.topicId, input.topicId)) return 'the topic was created again after its backup'
  const offset = BigInt(text ?? 0)
  return offset >= input.earliest && offset <= input.latest
    ? offset
    : `the partition no longer has the offset ${offset} of its backup`
}

/** Whether the offsets of other partitions prove that this one was added after the group began to read. */
export function isAdded(stored: readonly (StoredStart | undefined)[], partition: number): boolean {
  return stored.some((start) => (start?.firstPartitions ?? Number.POSITIVE_INFINITY) <= partition)
}

export function unknownStartError(facts: StartFacts, partition: number, why: string): Error {
  const { fleet, topic, originals } = facts
  const run = (reset: Reset): string => commandOf(facts, reset)
  const advice =
    originals.length === 0
      ? `Run ${run(isNewTopic(facts) ? resetOfNew : resetByTime(facts, [topic]))}`
      : `If the topic is a mirror's copy of '${originals.join("' or '")}', run ${run(resetByTime(facts, originals))}. If the topic is truly new, run ${run(resetOfNew)}`
  const message = `The feed does not know where to begin in ${nameOf({ topic, partition })}, because '${fleet}' was imported, and ${why}. ${advice}; see docs/operations/backup.md#tell-a-feed-where-to-begin`
  return coordinationError('CONFIG', message, { option: 'groupId' })
}

/**
 * The warning for a feed that begins at records older than its backup. Undefined if the topic cannot be a copy of a fed
 * one.
 */
export function copyWarning(feed: Pick<StartFacts, 'fleet' | 'topic' | 'groupId' | 'origin'>): string | undefined {
  const fed = Object.keys(feed.origin?.fedTopics ?? {})
  if (fed.length === 0 || fed.includes(feed.topic)) return undefined
  return `The imported fleet '${feed.fleet}' begins to feed '${feed.topic}', which its backup does not list, at records older than the backup. If the topic is truly new, ignore this. If it is a mirror's copy of '${fed.join("' or '")}', records are being applied twice: stop the members, restore the backup again, and before you start them run ${commandOf(feed, resetByTime(feed, fed))}; see docs/operations/backup.md#feed-a-new-topic-after-a-restore`
}

/** The warning for a partition that keeps the group's offset, although the backup has another. */
export function ignoredOffsetWarning({ topic, groupId, stored, offset }: StartFacts, partition: number): string {
  return `The feed begins in ${topic}-${partition} at offset ${stored?.offset} and not at the backup's ${offset}, because the group '${groupId}' was reset, or was used after the import. If that was not intended, stop the feed and reset the group`
}

export function takeoverWarning(groupId: string, origin: ImportOrigin | undefined): string {
  return `The feed takes the group '${groupId}' over from the fleet '${origin?.fleet}'. That fleet must not run with it again, or both would skip records`
}

function commandOf({ topic, groupId }: Pick<StartFacts, 'topic' | 'groupId'>, [flags, effect]: Reset): string {
  return `\`kafka-consumer-groups.sh --bootstrap-server BROKER --group ${shellWord(groupId)} --topic ${topic} --reset-offsets ${flags} --execute\` to begin at ${effect}`
}

type Reset = readonly [flags: string, effect: string]
const resetOfNew: Reset = ['--to-earliest', 'the oldest record, because the backup has applied none']

function resetByTime({ origin }: Pick<StartFacts, 'origin'>, topics: readonly string[]): Reset {
  const recorded = topics.map((topic) => origin?.fedTopics?.[topic])
  const resetTo = (at?: number): string => `--to-datetime ${at === undefined ? 'TIME' : dateOf(at).toISOString()}`
  if (recorded.every((at) => typeof at === 'number'))
    return [
      resetTo(Math.min(...recorded)),
      'the oldest record that the backup had not applied. That may repeat records',
    ]
  const risk = 'That may repeat or skip records, so choose an earlier time if the feed was behind'
  return [resetTo(origin?.startedAt), `the time of the backup. ${risk}`]
}

/** Undefined for any other record of a state topic. */
export function feedRecordIn({ key, value }: TimedRecord): FeedRow | undefined {
  return key && value ? decoded(value, (bytes) => decodeFeedRecord(key, bytes)).value : undefined
}

/** MirrorMaker 2 renames `deposits` to `primary.deposits`. */
export function isMirrorName(topic: string, original: string): boolean {
  return topic.endsWith(`.${original}`)
}
