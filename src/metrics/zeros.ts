/** Starts the series of counters at zero: `increase` misses the event with which a series begins. */
import type { ErrorCode } from '../base/errors.js'
import type { Instruments } from './instruments.js'

const labelsOf = (...codes: ErrorCode[]): string[] => codes.map((code) => code.toLowerCase())

const ofCluster = labelsOf('TRANSPORT', 'TOPIC', 'UNAUTHORIZED', 'UNSUPPORTED', 'CONFIG')
const ofTerm = labelsOf('FENCED', 'LEASE_EXPIRED', 'TERM_ENDED', 'SUPERSEDED', 'CLOSED')
const ofCommit = labelsOf('COMMIT_UNKNOWN', 'TRANSACTION_ABORTED', 'REFUSED', 'RESIGNED', 'NOT_OWNER')

const acquisitions = ['won', 'taken', 'aborted', ...ofCluster, ...labelsOf('WEDGED', 'SUPERSEDED')]
const losses = [...ofTerm, ...labelsOf('TOPIC', 'UNAUTHORIZED')]
const writeFailures = ['error', ...ofCluster, ...ofTerm, ...ofCommit]
const runs = [
  ...['done', 'failed', 'interrupted'].flatMap((outcome) =>
    ['none', 'no-leader', 'overlap'].map((reason) => ({ outcome, reason })),
  ),
  ...['no-leader', 'overlap', 'late'].map((reason) => ({ outcome: 'skipped', reason })),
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

export function zeroRole(instruments: Instruments, role: string): void {
  for (const outcome of acquisitions) instruments.acquisitions.inc({ role, outcome }, 0)
  for (const reason of losses) instruments.losses.inc({ role, reason }, 0)
  for (const outcome of ['committed', ...writeFailures]) instruments.writes.inc({ role, outcome }, 0)
  for (const run of runs) instruments.runs.inc({ role, ...run }, 0)
  instruments.lateRenewals.inc({ role }, 0)
  instruments.handoverSeconds.zero({ role })
  instruments.failoverSeconds.zero({ role })
}

/** It may be called again: no value changes. */
export function zeroFleet(instruments: Instruments, fleet: string, isDurable: boolean): void {
  for (const [step, outcomes] of Object.entries({ ...steps, ...(isDurable && durableSteps) }))
    for (const outcome of outcomes) instruments.entitySteps.inc({ fleet, step, outcome }, 0)
}
