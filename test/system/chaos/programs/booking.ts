/** What a call does to a wallet, and what its errors mean. Updates and methods share it. */
import type { EntityTurn } from '../../../../src/fleet/index.js'
import { isCoordinationError } from '../../../../src/index.js'
import { type Answer, type Booking, type Call, type Verdict, walletTopics } from '../wallets/workload.js'
import { note, task } from './setup.js'
import type { State } from './wallet-fleet.js'

export class Refusal extends Error {
  readonly verdict: Verdict

  constructor(verdict: Verdict) {
    super('Not enough money')
    this.verdict = verdict
  }
}

export class TooLate extends Error {
  override readonly name = 'TooLate'
}

/** Faults explain these. Any other code is a defect. */
const expectedCodes: readonly string[] = [
  'COMMIT_UNKNOWN',
  'TRANSACTION_ABORTED',
  'TRANSPORT',
  'CLOSED',
  'LEASE_EXPIRED',
  'FENCED',
  'NOT_OWNER',
]

export function book(
  state: State,
  turn: Pick<EntityTurn, 'send'>,
  { id, attempt, wallet, kind, amount, refusal }: Call & Pick<Booking, 'attempt'>,
): Verdict {
  if (kind === 'read') return { result: 'done', ...state }
  if (kind === 'debit' && state.balance < amount) {
    if (refusal === 'refused') return { result: refusal, ...state }
    const verdict = { result: refusal, ...state }
    // The throw has to undo these.
    state.balance -= amount
    const undone: Booking = { id, attempt, change: -amount, ...state }
    turn.send({ topic: walletTopics.ledger, messages: [{ key: wallet, value: JSON.stringify(undone) }] })
    throw new Refusal(verdict)
  }
  const change = kind === 'debit' ? -amount : amount
  state.balance += change
  state.version += 1
  const booking: Booking = { id, attempt, change, ...state }
  turn.send({ topic: walletTopics.ledger, messages: [{ key: wallet, value: JSON.stringify(booking) }] })
  return { result: 'done', ...state }
}

export function failureOf(error: unknown): Answer {
  if (error instanceof Error && error.name === 'TooLate') return { result: 'failed', reason: 'too late' }
  if (isCoordinationError(error) && expectedCodes.includes(error.code))
    return { result: error.code === 'COMMIT_UNKNOWN' ? 'unknown' : 'failed', reason: error.code }
  note({ event: 'crashed', message: `a call of a wallet failed in ${task.process} with ${error}` })
  return { result: 'unknown', reason: 'defect' }
}
