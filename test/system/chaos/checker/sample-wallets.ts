/** Parts of a run of one wallet, for tests to put together and doctor. */
import { type Answer, type Attempt, type Served, walletTopics } from '../wallets/workload.js'
import type { Consumed, Entry } from './evidence.js'

export const wallet = 'wallet'
const origin = { process: 'callers', at: 50 }

export function called(id: string, kind: Attempt['kind'], amount: number, attempt = 0): Entry {
  const manner = { isAsync: true, refusal: 'refused', notAfter: 0 } as const
  return { ...origin, event: 'called', id, wallet, kind, amount, attempt, ...manner }
}

export function answered(id: string, answer: Answer, attempt = 0): Entry {
  return { ...origin, event: 'answered', id, wallet, attempt, ...answer }
}

export function exchange(id: string, kind: Attempt['kind'], amount: number, answer: Answer, attempt = 0): Entry[] {
  return [called(id, kind, amount, attempt), answered(id, answer, attempt)]
}

export function served(result: Served['result'], balance: number, version: number, hasRun = true, owner = 'a'): Served {
  return { result, balance, version, hasRun, owner, ownerProcess: owner }
}

export const unknown: Answer = { result: 'unknown', reason: 'HTTP 502' }

export function booking(id: string, change: number, balance: number, version: number, attempt = 0): Consumed {
  return { topic: walletTopics.ledger, key: wallet, value: JSON.stringify({ id, attempt, change, balance, version }) }
}

export function state(balance: number, version: number): Consumed {
  return { topic: walletTopics.state, key: wallet, value: JSON.stringify({ balance, version }) }
}

/** The debit `late` throws in its second attempt. Its first attempt was held up, and succeeds after the credit. */
export const walletJournal: readonly Entry[] = [
  ...exchange('debit', 'debit', 30, served('done', 70, 1)),
  ...exchange('refused', 'debit', 80, served('refused', 70, 1)),
  ...exchange('late', 'debit', 90, unknown),
  ...exchange('late', 'debit', 90, served('thrown', 70, 1), 1),
  ...exchange('failed', 'debit', 5, { result: 'failed', reason: 'FENCED' }),
  ...exchange('lost', 'debit', 5, unknown),
  ...exchange('credit', 'credit', 40, unknown),
  ...exchange('credit', 'credit', 40, served('done', 110, 2, false, 'b'), 1),
  ...exchange('debit', 'debit', 30, served('done', 70, 1, false, 'b'), 1),
  ...exchange('read', 'read', 0, served('done', 20, 3, true, 'b')),
]

export const walletRecords: readonly Consumed[] = [
  booking('debit', -30, 70, 1),
  booking('credit', 40, 110, 2),
  booking('late', -90, 20, 3),
  { topic: walletTopics.state, key: `/ids/0/${wallet}`, value: '' },
  state(110, 2),
  state(20, 3),
]
