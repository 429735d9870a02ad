/** Checks the state topics of durable fleets, with the layout that each has stored. */
import type { Runtime } from '../base/runtime.js'
import { type StateLayout, stateTopicPrefix, wayOf } from '../format/fleet/state.js'
import type { Node } from '../kafka/requests/api-table.js'
import type { Deadline } from '../kafka/requests/deadline.js'
import type { Asked, Survey } from '../kafka/requests/survey.js'
import type { Services } from '../services/services.js'
import { type BrokerFacts, reachableBroker } from './broker-findings.js'
import { type Judgement, notChecked, type VerifyCode } from './finding.js'
import { judgeGrowth } from './growth-findings.js'
import { firstLayout, newestLayoutFindings } from './layout-checks.js'
import { judgeRowWriters } from './permission-findings.js'
import { codecFindings, topicFacts, topicIn } from './topic-checks.js'
import { judgeStateTopic, type TopicCheck } from './topic-findings.js'
import { measureTopic } from './topic-sizes.js'
import { openTransactions } from './transaction-checks.js'

/** The usual reasons speak of roles. */
const whys: Partial<Record<VerifyCode, string>> = {
  'topic-setting': 'members refuse the topic, or the state of entities gets lost or takes long to load',
  'topic-replication': 'the state of entities depends on too few brokers',
  'partition-unavailable': 'entities on this partition cannot commit, now or after one more broker fails',
  'partition-count': 'members would not find the state of entities, so they refuse the topic',
  'permission-missing': 'a member cannot join its fleet without it',
  'write-held-widely': 'whoever may write there can change or delete the state of entities',
  'hanging-transaction': 'until it ends, its entities cannot load, and read_committed consumers are blocked',
}

function explainedForState(finding: Judgement): Judgement {
  const why = whys[finding.code]
  return why === undefined ? finding : { ...finding, why }
}

/** The most time for measuring all state topics, and again for finding their newest layouts. */
const longReadsMs = 10_000

interface CheckedTopic {
  readonly check: TopicCheck
  readonly layout: StateLayout | undefined
}

/** Checks the state topics that this principal may describe. */
export async function stateFindings(
  services: Services,
  survey: Survey,
  names: Asked<readonly string[]>,
  brokers: readonly Node[],
  facts: readonly BrokerFacts[],
  deadline: Deadline,
): Promise<readonly Judgement[]> {
  if (names.kind !== 'responded') return [notChecked('which state topics exist', names)]
  const prefix = stateTopicPrefix(services.settings.topic)
  const findings: Judgement[] = []
  const checked: CheckedTopic[] = []
  for (const name of names.value.filter((one) => one.startsWith(prefix)).sort()) {
    const metadata = await survey.metadata([name], deadline)
    const topic = metadata.kind === 'responded' ? topicIn(metadata.value, name) : metadata
    const check = await topicFacts(survey, topic, name, brokers.length, deadline)
    findings.push(...judgeStateTopic(check))
    if (topic.kind !== 'responded') continue
    const ofCodec = await codecFindings(services, check, [])
    const [{ layout, findings: ofLayout }, ...others] = await Promise.all([
      ofCodec.length > 0
        ? { layout: undefined, findings: ofCodec }
        : firstLayout(services.cluster, topic.value, deadline),
      openTransactions(survey, topic, brokers, facts, services, deadline),
      survey.acls(name, deadline).then((acls) => judgeRowWriters(name, acls, 'the state of its entities')),
    ])
    checked.push({ check, layout })
    findings.push(...ofLayout, ...others.flat())
  }
  // Long reads come last, so that a large topic costs no other topic its checks.
  const { runtime, cluster } = services
  const growth = await inSequence(runtime, checked, deadline, async ({ check, layout }, share) => {
    const partitions = await measureTopic(cluster, check.topic, brokers, share)
    const ownedBy = layout && wayOf(layout)
    return judgeGrowth({ kind: 'state', check, partitions, ownedBy, broker: reachableBroker(facts) })
  })
  const byPartition = checked.flatMap(({ check, layout }) =>
    layout?.isByPartition ? [{ topic: check.name, layout }] : [],
  )
  const ofNewest = await inSequence(runtime, byPartition, deadline, ({ topic, layout }, share) =>
    newestLayoutFindings(cluster, topic, layout, share),
  )
  return [...[...findings, ...ofNewest].map(explainedForState), ...growth]
}

/** Gives each topic an equal share of the time that is left. */
async function inSequence<Topic>(
  runtime: Runtime,
  topics: readonly Topic[],
  deadline: Deadline,
  check: (topic: Topic, share: Deadline) => Promise<readonly Judgement[]>,
): Promise<readonly Judgement[]> {
  const endsAt = Math.min(deadline.expiresAt, runtime.monotonicNow() + longReadsMs)
  const findings: Judgement[] = []
  for (const [index, topic] of topics.entries()) {
    const now = runtime.monotonicNow()
    findings.push(...(await check(topic, { ...deadline, expiresAt: now + (endsAt - now) / (topics.length - index) })))
  }
  return findings
}
