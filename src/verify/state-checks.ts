/** Checks the state topics of durable fleets, with the partition count that each has stored. */
import { isCoordinationError } from '../base/errors.js'
import { partitionsKey, stateTopicPrefix } from '../format/fleet/state.js'
import type { MetadataTopic, Node } from '../kafka/requests/api-table.js'
import { readingOf } from '../kafka/requests/at-leader.js'
import type { Cluster } from '../kafka/requests/cluster.js'
import { type Deadline, withinTime } from '../kafka/requests/deadline.js'
import { isOperatingFailure } from '../kafka/requests/failures.js'
import { type Asked, mayRead, type Survey } from '../kafka/requests/survey.js'
import type { Services } from '../services/services.js'
import { readLayout, stateRunbook } from '../topics/state-layout.js'
import { type BrokerFacts, reachableBroker } from './broker-findings.js'
import { type Judgement, notChecked, type VerifyCode } from './finding.js'
import { judgeGrowth } from './growth-findings.js'
import { judgeRowWriters } from './permission-findings.js'
import { codecFindings, topicFacts, topicIn } from './topic-checks.js'
import { judgeStateTopic, type TopicCheck } from './topic-findings.js'
import { measureTopic } from './topic-sizes.js'
import { openTransactions } from './transaction-checks.js'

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

function explainedForState(finding: Judgement): Judgement {
  const why = whys[finding.code]
  return why === undefined ? finding : { ...finding, why }
}

/** An empty topic has no finding, because the first member stores the count. */
async function storedCountFindings(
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
    const reading = readLayout(cluster, { topic, partitionCount }, deadline)
    const stored = (await withinTime(cluster.runtime, reading, deadline))?.partitions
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

/** The most time for measuring all state topics. */
const stateSizesMs = 10_000

/** Checks the state topics that this principal may describe. */
export async function stateFindings(
  services: Services,
  survey: Survey,
  names: Asked<readonly string[]>,
  brokers: readonly Node[],
  facts: readonly BrokerFacts[],
  deadline: Deadline,
): Promise<readonly Judgement[]> {
  if (names.kind !== 'answered') return [notChecked('which state topics exist', names)]
  const prefix = stateTopicPrefix(services.settings.topic)
  const findings: Judgement[] = []
  const checks: TopicCheck[] = []
  for (const name of names.value.filter((one) => one.startsWith(prefix)).sort()) {
    const metadata = await survey.metadata([name], deadline)
    const topic = metadata.kind === 'answered' ? topicIn(metadata.value, name) : metadata
    const check = await topicFacts(survey, topic, name, brokers.length, deadline)
    findings.push(...judgeStateTopic(check))
    if (topic.kind !== 'answered') continue
    checks.push(check)
    const ofCodec = await codecFindings(services, check, [])
    const others = await Promise.all([
      ofCodec.length > 0 ? ofCodec : storedCountFindings(services.cluster, topic.value, deadline),
      openTransactions(survey, topic, brokers, facts, services, deadline),
      survey.acls(name, deadline).then((acls) => judgeRowWriters(name, acls, 'the state of its entities')),
    ])
    findings.push(...others.flat())
  }
  // Sizes come last and share what time is left, so that a large topic costs no other topic its checks or figures.
  const { runtime, cluster } = services
  const endsAt = Math.min(deadline.expiresAt, runtime.monotonicNow() + stateSizesMs)
  const growth: Judgement[] = []
  for (const [index, check] of checks.entries()) {
    const now = runtime.monotonicNow()
    const share = { ...deadline, expiresAt: now + (endsAt - now) / (checks.length - index) }
    const partitions = await measureTopic(cluster, check.topic, brokers, share)
    growth.push(...judgeGrowth({ kind: 'state', check, partitions, broker: reachableBroker(facts) }))
  }
  return [...findings.map(explainedForState), ...growth]
}
