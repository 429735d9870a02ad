/** Serves durable wallets over HTTP. Any pod takes a request, and `forward` brings it to the owner. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { text } from 'node:stream/consumers'
import { Fleet, type Turn } from '../../../../src/fleet/index.js'
import { isCoordinationError } from '../../../../src/index.js'
import { type Answer, type Attempt, type Booking, type Verdict, walletTopics } from '../wallets/workload.js'
import { note, task } from './setup.js'
import { briefly, durableOptions, fleetOptions, hangOf, type State } from './wallet-fleet.js'

class Refusal extends Error {
  readonly verdict: Verdict

  constructor(verdict: Verdict) {
    super('Not enough money')
    this.verdict = verdict
  }
}

class TooLate extends Error {}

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

const fleet = new Fleet({ ...fleetOptions, address: `http://127.0.0.1:${task.port}`, durable: durableOptions })

function book(state: State, turn: Turn, { id, attempt, wallet, kind, amount, refusal }: Attempt): Verdict {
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

async function update(attempt: Attempt): Promise<Answer> {
  let hasRun = false
  const change = (state: State, turn: Turn): Verdict => {
    if (Date.now() > attempt.notAfter) throw new TooLate()
    hasRun = true
    return book(state, turn, attempt)
  }
  const slowly = async (state: State, turn: Turn): Promise<Verdict> => {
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

function failureOf(error: unknown): Answer {
  if (error instanceof TooLate) return { result: 'failed', reason: 'too late' }
  if (isCoordinationError(error) && expectedCodes.includes(error.code))
    return { result: error.code === 'COMMIT_UNKNOWN' ? 'unknown' : 'failed', reason: error.code }
  note({ event: 'crashed', message: `a call of a wallet failed in ${task.process} with ${error}` })
  return { result: 'unknown', reason: 'defect' }
}

async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
  if (await fleet.forward(request.url?.slice(1) ?? '', request, response)) return
  // The caller may have gone.
  const body = await text(request).catch(() => '')
  if (body === '') response.destroy()
  else response.end(JSON.stringify(await update(JSON.parse(body))))
}

export async function serveWallets(): Promise<void> {
  let hasJoined = false
  const server = createServer((request, response) => {
    if (!hasJoined) response.writeHead(503).end()
    else serve(request, response).catch((error: unknown) => response.end(JSON.stringify(failureOf(error))))
  })
  await once(server.listen(task.port, '127.0.0.1'), 'listening')
  await fleet.join()
  hasJoined = true
  console.log(JSON.stringify({ event: 'joined' }))
}
