/**
 * Checks a cluster, and changes nothing in it. This file orders the checks and shares out the time. The `*-checks.ts`
 * files send the requests, and the `*-findings.ts` files judge the responses. A request without a response becomes a
 * finding.
 */
import { coordinationError, retriableError } from '../base/errors.js'
import { fleetTopic } from '../format/fleet/topic.js'
import { notesTopic } from '../format/notes/topic.js'
import type { Node } from '../kafka/requests/api-table.js'
import type { Deadline } from '../kafka/requests/deadline.js'
import { Survey } from '../kafka/requests/survey.js'
import { sentVersions } from '../services/connect.js'
import type { Services } from '../services/services.js'
import { type BrokerFacts, judgeBrokers, judgeIds, judgeServer, reachableBroker, settingOf } from './broker-findings.js'
import { orderedFindings, type VerifyFinding } from './finding.js'
import { type GrowthFacts, judgeGrowth } from './growth-findings.js'
import { fleetFindings, readLog, roleFacts } from './log-checks.js'
import { stateFindings } from './state-checks.js'
import { codecFindings, rowWriters, topicFacts, topicIn, topicPermissions } from './topic-checks.js'
import { judgeOptionalTopic, judgeTopic, judgeTransactionLog } from './topic-findings.js'
import { measureTopic, withScans } from './topic-sizes.js'
import { hangingTransactions, openTransactions, unfinishedTransactions } from './transaction-checks.js'

const transactionLog = '__transaction_state'

/** What is not as wanted, worst first. */
export async function verifyCluster(services: Services, deadline: Deadline): Promise<readonly VerifyFinding[]> {
  const { runtime, settings, cluster } = services
  const { topic } = settings
  const survey = new Survey(cluster)
  const totalMs = deadline.expiresAt - runtime.monotonicNow()
  // Each stage has a share of the time, so that the findings of one are returned even if a later one gets no response.
  const within = (share: number): Deadline => ({ ...deadline, expiresAt: deadline.expiresAt - totalMs * (1 - share) })

  const fleets = fleetTopic(topic)
  const notes = notesTopic(topic)
  const metadata = await survey.metadata([topic, transactionLog, fleets, notes], within(0.9))
  if (metadata.kind === 'forbidden') {
    const { operation, resource, reason } = metadata
    throw coordinationError('UNAUTHORIZED', `${operation} on ${resource}: ${reason}`, { operation, resource })
  }
  if (metadata.kind !== 'responded') {
    throw retriableError(`Cannot fetch metadata from any broker: ${metadata.reason}; check the brokers' addresses`)
  }
  const { brokers } = metadata.value
  const coordination = topicIn(metadata.value, topic)
  const measure = (name: string) => measureTopic(cluster, topicIn(metadata.value, name), brokers, within(0.6))
  const [facts, topicCheck, logCheck, fleetCheck, notesCheck, permissions, log, unfinished, names, sizes, ...writers] =
    await Promise.all([
      brokerFacts(survey, brokers, within(0.7)),
      topicFacts(survey, coordination, topic, brokers.length, within(0.7)),
      topicFacts(survey, topicIn(metadata.value, transactionLog), transactionLog, brokers.length, within(0.7)),
      topicFacts(survey, topicIn(metadata.value, fleets), fleets, brokers.length, within(0.7)),
      topicFacts(survey, topicIn(metadata.value, notes), notes, brokers.length, within(0.7)),
      topicPermissions(survey, coordination, within(0.7)),
      readLog(services, coordination, brokers, within(0.6)),
      unfinishedTransactions(survey, brokers, within(0.7)),
      survey.topicNames(within(0.7)),
      Promise.all([measure(topic), measure(fleets), measure(notes)]),
      ...[fleets, notes].map((name) => rowWriters(survey, topicIn(metadata.value, name), within(0.7))),
    ])
  const producers = await openTransactions(survey, coordination, brokers, facts, services, within(0.8))
  const roles = await roleFacts(services, survey, log, facts, within(0.9))
  const own = new Set<string>(log.reading.roles)
  const hanging = await hangingTransactions(services, survey, unfinished.ids, own, within(0.9))
  // Side by side, because an old fleet topic can use up its time.
  const [ofFleets, ofState, clusterIds] = await Promise.all([
    fleetFindings(services, topicIn(metadata.value, fleets), brokers, own, within(0.9)),
    stateFindings(services, survey, names, brokers, facts, within(0.95)),
    survey.clusterIds(brokers, within(0.97)),
  ])
  const broker = reachableBroker(facts)
  const growth: readonly GrowthFacts[] = [
    { kind: 'coordination', check: topicCheck, partitions: withScans(sizes[0], log.scans), broker },
    { kind: 'fleets', check: fleetCheck, partitions: withScans(sizes[1], ofFleets.scans), broker },
    { kind: 'notes', check: notesCheck, partitions: sizes[2], broker },
  ]
  return orderedFindings([
    ...judgeIds(clusterIds),
    ...judgeServer(metadata.value.clusterId),
    ...judgeBrokers(facts, sentVersions, settings.policy.transactionTimeoutMs),
    ...judgeTopic(topicCheck, {
      create: settings.createTopic,
      partitions: settings.partitions,
      partitionsAreFixed: settings.partitionsAreFixed,
    }),
    ...judgeTransactionLog(logCheck, settingOf(facts, 'transaction.state.log.replication.factor')),
    ...judgeOptionalTopic('fleets', fleetCheck),
    ...judgeOptionalTopic('notes', notesCheck),
    ...(await codecFindings(services, topicCheck, log.scans)),
    ...(await codecFindings(services, fleetCheck, ofFleets.scans)),
    ...(await codecFindings(services, notesCheck, [])),
    ...permissions,
    ...writers.flat(),
    ...unfinished.findings,
    ...producers,
    ...hanging,
    ...roles,
    ...ofFleets.findings,
    ...growth.flatMap(judgeGrowth),
    ...ofState,
  ])
}

async function brokerFacts(
  survey: Survey,
  brokers: readonly Node[],
  deadline: Deadline,
): Promise<readonly BrokerFacts[]> {
  return await Promise.all(
    brokers.map(async (node) => {
      const versions = await survey.apiVersions(node, deadline)
      const settings = versions.kind === 'responded' ? await survey.brokerSettings(node, deadline) : versions
      return { node, versions, settings }
    }),
  )
}
