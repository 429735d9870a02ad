/** What the methods and reads of a definition cost. */
import type { Measure } from '../measure.js'
import { allocationRows, readRows } from './local.js'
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
  {
    name: 'call-local-bytes',
    title: 'Allocations for a deposit in the process of the owner',
    unit: 'kB',
    better: 'lower',
    rounds: 3,
    subjects: allocationRows,
  },
  remote('-all', 'CPU time of all processes for a call, 256 in flight', 'µs', 'allCpu', [0, 1, 2, 3, 4]),
  remote('-one', 'One call at a time', 'ms', 'ms', [0, 2, 3, 4]),
  remote('-bytes', 'Allocations of the caller and the owner for a call, 256 in flight', 'kB', 'kB', [0, 1]),
  {
    name: 'call-read',
    title: 'One read at a time, in the process of the owner',
    unit: 'ms',
    better: 'lower',
    rounds: 2,
    subjects: readRows,
  },
]
