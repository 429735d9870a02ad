/** Checks what a state topic has stored about itself: its partition count and its way of owning. */
import { type CoordinationErrorOf, isCoordinationError } from '../base/errors.js'
import { utf8Text } from '../format/bytes.js'
import { importKey } from '../format/fleet/import-record.js'
import { keyKind } from '../format/fleet/key-kind.js'
import { partitionsKey, placementKey, type StateLayout } from '../format/fleet/state.js'
import type { MetadataTopic } from '../kafka/requests/api-table.js'
import { readingOf } from '../kafka/requests/at-leader.js'
import type { Cluster } from '../kafka/requests/cluster.js'
import { type Deadline, withinTime } from '../kafka/requests/deadline.js'
import { isOperatingFailure } from '../kafka/requests/failures.js'
import { mayRead } from '../kafka/requests/survey.js'
import type { SettledRecord } from '../topics/read/markers.js'
import { scanPartition } from '../topics/read/scan.js'
import { checkNewestLayout, readLayout, stateRunbook } from '../topics/state-layout.js'
import { type Judgement, notChecked } from './finding.js'

const what = 'the partition count that a state topic has stored'

/** The layout by which members go. An empty topic has no finding, because the first member stores the layout. */
export async function firstLayout(
  cluster: Cluster,
  metadata: MetadataTopic,
  deadline: Deadline,
): Promise<{ readonly layout?: StateLayout | undefined; readonly findings: readonly Judgement[] }> {
  const { topic } = metadata
  if (!mayRead(metadata)) {
    const reason = 'this principal may not read the topic'
    return { findings: [notChecked(what, { kind: 'forbidden', ...readingOf(metadata), reason }, { topic })] }
  }
  const partitionCount = metadata.partitions.length
  try {
    const layout = await withinTime(cluster.runtime, readLayout(cluster, { topic, partitionCount }, deadline), deadline)
    if (layout === undefined || layout.partitions === partitionCount) return { layout, findings: [] }
    // No error, because members may have the option already, and partitions cannot be removed.
    const remedy = `set the entities' option partitions to ${layout.partitions} in every member: one without it cannot join`
    const warning = { ...otherCount(partitionCount, layout.partitions), severity: 'warning', remedy, topic } as const
    return { layout, findings: [warning] }
  } catch (error) {
    deadline.signal?.throwIfAborted()
    if (isCoordinationError(error, 'TOPIC')) return { findings: [judgeRefusal(topic, error)] }
    if (!(error instanceof Error) || !(isCoordinationError(error) || isOperatingFailure(error))) throw error
    return { findings: [notChecked(what, { kind: 'no-response', reason: error.message }, { topic })] }
  }
}

/**
 * Reads partition 0 of a topic that is owned by partition, to find an overwritten layout before compaction shows it.
 */
export async function newestLayoutFindings(
  cluster: Cluster,
  topic: string,
  first: StateLayout,
  deadline: Deadline,
): Promise<readonly Judgement[]> {
  const newest = new Map<string | undefined, SettledRecord>()
  const take = (records: readonly SettledRecord[]): void => {
    for (const record of records) {
      if (record.key === null || keyKind(record.key) !== 'layout') continue
      const key = utf8Text(record.key)
      if (record.offset > (newest.get(key)?.offset ?? -1n)) newest.set(key, record)
    }
  }
  // A request that times out resets the socket that this client's leaders use.
  const unhurried = { ...deadline, responsesUntil: Number.POSITIVE_INFINITY }
  const { problem: reason } = await scanPartition(cluster, { topic, partition: 0 }, take, unhurried)
  if (reason !== undefined) {
    const finding = notChecked(`whether '${partitionsKey}' was overwritten`, { kind: 'no-response', reason }, { topic })
    return [{ ...finding, remedy: 'nothing, if members can join: each checks this when it joins' }]
  }
  try {
    const hasPlacement = (newest.get(placementKey)?.value ?? null) !== null
    checkNewestLayout(topic, first.partitions, { partitions: newest.get(partitionsKey)?.value, hasPlacement })
    return []
  } catch (error) {
    if (!isCoordinationError(error, 'TOPIC')) throw error
    return [judgeRefusal(topic, error)]
  }
}

function judgeRefusal(topic: string, error: CoordinationErrorOf<'TOPIC'>): Judgement {
  const refused = { severity: 'error', remedy: stateRunbook, topic } as const
  if (error.setting === 'partitions') return { ...otherCount(error.found, error.wanted), ...refused }
  if (error.setting === partitionsKey) {
    const found = `records, but none with the key '${partitionsKey}' in partition 0`
    return { code: 'partition-count', found, wanted: 'the stored partition count', ...refused }
  }
  if (error.setting === importKey) {
    const found = 'an unfinished import, which members refuse'
    return { code: 'partition-count', found, wanted: 'a finished import', ...refused, remedy: error.message }
  }
  if (error.setting === placementKey) {
    const found = `'${partitionsKey}' and '${placementKey}' disagree on whether the topic is owned by partition`
    const wanted = `'${placementKey}', and behind it a '${partitionsKey}' of version 1`
    const why = 'members refuse the topic'
    return { code: 'placement', found, wanted, why, ...refused }
  }
  const wanted = 'the codec in every member, or a topic without compression'
  return { code: 'topic-setting', found: `batches in ${error.found}`, wanted, ...refused, remedy: error.message }
}

function otherCount(found: unknown, stored: unknown): Pick<Judgement, 'code' | 'found' | 'wanted'> {
  return { code: 'partition-count', found: `${found} partitions`, wanted: `${stored}, to which its state was written` }
}
