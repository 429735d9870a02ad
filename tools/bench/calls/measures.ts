/** What the methods and reads of a definition cost, beside the same work on a plain fleet. */
import type { Measure } from '../measure.js'
import { allocationRows, localRows, readRows } from './local.js'
import type { Figure } from './remote-calls.js'
import { remoteRows } from './remote-calls.js'

const rounds = 5

function remote(suffix: string, title: string, unit: string, figure: Figure, ways: readonly number[]): Measure {
  const names = figure === 'rate' ? { name: 'call-remote' } : { name: `call-remote${suffix}`, partOf: 'call-remote' }
  return {
    ...names,
    title,
    unit,
    better: figure === 'rate' ? 'higher' : 'lower',
    rounds: 4,
    subjects: remoteRows(figure, ways),
  }
}

export const callMeasures: readonly Measure[] = [
  {
    name: 'call-local',
    title: 'CPU time of a deposit in the process of the owner, with 512 callers and 1,000 entities',
    unit: 'µs',
    better: 'lower',
    rounds,
    subjects: localRows,
  },
  {
    name: 'call-local-bytes',
    title: 'Allocations for a deposit of call-local',
    unit: 'kB',
    better: 'lower',
    rounds: 3,
    subjects: allocationRows,
  },
  remote('-all', 'CPU time of all processes for a call, 256 in flight', 'µs', 'allCpu', [0, 1, 2, 3, 4]),
  remote('-one', 'One call at a time', 'ms', 'ms', [0, 2, 3, 4]),
  remote('-bytes', 'Allocations of the caller and the owner for a call, 256 in flight', 'kB', 'kB', [0, 1]),
  remote('', 'Calls with 256 in flight', 'calls/s', 'rate', [0, 2, 3, 4]),
  remote('-cpu', 'CPU time of the caller and the owner for a call, 256 in flight', 'µs', 'cpu', [0, 1]),
  remote('-few', 'CPU time of the caller and the owner for a call, 16 in flight', 'µs', 'fewCpu', [0, 1]),
  remote('-connections', 'Connections that ten bursts of 1,000 calls open', 'connections', 'connections', [0]),
  {
    name: 'call-read',
    title: 'One read at a time, in the process of the owner',
    unit: 'ms',
    better: 'lower',
    rounds: 2,
    subjects: readRows,
  },
]
