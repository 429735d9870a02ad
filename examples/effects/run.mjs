// Effects outside Kafka: a leader is frozen, another one takes over, and the first one wakes and writes.
//
//   node examples/effects/run.mjs http
//   node examples/effects/run.mjs device
//   DATABASE_URL=postgres://localhost/test node examples/effects/run.mjs postgres
//
// A number after the name gives more rounds. Without KAFKA_BROKERS the story runs on a Kafka in memory.
// The files beside this one are the ones to copy; `story/` only stages them.

import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startDevBroker } from 'mandate/testing'
import { start } from './story/processes.mjs'
import { device, http, postgres } from './story/targets.mjs'

const targets = { postgres, http, device }
const [kind, rounds = '1'] = process.argv.slice(2)
if (!Object.hasOwn(targets, kind) || !/^[1-9]\d*$/.test(rounds)) end(2, 'Usage: run.mjs postgres|http|device [ROUNDS]')
if (kind === 'postgres' && !process.env.DATABASE_URL) end(2, 'Set DATABASE_URL, such as postgres://localhost/test')

process.env.KAFKA_BROKERS ||= (await startDevBroker()).bootstrap.join(',')
const folder = mkdtempSync(join(tmpdir(), 'mandate-effects-'))
process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))
// A new role for each run: the terms of a new Kafka in memory begin low again, and the database remembers the last run.
const role = `valve-${randomUUID()}`
const target = await targets[kind](role, join(folder, 'state.json'))

let leader = await startLeader(0)
for (let round = 1; round <= Number(rounds); round += 1) {
  const zombie = leader
  zombie.signal('SIGSTOP')
  console.log(`${zombie.name} is frozen`)
  leader = await startLeader(round)
  await target.restart?.(`position ${round}`)

  zombie.tell(target.address())
  zombie.signal('SIGCONT')
  const [outcome] = await zombie.until(/refused|ACCEPTED/)
  await zombie.kill()
  const position = await target.position()
  console.log(`the valve is at ${position}`)
  if (outcome !== 'refused' || position !== `position ${round}`) end(1, 'The late write was not refused')
}
end(0, `Late writes refused: ${rounds}`)

async function startLeader(number) {
  const replica = start(`controller ${number}`, 'story/replica.mjs', [
    kind,
    role,
    target.address(),
    `position ${number}`,
  ])
  await replica.until(/^leads/)
  return replica
}

function end(exitCode, message) {
  const output = exitCode === 0 ? process.stdout : process.stderr
  output.write(`${message}\n`)
  process.exit(exitCode)
}
