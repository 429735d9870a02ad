/**
 * Checks a cluster: asks each broker for its versions, settings and transactions, reads the coordination topic and that of fleets, measures
 * all our topics, and has the `*-findings.ts` files judge them.
 *
 * A question without an answer becomes a finding. It must not change anything. It reads the topic by itself and not through the client's log,
 * which refuses a topic with wrong settings.
 */
import { coordinationError, retriableError } from '../base/errors.js'
import { wallNow } from '../base/runtime.js'
import { isBeingFinished } from '../election/lookup.js'
import { stateTopicPrefix } from '../format/fleet/state.js'
import { fleetTopic } from '../format/fleet/topic.js'
import { notesTopic } from '../format/notes/topic.js'
import type { ApiResponse, MetadataTopic, Node, TransactionDescription } from '../kafka/requests/connection.js'
import { type Deadline, pause } from '../kafka/requests/deadline.js'
import { dispositionOf, kafkaErrorName, refusalError } from '../kafka/requests/error-table.js'
import { type Asked, byLeader, mayRead, Survey } from '../kafka/requests/survey.js'
import { sentVersions } from '../services/connect.js'
import type { Services } from '../services/services.js'
import type { SettledRecord } from '../topics/read/markers.js'
import { type PartitionScan, scanPartition } from '../topics/read/scan.js'
import { type BrokerFacts, judgeBrokers, numberOf } from './broker-findings.js'
import { type Judgement, notChecked, orderedFindings, type VerifyFinding } from './finding.js'
import { type GrowthFacts, judgeGrowth } from './growth-findings.js'
import { LogReading, type RoleLookup } from './log-findings.js'
import { MemberAddresses } from './member-findings.js'
import { judgeRolePermissions, judgeRowWriters, judgeTopicPermissions } from './permission-findings.js'
import { StampClashes } from './stamp-findings.js'
import { explainedForState, storedCountFindings } from './state-findings.js'
import {
  judgeOptionalTopic,
  judgeStateTopic,
  judgeTopic,
  judgeTransactionLog,
  type TopicCheck,
} from './topic-findings.js'
import { measureTopic, withScans } from './topic-sizes.js'
import { judgeProducers, judgeTransactions } from './transaction-findings.js'

const transactionLog = '__transaction_state'
/** Roles mostly share their permissions, and to ask for those of one takes a request. */
const maxRolesCheckedForPermissions = 50
/** Younger transactions are simply in progress. */
const youngestTransactionMs = 5_000
/** A transaction that is being finished and has not changed for this time is stuck. */
const finishingMs = 2_000
/** The most time for measuring all state topics. */
const stateSizesMs = 10_000

/** What is not as wanted, worst first. */
export async function verifyCluster(services: Services, deadline: Deadline): Promise<readonly VerifyFinding[]> {
  const { runtime, settings, cluster } = services
  const { topic } = settings
  const survey = new Survey(cluster)
  const totalMs = deadline.expiresAt - runtime.monotonicNow()
  // Each stage has a share of the time, so that the findings of one are returned even if a later one gets no answer.
  const within = (share: number): Deadline => ({ ...deadline, expiresAt: deadline.expiresAt - totalMs * (1 - share) })

  const fleets = fleetTopic(topic)
  const notes = notesTopic(topic)
  const metadata = await survey.metadata([topic, transactionLog, fleets, notes], within(0.9))
  if (metadata.kind !== 'answered') {
    if (metadata.kind === 'forbidden') throw unauthorized(metadata)
    throw retriableError(`No broker could be asked: ${metadata.reason}`)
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
  const [ofFleets, ofState] = await Promise.all([
    fleetFindings(services, topicIn(metadata.value, fleets), brokers, own, within(0.9)),
    stateFindings(services, survey, names, brokers, facts, within(0.95)),
  ])
  const broker = reachableBroker(facts)
  const growth: readonly GrowthFacts[] = [
    { kind: 'coordination', check: topicCheck, partitions: withScans(sizes[0], log.scans), broker },
    { kind: 'fleets', check: fleetCheck, partitions: withScans(sizes[1], ofFleets.scans), broker },
    { kind: 'notes', check: notesCheck, partitions: sizes[2], broker },
  ]
  return orderedFindings([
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

function reachableBroker(facts: readonly BrokerFacts[]): Node | undefined {
  return facts.find(({ versions }) => versions.kind === 'answered')?.node
}

function unauthorized(asked: Extract<Asked<unknown>, { kind: 'forbidden' }>): Error {
  const { operation, resource, reason } = asked
  return coordinationError('UNAUTHORIZED', `${operation} on ${resource}: ${reason}`, { operation, resource })
}

/** The topic as the cluster's answer has it. */
function topicIn({ topics }: ApiResponse<'Metadata'>, name: string): Asked<MetadataTopic> {
  const topic = topics.find((candidate) => candidate.topic === name)
  if (topic === undefined) return { kind: 'unanswered', reason: 'the answer did not name it' }
  const disposition = dispositionOf('Metadata', topic.errorCode)
  if (disposition === 'ok') return { kind: 'answered', value: topic }
  const reason = `Metadata answered ${kafkaErrorName(topic.errorCode)}`
  if (disposition === 'absent') return { kind: 'absent', reason }
  const attempted = { operation: 'Describe', resource: `topic '${name}'` }
  const isForbidden = refusalError('Metadata', topic.errorCode, attempted).code === 'UNAUTHORIZED'
  return isForbidden ? { kind: 'forbidden', ...attempted, reason } : { kind: 'unanswered', reason }
}

async function brokerFacts(
  survey: Survey,
  brokers: readonly Node[],
  deadline: Deadline,
): Promise<readonly BrokerFacts[]> {
  return await Promise.all(
    brokers.map(async (node) => {
      const versions = await survey.apiVersions(node, deadline)
      const settings = versions.kind === 'answered' ? await survey.brokerSettings(node, deadline) : versions
      return { node, versions, settings }
    }),
  )
}

async function topicFacts(
  survey: Survey,
  topic: Asked<MetadataTopic>,
  name: string,
  brokerCount: number,
  deadline: Deadline,
): Promise<TopicCheck> {
  const settings = topic.kind === 'answered' ? await survey.topicSettings(name, deadline) : topic
  return { name, topic, settings, brokerCount }
}

async function topicPermissions(
  survey: Survey,
  topic: Asked<MetadataTopic>,
  deadline: Deadline,
): Promise<readonly Judgement[]> {
  if (topic.kind !== 'answered') return []
  return judgeTopicPermissions(topic.value, await survey.acls(topic.value.topic, deadline))
}

async function rowWriters(
  survey: Survey,
  topic: Asked<MetadataTopic>,
  deadline: Deadline,
): Promise<readonly Judgement[]> {
  if (topic.kind !== 'answered') return []
  return judgeRowWriters(topic.value.topic, await survey.acls(topic.value.topic, deadline))
}

interface Log {
  readonly reading: LogReading
  readonly scans: readonly PartitionScan[]
}

async function readLog(
  services: Services,
  topic: Asked<MetadataTopic>,
  brokers: readonly Node[],
  deadline: Deadline,
): Promise<Log> {
  if (topic.kind !== 'answered' || !mayRead(topic.value)) return { reading: new LogReading(1), scans: [] }
  const reading = new LogReading(Math.max(1, topic.value.partitions.length))
  return { reading, scans: await scanTopic(services, topic.value, brokers, reading.take.bind(reading), deadline) }
}

async function fleetFindings(
  services: Services,
  asked: Asked<MetadataTopic>,
  brokers: readonly Node[],
  roles: ReadonlySet<string>,
  deadline: Deadline,
): Promise<{ readonly findings: readonly Judgement[]; readonly scans: readonly PartitionScan[] }> {
  if (asked.kind !== 'answered' || !mayRead(asked.value)) return { findings: [], scans: [] }
  const { topic } = asked.value
  const addresses = new MemberAddresses()
  const clashes = new StampClashes(roles)
  const take = (_: number, records: readonly SettledRecord[]): void => {
    addresses.take(records)
    clashes.take(records)
  }
  const scans = await scanTopic(services, asked.value, brokers, take, deadline)
  // A part of a log names members that have left since.
  const reason = scans.find(({ problem }) => problem !== undefined)?.problem
  if (reason === undefined) return { findings: [...addresses.findings(topic), ...clashes.findings()], scans }
  const what = 'the addresses of members and the names of entities'
  return { findings: [notChecked(what, { kind: 'unanswered', reason }, { topic })], scans }
}

/** Checks the state topics that this principal may describe. */
async function stateFindings(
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

/** A server may compress a topic whose settings do not say so, which only a read shows. */
async function codecFindings(
  { connection }: Services,
  { name: topic, settings }: TopicCheck,
  scans: readonly PartitionScan[],
): Promise<readonly Judgement[]> {
  const type = settings.kind === 'answered' ? settings.value.get('compression.type') : undefined
  const missing =
    scans.find((scan) => scan.missingCodec !== undefined)?.missingCodec ??
    (await connection.missingCodec?.(type ?? 'producer'))
  if (missing === undefined) return []
  const found = `${type === missing.codec ? 'compression.type =' : 'batches in'} ${missing.codec}, which this process cannot read`
  const wanted = 'the codec in every member, or a topic without compression'
  return [{ code: 'topic-setting', severity: 'error', found, wanted, remedy: missing.reason, topic }]
}

async function scanTopic(
  { cluster }: Services,
  { topic, partitions }: MetadataTopic,
  brokers: readonly Node[],
  take: (partition: number, records: readonly SettledRecord[], settledBelow: bigint) => void,
  deadline: Deadline,
): Promise<readonly PartitionScan[]> {
  const scans = await Promise.all(
    [...byLeader(partitions, brokers).values()].map(async (those) => {
      const done: PartitionScan[] = []
      // One after the other, because the roles that this client leads use the same socket.
      for (const partition of those) {
        const place = { topic, partition }
        done.push(await scanPartition(cluster, place, (...read) => take(partition, ...read), deadline))
      }
      return done
    }),
  )
  return scans.flat()
}

/** Open transactions on the topic that no coordinator will end. */
async function openTransactions(
  survey: Survey,
  topic: Asked<MetadataTopic>,
  brokers: readonly Node[],
  facts: readonly BrokerFacts[],
  { runtime }: Services,
  deadline: Deadline,
): Promise<readonly Judgement[]> {
  if (topic.kind !== 'answered' || !mayRead(topic.value)) return []
  const { topic: name, partitions } = topic.value
  const longestMs = settingOf(facts, 'transaction.max.timeout.ms')
  const judged = [...byLeader(partitions, brokers)].map(async ([leader, those]) => {
    const producers = await survey.producers(leader, name, those, deadline)
    return judgeProducers(name, producers, longestMs, wallNow(runtime))
  })
  return (await Promise.all(judged)).flat()
}

/** The greatest value of a setting among the brokers that answered. */
function settingOf(facts: readonly BrokerFacts[], name: string): number | undefined {
  const values = facts.flatMap(({ settings }) => {
    const value = settings.kind === 'answered' ? numberOf(settings.value, name) : undefined
    return value === undefined ? [] : [value]
  })
  return values.length === 0 ? undefined : Math.max(...values)
}

async function unfinishedTransactions(
  survey: Survey,
  brokers: readonly Node[],
  deadline: Deadline,
): Promise<{ readonly ids: readonly string[]; readonly findings: readonly Judgement[] }> {
  const listed = await Promise.all(
    brokers.map((node) => survey.unfinishedTransactions(node, youngestTransactionMs, deadline)),
  )
  return {
    ids: listed.flatMap((asked) => (asked.kind === 'answered' ? asked.value : [])),
    findings: listed.flatMap((asked, index) => {
      const broker = brokers[index]?.id
      if (asked.kind === 'answered' || broker === undefined) return []
      return [notChecked('the transactions of a coordinator', asked, { broker })]
    }),
  }
}

/** Hanging transactions of roles, or with records in the coordination topic. Others have nothing to do with this library. */
async function hangingTransactions(
  { runtime, settings }: Services,
  survey: Survey,
  ids: readonly string[],
  roles: ReadonlySet<string>,
  deadline: Deadline,
): Promise<readonly Judgement[]> {
  const describe = async (those: readonly string[]): Promise<readonly TransactionDescription[]> =>
    [...(await survey.transactions(those, deadline)).values()].flatMap((asked) =>
      asked.kind === 'answered' ? [asked.value] : [],
    )
  const first = (await describe(ids)).filter(
    ({ transactionalId, topics }) => roles.has(transactionalId) || topics.some(({ topic }) => topic === settings.topic),
  )
  const finishing = first.filter(({ state }) => isBeingFinished({ found: true, state }))
  if (finishing.length > 0) await pause(runtime, finishingMs, deadline)
  const second = new Map(
    (await describe(finishing.map(({ transactionalId }) => transactionalId))).map((transaction) => [
      transaction.transactionalId,
      transaction,
    ]),
  )
  return judgeTransactions(
    first.map((transaction) => ({
      transaction,
      isStuck: isSame(transaction, second.get(transaction.transactionalId)),
    })),
    wallNow(runtime),
  )
}

function isSame(before: TransactionDescription, after: TransactionDescription | undefined): boolean {
  return (
    after?.state === before.state &&
    after.producerId === before.producerId &&
    after.producerEpoch === before.producerEpoch &&
    after.startTimeMs === before.startTimeMs
  )
}

async function roleFacts(
  { runtime, settings }: Services,
  survey: Survey,
  { reading, scans }: Log,
  facts: readonly BrokerFacts[],
  deadline: Deadline,
): Promise<readonly Judgement[]> {
  const { roles } = reading
  const sentAt = runtime.monotonicNow()
  const described = await survey.transactions(roles, deadline)
  const lookups = new Map<string, RoleLookup>()
  for (const [role, asked] of described) {
    if (asked.kind === 'answered') {
      const { producerId, producerEpoch } = asked.value
      lookups.set(role, { found: true, producerId, producerEpoch, sentAt })
    } else if (asked.kind === 'absent') {
      lookups.set(role, { found: false, producerId: -1n, producerEpoch: -1, sentAt })
    }
  }
  const permissions = await Promise.all(
    roles.slice(0, maxRolesCheckedForPermissions).map(async (role) => {
      const describe: Asked<unknown> = described.get(role) ?? { kind: 'unanswered', reason: 'it was not asked' }
      // Where the role may not be described or its coordinator is silent, there is no use in asking for more.
      const mayAsk = describe.kind === 'answered' || describe.kind === 'absent'
      return { role, describe, write: mayAsk ? await survey.mayWriteUnder(role, deadline) : describe }
    }),
  )
  return [
    ...judgeRolePermissions(permissions),
    ...reading.findings(scans, {
      topic: settings.topic,
      now: runtime.wallNow(),
      policy: settings.policy,
      lookups,
      idExpirationMs: settingOf(facts, 'transactional.id.expiration.ms'),
    }),
  ]
}
