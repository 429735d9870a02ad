/**
 * The findings of `verify`: their codes, their fields and their order.
 *
 * Codes and fields are under semver, texts are for people.
 */

import { groupBy } from '../base/maps.js'
import type { Asked } from '../kafka/requests/survey.js'

/** The kind of a finding. docs/operations/doctor.md explains each. */
export type VerifyCode =
  | 'broker-unreachable'
  | 'cluster-id'
  | 'api-unsupported'
  | 'transaction-version'
  | 'transaction-log'
  | 'transaction-timeout'
  | 'topic-missing'
  | 'topic-setting'
  | 'topic-replication'
  | 'partition-unavailable'
  | 'partition-count'
  | 'placement'
  | 'permission-missing'
  | 'write-held-widely'
  | 'clock'
  | 'hanging-transaction'
  | 'foreign-record'
  | 'unreadable-record'
  | 'dead-registration'
  | 'epoch-near-exhaustion'
  | 'id-near-expiry'
  | 'short-lease'
  | 'member-address'
  | 'stamp-clash'
  | 'stuck-message'
  | 'stopped-message'
  | 'topic-size'
  | 'slow-start'
  | 'marker-run'
  | 'not-checked'

/**
 * How serious a finding is.
 *
 * - `error`: roles cannot be led, or the library's guarantees do not hold.
 * - `warning`: the library works now, but may stop working in an outage, in an attack or after some months.
 * - `info`: the finding is only worth knowing, or a check could not be done.
 */
export type VerifySeverity = 'error' | 'warning' | 'info'

/** How much of a topic a starting process would read. */
export interface VerifySize {
  /** The size over all partitions, in bytes. */
  readonly bytes: number
  /** How many of `bytes` are transaction markers. */
  readonly markerBytes: number
  /**
   * How reliable the sizes are. `estimate`: the topic is large, and was sampled. `at-least`: a part of the topic could
   * not be read in time.
   */
  readonly accuracy: 'exact' | 'estimate' | 'at-least'
  /** The partition of the topic that has the most bytes. */
  readonly largestPartition: {
    /** The number of that partition. */
    readonly partition: number
    /** The size of that partition, in bytes. */
    readonly bytes: number
    /** How many of that partition's bytes are transaction markers. */
    readonly markerBytes: number
  }
}

/**
 * A problem that `verify` found in the cluster, with its remedy, or the size of a topic. Fields that do not apply are
 * absent.
 */
export interface VerifyFinding {
  /** A stable name for the kind of finding, for scripts to branch on. */
  readonly code: VerifyCode
  /** How serious the finding is. */
  readonly severity: VerifySeverity
  /** What the check saw, as a message for people. */
  readonly found: string
  /** Why the finding matters, as a message for people. */
  readonly why: string
  /** What the check should have seen, as a message for people. */
  readonly wanted: string
  /** What to do about the finding, as a message for people. */
  readonly remedy: string
  /** The name of the topic that the finding is about. */
  readonly topic?: string
  /** The number of the partition that the finding is about. */
  readonly partition?: number
  /** The name of the role that the finding is about. */
  readonly role?: string
  /** The id of the broker that the finding is about. */
  readonly broker?: number
  /** A command for a POSIX shell, to which `remedy` refers. */
  readonly command?: string
  /** How much of the topic a starting process would read. Set only with the code `topic-size`. */
  readonly size?: VerifySize
  /**
   * Whether a fleet's state topic is owned by entity or by partition. Set only with the code `topic-size`, and only if
   * the topic has recorded this.
   */
  readonly ownedBy?: 'entity' | 'partition'
}

/** A finding whose `why` follows from the code, unless it has one of its own. */
export type Judgement = Omit<VerifyFinding, 'why'> & { readonly why?: string }

const whys: Readonly<Record<VerifyCode, string>> = {
  'broker-unreachable': 'this process cannot lead roles whose coordinator or partition is on that broker',
  'cluster-id': 'clusters do not fence each other, so a role can have a leader in each',
  'api-unsupported': 'leader election, or one of these checks, needs that API',
  'transaction-version': 'a late write can leave a transaction open, which blocks read_committed consumers',
  'transaction-log': 'it stores the producer epochs that fence a former leader',
  'transaction-timeout': 'the broker refuses every takeover',
  'topic-missing': 'leader election needs this topic',
  'topic-setting': 'the records of leaders and standbys can be lost, unreadable or slow to read',
  'topic-replication': 'its roles depend on too few brokers',
  'partition-unavailable': 'roles on this partition cannot fail over, now or after one more broker fails',
  'partition-count': 'members look for a role on different partitions, and depose each other',
  placement: 'members with different placement options do not fence each other, so an entity could have two owners',
  'permission-missing': 'a client needs this permission to observe or lead roles',
  'write-held-widely': 'any principal that can write to the topic can delay or block an election',
  clock: 'fencing does not depend on clocks, but clock skew makes reported times wrong and some waits longer',
  'hanging-transaction': 'until the transaction ends, nobody can take over the role or read past it',
  'foreign-record': 'another program writes to this topic, and could disrupt elections',
  'unreadable-record': 'the record is ignored',
  'dead-registration': 'standbys queued behind a dead process take over later after a crash',
  'epoch-near-exhaustion': 'tokens will soon restart with a new producer id',
  'id-near-expiry': 'the transactional id will expire, and tokens will restart with a new producer id',
  'short-lease': "the lease expires before Kafka recovers from a crash of the coordinator's broker",
  'member-address': 'requests for its entities reach another process, or none',
  'stamp-clash': 'a guard that reads the records of both compares their terms, and drops valid records as stale',
  'stopped-message': 'the replica may also have brought back deleted entities, and the library cannot detect those',
  'stuck-message': 'the later messages of that entity wait until it is processed or discarded',
  'topic-size': 'a starting process reads it',
  'slow-start': 'a starting process must read all of it before its first call completes',
  'marker-run':
    'the Java port ends its read at 1 MiB of markers in a row: it then finds no holder, and its standby deposes a healthy leader',
  'not-checked': 'a problem here would go unnoticed',
}

const severities: readonly VerifySeverity[] = ['error', 'warning', 'info']
/** One cause can show in thousands of roles. */
const maxOfOneCode = 20

/**
 * The findings with the worst first; of one code and severity no more than twenty, and how many more there were. All
 * sizes are kept.
 */
export function orderedFindings(findings: readonly Judgement[]): readonly VerifyFinding[] {
  const groups = groupBy(findings, ({ severity, code }) => `${severities.indexOf(severity)} ${code}`)
  return severities
    .flatMap((_, severity) =>
      [...groups].filter(([key]) => key.startsWith(`${severity} `)).flatMap(([, group]) => shortened(group)),
    )
    .map((finding) => ({ ...finding, why: finding.why ?? whys[finding.code] }))
}

function shortened(group: readonly Judgement[]): readonly Judgement[] {
  // The partitions of one topic must not crowd out other topics, whose settings may differ.
  const firstOfTopic = new Map(group.toReversed().map((finding) => [finding.topic, finding]))
  const firsts = group.filter((finding) => firstOfTopic.get(finding.topic) === finding)
  const chosen = new Set([...new Set([...firsts, ...group])].slice(0, maxOfOneCode))
  const kept = group.filter((finding) => chosen.has(finding))
  const last = kept.at(-1)
  if (last === undefined || last.size !== undefined || group.length <= maxOfOneCode) return group
  return [...kept.slice(0, -1), { ...last, found: `${last.found}; and ${group.length - maxOfOneCode} more like it` }]
}

/** The finding for something that could not be checked, with what would make it possible. */
export function notChecked(
  what: string,
  asked: Exclude<Asked<unknown>, { readonly kind: 'responded' }>,
  where: Pick<Judgement, 'topic' | 'partition' | 'role' | 'broker'> = {},
): Judgement {
  const remedy = (): string => {
    if (asked.kind === 'forbidden') {
      return `grant ${asked.operation} on ${asked.resource} to this principal, or run the check as a principal that has it`
    }
    if (asked.kind === 'unsupported') return "upgrade the brokers, or check it with the cluster's own tools"
    if (asked.kind === 'refused') return "check it with the cluster's own tools"
    return 'run the check again; if it still fails, inspect the brokers'
  }
  return {
    code: 'not-checked',
    severity: 'info',
    found: `${what} could not be checked: ${asked.reason}`,
    wanted: 'a response',
    remedy: remedy(),
    ...where,
  }
}
