/** Holds the committed entries of a payment and its caller's result against the rules for an inner call's error. Pure. */
import { isCoordinationError } from '../../../../../../src/index.js'
import type { Counts } from '../../../counts.js'
import type { Entry, Payment, PaymentHistory, Run } from './history.js'
import { type Plan, pausesMs, payTimeoutMs } from './plan.js'

export interface Facts extends Pick<PaymentHistory, 'outcomes'> {
  readonly plan: Plan
  readonly runs: readonly Run[]
  readonly committed: readonly Entry[]
  readonly counts: Counts
}

/** An owner has stored or reported a run's failure within so long after its timeout. */
const storingMs = 1_500
/** No attempt of a call begins in its last second. */
const marginMs = 1_000

const hasRefunded = ({ results }: Run): boolean => results.refund !== undefined
const isPay = ({ results }: Run): boolean => results['given up'] === undefined

export function violationsOfPayment(payment: Payment, all: Facts): readonly string[] {
  const { number, by, recovery } = payment
  const facts = {
    ...all,
    runs: all.runs.filter((run) => run.payment === number),
    committed: all.committed.filter((entry) => entry.payment === number),
  }
  return [...wrongValue(payment, facts), ...(by === 'call' ? wrongOutcome(payment, facts) : wrongAttempts(facts))].map(
    (violation) => `payment ${number} (${by}, ${recovery}) ${violation}`,
  )
}

function countOf(kind: Entry['kind'], entries: readonly Entry[]): number {
  return entries.filter((entry) => entry.kind === kind).length
}

/** The committed entries of the inner calls whose results no run has got. Their methods were told `COMMIT_UNKNOWN`, or were killed. */
function unseen({ committed, runs }: Facts): readonly Entry[] {
  return committed.filter(({ kind, number }) => runs.every(({ results }) => results[kind] !== number))
}

/** The next run cannot know of a refund if the failure could not be stored. */
function isCutOff({ isAborted, beganAt, pod }: Run, { plan }: Facts): boolean {
  const { killedAt = Number.POSITIVE_INFINITY } = pod
  return isAborted === true || plan.trouble === 'Kafka away' || killedAt < beganAt + payTimeoutMs + storingMs
}

function wrongValue({ by, recovery }: Payment, facts: Facts): readonly string[] {
  const { committed, runs, counts } = facts
  const count = (kind: Entry['kind']): number => countOf(kind, committed)
  const [paid, ends] = [count('paid'), count('paid') + count('given up')]
  if (by === 'call' ? ends > 1 : ends !== 1) return [`has ended ${ends} times`]
  if (countOf('refund', unseen(facts)) > 0 || runs.some((run) => hasRefunded(run) && isCutOff(run, facts))) {
    counts.note('payment: refund unknown to the next run')
    return []
  }
  // A method that gives anew after `COMMIT_UNKNOWN` may give twice, and one that refunds may have given.
  const isGiveInDoubt = recovery === 'retry' || (by !== 'call' && count('refund') > 0)
  const given = isGiveInDoubt ? Math.min(count('give'), paid) : count('give')
  const taken = count('take') - count('refund')
  // A payment that fails stays half done, unless its last run has refunded.
  const last = runs.findLast(isPay)
  const most = paid === 0 && last !== undefined && hasRefunded(last) ? 0 : 1
  const isKept = taken >= paid && taken <= most && given >= paid && given <= 1
  if (by !== 'call' && count('refund') > 0) {
    if (paid === 1) return ['has run again after its refund, and was not held']
    counts.note('payment: refunded, and then given up')
    const moves = runs.filter((run, index) => hasRefunded(run) && (runs[index + 1] ?? run).pod !== run.pod)
    if (moves.length > 0) counts.note('payment: refunded, and run by a new owner')
    if (recovery === 'refund and time out') counts.note('payment: refunded, and timed out')
  }
  return isKept ? [] : [`has made or lost value: ${committed.map(({ kind }) => kind).join(', ')}`]
}

/** The table does not say whether a run that has refunded uses an attempt. A kill may count as one. */
function wrongAttempts(facts: Facts): readonly string[] {
  const { runs, counts, plan } = facts
  return runs.flatMap((run, index) => {
    const { met, attempt } = run
    const next = runs[index + 1]
    if (isPay(run) && attempt > pausesMs.length + 1) return [`has run in attempt ${attempt}`]
    if (next === undefined || met === undefined || hasRefunded(run) || plan.move?.by === 'kill') return []
    // An owner that is handing its partition over counts no timeout.
    if (met === 'a busy owner' && plan.move !== undefined && next.attempt === attempt) return []
    counts.note(`payment: run again after ${met}`)
    if (met === 'a busy owner' && !isPay(next)) counts.note('payment: given up after a busy owner')
    const wanted = met === 'a busy owner' ? attempt + 1 : attempt
    return next.attempt === wanted ? [] : [`met ${met} in attempt ${attempt}, and attempt ${next.attempt} followed`]
  })
}

function wrongOutcome({ number, recovery }: Payment, facts: Facts): readonly string[] {
  const { outcomes, committed, runs, counts, plan } = facts
  const outcome = outcomes.get(number)
  if (outcome === undefined) return ['has not settled']
  const { result, error, afterMs } = outcome
  const paid = committed.find(({ kind }) => kind === 'paid')?.number
  if (result !== paid && !isCoordinationError(error, 'COMMIT_UNKNOWN'))
    return [`has ended with ${result ?? error}, and the log has ${paid ?? 'no such entry'}`]
  const isEarly = afterMs < 2 * plan.leaseMs + payTimeoutMs - marginMs - 1
  return runs.flatMap((run, index) => {
    const isLast = index === runs.length - 1
    const hasGoneOn = recovery !== 'none' && run.met !== undefined
    const met = hasRefunded(run) ? 'a refund' : hasGoneOn && run.met !== 'a busy owner' ? 'a further call' : run.met
    if (met === 'a refund' || met === 'a busy owner' || met === 'a further call') {
      // A caller repeats a call that a crash or a move has ended.
      if (isCutOff(run, facts) || (met !== 'a refund' && plan.move !== undefined)) return []
      counts.note(`payment: call rejected after ${met}`)
      return isLast && result === undefined ? [] : [`was repeated after ${met}`]
    }
    if (met === undefined) return []
    if (result !== undefined) counts.note(`payment: call finished after ${met}`)
    return isLast && isEarly ? [`met ${met}, and was not repeated: ${error}`] : []
  })
}
