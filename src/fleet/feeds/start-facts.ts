/** Asks Kafka for the facts from which `start-rules.ts` decides where the feed of an imported fleet begins. */
import { groupLookup } from '../../client/internals.js'
import { persist, type Source, topicIdOf } from '../../kafka/requests/source.js'
import type { ImportedFeed } from './position-context.js'
import { isAdded, isMirrorName, type StartFacts, savedOffset } from './start-rules.js'

export async function factsOf(
  context: ImportedFeed,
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

/**
 * Returns the backup's fed topics of which the feed's topic may be a mirror's copy. Mirrors other than MirrorMaker 2
 * choose any name for a copy, so each fed topic that this cluster lacks is a candidate.
 */
async function originalsOf(
  { services, topic, lastImport: { origin } }: ImportedFeed,
  source: Source,
): Promise<string[]> {
  const { cluster, metadata } = services
  const fed = Object.keys(origin?.fedTopics ?? {}).sort((a, b) => b.length - a.length)
  const named = fed.find((one) => topic === one || isMirrorName(topic, one))
  if (named !== undefined) return named === topic ? [] : [named]
  // If the ACLs hide a topic, assume that it exists only if this is the cluster of the backup.
  const isSameCluster = origin?.feeds.some(({ clusterId }) => clusterId === metadata.clusterId)
  const lookUp = (one: string) => persist(cluster, source, () => metadata.fetchMetadata(one, cluster.deadline(1)))
  const kinds = (await Promise.all(fed.map(lookUp))).map(({ kind }) => kind)
  return fed.filter((_, at) => kinds[at] === 'absent' || (kinds[at] === 'refused' && !isSameCluster))
}
