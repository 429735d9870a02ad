/** The sole member of a fleet with many timers, in a process of its own. `timer-memory.ts` starts it and calls its commands. */
import type { DurableStage } from '../durable/accounts.js'
import { memoryInUse, obey } from '../remote.js'
import { bankOn, pendingOf, untilCounted } from './bank.js'

const stage: DurableStage = JSON.parse(process.argv[2] ?? '')
let credits = 0
const bank = await bankOn(stage, () => credits++)
const pending = (): number | undefined => pendingOf(bank)

const commands = {
  join: (): Promise<void> => bank.fleet.join(),
  close: (): Promise<void> => bank.client.close(),
  weigh: (): ReturnType<typeof memoryInUse> => memoryInUse(),

  /** Waits until so many messages are received, and all of them are committed. */
  warmUp: (messages: number): Promise<void> =>
    untilCounted(
      () => credits,
      messages,
      () => pending() === 0,
    ),

  /** Waits until so many timers are indexed. */
  index: (timers: number): Promise<void> => untilCounted(() => pending() ?? 0, timers),
}

export type Commands = typeof commands

await obey(commands)
