/** Reads the offsets of a fleet's feeds for a backup. The export succeeds without them, because the data matters more. */

import {
  type ClientInternals,
  groupLookup,
  isOtherTopic,
  maxSearches,
  readTopicHead,
  type Services,
} from '../../client/internals.js'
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
  readonly isImported: boolean
}

/** `records` are those of the fleet's state topic. */
export async function saveFeeds(
  client: ClientInternals,
  stateTopic: string,
  records: readonly (FeedSource | FeedStart)[],
  timeoutMs: number,
): Promise<SavedFeeds> {
  const { lastImport } = await readTopicHead(
    client.services.cluster,
    stateTopic,
    (request) => client.ask({ timeoutMs }, `The read of '${stateTopic}'`, request),
    maxSearches,
  )
  const inherited = lastImport?.origin?.feeds ?? []
  // A feed that has not run since the import still stands where that backup has it.
  const feeds = inherited.filter(({ topic }) => !records.some((record) => record.topic === topic))
  const problems: string[] = []
  const starts = records.filter((record) => record.kind === 'start')
  for (const source of records.filter((record) => record.kind === 'source')) {
    const done = new AbortController()
    try {
      feeds.push(
        await client.ask({ timeoutMs }, `A request about the group '${source.groupId}'`, (deadline) =>
          saveFeed(client.services, source, lastImport && starts, { ...deadline, signal: done.signal }),
        ),
      )
    } catch (error) {
      problems.push(
        `The backup is complete, but lacks the offsets of the feed of '${source.topic}', so a restored feed must be told where to begin: ${reasonOf(error)}. Fix that and export again to include them`,
      )
    } finally {
      done.abort()
    }
  }
  return { feeds, problems, isImported: lastImport !== undefined }
}

/** `starts` is set for an imported fleet, whose group's offsets count only with one. */
async function saveFeed(
  services: Services,
  { topic, groupId }: FeedSource,
  starts: readonly FeedStart[] | undefined,
  deadline: Deadline & { readonly signal: AbortSignal },
): Promise<SavedFeed> {
  const length = await partitionCountOf(services, topic, Number.POSITIVE_INFINITY, deadline, 'Read')
  const lookup = groupLookup(services, { topic, groupId, signal: deadline.signal, noteStall: () => undefined })
  const stored = await Promise.all(Array.from({ length }, (_, partition) => lookup.start(partition)))
  const topicId = topicIdOf(services.cluster, topic)
  const offsets = stored.map((start, partition) => {
    if (starts?.some((one) => startCovers(one, topic, partition)) === false) return null
    if (start === undefined) return isAdded(stored, partition) ? '0' : null
    return isOtherTopic(start.topicId, topicId) ? '0' : String(start.offset)
  })
  return { topic, groupId, clusterId: services.metadata.clusterId, topicId, offsets }
}
