/** Reads the offsets of a fleet's feeds for a backup. The export succeeds without them, because the data matters more. */

import { type ClientInternals, groupLookup, isOtherTopic, type Services } from '../../client/internals.js'
import { type FeedSource, type FeedStart, type SavedFeed, startCovers } from '../../format/fleet/feed-records.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { partitionCountOf } from '../../kafka/requests/partition-count.js'
import { topicIdOf } from '../../kafka/requests/source.js'
import { isAdded } from '../feeds/start-rules.js'
import { reasonOf } from './terms.js'

export interface SavedFeeds {
  readonly feeds: readonly SavedFeed[]
  /** One sentence for each feed that is left out. */
  readonly problems: readonly string[]
}

/** `records` are those of the fleet's state topic. */
export async function saveFeeds(
  client: ClientInternals,
  records: readonly (FeedSource | FeedStart)[],
  timeoutMs: number,
): Promise<SavedFeeds> {
  const [feeds, problems]: [SavedFeed[], string[]] = [[], []]
  const starts = records.filter((record) => record.kind === 'start')
  for (const source of records.filter((record) => record.kind === 'source')) {
    const done = new AbortController()
    try {
      feeds.push(
        await client.ask({ timeoutMs }, `A request about the group '${source.groupId}'`, (deadline) =>
          saveFeed(client.services, source, starts, { ...deadline, signal: done.signal }),
        ),
      )
    } catch (error) {
      problems.push(
        `The backup is complete, but lacks the offsets of the feed of '${source.topic}', so a restored feed must be told where to begin: ${reasonOf(error)}`,
      )
    } finally {
      done.abort()
    }
  }
  return { feeds, problems }
}

async function saveFeed(
  services: Services,
  { topic, groupId, isImported }: FeedSource,
  starts: readonly FeedStart[],
  deadline: Deadline & { readonly signal: AbortSignal },
): Promise<SavedFeed> {
  const length = await partitionCountOf(services, topic, Number.POSITIVE_INFINITY, deadline, 'Read')
  const lookup = groupLookup(services, { topic, groupId, signal: deadline.signal, noteStall: () => undefined })
  const stored = await Promise.all(Array.from({ length }, (_, partition) => lookup.start(partition)))
  const topicId = topicIdOf(services.cluster, topic)
  const offsets = stored.map((start, partition) => {
    if (isImported && !starts.some((one) => startCovers(one, topic, partition))) return null
    if (start === undefined) return isAdded(stored, partition) ? '0' : null
    return isOtherTopic(start.topicId, topicId) ? '0' : String(start.offset)
  })
  return { topic, groupId, clusterId: services.metadata.clusterId, topicId, offsets }
}
