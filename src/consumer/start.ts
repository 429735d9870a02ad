/**
 * Finds where a loop begins in one partition: at the group's offset, else at its stored position, else as `from` says.
 */

import { coordinationError } from '../base/errors.js'
import { shellWord } from '../base/shell-word.js'
import { landmarkIn, landmarkText, type PositionRow } from '../format/position.js'
import type { Cluster } from '../kafka/requests/cluster.js'
import { isUndecidedOffset } from '../kafka/requests/error-table.js'
import { nameOf, offsetAt, persist, type ReadPosition, type Source, topicIdOf } from '../kafka/requests/source.js'
import { isOtherTopic } from './fetch/log-change.js'
import type { Group } from './group.js'
import type { Start } from './options.js'
import type { Reading } from './reading.js'

/** kafkajs's `resetOffsets` stores this for "earliest". Its -1 for "latest" looks like no offset at all. */
const resetToEarliest = -2n

/**
 * The metadata of an offset, which names the topic that the offset belongs to. Kafka deletes offsets with their topic,
 * but a slow loop may commit one afterwards. It names the cluster too, because a mirrored topic has another id and the
 * same offsets. Where topics have no ids, the landmark stands in. The next word is the topic that holds the offset's
 * position, if any. The last is the position's `firstPartitions`, in a form that is no name of a topic. Old
 * offsets lack it.
 */
export function offsetMetadataOf(
  clusterId: string | undefined,
  { topicId, landmark, firstPartitions }: PositionRow,
  positionsTopic: string | undefined,
): string | null {
  if (clusterId === undefined) return null
  const rest = `${positionsTopic === undefined ? '' : ` ${positionsTopic}`} partitions=${firstPartitions}`
  if (topicId !== undefined) return `mandate ${clusterId} ${topicId}${rest}`
  return landmark === undefined
    ? `mandate-count ${clusterId}${rest}`
    : `mandate-landmark ${clusterId} ${landmarkText(landmark)}${rest}`
}

/** The partition count in an offset's metadata; undefined if it has none, or names another cluster. */
function firstPartitionsIn({ metadata }: Cluster, offsetMetadata: string | null): number | undefined {
  const [, clusterId, count] =
    /^mandate\S* (\S+) (?:.* )?partitions=([1-9]\d{0,8})(?: |$)/.exec(offsetMetadata ?? '') ?? []
  return count !== undefined && clusterId === metadata.clusterId ? Number(count) : undefined
}

export interface StartContext {
  readonly cluster: Cluster
  readonly reading: Reading
  /** Logs each text once. */
  warn(text: string): void
  /** No loop will begin at the result. Such a caller, as an export, may lack the permission to read positions. */
  readonly isLookup?: boolean
}

export interface StoredStart extends PositionRow {
  /** One of our readers committed the offset, and so has stored its position too. */
  readonly isOurs?: boolean
  /** One of our readers committed it on another cluster, and a mirror has copied it with its metadata. */
  readonly isMirrored?: boolean
  /** Where our readers on this cluster stood, if a mirrored offset differs from that. */
  readonly ownOffset?: bigint | undefined
}

/** Undefined if the group has neither an offset nor a position. Waits while consumers of the group run. */
export async function storedStart(
  { cluster, reading, warn, isLookup }: StartContext,
  source: Source,
  group: Group,
  positionsTopic: string | undefined,
): Promise<StoredStart | undefined> {
  // Asked beside the offset, so that a start takes no further round trip.
  if (positionsTopic !== undefined) group.mayForgetOffsets().catch(() => undefined)
  const { offset, leaderEpoch = -1, metadata } = await group.stableOffset(source)
  const topicId = topicIdOf(cluster, source.topic)
  const positionIn = async (topic: string): Promise<PositionRow | undefined> =>
    (await persist(cluster, source, () => reading.positions.ofGroup(topic, group.id))).get(nameOf(source))
  if (offset >= 0n) {
    const [word, clusterId, storedIdentity, copyTopic] = metadata?.split(' ') ?? []
    const isOurs = (word === 'mandate' || word === 'mandate-landmark') && clusterId === cluster.metadata.clusterId
    const firstPartitions = firstPartitionsIn(cluster, metadata)
    const isMirrored = /^mandate(-landmark|-count)? /.test(metadata ?? '') && clusterId !== cluster.metadata.clusterId
    const asking = isMirrored && positionsTopic ? positionIn(positionsTopic) : undefined
    const own = await (isLookup ? asking?.catch(() => undefined) : asking)
    const ownOffset = own?.offset === offset || isOtherTopic(own?.topicId, topicId) ? undefined : own?.offset
    if (!isOurs) return { offset, leaderEpoch, topicId, isOurs, isMirrored, ownOffset, firstPartitions }
    const identity =
      word === 'mandate' ? { topicId: storedIdentity } : { topicId, landmark: landmarkIn(storedIdentity) }
    const stored = { offset, leaderEpoch, ...identity, isOurs, firstPartitions }
    if (copyTopic === undefined || copyTopic !== positionsTopic) return stored
    // Our metadata shows that Kafka's tools did not reset this offset. So if the stored position is beyond it, the
    // group has lost a commit.
    const mayForget = await persist(cluster, source, () => group.mayForgetOffsets())
    const position = mayForget ? await positionIn(copyTopic) : undefined
    return position !== undefined && position.topicId === stored.topicId && position.offset > offset ? position : stored
  }
  if (offset === resetToEarliest) return await chosenStart(cluster, source, 'earliest')
  if (positionsTopic === undefined) return undefined
  const position = await positionIn(positionsTopic)
  if (position === undefined) return undefined
  if (!isOtherTopic(position.topicId, topicId)) {
    warn(
      `The group '${group.id}' has lost offsets of '${source.topic}': they expired, or the group was deleted. Reading continues where it was last committed. To read the messages again, stop the readers and run kafka-consumer-groups.sh --reset-offsets, or use a new groupId`,
    )
  }
  return { ...position, topicId: position.topicId ?? topicId }
}

/**
 * Where a partition without an offset or position begins, if `from` is `latest` or a time and has chosen `chosen`.
 *
 * A partition that was added after the group began to read the topic begins at its oldest message, as in a running
 * loop. A missing offset does not prove that: a consumer commits none where it had no message, and a reader may have
 * left the partition out. The proof is the partition count that was committed with the offset of another partition.
 */
export async function firstStart(
  { cluster, reading, warn }: StartContext,
  source: Source,
  group: Group,
  positionsTopic: string | undefined,
  partitionCount: number,
  chosen: ReadPosition,
): Promise<StoredStart> {
  const oldest = await chosenStart(cluster, source, 'earliest')
  if (oldest.offset >= chosen.offset) return chosen
  const { topic } = source
  const others = [...Array(partitionCount).keys()].filter((partition) => partition !== source.partition)
  if (others.length === 0) return chosen
  // A position has the count too, and can be read while a transaction is open.
  const [offsets, positions] = await Promise.all([
    group.offsetsOf(source, others, positionsTopic === undefined ? 'wait' : 'give'),
    positionsTopic === undefined
      ? undefined
      : persist(cluster, source, () => reading.positions.ofGroup(positionsTopic, group.id)),
  ])
  const commits = [
    ...offsets
      .filter(({ offset, errorCode }) => offset >= 0n || isUndecidedOffset(errorCode))
      .map(({ partition, metadata }) => ({ partition, firstPartitions: firstPartitionsIn(cluster, metadata) })),
    ...others.flatMap((partition) => {
      const position = positions?.get(nameOf({ topic, partition }))
      return position === undefined ? [] : [{ partition, firstPartitions: position.firstPartitions }]
    }),
  ]
  const proof = commits.find(
    ({ firstPartitions }) => firstPartitions !== undefined && firstPartitions <= source.partition,
  )
  if (proof !== undefined) return { ...oldest, firstPartitions: proof.firstPartitions }
  if (commits.some(({ partition }) => !group.isFirstStart({ topic, partition }))) {
    warn(
      `The group '${group.id}' has offsets of '${topic}', but none for ${nameOf(source)}, and nothing shows that this partition was added later. Following the option from, reading begins at offset ${chosen.offset} and skips the messages from ${oldest.offset} on. To read them, stop the readers and run kafka-consumer-groups.sh --reset-offsets`,
    )
  }
  return chosen
}

export async function chosenStart(
  cluster: Cluster,
  source: Source,
  start: Exclude<Start, 'none'>,
): Promise<ReadPosition> {
  const offset = await offsetOf(cluster, source, start ?? 'earliest')
  const known = typeof start === 'object' && 'offset' in start ? start : undefined
  return { offset, leaderEpoch: -1, topicId: topicIdOf(cluster, source.topic), ...known }
}

async function offsetOf(cluster: Cluster, source: Source, start: Exclude<Start, 'none' | undefined>): Promise<bigint> {
  // For a reader of committed records the log ends before its open transactions. A later start would give half of one.
  if (typeof start === 'string') return await offsetAt(cluster, source, start === 'latest' ? 'stable' : start)
  if ('offset' in start) return start.offset
  // The end is asked for first, so that a message that arrives between the two requests is not skipped.
  const end = await offsetAt(cluster, source, 'stable')
  const found = await offsetAt(cluster, source, start.time)
  return found < 0n || found > end ? end : found
}

/** Only an operator knows whether the other cluster's readers have handled the messages between the two offsets. */
export function overwrittenError(source: Source, groupId: string, own: bigint, mirrored: bigint): Error {
  const command = `kafka-consumer-groups.sh --bootstrap-server BROKER --group ${shellWord(groupId)} --topic ${source.topic}:${source.partition} --reset-offsets --execute`
  const message = `A mirror has overwritten the offset ${own} of the group '${groupId}' in ${nameOf(source)} with ${mirrored} from another cluster. Exclude the group from the mirror, and stop its readers. Then run \`${command}\` with \`--to-offset ${own}\` to go on where this cluster's readers stopped, or with \`--to-offset ${mirrored}\` to ${mirrored > own ? 'skip' : 'repeat'} the messages between the two`
  return coordinationError('CONFIG', message, { option: 'groupId' })
}

export function noOffsetError(source: Source, groupId: string): Error {
  const message = `The group '${groupId}' has no offset for ${nameOf(source)}, and from is 'none'; check the groupId, set the offset, or choose another from`
  return coordinationError('CONFIG', message, { option: 'from' })
}
