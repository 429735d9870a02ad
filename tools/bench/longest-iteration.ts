/** Times the longest iteration of the event loop in the scenarios of `test/fleet/growth`. */
import { execFileSync } from 'node:child_process'
import type { Figures, Scenario } from '../../test/fleet/growth/programs/scenario.js'
import { projectPath } from '../../test/support/project-root.js'
import type { Measure, Subject } from './measure.js'

const isDefault: Record<Scenario, boolean> = {
  'lost lease': true,
  'leave with too little time': true,
  prune: true,
  'lost partitions': false,
  leave: false,
  'leave with open handles': false,
  close: false,
  drain: false,
  'idle expiry': false,
  'take-over': false,
}

function subjectOf(scenario: string, isOptional: boolean): Subject {
  const program = projectPath('build/test/fleet/growth/programs/scenario.js')
  return {
    name: `mandate, ${scenario}`,
    usesLibrary: true,
    isOptional,
    open: async ({ library, shrink = 1 }) => ({
      round: async () => {
        const words = [program, scenario, String(Math.ceil(300_000 / shrink)), library]
        const figures: Figures = JSON.parse(execFileSync(process.execPath, words, { encoding: 'utf8' }))
        return [figures.stallMs]
      },
      close: async () => {},
    }),
  }
}

export const longestIteration: Measure = {
  name: 'longest-iteration',
  title: "The longest iteration of the event loop with 300,000 entities, without the collector's pauses",
  unit: 'ms',
  better: 'lower',
  rounds: 5,
  subjects: Object.entries(isDefault).map(([scenario, runs]) => subjectOf(scenario, !runs)),
}
