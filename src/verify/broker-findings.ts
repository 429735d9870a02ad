/** Judges the brokers by their request versions, features and settings. Pure. */
import { addressOf, brokerName } from '../base/broker-list.js'
import type { ApiRange, ApiResponse, Node } from '../kafka/requests/api-table.js'
import type { Asked } from '../kafka/requests/survey.js'
import { commonVersion, describeVersions, servesUpTo, versionRemedy } from '../kafka/requests/versions.js'
import { type Judgement, notChecked, type VerifySeverity } from './finding.js'

/** A request that the library sends, with the versions that it can send. */
export interface SentVersions extends ApiRange {
  readonly api: string
  /** Only checks send it, and they go on without it. */
  readonly isOptional: boolean
}

export interface BrokerFacts {
  readonly node: Node
  readonly versions: Asked<ApiResponse<'ApiVersions'>>
  readonly settings: Asked<Configs>
}

export type Configs = ReadonlyMap<string, string | null>

export function judgeBrokers(
  brokers: readonly BrokerFacts[],
  sent: readonly SentVersions[],
  transactionTimeoutMs: number,
): readonly Judgement[] {
  const findings = brokers.flatMap(({ node, versions, settings }) =>
    versions.kind === 'responded'
      ? [
          ...judgeVersions(node, versions.value, sent),
          ...judgeVerification(node, versions.value, settings),
          ...(settings.kind === 'responded' ? judgeBrokerSettings(node, settings.value, transactionTimeoutMs) : []),
        ]
      : [unreachable(node, versions.reason)],
  )
  // A permission counts for the whole cluster, so one finding is enough.
  const unread = brokers.find(
    ({ versions, settings }) => versions.kind === 'responded' && settings.kind !== 'responded',
  )
  if (unread !== undefined && unread.settings.kind !== 'responded') {
    findings.push(notChecked("the brokers' settings", unread.settings))
  }
  return [...findings, ...judgeTransactionVersion(brokers)]
}

/** Redpanda puts its name before each cluster id. Kafka's protocol does not show its cluster properties. */
export function judgeServer(clusterId: string | null): readonly Judgement[] {
  if (clusterId?.startsWith('redpanda.') !== true) return []
  return [
    {
      code: 'not-checked',
      severity: 'warning',
      found:
        'the server is Redpanda, whose clusters clear the transactional bit by default if they were created with 26.1.1 or later',
      wanted: 'log_compaction_tx_batch_removal_enabled = false',
      remedy:
        'check it with `rpk cluster config get`, or processes stop after the first compaction; see docs/operations/cluster.md#cleared-transactional-bits',
    },
  ]
}

/** Compares the cluster ids. An advertised address without a response has the finding `broker-unreachable` instead. */
export function judgeIds(responses: ReadonlyMap<Node, Asked<string | null>>): readonly Judgement[] {
  const places = new Map<string | null, readonly string[]>()
  const unchecked: Judgement[] = []
  for (const [node, asked] of responses) {
    if (asked.kind === 'responded') places.set(asked.value, [...(places.get(asked.value) ?? []), brokerName(node)])
    else if (node.id < 0) unchecked.push(notChecked(`the cluster id of ${brokerName(node)}`, asked))
  }
  const found = [...places].flatMap(([id, names]) => (id === null ? [] : `cluster ${id} at ${names.join(', ')}`))
  if (found.length < 2) return unchecked
  const remedy = 'list the brokers of one cluster only, and make their advertised.listeners lead to that cluster'
  return [{ code: 'cluster-id', severity: 'error', found: found.join('; '), wanted: 'one id', remedy }, ...unchecked]
}

function unreachable(node: Node, reason: string): Judgement {
  return {
    code: 'broker-unreachable',
    severity: 'error',
    found: `no answer from ${addressOf(node)}: ${reason}`,
    wanted: "a response from every broker in the cluster's metadata",
    remedy: 'check that the broker is running, and that this process can reach the address in its advertised.listeners',
    broker: node.id,
  }
}

function judgeVersions(
  node: Node,
  { apis }: ApiResponse<'ApiVersions'>,
  sent: readonly SentVersions[],
): readonly Judgement[] {
  return sent.flatMap((versions): Judgement | [] => {
    const { api, apiKey, isOptional } = versions
    const range = apis.find((candidate) => candidate.apiKey === apiKey)
    if (commonVersion(versions, range) !== undefined) return []
    const served = range === undefined ? 'not supported' : `supported in ${describeVersions(range)}`
    return {
      code: 'api-unsupported',
      severity: isOptional ? 'info' : 'error',
      found: `${api} is ${served}`,
      wanted: `${api} in ${describeVersions(versions)}`,
      remedy: isOptional
        ? 'nothing: only some checks need it; see docs/operations/cluster.md#missing-requests'
        : versionRemedy(versions, range),
      broker: node.id,
    }
  })
}

function judgeBrokerSettings(node: Node, settings: Configs, transactionTimeoutMs: number): readonly Judgement[] {
  const longest = numberOf(settings, 'transaction.max.timeout.ms')
  if (longest === undefined || longest >= transactionTimeoutMs) return []
  return [
    {
      code: 'transaction-timeout',
      severity: 'error',
      found: `transaction.max.timeout.ms = ${longest}`,
      wanted: `at least ${transactionTimeoutMs}, the client's transactionTimeoutMs`,
      remedy: 'raise it on every broker, or lower transactionTimeoutMs or leaseMs',
      broker: node.id,
    },
  ]
}

const verification = 'transaction.partition.verification.enable'

/** Whether the broker checks that a write belongs to an open transaction (KIP-890). */
function judgeVerification(
  node: Node,
  { apis, features }: ApiResponse<'ApiVersions'>,
  settings: Asked<Configs>,
): readonly Judgement[] {
  const finding = (severity: VerifySeverity, found: string, remedy: string): readonly Judgement[] => [
    {
      code: 'transaction-version',
      severity,
      found,
      wanted: `Kafka 3.7 or newer with ${verification} = true`,
      remedy: `${remedy}; until then see docs/reference/guarantees.md#brokers-that-do-not-verify-writes`,
      broker: node.id,
    },
  ]
  const setting = settings.kind === 'responded' ? settings.value.get(verification) : undefined
  if (setting === 'false') return finding('warning', `${verification} = false`, 'set it to true')
  // Settings may be forbidden. AddPartitionsToTxn 4 came with Kafka 3.6, and Produce 10 with 3.7.
  if (servesUpTo(apis, 24, 4)) {
    return servesUpTo(apis, 0, 10)
      ? []
      : finding('info', 'Kafka 3.6 does not verify offsets of transactions', 'upgrade it')
  }
  if (setting === 'true' || features.has('transaction.version')) return []
  return finding('warning', 'the broker shows no sign of verifying writes of transactions, as before 3.6', 'upgrade it')
}

function judgeTransactionVersion(brokers: readonly BrokerFacts[]): readonly Judgement[] {
  const levels = brokers.flatMap(({ versions }) =>
    versions.kind === 'responded' ? [versions.value.features.get('transaction.version') ?? 0] : [],
  )
  const lowest = Math.min(...levels)
  if (levels.length === 0 || lowest >= 2) return []
  return [
    {
      code: 'transaction-version',
      severity: 'info',
      found: `transaction.version = ${[...new Set(levels)].sort().join(' and ')}`,
      wanted: 'transaction.version = 2 (Kafka 4.0 and newer)',
      remedy:
        'the library works with either; to protect other producers too: kafka-features.sh upgrade --feature transaction.version=2',
    },
  ]
}

/** The setting as a number; undefined where there is none. */
export function numberOf(settings: Configs, name: string): number | undefined {
  const value = Number(settings.get(name) ?? Number.NaN)
  return Number.isFinite(value) ? value : undefined
}

export function reachableBroker(facts: readonly BrokerFacts[]): Node | undefined {
  return facts.find(({ versions }) => versions.kind === 'responded')?.node
}

/** The greatest value of a setting among the brokers that responded. */
export function settingOf(facts: readonly BrokerFacts[], name: string): number | undefined {
  const known = facts.flatMap(({ settings }) => (settings.kind === 'responded' ? [settings.value] : []))
  const values = known.flatMap((settings) => numberOf(settings, name) ?? [])
  return values.length === 0 ? undefined : Math.max(...values)
}
