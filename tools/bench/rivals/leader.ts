/**
 * A leader in a process of its own: `node leader.js RIVAL OPTIONS ROLE...`. It says `leads` when it leads all roles, and has written once
 * under each. A line on its standard input makes it check that it leads, stop before its next writes, and once it is resumed say `wrote`, with
 * how many were accepted. On a busy machine it may find that it has `lost` a role, and ends. A line with `end` ends it in that way.
 */
import { createInterface } from 'node:readline'
import type { Ending } from './rival.js'
import { type RivalName, rivals } from './rivals.js'

const [name, options = '', ...roles] = process.argv.slice(2)
const rival = await rivals[name as RivalName].open(JSON.parse(options))
const value = Buffer.from('of the old leader')

const terms = await Promise.all(roles.map((role) => rival.campaign(role)))
await Promise.all(terms.map((term) => term.write(value)))
console.log(JSON.stringify({ event: 'leads' }))

const endings: Readonly<Record<Ending, () => unknown>> = {
  resignation: () => Promise.all(terms.map((term) => term.resign())).then(() => process.exit()),
  exception() {
    throw new Error('a planned crash')
  },
  rejection: () => Promise.reject(new Error('a planned crash')),
  exit: () => process.exit(1),
}

createInterface({ input: process.stdin })
  .on('line', (line) => {
    const { end }: { readonly end?: Ending } = JSON.parse(line)
    void (end === undefined ? writeLate() : endings[end]())
  })
  .on('close', () => process.exit())

async function writeLate(): Promise<void> {
  if (!terms.every((term) => term.isLeading())) {
    console.log(JSON.stringify({ event: 'lost' }))
    process.exit()
  }
  stopUntilResumed()
  const outcomes = await Promise.allSettled(terms.map((term) => term.write(value)))
  const accepted = outcomes.filter(({ status }) => status === 'fulfilled').length
  console.log(JSON.stringify({ event: 'wrote', accepted }))
}

function stopUntilResumed(): void {
  process.kill(process.pid, 'SIGSTOP')
  // The signal may stop this thread a moment later than the others.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100)
}
