/** Joins the callers' journal with what Java's consumer read. Time is the position in that journal. */
import { type Answer, type Attempt, type Booking, type Served, type Wallet, walletTopics } from '../wallets/workload.js'
import { type Entry, type EntryOf, type Evidence, groupBy } from './evidence.js'

export interface Exchange extends Attempt {
  readonly calledAt: number
  readonly answeredAt: number
  readonly answer: Answer
}

export interface WalletHistory {
  /** The attempts of each call by its id, in their order. */
  readonly calls: ReadonlyMap<string, readonly Exchange[]>
  /** By wallet, in the order of the ledger. */
  readonly bookings: ReadonlyMap<string, readonly (Booking & { readonly wallet: string })[]>
  /** The last record of each wallet in the state topic. */
  readonly states: ReadonlyMap<string, Wallet>
}

/** An operation as `porcupine/main.go` reads it. */
export interface Operation {
  readonly kind: Attempt['kind']
  readonly amount: number
  readonly isRefused: boolean
  readonly after: Wallet
  readonly call: number
  readonly return: number
}

const never = Number.MAX_SAFE_INTEGER

export function walletHistoryOf({ journal, consumed }: Pick<Evidence, 'journal' | 'consumed'>): WalletHistory {
  const exchanges = new Map<string, Exchange>()
  for (const [time, entry] of journal.entries()) {
    if (entry.event !== 'called' && entry.event !== 'answered') continue
    const key = `${entry.id} ${entry.attempt}`
    const called = exchanges.get(key)
    if (entry.event === 'called')
      exchanges.set(key, { ...entry, calledAt: time, answeredAt: never, answer: { result: 'unknown', reason: 'none' } })
    else if (called !== undefined) exchanges.set(key, { ...called, answeredAt: time, answer: entry })
  }
  const bookings = consumed
    .filter(({ topic }) => topic === walletTopics.ledger)
    .map(({ key, value }): Booking & { wallet: string } => ({ ...JSON.parse(value), wallet: key }))
    // The refusal of a transfer is in the ledger too.
    .filter((one) => 'change' in one)
  const states = consumed.filter(({ topic, key }) => topic === walletTopics.state && !key.startsWith('/'))
  return {
    calls: groupBy([...exchanges.values()], ({ id }) => id),
    bookings: groupBy(bookings, ({ wallet }) => wallet),
    states: new Map(states.map(({ key, value }) => [key, JSON.parse(value)])),
  }
}

export function isServed<T extends Answer>(answer: T): answer is T & Served {
  return answer.result !== 'failed' && answer.result !== 'unknown'
}

export function servedOf(journal: readonly Entry[]): (EntryOf<'answered'> & Served)[] {
  return journal.flatMap((entry) => (entry.event === 'answered' && isServed(entry) ? entry : []))
}

/**
 * All attempts with one id are one operation, from the first call to the first answer. Nothing remembers a read or a
 * throw, so each of those lies within its own attempt. A change that nobody was told of counts if the ledger has it,
 * and never returns.
 */
export function operationsOf({ calls, bookings }: WalletHistory): Record<string, Operation[]> {
  const booked = new Map([...bookings.values()].flat().map((booking) => [booking.id, booking]))
  const operations: Record<string, Operation[]> = {}
  for (const [id, attempts] of calls) {
    const [first] = attempts
    if (first === undefined) continue
    const { wallet, kind, amount } = first
    const add = ({ balance, version }: Wallet, isRefused: boolean, call: number, returnedAt: number): void => {
      operations[wallet] ??= []
      operations[wallet].push({ kind, amount, isRefused, after: { balance, version }, call, return: returnedAt })
    }
    let isTold = false
    for (const { answer, calledAt, answeredAt } of attempts) {
      if (!isServed(answer)) continue
      if (kind === 'read' || answer.result === 'thrown') add(answer, answer.result !== 'done', calledAt, answeredAt)
      else if (!isTold) {
        add(answer, answer.result !== 'done', first.calledAt, answeredAt)
        isTold = true
      }
    }
    const booking = booked.get(id)
    if (!isTold && booking !== undefined) add(booking, false, first.calledAt, never)
  }
  return operations
}
