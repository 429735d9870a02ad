/** A member in this process that owns a whole stored fleet, as the bank of some callers. */
import type { CoordinationClient } from '../../../src/index.js'
import { type Accounts, accountName, accountsOn, balanceOf, countNotices, deposit } from '../durable/accounts.js'
import type { Bank } from '../durable/callers.js'
import { probesOf, type Stored } from '../durable/stored.js'
import { withNewNotices } from './fleets.js'

export interface SoleMember {
  readonly client: CoordinationClient
  readonly fleet: Accounts
}

/** Resolves when it has indexed all partitions. */
export async function soleMemberOf(stored: Stored): Promise<SoleMember> {
  const { client, fleet } = await accountsOn(stored.stage)
  await fleet.join()
  await Promise.all(probesOf(stored).map((name) => balanceOf(fleet, name)))
  return { client, fleet }
}

/** Fails the subject if a deposit did not find the stored balance, which is at least 1. */
export function checkStored(name: string, newBalance: number): void {
  if (!(newBalance > 1)) throw new Error(`A deposit to ${name} gave ${newBalance}, so its stored state was not loaded`)
}

/** Closing it leaves the member open. */
export async function bankOf({ client, fleet }: SoleMember, stored: Stored): Promise<Bank> {
  const stage = await withNewNotices(stored.stage)
  // Reading a million balances takes too long. But a load of an outdated state would repeat an answer.
  const [lowest, highest] = [new Uint16Array(stored.accounts), new Uint16Array(stored.accounts)]
  return {
    async deposit(account) {
      const name = accountName(account)
      const balance = await deposit(fleet, stage, name)
      checkStored(name, balance)
      lowest[account] = Math.min(balance - 1, lowest[account] || balance)
      highest[account] = Math.max(balance, highest[account] ?? 0)
    },
    forgetsBetweenRounds: false,
    totals: async () => ({
      'The rise of the balances': highest.reduce((sum, balance, account) => sum + balance - (lowest[account] ?? 0), 0),
      'The number of committed notices': await countNotices(client, stage),
    }),
    close: async () => {},
  }
}
