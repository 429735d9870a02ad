/** Asks for the settings, ACLs and codec of one topic. */
import type { ApiResponse, MetadataTopic } from '../kafka/requests/api-table.js'
import type { Deadline } from '../kafka/requests/deadline.js'
import { dispositionOf, kafkaErrorName, refusalError } from '../kafka/requests/error-table.js'
import type { Asked, Survey } from '../kafka/requests/survey.js'
import type { Services } from '../services/services.js'
import type { PartitionScan } from '../topics/read/scan.js'
import type { Judgement } from './finding.js'
import { judgeRowWriters, judgeTopicPermissions } from './permission-findings.js'
import type { TopicCheck } from './topic-findings.js'

/** The topic as the cluster's response has it. */
export function topicIn({ topics }: ApiResponse<'Metadata'>, name: string): Asked<MetadataTopic> {
  const topic = topics.find((candidate) => candidate.topic === name)
  if (topic === undefined) return { kind: 'no-response', reason: 'the Metadata response does not include it' }
  const disposition = dispositionOf('Metadata', topic.errorCode)
  if (disposition === 'ok') return { kind: 'responded', value: topic }
  const reason = `Metadata answered ${kafkaErrorName(topic.errorCode)}`
  if (disposition === 'absent') return { kind: 'absent', reason }
  const attempted = { operation: 'Describe', resource: `topic '${name}'` }
  const isForbidden = refusalError('Metadata', topic.errorCode, attempted).code === 'UNAUTHORIZED'
  return isForbidden ? { kind: 'forbidden', ...attempted, reason } : { kind: 'no-response', reason }
}

export async function topicFacts(
  survey: Survey,
  topic: Asked<MetadataTopic>,
  name: string,
  brokerCount: number,
  deadline: Deadline,
): Promise<TopicCheck> {
  const settings = topic.kind === 'responded' ? await survey.topicSettings(name, deadline) : topic
  return { name, topic, settings, brokerCount }
}

export async function topicPermissions(
  survey: Survey,
  topic: Asked<MetadataTopic>,
  deadline: Deadline,
): Promise<readonly Judgement[]> {
  if (topic.kind !== 'responded') return []
  return judgeTopicPermissions(topic.value, await survey.acls(topic.value.topic, deadline))
}

export async function rowWriters(
  survey: Survey,
  topic: Asked<MetadataTopic>,
  deadline: Deadline,
): Promise<readonly Judgement[]> {
  if (topic.kind !== 'responded') return []
  return judgeRowWriters(topic.value.topic, await survey.acls(topic.value.topic, deadline))
}

/** A server may compress a topic whose settings do not say so, which only a read shows. */
export async function codecFindings(
  { connection }: Services,
  { name: topic, settings }: TopicCheck,
  scans: readonly PartitionScan[],
): Promise<readonly Judgement[]> {
  const type = settings.kind === 'responded' ? settings.value.get('compression.type') : undefined
  const missing =
    scans.find((scan) => scan.missingCodec !== undefined)?.missingCodec ??
    (await connection.missingCodec?.(type ?? 'producer'))
  if (missing === undefined) return []
  const found = `${type === missing.codec ? 'compression.type =' : 'batches in'} ${missing.codec}, which this process cannot read`
  const wanted = 'the codec in every member, or a topic without compression'
  return [{ code: 'topic-setting', severity: 'error', found, wanted, remedy: missing.reason, topic }]
}
