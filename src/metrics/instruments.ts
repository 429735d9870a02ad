/** The metrics that events change. Their names and labels are under semver; `observer.ts` feeds them. */
import { Counter, exponentialBuckets, Gauge, Histogram, type Registry, type RegistryContentType } from 'prom-client'
import type { ErrorCode } from '../base/errors.js'
import type { TermFailure } from '../telemetry/diagnostics.js'

/** A registry of either text format. */
export type AnyRegistry = Registry<RegistryContentType>

export interface Instruments {
  readonly acquisitions: Counter<'role' | 'outcome'>
  readonly losses: Counter<'role' | 'reason'>
  readonly failedTerms: Counter<'role' | 'reason'>
  readonly lateRenewals: Counter<'role'>
  readonly healed: Counter<'cause'>
  readonly writes: Counter<'role' | 'outcome'>
  readonly runs: Counter<'role' | 'outcome' | 'reason'>
  readonly entitySteps: Counter<'fleet' | 'step' | 'outcome'>
  readonly calls: Counter<'fleet' | 'method' | 'outcome'>
  readonly dormant: Counter<'fleet'>
  readonly irreversible: Counter<'fleet'>
  readonly deadLetters: Counter<'fleet' | 'topic'>
  readonly callRefusals: Counter<'reason'>
  readonly waitingReaders: Gauge<'fleet' | 'reason'>
  readonly renewalSeconds: Histogram<'role'>
  readonly handoverSeconds: Histogram<'role'>
  readonly failoverSeconds: Histogram<'role'>
  readonly writeSeconds: Histogram<'role'>
  readonly transactionRecords: Histogram<'role'>
  readonly entityStepSeconds: Histogram<'fleet' | 'step'>
  readonly callSeconds: Histogram<'fleet' | 'method'>
}

const requestSeconds = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]
const leaseSeconds = [1, 2, 2.5, 3, 5, 10, 12.5, 15, 20, 30, 32.5, 35, 45, 60, 120]

/** `startedAt` is the time, in ms since 1970. */
export function registerInstruments(registry: AnyRegistry, startedAt: number): Instruments {
  const registers = [registry as Registry]
  const counter = <Label extends string>(name: string, labelNames: Label[], help: string) =>
    new Counter({ name, help, labelNames, registers })
  const histogram = <Label extends string>(name: string, labelNames: Label[], help: string, buckets = requestSeconds) =>
    new Histogram({ name, help, labelNames, buckets, registers })
  // By this, the alerts tell new events in a first scrape from those of an old process that is a new target.
  new Gauge({
    name: 'mandate_start_time_seconds',
    help: 'When the counters of this process began at zero, in seconds since 1970.',
    aggregator: 'min',
    registers,
  }).set(startedAt / 1_000)
  const healed = counter('mandate_healed_transactions_total', ['cause'], 'Open transactions that this process aborted.')
  for (const cause of ['left-open', 'lost-marker']) healed.inc({ cause }, 0)
  return {
    healed,
    acquisitions: counter('mandate_acquisitions_total', ['role', 'outcome'], 'Campaigns that ended.'),
    losses: counter('mandate_losses_total', ['role', 'reason'], 'Terms that ended without a resignation.'),
    failedTerms: counter(
      'mandate_failed_terms_total',
      ['role', 'reason'],
      'Terms whose function threw or timed out, and terms that this process took over without a resignation.',
    ),
    lateRenewals: counter('mandate_late_renewals_total', ['role'], 'Times that half a lease passed without a renewal.'),
    writes: counter('mandate_guarded_writes_total', ['role', 'outcome'], 'Calls of send and transact that settled.'),
    runs: counter('mandate_runs_total', ['role', 'outcome', 'reason'], 'Scheduled runs that ended or were left out.'),
    entitySteps: counter('mandate_entity_steps_total', ['fleet', 'step', 'outcome'], 'Steps of entities that ended.'),
    calls: counter('mandate_entity_calls_total', ['fleet', 'method', 'outcome'], 'Calls that this process made.'),
    dormant: counter('mandate_dormant_entities_total', ['fleet'], 'Entities that were found owned and not served.'),
    irreversible: counter('mandate_irreversible_states_total', ['fleet'], 'Stored states that down could not undo.'),
    deadLetters: counter(
      'mandate_feed_dead_letters_total',
      ['fleet', 'topic'],
      'Records that feeds made dead letters.',
    ),
    callRefusals: counter('mandate_call_refusals_total', ['reason'], 'Requests that the listener for calls refused.'),
    waitingReaders: new Gauge({
      name: 'mandate_shard_readers_waiting',
      help: 'Readers of shards that are held up.',
      labelNames: ['fleet', 'reason'],
      registers,
    }),
    renewalSeconds: histogram('mandate_renewal_duration_seconds', ['role'], 'Time of a transaction that renewed.'),
    handoverSeconds: histogram('mandate_handover_duration_seconds', ['role'], 'From a resignation to the next term.'),
    failoverSeconds: histogram(
      'mandate_failover_duration_seconds',
      ['role'],
      'From the last renewal of a lost leader to the next term.',
      leaseSeconds,
    ),
    writeSeconds: histogram('mandate_guarded_write_duration_seconds', ['role'], 'From a call to its commit.'),
    transactionRecords: histogram(
      'mandate_transaction_records',
      ['role'],
      'Guarded records that shared a commit.',
      exponentialBuckets(1, 4, 8),
    ),
    entityStepSeconds: histogram('mandate_entity_step_duration_seconds', ['fleet', 'step'], 'Time of a step.'),
    callSeconds: histogram(
      'mandate_entity_call_duration_seconds',
      ['fleet', 'method'],
      'Time of a call with its retries.',
      [...requestSeconds, 30, 90],
    ),
  }
}

const labelsOf = (...codes: ErrorCode[]): string[] => codes.map((code) => code.toLowerCase())

const ofCluster = labelsOf('TRANSPORT', 'TOPIC', 'UNAUTHORIZED', 'UNSUPPORTED', 'CONFIG')
const ofTerm = labelsOf('FENCED', 'LEASE_EXPIRED', 'TERM_ENDED', 'SUPERSEDED', 'CLOSED')
const ofCommit = labelsOf('COMMIT_UNKNOWN', 'TRANSACTION_ABORTED', 'REFUSED', 'RESIGNED', 'NOT_OWNER')

const acquisitions = ['won', 'taken', 'aborted', ...ofCluster, ...labelsOf('WEDGED', 'SUPERSEDED')]
const losses = [...ofTerm, ...labelsOf('TOPIC', 'UNAUTHORIZED')]
const termFailures: readonly TermFailure[] = ['error', 'abandoned']
const writeFailures = ['error', ...ofCluster, ...ofTerm, ...ofCommit]
const runs = [
  ...['done', 'failed', 'interrupted'].flatMap((outcome) =>
    ['none', 'no-leader', 'overlap'].map((reason) => ({ outcome, reason })),
  ),
  { outcome: 'failed', reason: 'retried' },
  ...['none', 'no-leader', 'overlap', 'late', 'paused'].map((reason) => ({ outcome: 'skipped', reason })),
]
const steps = {
  claim: ['won', 'taken', 'aborted', ...writeFailures.filter((label) => label !== 'error' && label !== 'closed')],
  start: ['done', 'error'],
  finish: ['done', 'error'],
  release: ['handed-off', 'vacated', ...writeFailures],
}
const durableSteps = {
  load: ['done', ...labelsOf('TRANSPORT', 'TOPIC', 'UNAUTHORIZED', 'SCHEMA', 'CLOSED')],
  update: ['done', ...writeFailures, ...labelsOf('SCHEMA', 'REGISTRY')],
}

/** Starts the series of counters at zero: `increase` misses the event with which a series begins. */
export function zeroRole(instruments: Instruments, role: string): void {
  for (const outcome of acquisitions) instruments.acquisitions.inc({ role, outcome }, 0)
  for (const reason of losses) instruments.losses.inc({ role, reason }, 0)
  for (const reason of termFailures) instruments.failedTerms.inc({ role, reason }, 0)
  for (const outcome of ['committed', ...writeFailures]) instruments.writes.inc({ role, outcome }, 0)
  for (const run of runs) instruments.runs.inc({ role, ...run }, 0)
  instruments.lateRenewals.inc({ role }, 0)
  instruments.handoverSeconds.zero({ role })
  instruments.failoverSeconds.zero({ role })
}

/** As `zeroRole`, for the outcomes on which one would alert. */
export function zeroMethod(instruments: Instruments, fleet: string, method: string): void {
  for (const outcome of ['done', 'error', ...labelsOf('TRANSPORT', 'COMMIT_UNKNOWN', 'TRANSACTION_ABORTED')])
    instruments.calls.inc({ fleet, method, outcome }, 0)
}

/** As `zeroRole`. It may be called again: no value changes. */
export function zeroFleet(instruments: Instruments, fleet: string, isDurable: boolean): void {
  instruments.dormant.inc({ fleet }, 0)
  if (isDurable) instruments.irreversible.inc({ fleet }, 0)
  for (const [step, outcomes] of Object.entries({ ...steps, ...(isDurable && durableSteps) }))
    for (const outcome of outcomes) instruments.entitySteps.inc({ fleet, step, outcome }, 0)
}
