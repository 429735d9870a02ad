/**
 * Judges the records of the coordination topic: who wrote them, whether they are in the right partition, and how old
 * they are.
 *
 * It asks nothing. It compares wall clocks, with minutes of tolerance, so nothing about a term may rest on it.
 */
import { maxOf } from '../base/extremes.js'
import type { LeaseEntry } from '../election/lease-entry.js'
import type { Lookup } from '../election/lookup.js'
import type { LeasePolicy } from '../election/policy.js'
import { readRecord } from '../election/record.js'
import {
  applyLookup,
  applyRecord,
  emptyRoleState,
  type Finding,
  forgetBelow,
  needsLookup,
  type RegistrationEntry,
  type RoleState,
} from '../election/role-state.js'
import type { Role } from '../format/names.js'
import { rolePartition } from '../format/partition.js'
import type { SettledRecord } from '../topics/read/markers.js'
import type { PartitionScan } from '../topics/read/scan.js'
import { type Judgement, notChecked } from './finding.js'

export type RoleLookup = Omit<Lookup, 'state' | 'respondedAt'>

export interface LogContext {
  readonly topic: string
  /** This process's wall clock, in ms since 1970. */
  readonly now: number
  readonly policy: LeasePolicy
  readonly lookups: ReadonlyMap<string, RoleLookup>
  /** `transactional.id.expiration.ms`; undefined where the brokers' settings may not be read. */
  readonly idExpirationMs: number | undefined
}

interface Counted {
  readonly kind: 'foreign-record' | 'unreadable-record' | 'misplaced'
  readonly partition: number
  readonly role: string | undefined
  readonly firstOffset: bigint
  readonly reason: string
  count: number
}

const shortLeaseMs = 15_000
const lastEpochs = 30_000
const greatestClockDifferenceMs = 10_000
const greatestStepBackMs = 1_000
/** How many leases after its challenge time a registration counts as dead. A living member challenges within one. */
const leasesUntilDead = 3
/** The share of `transactional.id.expiration.ms` after which an unused role is reported. */
const expiryShare = 0.75

/** Collects the records of the topic into the states of the roles, by the same rules as every member. */
export class LogReading {
  readonly #partitions: number
  readonly #states = new Map<Role, RoleState>()
  readonly #counted = new Map<string, Counted>()

  constructor(partitions: number) {
    this.#partitions = partitions
  }

  /** The roles of which anything was read in the right place. */
  get roles(): readonly Role[] {
    return [...this.#states.keys()]
  }

  /** Takes the next settled records of a partition; nothing below `settledBelow` can still settle. */
  take(partition: number, records: readonly SettledRecord[], settledBelow: bigint): void {
    for (const record of records) {
      const read = readRecord(record)
      if (read.kind === 'unreadable-key') {
        this.#count('unreadable-record', partition, { role: undefined, offset: read.offset, reason: read.reason })
        continue
      }
      const { role } = read
      const place = rolePartition(role, this.#partitions)
      if (place !== partition) {
        this.#count('misplaced', partition, { role, offset: record.offset, reason: String(place) })
        continue
      }
      const { state, finding } = applyRecord(this.#states.get(role) ?? emptyRoleState(role), read)
      if (finding !== undefined) this.#count(finding.kind, partition, finding)
      this.#states.set(role, forgetBelow(state, settledBelow))
    }
  }

  findings(scans: readonly PartitionScan[], context: LogContext): readonly Judgement[] {
    const states = [...this.#states.values()].map((state) => this.#described(state, context.lookups.get(state.role)))
    // The start of a log has old registrations without the newer leases, so its roles would seem to have no leader.
    const unfinished = new Set(scans.filter(({ problem }) => problem !== undefined).map(({ partition }) => partition))
    const known = states.filter(({ role }) => !unfinished.has(rolePartition(role, this.#partitions)))
    const now = maxOf(
      scans.map(({ newestAppendTime }) => Number(newestAppendTime ?? 0n)),
      context.now,
    )
    return [
      ...scans.flatMap((scan) => judgeScan(scan, context)),
      ...[...this.#counted.values()].map((counted) => this.#judge(counted, context.topic)),
      ...known.flatMap((state) => judgeRole(state, { ...context, now })),
      ...judgeOwnLease(context.policy),
    ]
  }

  #described(state: RoleState, lookup: RoleLookup | undefined): RoleState {
    if (lookup === undefined) return state
    const { state: named, findings } = applyLookup(state, lookup)
    for (const finding of findings) this.#count(finding.kind, rolePartition(state.role, this.#partitions), finding)
    return named
  }

  #count(kind: Counted['kind'], partition: number, { role, offset, reason }: Omit<Finding, 'kind'>): void {
    const key = `${kind} ${partition} ${role ?? ''}`
    const known = this.#counted.get(key)
    if (known !== undefined) known.count += 1
    else this.#counted.set(key, { kind, partition, role, firstOffset: offset, reason, count: 1 })
  }

  #judge({ kind, partition, role, firstOffset, reason, count }: Counted, topic: string): Judgement {
    const where = { topic, partition, ...(role === undefined ? {} : { role }) }
    const records = `${count === 1 ? 'a record' : `${count} records`}, the first at offset ${firstOffset}`
    if (kind === 'misplaced') {
      return {
        code: 'partition-count',
        severity: 'error',
        found: `${records}, of a role that belongs in partition ${reason} of ${this.#partitions}`,
        wanted: 'every record of a role in its one partition',
        remedy:
          'stop all members, and switch to a new topic whose partition count never changes: partitions were added to this one, or another program partitions keys differently',
        ...where,
      }
    }
    const isForeign = kind === 'foreign-record'
    return {
      code: kind,
      severity: 'warning',
      found: `${records}: ${reason}`,
      wanted: isForeign ? 'only leases that leaders wrote in transactions' : "records in mandate's format",
      remedy: 'such records are ignored; find out who writes to the topic, and revoke WRITE from non-members',
      ...where,
    }
  }
}

function judgeScan(scan: PartitionScan, { topic, now }: LogContext): readonly Judgement[] {
  const { partition, problem, undecodable, widestStepBack, newestAppendTime } = scan
  const where = { topic, partition }
  const findings: Judgement[] = []
  const [first] = undecodable
  if (problem !== undefined && scan.refusal === undefined) {
    findings.push(notChecked('the rest of the partition', { kind: 'no-response', reason: problem }, where))
  }
  if (scan.refusal !== undefined && scan.missingCodec === undefined) {
    const texts = {
      found: 'cleared transactional bits',
      wanted: 'batches as they were written',
      remedy: scan.refusal.message,
    }
    findings.push({ code: 'topic-setting', severity: 'error', ...texts, ...where })
  }
  if (first !== undefined) {
    findings.push({
      code: 'unreadable-record',
      severity: 'warning',
      found: `${undecodable.length === 1 ? 'a batch' : `${undecodable.length} batches`}, the first at offset ${first.offset}: ${first.reason}`,
      wanted: 'well-formed batches in message format 2',
      remedy: 'find out who writes to the topic, and revoke WRITE from non-members',
      ...where,
    })
  }
  if (widestStepBack !== undefined && widestStepBack.ms > greatestStepBackMs) {
    findings.push({
      code: 'clock',
      severity: 'warning',
      found: `append times went back by ${widestStepBack.ms} ms at offset ${widestStepBack.offset}`,
      wanted: 'brokers whose clocks agree and never step',
      remedy: "synchronise the brokers' clocks (NTP): a standby may wait a lease longer than needed",
      ...where,
    })
  }
  const aheadMs = newestAppendTime === undefined ? 0 : Number(newestAppendTime) - now
  if (aheadMs > greatestClockDifferenceMs) {
    findings.push({
      code: 'clock',
      severity: 'warning',
      found: `the broker's clock is at least ${aheadMs} ms ahead of this process's`,
      wanted: `less than ${greatestClockDifferenceMs} ms`,
      remedy: 'synchronise the clocks of this machine and the brokers (NTP)',
      ...where,
    })
  }
  return findings
}

function judgeRole(state: RoleState, context: LogContext): readonly Judgement[] {
  const lookup = context.lookups.get(state.role)
  return [
    ...judgeLease(state, context),
    ...judgeRegistrations(state, context),
    ...(lookup?.found === true ? judgeId(state, lookup, context) : []),
  ]
}

function judgeLease({ role, lease }: RoleState, { topic }: LogContext): readonly Judgement[] {
  if (lease?.kind !== 'lease') return []
  const findings: Judgement[] = []
  if (lease.lengthMs < shortLeaseMs)
    findings.push(shortLease(`the last lease, of ${lease.member}, is ${lease.lengthMs} ms long`, { role }))
  const differenceMs = lease.appendTime === undefined ? 0 : Number(lease.grantedAt - lease.appendTime)
  if (Math.abs(differenceMs) > greatestClockDifferenceMs) {
    findings.push({
      code: 'clock',
      severity: 'warning',
      found: `the clock of ${lease.member} is ${Math.abs(differenceMs)} ms ${differenceMs > 0 ? 'ahead of' : 'behind'} the broker's`,
      wanted: `less than ${greatestClockDifferenceMs} ms`,
      remedy: "synchronise that machine's clock (NTP); no write depends on it, but the times that it reports are wrong",
      topic,
      role,
    })
  }
  return findings
}

function judgeOwnLease({ leaseMs }: LeasePolicy): readonly Judgement[] {
  return leaseMs < shortLeaseMs ? [shortLease(`leaseMs = ${leaseMs}`, {})] : []
}

function shortLease(found: string, where: { readonly role?: string }): Judgement {
  return {
    code: 'short-lease',
    severity: 'info',
    found,
    wanted: `at least ${shortLeaseMs} ms, if a term must outlast the crash of a broker`,
    remedy:
      'none is needed if you want a fast failover. A broker crash stops commits for about 12 s and so ends such a term, but the same process usually leads again',
    ...where,
  }
}

/**
 * Judges registrations that wait although nobody leads: a living member would have challenged long ago, or the role is
 * wedged.
 */
function judgeRegistrations(state: RoleState, { topic, now, policy }: LogContext): readonly Judgement[] {
  const { role, registrations, lease } = state
  const endedAt = endOf(lease)
  if (needsLookup(state)) return []
  // Only times by the brokers' clocks can be compared.
  if (endedAt === undefined || registrations.some(({ appendTime }) => appendTime === undefined)) return []
  const lengthMs = lease?.kind === 'lease' ? lease.lengthMs : policy.leaseMs
  const deadAfterMs = leasesUntilDead * lengthMs + registrations.length * policy.staggerMs
  const since = ({ appendTime }: RegistrationEntry): number => Math.max(endedAt, Number(appendTime ?? 0n))
  const dead = registrations.filter((registration) => now - since(registration) > deadAfterMs)
  const [first] = dead
  if (first === undefined) return []
  const waiting = dead.filter(({ member }) => lease?.kind !== 'lease' || member !== lease.member)
  const names = dead.slice(0, 5).map(({ member }) => member)
  return [
    {
      code: 'dead-registration',
      severity: waiting.length > 0 ? 'warning' : 'info',
      found: `${dead.length} registered (${names.join(', ')}${dead.length > names.length ? ', ...' : ''}), the first at offset ${first.offset}, and no leader for ${Math.round((now - since(first)) / 1_000)} s`,
      wanted: 'a leader, or no registration',
      remedy:
        'if those processes are dead, start a new one, which removes their registrations; if they are running, they cannot reach Kafka or the role is stuck (WEDGED)',
      topic,
      role,
    },
  ]
}

/** Since when the role has no leader, in ms since 1970 by the broker's clock; undefined if unknown. */
function endOf(lease: LeaseEntry | undefined): number | undefined {
  if (lease === undefined) return 0
  if (lease.appendTime === undefined || lease.kind === 'unreadable') return undefined
  return Number(lease.appendTime) + (lease.kind === 'lease' ? lease.lengthMs : 0)
}

function judgeId(
  { role, lease }: RoleState,
  { producerId, producerEpoch }: RoleLookup,
  { now, idExpirationMs }: LogContext,
): readonly Judgement[] {
  const findings: Judgement[] = []
  if (producerEpoch > lastEpochs) {
    findings.push({
      code: 'epoch-near-exhaustion',
      severity: 'info',
      found: `producer id ${producerId} is in epoch ${producerEpoch} of 32767`,
      wanted: 'nothing: the coordinator continues with a new producer id',
      remedy: 'find out why the leader changed so often; to order leaders, compare terms, never tokens',
      role,
    })
  }
  const lastUse = lease?.appendTime === undefined ? undefined : Number(lease.appendTime)
  if (idExpirationMs !== undefined && lastUse !== undefined && now - lastUse > expiryShare * idExpirationMs) {
    findings.push({
      code: 'id-near-expiry',
      severity: 'info',
      found: `unused for ${Math.round((now - lastUse) / 1_000)} s`,
      wanted: `use within transactional.id.expiration.ms = ${idExpirationMs}`,
      remedy: 'nothing: the next leader gets another producer id, and terms keep increasing',
      role,
    })
  }
  return findings
}
