/** Calls and reads of entities that the caller's own process serves. */
import { setTimeout as delay } from 'node:timers/promises'
import { deferred } from '../../../src/base/deferred.js'
import {
  accountName,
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

const load: Load = { entities: 1_000, callers: 512, sample: 'kB', hasDefaults: true }
const slowMethodMs = 10_000
const readPauseMs = 10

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

function depositing(name: string, callers: number): Subject {
  return {
    name,
    usesLibrary: true,
    async open(bench) {
      const { client, fleet, deposit } = await withMethods(bench)
      const names = Array.from({ length: load.entities }, (_, index) => accountName(index))
      const total = async (): Promise<number> => sumOf(await Promise.all(names.map((one) => balanceOf(fleet, one))))
      // Builds the indexes.
      await total()
      return await withCallers(
        bench,
        { ...load, callers },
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

export const readRows: readonly Subject[] = [
  reading('mandate, an idle entity', false),
  reading('mandate, beside a method of 10 s', true),
]

export const allocationRows: readonly Subject[] = [
  depositing('mandate, one call at a time', 1),
  depositing('mandate, 512 callers', load.callers),
]
