/** A member of the accounts' fleet in a process of its own. `recovery.ts` starts it and calls its commands. */
import { loadInternals } from '../measure.js'
import { memoryInUse, obey } from '../remote.js'
import { accountsOn, balanceOf, type DurableStage } from './accounts.js'

const stage: DurableStage = JSON.parse(process.argv[2] ?? '')
const { internalsOf } = await loadInternals(stage.library)
const { client, fleet } = await accountsOn(stage)

const stats = () => internalsOf(client).fleets()[0]

const commands = {
  join: (): Promise<void> => fleet.join(),
  close: (): Promise<void> => client.close(),

  async read(names: readonly string[]): Promise<{ readonly balances: readonly number[] }> {
    const balances = await Promise.all(names.map((name) => balanceOf(fleet, name)))
    return { balances }
  },

  /** The heap and the buffers in use, without the cached values. */
  async weigh(): Promise<{ readonly bytes: number; readonly keys: number }> {
    return { bytes: (await memoryInUse()) - (stats()?.cachedBytes ?? 0), keys: stats()?.indexedKeys ?? 0 }
  },
}

export type Commands = typeof commands

await obey(commands)
