/** What the methods and reads of a definition cost, beside the same work on a plain fleet. */
import type { Measure } from '../measure.js'
import { localRows, readRows } from './local.js'
import { remoteRows } from './remote-calls.js'

const rounds = 5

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
    name: 'call-remote',
    title: 'One debit at a time from another process, with an id and one record',
    unit: 'ms',
    better: 'lower',
    rounds,
    subjects: remoteRows('ms'),
  },
  {
    name: 'call-remote-rate',
    partOf: 'call-remote',
    title: 'The debits of call-remote with 64 callers',
    unit: 'calls/s',
    better: 'higher',
    rounds,
    subjects: remoteRows('rate'),
  },
  {
    name: 'call-remote-cpu',
    partOf: 'call-remote',
    title: 'CPU time of the caller and the owner for a debit of call-remote-rate',
    unit: 'µs',
    better: 'lower',
    rounds,
    subjects: remoteRows('cpu'),
  },
  {
    name: 'call-read',
    title: 'One read at a time, in the process of the owner',
    unit: 'ms',
    better: 'lower',
    rounds: 2,
    subjects: readRows,
  },
]
