/** Makes an attempt through the methods and reads of the wallets' definition. */
import { randomInt } from 'node:crypto'
import type { EntitiesOf, EntityDefinition, MethodTurn } from '../../../../src/entities/index.js'
import { httpErrorOf } from '../../../../src/index.js'
import type { Answer, Attempt, Call, Served } from '../wallets/workload.js'
import { failureOf } from './booking.js'
import type { State } from './wallet-fleet.js'

/** The result of a method or a read. A thrown refusal has it as its message. */
export type Receipt = Omit<Served, 'hasRun'> & { readonly ranAt: number }

export type WalletDefinition = EntityDefinition<
  State,
  { book(state: State, call: Call, turn: MethodTurn): Receipt | Promise<Receipt> },
  { balance(state: State): Receipt }
>

export const refusalCode = 'POOR'
const impatientShare = 0.1
/** Shorter than most faults, so a repeat may overtake an attempt that still waits in an owner. */
const timeoutMs = 3_000

/** All processes of the machine share this clock, and no fault steps it. */
export const machineUs = (): number => Number(process.hrtime.bigint() / 1_000n)

export function callerOf(wallets: EntitiesOf<WalletDefinition>): (attempt: Attempt) => Promise<Answer> {
  function receiptOf(call: Call): Promise<Receipt> {
    const wallet = wallets.get(call.wallet)
    if (call.kind === 'read') return wallet.balance()
    if (call.isPlain) return wallet.book(call)
    const signal = AbortSignal.timeout(Math.random() < impatientShare ? randomInt(1, 20) : timeoutMs)
    return wallet.book(call, { id: call.id, signal })
  }

  return async ({ attempt: _attempt, ...call }) => {
    const calledAt = machineUs()
    const answerOf = ({ ranAt, ...served }: Receipt): Answer => ({ ...served, hasRun: ranAt >= calledAt })
    try {
      return answerOf(await receiptOf(call))
    } catch (error) {
      const { name, code, message } = Object(error)
      if (code === refusalCode) return answerOf(JSON.parse(message))
      if (name !== 'TimeoutError') return failureOf(error)
      return { result: httpErrorOf(error).status === 503 ? 'failed' : 'unknown', reason: 'signal' }
    }
  }
}
