/**
 * Ties the offsets of a feed to its fleet. It records the group for backups, and adopts the offsets of an imported
 * backup once.
 *
 * An adoption commits the offset, then stores a `FeedStart`, and only then reads. A crash between those steps is
 * harmless.
 */

import {
  groupLookup,
  maxSearches,
  passOver,
  readTopicHead,
  type Services,
  type Stalls,
  storeInHead,
  type TopicHead,
} from '../../client/internals.js'
import { encodeFeedRecord, type FeedRow, startCovers } from '../../format/fleet/feed-records.js'
import type { FleetName } from '../../format/fleet/names.js'
import { stateTopic } from '../../format/fleet/state.js'
import { persist, type Source, topicIdOf } from '../../kafka/requests/source.js'
import type { Batch, Shard } from '../shards/shard.js'
import {
  copyWarning,
  decideStart,
  feedRecordIn,
  isAdded,
  isMirrorName,
  type StartFacts,
  savedOffset,
  sharesGroup,
  unknownStartError,
} from './start-rules.js'

export interface PositionContext {
  readonly services: Services
  readonly fleet: FleetName
  readonly topic: string
  readonly groupId: string
  /** The number of the topic's partitions. */
  readonly count: number
  readonly stalls: Stalls
  /** Logs each text once. */
  warn(text: string): void
}

interface Imported extends PositionContext {
  readonly lastImport: NonNullable<TopicHead['lastImport']>
}

/** May resolve with a check for the shard's first batch. */
export type StartStep = (shard: Shard) => Promise<((first: Batch) => void) | undefined>

/**
 * Returns the step that a shard takes before it reads. No partition begins unless all can, so that an operator may
 * reset the whole topic.
 *
 * @throws `CONFIG` if an offset is unknown; `TRANSPORT`
 */
export async function preparePosition(context: PositionContext, signal: AbortSignal): Promise<StartStep> {
  const { services, topic, groupId, count } = context
  const { cluster } = services
  const { lastImport } = await readTopicHead(
    cluster,
    stateTopicOf(context),
    (request) => request(cluster.deadline(2, signal)),
    maxSearches,
  )
  const imported = lastImport && { ...context, lastImport }
  const unadopted = imported && (await offsetsToAdopt(imported, [...Array(count).keys()], signal))
  await store(context, [{ kind: 'source', topic, groupId }], signal)
  return async (shard) => {
    const { number: partition } = shard
    if (imported === undefined || !unadopted?.has(partition)) return imported && (await copyCheck(imported, shard))
    // Another member may have owned the shard meanwhile.
    const offset = (await offsetsToAdopt(imported, [partition], shard.signal)).get(partition)
    if (offset === undefined) return undefined
    await shard.send([], {
      offsets: { consumerGroupId: groupId, topics: [{ topic, partitions: [{ partition, offset }] }] },
    })
    await storeStarts(context, [partition], shard.signal)
    return undefined
  }
}

async function copyCheck(context: Imported, { number, signal }: Shard): ReturnType<StartStep> {
  const { services, topic, groupId, lastImport } = context
  const warning = copyWarning({ ...context, origin: lastImport.origin })
  if (warning === undefined) return undefined
  const reportStall = context.stalls.track(undefined, topic)
  const lookup = groupLookup(services, { topic, groupId, signal, reportStall })
  const stored = await lookup.start(number).finally(() => reportStall(undefined))
  // The feed has begun before, or an operator has chosen its start.
  if (stored !== undefined && (stored.offset > 0n || !stored.isOurs)) return undefined
  return ({ messages }) => {
    if (messages.some(({ timestamp }) => Number(timestamp) < (lastImport.origin?.startedAt ?? 0))) context.warn(warning)
  }
}

/** Stores the starts of the partitions that have nothing to adopt. */
async function offsetsToAdopt(
  context: Imported,
  all: readonly number[],
  signal: AbortSignal,
): Promise<Map<number, bigint>> {
  const { topic, groupId } = context
  const facts = await factsOf(context, await unstarted(context, all, signal), signal)
  // The group may have moved because another member has started meanwhile.
  const open = new Set(await unstarted(context, [...facts.keys()], signal))
  const offsets = new Map<number, bigint>()
  for (const [partition, known] of facts) {
    if (!open.has(partition)) continue
    const decision = decideStart(known)
    if (decision.kind === 'refuse') throw unknownStartError(known, partition, decision.why)
    if (decision.kind === 'adopt') offsets.set(partition, decision.offset)
    else if (typeof known.offset === 'bigint' && known.offset !== known.stored?.offset) {
      context.warn(
        `The feed begins in ${topic}-${partition} at offset ${known.stored?.offset} and not at the backup's ${known.offset}, because the group '${groupId}' was reset, or was used after the import. If that was not intended, stop the feed and reset the group`,
      )
    }
  }
  if (offsets.size > 0 && [...facts.values()].some(sharesGroup))
    context.warn(
      `The feed takes the group '${groupId}' over from the fleet '${context.lastImport.origin?.fleet}'. That fleet must not run with it again, or both would skip records`,
    )
  const kept = [...open].filter((partition) => !offsets.has(partition))
  await storeStarts(context, kept, signal)
  return offsets
}

async function factsOf(
  context: Imported,
  partitions: readonly number[],
  signal: AbortSignal,
): Promise<Map<number, StartFacts>> {
  const { services, fleet, topic, groupId } = context
  const { origin, appendedAt: importedAt } = context.lastImport
  const saved = origin?.feeds.find((feed) => feed.topic === topic)
  const reportStall = context.stalls.track(undefined, topic)
  const lookup = groupLookup(services, { topic, groupId, signal, reportStall })
  try {
    const starts = await Promise.all(partitions.map(lookup.start))
    const originals =
      starts.length === 0 ? [] : await originalsOf(context, { topic, partition: 0, signal, reportStall })
    const ids = { clusterId: services.metadata.clusterId, topicId: topicIdOf(services.cluster, topic) }
    const entries = partitions.map(async (partition, at): Promise<[number, StartFacts]> => {
      const [earliest, latest, committedAt] = await Promise.all([
        lookup.bound(partition, 'earliest'),
        lookup.bound(partition, 'latest'),
        lookup.committedAt(partition),
      ])
      const offset = savedOffset(saved, { ...ids, partition, earliest, latest })
      const ofGroup = { stored: starts[at], committedAt, isAdded: isAdded(starts, partition) }
      return [partition, { fleet, topic, groupId, importedAt, origin, saved, offset, originals, ...ofGroup }]
    })
    return new Map(await Promise.all(entries))
  } finally {
    reportStall(undefined)
  }
}

/** Mirrors other than MirrorMaker 2 choose any name for a copy, so a missing topic counts too. */
async function originalsOf({ services, topic, lastImport: { origin } }: Imported, source: Source): Promise<string[]> {
  const { cluster, metadata } = services
  const fed = Object.keys(origin?.fedTopics ?? {}).sort((a, b) => b.length - a.length)
  const named = fed.find((one) => topic === one || isMirrorName(topic, one))
  if (named !== undefined) return named === topic ? [] : [named]
  // A topic that this client may not describe is taken to exist only on the cluster of the backup.
  const isSameCluster = origin?.feeds.some(({ clusterId }) => clusterId === metadata.clusterId)
  const lookUp = (one: string) => persist(cluster, source, () => metadata.fetchMetadata(one, cluster.deadline(1)))
  const kinds = (await Promise.all(fed.map(lookUp))).map(({ kind }) => kind)
  return fed.filter((_, at) => kinds[at] === 'absent' || (kinds[at] === 'refused' && !isSameCluster))
}

/** The starts lie close behind the import, so this read is short however much the fleet has written since. */
async function unstarted(
  context: Imported,
  partitions: readonly number[],
  signal: AbortSignal,
): Promise<readonly number[]> {
  const { services, fleet, topic, lastImport } = context
  let left = partitions
  if (left.length === 0) return left
  const pass = { topic: stateTopicOf(context), subject: { fleet }, signal, from: lastImport.offset }
  for await (const records of passOver(services, 0, pass)) {
    for (const start of records.map(feedRecordIn)) {
      if (start !== undefined) left = left.filter((partition) => !startCovers(start, topic, partition))
    }
    if (left.length === 0) break
  }
  return left
}

function storeStarts(context: PositionContext, numbers: readonly number[], signal: AbortSignal): Promise<void> {
  const { topic, count: partitions } = context
  const starts = numbers.map((partition): FeedRow => ({ kind: 'start', topic, partition, partitions }))
  return store(context, starts, signal)
}

async function store(context: PositionContext, rows: readonly FeedRow[], signal: AbortSignal): Promise<void> {
  if (rows.length === 0) return
  const { cluster } = context.services
  const records = rows.map(encodeFeedRecord)
  await storeInHead(cluster, stateTopicOf(context), records, cluster.deadline(1, signal), 'the record of a feed')
}

function stateTopicOf({ services, fleet }: PositionContext): string {
  return stateTopic(services.settings.topic, fleet)
}
