/** Simulated processes that are started again when they have died, as a pod is. */
import { Fleet } from '../../../src/fleet/index.js'
import { warningsTo } from '../../support/logger.js'
import { clock, newClient } from '../../support/memory.js'
import { type ClientProcess, killProcess, startProcess } from '../../support/memory-processes.js'
import type { Wallet } from '../durable/wallets.js'
import { partitions } from '../partitions/pods.js'
import type { Receive } from './inboxes.js'

export const leaseMs = 4_000

type Wallets = Fleet<undefined, Wallet>

export interface MortalPod {
  readonly warnings: readonly string[]
  /** When each process has died. */
  readonly deaths: readonly number[]
  /** `second` is the fleet of a second client in the process. */
  current(): ClientProcess & { readonly fleet: Wallets; readonly second: Wallets | undefined; die(): unknown }
}

interface ServiceOptions {
  readonly name?: string
  readonly restartMs?: number
  readonly hasSecond?: boolean
  readonly timeoutMs?: number
  readonly concurrency?: number
}

/** `die` ends the process that calls it. */
export function service(
  receiveWith: (die: () => Promise<never>, process: ClientProcess['process']) => Receive,
  { name = 'pod', restartMs = 100, hasSecond = false, ...settings }: ServiceOptions = {},
): MortalPod {
  const warnings: string[] = []
  const deaths: number[] = []
  let current!: ReturnType<MortalPod['current']>
  const start = (): void => {
    const options = { memberId: `${name}-${deaths.length}`, leaseMs, logger: warningsTo(warnings) }
    const started = startProcess(options.memberId, options)
    const { client, link, process } = started
    const die = (): Promise<never> => {
      if (process.isRunning) {
        killProcess(started)
        deaths.push(clock.monotonicNow())
        clock.setTimer(restartMs, start)
      }
      return new Promise(() => undefined)
    }
    const durable = { initial: () => ({ balance: 0 }), partitions, receive: receiveWith(die, process), ...settings }
    const join = (of: typeof client, fleetName: string): Wallets => {
      const fleet = new Fleet<undefined, Wallet>({ client: of, name: fleetName, placement: 'partition', durable })
      void fleet.join()
      return fleet
    }
    const second = hasSecond ? join(newClient({ ...options, kafka: link, runtime: process }), 'second') : undefined
    current = { ...started, fleet: join(client, 'wallets'), second, die }
  }
  start()
  return { warnings, deaths, current: () => current }
}
