/**
 * A member of some fleets of accounts. It answers commands, and reports each warning.
 * With `stepMs` it also keeps changing and erasing accounts, and reports each failure.
 */
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { Fleet } from '../../../../src/fleet/index.js'
import { CoordinationClient } from '../../../../src/index.js'

export interface TellerTask {
  readonly brokers: readonly string[]
  readonly fleets: Readonly<Record<string, 'partition' | 'here'>>
  readonly partitions: number
  readonly stepMs?: number
}

export type TellerCommand =
  | { readonly do: 'add'; readonly fleet: string; readonly account: string; readonly amount: number }
  | { readonly do: 'forget'; readonly fleet: string; readonly account: string }
  | { readonly do: 'health' | 'list'; readonly fleet: string }

const task: TellerTask = JSON.parse(process.argv[2] ?? '{}')

const say = (event: object): void => console.log(JSON.stringify(event))
const ignore = (): void => {}
const warn = (_: object, message: string): void => say({ event: 'warned', message })
const logger = { debug: ignore, info: ignore, warn, error: warn }
const client = new CoordinationClient({ kafka: { brokers: [...task.brokers] }, partitions: 1, logger })
const durable = { initial: () => ({ balance: 0 }), partitions: task.partitions }
const fleets = new Map(
  Object.entries(task.fleets).map(([name, placement]) => [name, new Fleet({ client, name, placement, durable })]),
)

async function run(command: TellerCommand): Promise<unknown> {
  const fleet = fleets.get(command.fleet)
  if (fleet === undefined) throw new Error(`No fleet ${command.fleet}`)
  if (command.do === 'forget') return await fleet.forget(command.account)
  if (command.do === 'add') {
    await using account = await fleet.open(command.account)
    return await account.update((state) => (state.balance += command.amount))
  }
  if (command.do === 'health') return fleet.health()
  const names: string[] = []
  for await (const { name } of fleet.stored()) names.push(name)
  return names.sort()
}

function outcomeOf(command: TellerCommand): Promise<object> {
  return run(command).then(
    (result) => ({ result }),
    (error: unknown) => ({ code: Object(error).code, message: Object(error).message }),
  )
}

async function keepWorking(fleet: string, stepMs: number): Promise<void> {
  for (;;) {
    const account = `account-${Math.floor(Math.random() * 50)}`
    const command: TellerCommand =
      Math.random() < 0.1 ? { do: 'forget', fleet, account } : { do: 'add', fleet, account, amount: 1 }
    say({ event: command.do, ...(await outcomeOf(command)) })
    const { problem } = fleets.get(fleet)?.health() ?? {}
    if (problem !== undefined) say({ event: 'unhealthy', message: problem })
    await delay(stepMs)
  }
}

process.once('SIGTERM', () => void client.close().finally(() => process.exit(0)))
await Promise.all([...fleets.values()].map((fleet) => fleet.join()))
say({ event: 'joined' })
for (const fleet of fleets.keys()) if (task.stepMs !== undefined) void keepWorking(fleet, task.stepMs)
for await (const line of createInterface({ input: process.stdin })) {
  const command: TellerCommand & { readonly id: number } = JSON.parse(line)
  say({ event: 'answer', id: command.id, ...(await outcomeOf(command)) })
}
