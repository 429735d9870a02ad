/** Measures a new process that acquires many roles at once, with the default options. All figures share their rounds. */
import type { Measure, Subject } from '../measure.js'
import { sharedRounds } from '../once-per-run.js'
import { Remote } from '../remote.js'
import type { Burst, BurstCommands } from './member.js'

function subjectOf(roles: number, figure: keyof Burst): Subject {
  return {
    name: `mandate, ${roles.toLocaleString('en')} roles`,
    usesLibrary: true,
    async open(bench) {
      const next = sharedRounds(bench, `burst ${roles}`, async () => {
        await using member = new Remote<BurstCommands>('burst/member', bench)
        return await member.ask('burst', Math.ceil(roles / (bench.shrink ?? 1)))
      })
      return { round: async () => [(await next())[figure]], close: async () => undefined }
    },
  }
}

function measureOf(name: string, figure: keyof Burst, unit: string, title: string): Measure {
  const subjects = [100, 1_000, 2_000].map((roles) => subjectOf(roles, figure))
  return { name, partOf: 'burst', title, unit, better: 'lower', rounds: 3, subjects }
}

export const burstMeasures: readonly Measure[] = [
  measureOf('burst', 'tookMs', 'ms', 'From acquiring many roles at once until the client leads all'),
  measureOf('burst-warnings', 'warnings', 'warnings', 'Warnings until 10 s after that'),
  measureOf('burst-lost', 'lostTerms', 'terms', 'Terms lost in that time'),
  measureOf('burst-memory', 'heldMegabytes', 'MB', 'Added heap and buffers while the client leads them'),
  measureOf('burst-kept', 'keptMegabytes', 'MB', 'Added heap and buffers after it has resigned them'),
]
