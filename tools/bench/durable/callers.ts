/** Callers that make one deposit after another, and the samples that they give. */
import type { Bench, OpenSubject } from '../measure.js'
import { check, idMsOf, shrunk, shrunkAccounts } from './accounts.js'

export interface Load {
  readonly entities: number
  readonly callers: number
  /** `ms`: the time of each call. `rate`: calls a second. */
  readonly sample: 'ms' | 'rate'
}

/** What keeps the accounts. */
export interface Bank {
  deposit(account: number): Promise<unknown>
  /** Whether its ids expire while the other subjects run their rounds. Each round must then fill the window again. */
  readonly forgetsBetweenRounds: boolean
  /** Wraps all the time in which callers run. */
  during?(work: () => Promise<void>): Promise<void>
  /** Figures, by their names, that must each equal the number of deposits. */
  totals(): Promise<Readonly<Record<string, number>>>
  close(): Promise<void>
}

const slices = 2

export function cpuUs(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

/** Timing begins when the code is warm and ids have been expiring for a while. The callers do not stop before it. */
export async function withCallers(bench: Bench, load: Load, bank: Bank): Promise<OpenSubject> {
  const fillMs = idMsOf(bench) * 1.05
  const entities = shrunkAccounts(bench, load.entities)
  const sliceMs = shrunk(bench, 1_000)
  let deposits = 0

  async function run(leadInMs: number, sliceCount: number): Promise<readonly number[]> {
    const samples: Record<Load['sample'], number[]> = { ms: [], rate: [] }
    let slice: { readonly at: number; readonly deposits: number } | undefined
    const timedFrom = performance.now() + leadInMs
    const isOver = (): boolean => slice !== undefined && samples.rate.length >= sliceCount
    const call = async (): Promise<void> => {
      while (!isOver()) {
        const calledAt = performance.now()
        await bank.deposit(Math.floor(Math.random() * entities))
        const at = performance.now()
        deposits += 1
        if (at < timedFrom || isOver()) continue
        if (slice !== undefined && load.sample === 'ms') samples.ms.push(at - calledAt)
        if (slice !== undefined && at - slice.at < sliceMs) continue
        if (slice !== undefined) samples.rate.push(((deposits - slice.deposits) / (at - slice.at)) * 1_000)
        slice = { at, deposits }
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
