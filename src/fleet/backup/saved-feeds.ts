/** Reads where a fleet's feeds stand, for a backup. The export succeeds without that, because the data matters more. */

import {
  type ClientInternals,
  groupLookup,
  isOtherTopic,
  maxSearches,
  type PassOptions,
  passOver,
  readTopicHead,
  type Services,
  sharedReading,
} from '../../client/internals.js'
import { type FeedRow, type SavedFeed, type SavedFeeds, startCovers } from '../../format/fleet/feed-records.js'
import { fleetTopic } from '../../format/fleet/topic.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { partitionCountOf } from '../../kafka/requests/partition-count.js'
import { topicIdOf } from '../../kafka/requests/source.js'
import { defaultGroupOf } from '../feeds/options.js'
import { feedRecordIn, isAdded, isMirrorName } from '../feeds/start-rules.js'
import type { PartitionSource } from './partition-export.js'
import { reasonOf } from './rising-terms.js'

type Abortable = Deadline & { readonly signal: AbortSignal }
type Source = Pick<PartitionSource, 'pass' | 'fleet'> & { readonly startedAt: number; readonly timeoutMs: number }

/**
 * Reads the feeds' records from the state topic, unless they are `known`. Each problem is a sentence for the operator.
 */
export async function saveFeeds(
  client: ClientInternals,
  { pass, fleet, startedAt, timeoutMs }: Source,
  known?: readonly FeedRow[],
): Promise<SavedFeeds & { readonly problems: readonly string[] }> {
  const { services } = client
  const ask = <T>(what: string, question: (deadline: Abortable) => Promise<T>, ms = timeoutMs): Promise<T> => {
    const done = new AbortController()
    const asking = client.ask({ timeoutMs: ms }, what, (deadline) => question({ ...deadline, signal: done.signal }))
    return asking.finally(() => done.abort())
  }
  const records = [...(known ?? [])]
  if (known === undefined) {
    for await (const batch of passOver(services, 0, pass))
      records.push(...batch.flatMap((record) => feedRecordIn(record) ?? []))
  }
  const read = `The read of '${pass.topic}'`
  const { lastImport } = await readTopicHead(services.cluster, pass.topic, (request) => ask(read, request), maxSearches)
  const groups = new Map(records.flatMap((one) => (one.kind === 'source' ? [[one.topic, one.groupId]] : [])))
  const times = new Map(Object.entries(lastImport?.origin?.fedTopics ?? {}))
  const added = [...groups.keys()].filter((topic) => !times.has(topic))
  // A feed that has not run since the import still stands where that backup has it, unless a mirror's copy was fed
  // instead.
  const isFed = (topic: string): boolean => groups.has(topic) || added.some((one) => isMirrorName(one, topic))
  const feeds = (lastImport?.origin?.feeds ?? []).filter(({ topic }) => !isFed(topic))
  const problems: string[] = []
  // Another program's transaction may stay open for minutes, so all topics wait together, and briefly.
  const openTransactionMs = Math.min(3_000, timeoutMs)
  const save = async ([topic, groupId]: [string, string]): Promise<void> => {
    const what = `A request about the feed of '${topic}' in the group '${groupId}'`
    let lacks = `the offsets of the feed of '${topic}', so a restored feed must be told where to begin`
    times.set(topic, null)
    try {
      const feed = await ask(what, (deadline) => saveFeed(services, topic, groupId, lastImport && records, deadline))
      feeds.push(feed)
      lacks = `the time of the oldest unapplied record of '${topic}', which a restore on another cluster needs`
      const areOpen = await ask(what, ({ signal }) => {
        const { bound } = groupLookup(services, { topic, groupId, signal, reportStall: () => undefined })
        return Promise.all(feed.offsets.map(async (_, at) => (await bound(at, 'latest')) > (await bound(at, 'stable'))))
      })
      const readTimes = ({ signal }: Abortable): Promise<number[]> =>
        Promise.all(feed.offsets.map((offset, at) => timeAt(services, at, offset, { ...pass, topic, signal })))
      const blocked = `The read of '${topic}', which has an open transaction,`
      const firsts = await (areOpen.includes(true) ? ask(blocked, readTimes, openTransactionMs) : ask(what, readTimes))
      times.set(topic, Math.min(startedAt, ...firsts))
    } catch (error) {
      problems.push(`The backup is complete, but lacks ${lacks}: ${reasonOf(error)}. Fix that and export again`)
    }
  }
  await Promise.all([...groups].map(save))
  // Old state topics lack the records of their feeds, but the shards of those feeds have stored positions.
  const hasNoUnrecordedFeed = (): Promise<boolean> =>
    ask('The read of positions', async () => {
      const { positions } = sharedReading(services)
      return (await positions.ofGroup(fleetTopic(services.settings.topic), defaultGroupOf(fleet))).size === 0
    }).catch(() => false)
  const hasAllFedTopics = lastImport
    ? lastImport.origin?.hasAllFedTopics
    : groups.size > 0 || (await hasNoUnrecordedFeed())
  return { feeds, fedTopics: Object.fromEntries(times), hasAllFedTopics, wasImported: lastImport && true, problems }
}

/** The time of the first committed record from `offset` on. Kafka finds that record or an earlier one by it. */
async function timeAt(services: Services, at: number, offset: string | null, pass: PassOptions): Promise<number> {
  for await (const [first] of passOver(services, at, { ...pass, from: BigInt(offset ?? 0), limit: undefined }))
    if (first !== undefined) return Math.max(0, Number(first.timestamp))
  return Number.POSITIVE_INFINITY
}

/** `records` is set for an imported fleet, whose group's offsets count only with a start among them. */
async function saveFeed(
  services: Services,
  topic: string,
  groupId: string,
  records: readonly FeedRow[] | undefined,
  deadline: Abortable,
): Promise<SavedFeed> {
  const length = await partitionCountOf(services, topic, Number.POSITIVE_INFINITY, deadline, 'Read')
  const lookup = groupLookup(services, { topic, groupId, signal: deadline.signal, reportStall: () => undefined })
  const stored = await Promise.all(Array.from({ length }, (_, partition) => lookup.start(partition)))
  const topicId = topicIdOf(services.cluster, topic)
  const offsets = stored.map((start, partition) => {
    if (records?.some((one) => startCovers(one, topic, partition)) === false) return null
    if (start === undefined) return isAdded(stored, partition) ? '0' : null
    return isOtherTopic(start.topicId, topicId) ? '0' : String(start.ownOffset ?? start.offset)
  })
  return { topic, groupId, clusterId: services.metadata.clusterId, topicId, offsets }
}
