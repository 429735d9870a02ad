/**
 * Stands for the reader's own work in the production guide's program. It prints each step, and SIGALRM makes the next step
 * fail in the way that the file `FAULT_FILE` names.
 */
import { readFileSync, writeSync } from 'node:fs'

/** The timer keeps the process alive, as a frozen socket does. */
const never = () => new Promise(() => setInterval(() => {}, 60_000))
const bug = () => {
  throw new Error('a bug')
}

/** A fault that gives true makes the leader's function return. */
const faults = {
  throws: bug,
  returns() {
    void never()
    return true
  },
  hangs: never,
  'throws in a timer': () => void setImmediate(bug),
  'leaves a rejection unhandled': () => void Promise.reject(new Error('a bug')),
  exits: () => process.exit(1),
  'fills its heap': () => {
    for (const kept = []; ; ) kept.push(new Array(100_000).fill(0.5))
  },
  blocks: () => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 40_000),
}

let isFaultDue = false
process.on('SIGALRM', () => {
  isFaultDue = true
})

export function step({ term }) {
  writeSync(1, `step ${term} ${Date.now()}\n`)
  if (!isFaultDue) return false
  isFaultDue = false
  writeSync(1, `fault ${Date.now()}\n`)
  return faults[readFileSync(process.env.FAULT_FILE, 'utf8')]()
}
