/**
 * Ties the offsets of a feed to its fleet. It records the feed's group, so that a backup can save its offsets. After an
 * import, each partition *adopts* the backup's offset once: it commits that offset to the group.
 *
 * An adoption commits the offset, then stores a start record, and only then reads. A crash between those steps is
 * harmless, because the feed has not read anything yet.
 */
import { groupLookup } from '../../client/internals.js'
import type { Batch, Shard } from '../shards/shard.js'
import type { ImportedFeed, PositionContext } from './position-context.js'
import { readHead, storeSource, storeStarts, unstarted } from './position-records.js'
import { factsOf } from './start-facts.js'
import {
  copyWarning,
  decideStart,
  ignoredOffsetWarning,
  sharesGroup,
  takeoverWarning,
  unknownStartError,
} from './start-rules.js'

/** The step that a shard takes before it reads. It may resolve with a check for the shard's first batch. */
export type StartStep = (shard: Shard) => Promise<((first: Batch) => void) | undefined>

/**
 * Checks the starts of all partitions, and returns the step for each shard. One unknown start stops all partitions,
 * so that an operator can reset the offsets of the whole topic.
 *
 * @throws `CONFIG` if an offset is unknown; `TRANSPORT`
 */
export async function preparePosition(context: PositionContext, signal: AbortSignal): Promise<StartStep> {
  const { lastImport } = await readHead(context, signal)
  const imported = lastImport && { ...context, lastImport }
  const unadopted = imported && (await offsetsToAdopt(imported, [...Array(context.count).keys()], signal))
  await storeSource(context, signal)
  return async (shard) => {
    if (imported === undefined) return undefined
    return await (unadopted?.has(shard.number) ? adopt(imported, shard) : copyCheck(imported, shard))
  }
}

async function adopt(context: ImportedFeed, shard: Shard): Promise<undefined> {
  const { topic, groupId } = context
  const { number: partition } = shard
  // Decide again, because another member may have owned the shard and adopted its offset meanwhile.
  const offset = (await offsetsToAdopt(context, [partition], shard.signal)).get(partition)
  if (offset === undefined) return
  await shard.send([], {
    offsets: { consumerGroupId: groupId, topics: [{ topic, partitions: [{ partition, offset }] }] },
  })
  await storeStarts(context, [partition], shard.signal)
}

/** Returns the offsets to adopt, by partition. It stores the starts of the partitions that keep the group's offset. */
async function offsetsToAdopt(
  context: ImportedFeed,
  all: readonly number[],
  signal: AbortSignal,
): Promise<Map<number, bigint>> {
  const facts = await factsOf(context, await unstarted(context, all, signal), signal)
  // Read the starts again. Another member may have begun meanwhile, and its commits would look like a changed group.
  const open = new Set(await unstarted(context, [...facts.keys()], signal))
  const offsets = new Map<number, bigint>()
  for (const [partition, known] of facts) {
    if (!open.has(partition)) continue
    const decision = decideStart(known)
    if (decision.kind === 'refuse') throw unknownStartError(known, partition, decision.why)
    if (decision.kind === 'adopt') offsets.set(partition, decision.offset)
    else if (typeof known.offset === 'bigint' && known.offset !== known.stored?.offset)
      context.warn(ignoredOffsetWarning(known, partition))
  }
  if (offsets.size > 0 && [...facts.values()].some(sharesGroup))
    context.warn(takeoverWarning(context.groupId, context.lastImport.origin))
  const kept = [...open].filter((partition) => !offsets.has(partition))
  await storeStarts(context, kept, signal)
  return offsets
}

/**
 * Returns a check that warns if the shard begins at records older than the backup. The topic may then be a mirror's
 * copy, whose records the backup has already applied.
 */
async function copyCheck(context: ImportedFeed, { number, signal }: Shard): ReturnType<StartStep> {
  const { services, topic, groupId, lastImport } = context
  const warning = copyWarning({ ...context, origin: lastImport.origin })
  if (warning === undefined) return undefined
  const reportStall = context.stalls.track(undefined, topic)
  const lookup = groupLookup(services, { topic, groupId, signal, reportStall })
  const stored = await lookup.start(number).finally(() => reportStall(undefined))
  // Do not warn if the feed has begun before, or if an operator has chosen its start.
  if (stored !== undefined && (stored.offset > 0n || !stored.isOurs)) return undefined
  return ({ messages }) => {
    if (messages.some(({ timestamp }) => Number(timestamp) < (lastImport.origin?.startedAt ?? 0))) context.warn(warning)
  }
}
