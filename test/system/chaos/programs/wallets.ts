/** Serves durable wallets over HTTP. Any pod takes a request, and `forward` brings it to the owner. */
import { type EntityTurn, Fleet } from '../../../../src/fleet/index.js'
import type { Answer, Attempt, Verdict } from '../wallets/workload.js'
import { book, Refusal, TooLate } from './booking.js'
import { task } from './setup.js'
import { briefly, durableOptions, fleetOptions, hangOf, type State } from './wallet-fleet.js'
import { serveAttempts } from './wallet-server.js'

const fleet = new Fleet({ ...fleetOptions, address: `http://127.0.0.1:${task.port}`, durable: durableOptions })

async function update(attempt: Attempt): Promise<Answer> {
  let hasRun = false
  const change = (state: State, turn: EntityTurn): Verdict => {
    if (Date.now() > attempt.notAfter) throw new TooLate()
    hasRun = true
    return book(state, turn, attempt)
  }
  const slowly = async (state: State, turn: EntityTurn): Promise<Verdict> => {
    await briefly()
    await hangOf(attempt.wallet)
    const verdict = change(state, turn)
    await briefly()
    return verdict
  }
  await using wallet = await fleet.open(attempt.wallet)
  const verdict = await wallet
    .update<Verdict>(attempt.isAsync ? slowly : change, attempt.kind === 'read' ? {} : { id: attempt.id })
    .catch((error: unknown) => (error instanceof Refusal ? error.verdict : Promise.reject(error)))
  return { ...verdict, hasRun, owner: task.memberId, ownerProcess: task.process, cache: task.profile.cache }
}

export function serveWallets(): Promise<void> {
  return serveAttempts(async () => {
    await fleet.join()
    return {
      forward: (request, response) => fleet.forward(request.url?.slice(1) ?? '', request, response),
      answer: update,
    }
  })
}
