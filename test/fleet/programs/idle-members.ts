/** Members of a fleet that do nothing, each with a client of its own. It responds to commands on its standard input. */
import { createInterface } from 'node:readline'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { kafkaAt } from '../../support/kafkajs.js'

/** What it is told, as JSON in its first argument. */
export interface IdleSetup {
  readonly brokers: readonly string[]
  readonly topic: string
  readonly fleet: string
  readonly leaseMs: number
}

/** Each result has the wall time and the CPU time that it took. `rest` waits for `ms`. */
export type IdleCommand =
  | { readonly do: 'join'; readonly members: readonly string[] }
  | { readonly do: 'describe'; readonly role: string }
  | { readonly do: 'rest'; readonly ms: number }

const { brokers, topic, fleet: name, leaseMs }: IdleSetup = JSON.parse(process.argv[2] ?? '')

function clientOf(memberId: string): CoordinationClient {
  return new CoordinationClient({ kafka: kafkaAt(brokers), topic, memberId, leaseMs })
}

async function obey(command: IdleCommand): Promise<string | undefined> {
  if (command.do === 'describe') return (await clientOf('standby').describe(command.role)).holder
  if (command.do === 'rest') await new Promise((resolve) => setTimeout(resolve, command.ms))
  else await Promise.all(command.members.map((member) => new Fleet({ client: clientOf(member), name }).join()))
  return undefined
}

for await (const line of createInterface({ input: process.stdin })) {
  const command: IdleCommand & { readonly id: number } = JSON.parse(line)
  const [startedAt, before] = [performance.now(), process.cpuUsage()]
  const holder = await obey(command)
  const { user, system } = process.cpuUsage(before)
  const times = { tookMs: performance.now() - startedAt, cpuMs: (user + system) / 1_000 }
  console.log(JSON.stringify({ event: 'answer', id: command.id, holder, ...times }))
}
process.exit()
