/** Judges the partition count that a state topic has stored, and says why findings matter for such a topic. */
import { isCoordinationError } from '../base/errors.js'
import { partitionsKey } from '../format/fleet/state.js'
import { readingOf } from '../kafka/requests/at-leader.js'
import type { Cluster } from '../kafka/requests/cluster.js'
import type { MetadataTopic } from '../kafka/requests/connection.js'
import { type Deadline, withinTime } from '../kafka/requests/deadline.js'
import { isOperatingFailure } from '../kafka/requests/failures.js'
import { mayRead } from '../kafka/requests/survey.js'
import { placedPartitions, stateRunbook } from '../topics/state-partitions.js'
import { type Judgement, notChecked, type VerifyCode } from './finding.js'

const what = 'the partition count that a state topic has stored'

/** The usual reasons speak of roles. */
const whys: Partial<Record<VerifyCode, string>> = {
  'topic-setting': 'members refuse the topic, or the state of entities gets lost or takes long to load',
  'topic-replication': 'the state of entities depends on too few brokers',
  'partition-unavailable': 'its entities cannot be updated, or not after one more loss',
  'partition-count': 'members would not find the state of entities, so they refuse the topic',
  'permission-missing': 'a member cannot join its durable fleet without it',
  'write-held-widely': 'whoever may write there can change or delete the state of entities',
  'hanging-transaction': 'until it has ended its entities cannot be loaded, and committed readers stop',
}

export function explainedForState(finding: Judgement): Judgement {
  const why = whys[finding.code]
  return why === undefined ? finding : { ...finding, why }
}

/** An empty topic has no finding, because the first member stores the count. */
export async function storedCountFindings(
  cluster: Cluster,
  metadata: MetadataTopic,
  deadline: Deadline,
): Promise<readonly Judgement[]> {
  const { topic } = metadata
  if (!mayRead(metadata)) {
    const reason = 'this principal may not read the topic'
    return [notChecked(what, { kind: 'forbidden', ...readingOf(metadata), reason }, { topic })]
  }
  const partitionCount = metadata.partitions.length
  const otherCount = (stored: unknown): Omit<Judgement, 'severity' | 'remedy'> => {
    const wanted = `${stored}, to which its state was written`
    return { code: 'partition-count', found: `${partitionCount} partitions`, wanted, topic }
  }
  try {
    const reading = placedPartitions(cluster, { topic, partitionCount }, deadline)
    const stored = await withinTime(cluster.runtime, reading, deadline)
    if (stored === undefined || stored === partitionCount) return []
    // No error, because members may have the option already, and partitions cannot be removed.
    const remedy = `set durable.partitions to ${stored} in every member: one without it cannot join`
    return [{ ...otherCount(stored), severity: 'warning', remedy }]
  } catch (error) {
    deadline.signal?.throwIfAborted()
    if (!(error instanceof Error) || !(isCoordinationError(error) || isOperatingFailure(error))) throw error
    const refused = { severity: 'error', remedy: stateRunbook, topic } as const
    if (!isCoordinationError(error, 'TOPIC')) {
      return [notChecked(what, { kind: 'unanswered', reason: error.message }, { topic })]
    }
    if (error.setting === 'partitions') return [{ ...otherCount(error.wanted), ...refused }]
    if (error.setting === partitionsKey) {
      const found = `records, but none with the key '${partitionsKey}' in partition 0`
      return [{ code: 'partition-count', found, wanted: 'the stored partition count', ...refused }]
    }
    const wanted = 'the codec in every member, or a topic without compression'
    return [{ code: 'topic-setting', found: `batches in ${error.found}`, wanted, ...refused, remedy: error.message }]
  }
}
