/** The options of the wallets' fleet that follow from the pod's profile, and the hanging that the run can ask for. */
import { setTimeout as delay } from 'node:timers/promises'
import type { CoordinationClient } from '../../../../src/index.js'
import { cacheBytes, initialWallet, type Placement, walletFleet } from '../wallets/workload.js'
import { client } from './client.js'
import { onCommand, task } from './setup.js'

export interface State {
  balance: number
  version: number
}

const { placement, idleMs, cache, hasHooks } = task.profile
let hanging: { readonly wallet: string; readonly over: Promise<undefined> } | undefined

onCommand((command) => {
  if (command.do === 'hang') hanging = { wallet: command.wallet, over: delay(command.forMs, undefined) }
})

export const briefly = (): Promise<undefined> => delay(Math.random() * 10, undefined)

/** Undefined unless this is the wallet that was last told to hang. */
export function hangOf(wallet: string): Promise<undefined> | undefined {
  return hanging?.wallet === wallet ? hanging.over : undefined
}

async function finish(): Promise<void> {
  await briefly()
  await hanging?.over
}

export const durableOptions: { initial(): State; idMs: number; cacheBytes: number | undefined } = {
  initial: (): State => ({ ...initialWallet }),
  idMs: task.idMs,
  cacheBytes: cache && cacheBytes[cache],
}

export const fleetOptions: {
  client: CoordinationClient
  name: string
  version: string
  placement: Placement
  idleMs: number
  start?: () => Promise<undefined>
  finish?: () => Promise<void>
} = {
  client,
  name: walletFleet,
  version: task.version,
  placement,
  idleMs,
  ...(hasHooks && { start: briefly, finish }),
}
