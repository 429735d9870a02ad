/** A pod that serves the wallets as a definition, and calls them for the callers. */
import { defineEntity, type MethodTurn } from '../../../../src/entities/index.js'
import type { Call, Verdict } from '../wallets/workload.js'
import { book, Refusal, TooLate } from './booking.js'
import { throwUnlessClosed } from './closing.js'
import { callerOf, machineUs, type Receipt, refusalCode, type WalletDefinition } from './method-call.js'
import { note, task } from './setup.js'
import { briefly, durableOptions, fleetOptions, hangOf, type State } from './wallet-fleet.js'
import { serveAttempts } from './wallet-server.js'

const { client, name, version, idleMs } = fleetOptions

function receiptOf(verdict: Verdict): Receipt {
  return { ...verdict, ranAt: machineUs(), owner: task.memberId, ownerProcess: task.process, cache: task.profile.cache }
}

function change(state: State, call: Call, turn: MethodTurn): Receipt {
  // The library itself has to keep its retries within `idMs`.
  if (!call.isPlain && Date.now() > call.notAfter) throw new TooLate()
  try {
    return receiptOf(book(state, turn, call))
  } catch (error) {
    if (!(error instanceof Refusal)) throw error
    throw Object.assign(new Error(JSON.stringify(receiptOf(error.verdict))), { code: refusalCode })
  }
}

async function slowly(state: State, call: Call, turn: MethodTurn): Promise<Receipt> {
  await briefly()
  await hangOf(call.wallet)
  if (turn.signal.aborted) note({ event: 'outlived', id: call.id })
  const receipt = change(state, call, turn)
  // No read may see the change yet.
  await briefly()
  return receipt
}

const Wallet: WalletDefinition = defineEntity({
  name,
  ...durableOptions,
  methods: { book: (state, call: Call, turn) => (call.isAsync ? slowly : change)(state, call, turn) },
  reads: { balance: (state) => receiptOf({ result: 'done', ...state }) },
})

const join = async () => ({ answer: callerOf(await Wallet.serve({ client, version, idleMs })) })
await serveAttempts(join).catch(throwUnlessClosed)
