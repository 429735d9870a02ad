/** Calls and reads of entities that the caller's own process serves. */
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { deferred } from '../../../src/base/deferred.js'
import type { CoordinationClient } from '../../../src/index.js'
import {
  type Accounts,
  accountName,
  accountsOn,
  balanceOf,
  check,
  defaultStage,
  longIdleMs,
  memberClientOn,
  newAccount,
  shrunk,
  sumOf,
} from '../durable/accounts.js'
import { type Load, withCallers } from '../durable/callers.js'
import { type Bench, loadEntities, type Subject } from '../measure.js'

interface Member {
  readonly client: CoordinationClient
  readonly fleet: Accounts
  readonly deposit: (name: string) => Promise<number>
}

const load: Load = { entities: 1_000, callers: 512, sample: 'cpu', hasDefaults: true }
const slowMethodMs = 10_000
const readPauseMs = 10

async function withUpdates(bench: Bench): Promise<Member> {
  const { client, fleet } = await accountsOn({ ...(await defaultStage(bench, 'partition')), idleMs: longIdleMs })
  await fleet.join()
  const deposit = async (name: string): Promise<number> => {
    const account = await fleet.open(name)
    // The compiled form of `await using` would add to the CPU time of this row.
    try {
      return await account.update((state) => (state.balance += 1), { id: randomUUID() })
    } finally {
      await account.close()
    }
  }
  return { client, fleet, deposit }
}

/** The method `depositSlowly` awaits `work`. */
async function withMethods(bench: Bench, work?: () => Promise<void>) {
  const stage = await defaultStage(bench, 'partition')
  const client = await memberClientOn(stage)
  const Account = (await loadEntities(bench.library)).defineEntity({
    name: stage.fleet,
    initial: newAccount,
    methods: {
      deposit: (state, amount: number) => (state.balance += amount),
      async depositSlowly(state) {
        state.balance += 1
        await work?.()
      },
    },
    reads: { balance: (state) => state.balance },
  })
  const accounts = await Account.serve({ client, idleMs: longIdleMs })
  return { client, accounts, fleet: accounts.fleet, deposit: (name: string) => accounts.get(name).deposit(1) }
}

function depositing(name: string, start: (bench: Bench) => Promise<Member>, more: Partial<Load> = {}): Subject {
  return {
    name,
    usesLibrary: true,
    async open(bench) {
      const { client, fleet, deposit } = await start(bench)
      const names = Array.from({ length: load.entities }, (_, index) => accountName(index))
      const total = async (): Promise<number> => sumOf(await Promise.all(names.map((one) => balanceOf(fleet, one))))
      // Builds the indexes.
      await total()
      return await withCallers(
        bench,
        { ...load, ...more },
        {
          deposit: (account) => deposit(names[account] ?? ''),
          forgetsBetweenRounds: false,
          totals: async () => ({ 'The sum of the balances': await total() }),
          close: () => client.close(),
        },
      )
    },
  }
}

function reading(name: string, isBusy: boolean): Subject {
  return {
    name,
    usesLibrary: true,
    async open(bench) {
      let [begun, over] = [deferred<void>(), deferred<void>()]
      const { client, accounts } = await withMethods(bench, () => {
        begun.resolve()
        return over.promise
      })
      const account = accounts.get(accountName(0))
      for (let left = shrunk(bench, 200); left > 0; left--) await account.balance()
      return {
        async round() {
          begun = deferred()
          over = deferred()
          const committed = await account.deposit(1)
          const method = isBusy ? account.depositSlowly() : Promise.resolve()
          await Promise.race([begun.promise, method])
          const samples: number[] = []
          for (const end = performance.now() + shrunk(bench, slowMethodMs); performance.now() < end; ) {
            await delay(readPauseMs)
            const calledAt = performance.now()
            check('The balance of a read', await account.balance(), committed)
            samples.push(performance.now() - calledAt)
          }
          over.resolve()
          await method
          return samples
        },
        close: () => client.close(),
      }
    },
  }
}

export const localRows: readonly Subject[] = [
  depositing('mandate, open, update with an id, and close', withUpdates),
  depositing('mandate, a call of a method', withMethods),
]

export const readRows: readonly Subject[] = [
  reading('mandate, an idle entity', false),
  reading('mandate, beside a method of 10 s', true),
]

export const allocationRows: readonly Subject[] = [
  depositing('mandate, one call at a time', withMethods, { callers: 1, sample: 'kB' }),
  depositing('mandate, 512 callers', withMethods, { sample: 'kB' }),
]
