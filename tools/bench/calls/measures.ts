/** What a call from another process costs. */
import type { Measure } from '../measure.js'
import type { Figure } from './remote-calls.js'
import { remoteRows } from './remote-calls.js'

function remote(suffix: string, title: string, unit: string, figure: Figure, ways: readonly number[]): Measure {
  return {
    name: `call-remote${suffix}`,
    title,
    unit,
    better: 'lower',
    rounds: 4,
    subjects: remoteRows(figure, ways),
  }
}

export const callMeasures: readonly Measure[] = [
  remote('-all', 'CPU time of all processes for a call, 256 in flight', 'µs', 'allCpu', [0, 1, 2, 3, 4]),
  remote('-one', 'One call at a time', 'ms', 'ms', [0, 2, 3, 4]),
  remote('-bytes', 'Allocations of the caller and the owner for a call, 256 in flight', 'kB', 'kB', [0, 1]),
]
