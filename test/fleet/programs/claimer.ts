/**
 * A process that is a member of a fleet and claims what it is told to: the program of the live suites of claims.
 *
 * Commands, one JSON line each, are answered by an event `answer` with the same `id`: `claim` claims entities at the same time, `release` gives up all
 * that it has won. The end of its input ends it.
 */
import { createInterface } from 'node:readline'
import type { EntityName } from '../../../src/format/fleet/names.js'
import { parseEntityName } from '../../../src/format/fleet/names.js'
import { CoordinationClient } from '../../../src/index.js'
import { codeOf } from '../../support/code-of.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { entityRecord, FleetMember, fleet } from '../fleet-member.js'

export interface ClaimerSetup {
  readonly bootstrap: readonly string[]
  readonly topic: string
  readonly memberId: string
}

type Command =
  | { readonly id: number; readonly do: 'claim'; readonly entities: readonly string[]; readonly timeoutMs: number }
  | { readonly id: number; readonly do: 'release' }

const { bootstrap, ...options }: ClaimerSetup = JSON.parse(process.argv[2] ?? '')
const client = new CoordinationClient({ kafka: kafkaAt(bootstrap), ...options })
const member = await FleetMember.join(client)
const owned = new Set<EntityName>()

const say = (event: string, fields: object): void => console.log(JSON.stringify({ event, ...fields }))

/** What became of each entity: `won` with its offset, the member that has it, or the code of a failure. */
async function claim(names: readonly string[], timeoutMs: number): Promise<object> {
  const expiresAt = performance.now() + timeoutMs
  const cpuBefore = process.cpuUsage()
  const outcomes = await Promise.all(
    names.map(async (name) => {
      const entity = parseEntityName(fleet, name)
      try {
        const outcome = await member.claim(entity, { expiresAt })
        if (outcome.kind === 'lost') return [name, 'lost', outcome.owner.member]
        owned.add(entity)
        return [name, 'won', String(outcome.offset)]
      } catch (error) {
        return [name, 'failed', codeOf(error)]
      }
    }),
  )
  const { user, system } = process.cpuUsage(cpuBefore)
  return { outcomes, cpuMs: (user + system) / 1_000 }
}

async function release(): Promise<object> {
  if (owned.size > 0) await member.write([...owned].map((entity) => entityRecord(entity)))
  const released = owned.size
  owned.clear()
  return { released }
}

say('joined', { session: String(member.session) })
const input = createInterface({ input: process.stdin })
for await (const line of input) {
  const command: Command = JSON.parse(line)
  const done = command.do === 'claim' ? await claim(command.entities, command.timeoutMs) : await release()
  say('answer', { id: command.id, ...done })
}
await client.close()
