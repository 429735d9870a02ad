/** Callers that make one deposit after another, and the samples that they give. */
import { setTimeout as delay } from 'node:timers/promises'
import type { Bench, OpenSubject } from '../measure.js'
import { allocatedBytes } from '../usage.js'
import { check, idMsOf, shrunk, shrunkAccounts } from './accounts.js'

export interface Load {
  readonly entities: number
  readonly callers: number
  /** `ms`: the time of each call. `rate`: calls a second. `cpu`: µs of this process's CPU time for each call. `kB`: its allocations. */
  readonly sample: 'ms' | 'rate' | 'cpu' | 'kB'
  /** Each caller waits for a random time up to this before each call. That is not timed. Default none. */
  readonly pauseMs?: number
  /** Whether all options have their defaults. No id expires during a run then. Default false. */
  readonly hasDefaults?: boolean
}

/** What keeps the accounts. */
export interface Bank {
  deposit(account: number): Promise<unknown>
  /** Whether its ids expire while the other subjects have their turns. Each round must then fill the window again. */
  readonly forgetsBetweenRounds: boolean
  /** Wraps all the time in which callers run. */
  during?(work: () => Promise<void>): Promise<void>
  /** Figures, by their names, that must each equal the number of deposits. */
  totals(): Promise<Readonly<Record<string, number>>>
  close(): Promise<void>
}

const slices = 2
const warmUpMs = 3_000

export function cpuUs(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

/** Timing begins when the code is warm and ids, if they expire, have done so for a while. The callers do not stop before it. */
export async function withCallers(bench: Bench, load: Load, bank: Bank): Promise<OpenSubject> {
  const fillMs = load.hasDefaults ? shrunk(bench, warmUpMs) : idMsOf(bench) * 1.05
  const entities = shrunkAccounts(bench, load.entities)
  const sliceMs = shrunk(bench, 1_000)
  let deposits = 0

  async function run(leadInMs: number, sliceCount: number): Promise<readonly number[]> {
    const samples: Record<Load['sample'], number[]> = { ms: [], rate: [], cpu: [], kB: [] }
    let slice:
      | { readonly at: number; readonly cpuUs: number; readonly bytes: number; readonly deposits: number }
      | undefined
    const timedFrom = performance.now() + leadInMs
    const isOver = (): boolean => slice !== undefined && samples.rate.length >= sliceCount
    const call = async (): Promise<void> => {
      while (!isOver()) {
        if (load.pauseMs !== undefined) await delay(Math.random() * load.pauseMs)
        const calledAt = performance.now()
        await bank.deposit(Math.floor(Math.random() * entities))
        const at = performance.now()
        deposits += 1
        if (at < timedFrom || isOver()) continue
        if (slice !== undefined && load.sample === 'ms') samples.ms.push(at - calledAt)
        if (slice !== undefined && at - slice.at < sliceMs) continue
        const bytes = load.sample === 'kB' ? allocatedBytes() : 0
        if (slice !== undefined) {
          samples.kB.push((bytes - slice.bytes) / (deposits - slice.deposits) / 1_000)
          samples.rate.push(((deposits - slice.deposits) / (at - slice.at)) * 1_000)
          samples.cpu.push((cpuUs() - slice.cpuUs) / (deposits - slice.deposits))
        }
        slice = { at, cpuUs: cpuUs(), bytes, deposits }
      }
    }
    const work = async (): Promise<void> => void (await Promise.all(Array.from({ length: load.callers }, call)))
    await (bank.during?.(work) ?? work())
    return samples[load.sample]
  }

  if (!bank.forgetsBetweenRounds) await run(fillMs, 0)
  return {
    round: () => run(bank.forgetsBetweenRounds ? fillMs : sliceMs / 5, slices),
    async close() {
      for (const [what, total] of Object.entries(await bank.totals())) check(what, total, deposits)
      await bank.close()
    },
  }
}
