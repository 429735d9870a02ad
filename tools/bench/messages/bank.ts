/** A member whose accounts receive debits and credits. An account may be overdrawn, so the order changes no balance. */
import { setTimeout as delay } from 'node:timers/promises'
import type { ClientInternals } from '../../../src/client/internals.js'
import type { EntityTurn, Fleet } from '../../../src/fleet/index.js'
import type { CoordinationClient } from '../../../src/index.js'
import { type Account, type DurableStage, memberClientOn, newAccount } from '../durable/accounts.js'
import { loadFleet, loadInternals } from '../measure.js'

/** With `to` it is a debit, whose amount goes on to that account. Otherwise it is a credit. */
export interface Booking {
  readonly amount: number
  readonly to?: string
}

export interface Bank {
  readonly client: CoordinationClient
  readonly fleet: Fleet<undefined, Account, Booking>
  readonly internals: ClientInternals
}

/** It has default options, and has not joined yet. `credited` is called within `receive`, so before the commit, and may throw or wait. */
export async function bankOn(
  stage: DurableStage,
  credited?: (name: string, turn: EntityTurn) => unknown,
  isAsync = false,
): Promise<Bank> {
  const receive = (state: Account, { amount, to }: Booking, turn: EntityTurn): Promise<void> | undefined => {
    state.balance += to === undefined ? amount : -amount
    if (to !== undefined) return void turn.send(fleet.message(to, { amount }))
    const waiting = credited?.(turn.name, turn)
    return waiting instanceof Promise ? waiting : undefined
  }
  const { Fleet } = await loadFleet(stage.library)
  const client = await memberClientOn(stage)
  const fleet: Bank['fleet'] = new Fleet<undefined, Account, Booking>({
    client,
    name: stage.fleet,
    placement: 'partition',
    durable: {
      initial: newAccount,
      cacheBytes: stage.cacheBytes,
      receive: isAsync ? async (...given) => await receive(...given) : receive,
    },
  })
  return { client, fleet, internals: (await loadInternals(stage.library)).internalsOf(client) }
}

/** A message is pending until the member has read the commit of its deletion. */
export const pendingOf = ({ internals }: Bank): number | undefined => internals.fleets()[0]?.messages?.pending

/** Waits until `count` has reached `wanted` and `isDone` holds. Fails the subject if `count` stands still for a minute. */
export async function untilCounted(count: () => number, wanted: number, isDone = () => true): Promise<void> {
  let last = { count: count(), at: performance.now() }
  while (count() < wanted || !isDone()) {
    if (count() !== last.count) last = { count: count(), at: performance.now() }
    if (performance.now() - last.at > 60_000)
      throw new Error(`It has been stuck at ${count()} of ${wanted} for a minute`)
    await delay(5)
  }
}

/** The committed balances by name, as the state topic has them. */
export async function storedBalances({ fleet }: Bank): Promise<ReadonlyMap<string, number>> {
  const balances = new Map<string, number>()
  for await (const { name, state } of fleet.stored({ prefix: 'account-' })) balances.set(name, state.balance)
  return balances
}
