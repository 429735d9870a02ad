/** Turns the events and operations of one client into counts and times. */
import { isCoordinationError } from '../base/errors.js'
import type { Runtime } from '../base/runtime.js'
import type { Observer } from '../telemetry/diagnostics.js'
import { traceOutcome } from '../telemetry/trace-outcome.js'
import type { TraceFields, TraceName, TraceSubject } from '../telemetry/tracing.js'
import { type Instruments, zeroMethod } from './instruments.js'

type SettledOperation = PromiseSettledResult<unknown>
type Recorders = {
  readonly [Name in TraceName]?: (fields: TraceFields[Name], settled: SettledOperation, seconds: number) => void
}

export function observerFor(instruments: Instruments, labelOf: (role: string) => string, runtime: Runtime): Observer {
  // The writes of an entity are those of its member's role.
  const roleOf = ({ role, fleet, member }: TraceSubject): string => labelOf(role ?? `${fleet}/${member}`)
  const recordWrite = (subject: TraceSubject, settled: SettledOperation, seconds: number): void => {
    const role = roleOf(subject)
    instruments.writes.inc({ role, outcome: settled.status === 'fulfilled' ? 'committed' : failureOf(settled) })
    if (settled.status === 'fulfilled') instruments.writeSeconds.observe({ role }, seconds)
  }
  /** A wait may have begun before the metrics were collected. Its end must not count. */
  const waits = new Set<string>()
  const knownMethods = new Set<string>()
  /** A caller may name any method, so only one that is known to exist gets a label. */
  const methodOf = ({ fleet = '', method, isDefined }: TraceFields['call'], hasReturned: boolean): string => {
    const key = `${fleet}/${method}`
    if (knownMethods.has(key)) return method
    if (isDefined !== true && !hasReturned) return '(other)'
    knownMethods.add(key)
    zeroMethod(instruments, fleet, method)
    return method
  }
  const recorders: Recorders = {
    acquire(subject, settled) {
      const outcome = traceOutcome('acquire', settled) ?? failureOf(settled)
      instruments.acquisitions.inc({ role: roleOf(subject), outcome })
    },
    transact: recordWrite,
    write(fields, settled, seconds) {
      if (!fields.isInTransact) recordWrite(fields, settled, seconds)
    },
    call(fields, settled, seconds) {
      const { fleet = '', isIncoming } = fields
      if (isIncoming) return
      const method = methodOf(fields, settled.status === 'fulfilled')
      instruments.calls.inc({ fleet, method, outcome: traceOutcome('call', settled) ?? failureOf(settled) })
      instruments.callSeconds.observe({ fleet, method }, seconds)
    },
    entity({ fleet = '', step }, settled, seconds) {
      instruments.entitySteps.inc({ fleet, step, outcome: traceOutcome(step, settled) ?? failureOf(settled) })
      instruments.entityStepSeconds.observe({ fleet, step }, seconds)
    },
  }
  return {
    began(name, fields) {
      const startedAt = runtime.monotonicNow()
      return (settled) => recorders[name]?.(fields, settled, (runtime.monotonicNow() - startedAt) / 1_000)
    },
    wroteDeadLetters: (feed, count) => instruments.deadLetters.inc(feed, count),
    refusedCall: (reason) => instruments.callRefusals.inc({ reason }),
    storedIrreversible: (fleet) => instruments.irreversible.inc({ fleet }),
    termFailed: (role, reason) => instruments.failedTerms.inc({ role: labelOf(role), reason }),
    events: {
      acquired({ role, handoverMs, failoverMs }) {
        const labels = { role: labelOf(role) }
        if (handoverMs !== undefined) instruments.handoverSeconds.observe(labels, handoverMs / 1_000)
        if (failoverMs !== undefined) instruments.failoverSeconds.observe(labels, failoverMs / 1_000)
      },
      renewed: ({ role, durationMs }) =>
        instruments.renewalSeconds.observe({ role: labelOf(role) }, durationMs / 1_000),
      'renewal-late': ({ role }) => instruments.lateRenewals.inc({ role: labelOf(role) }),
      healed: ({ cause }) => instruments.healed.inc({ cause }),
      dormant: ({ fleet, count }) => instruments.dormant.inc({ fleet }, count),
      lost: ({ role, code }) => instruments.losses.inc({ role: labelOf(role), reason: code.toLowerCase() }),
      run({ role, outcome, reason = 'none' }) {
        if (outcome !== 'running') instruments.runs.inc({ role: labelOf(role), outcome, reason })
      },
      'shard-waiting'({ fleet, shard, topic, reason, state }) {
        const [wait, before] = [JSON.stringify([fleet, shard, topic, reason]), waits.size]
        if (state === 'began') waits.add(wait)
        else waits.delete(wait)
        instruments.waitingReaders.inc({ fleet, reason }, waits.size - before)
      },
      transaction({ role, outcome, guardedRecords }) {
        if (outcome !== 'committed' || guardedRecords === 0) return
        instruments.transactionRecords.observe({ role: labelOf(role) }, guardedRecords)
      },
    },
  }
}

/** Only the library's codes become labels: those of the application have no limit. */
function failureOf(settled: SettledOperation): string {
  return 'reason' in settled && isCoordinationError(settled.reason) ? settled.reason.code.toLowerCase() : 'error'
}
