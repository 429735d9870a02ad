/** The life of the subscriptions. The test sets the brokers' clock ahead while no process runs. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { type Runtime, systemRuntime } from '../../../src/base/runtime.js'
import { type DevBroker, MemoryCluster, startDevBroker } from '../../../src/testing/index.js'
import { inheritedEnvironment } from '../../support/child.js'
import { eventually } from '../../support/eventually.js'
import { projectPath } from '../../support/project-root.js'
import { type Served, startServing } from './served.js'

interface Customer {
  subscribe(customer: unknown, date: string): void
  cancel(): void
  status(): { invoices: number; next: string | null }
}

const dayMs = 86_400_000

async function fleetCommand(broker: DevBroker, args: readonly string[], input = ''): Promise<string> {
  const command = [projectPath('dist/cli/main.js'), 'fleet', ...args, '--brokers', broker.bootstrap.join()]
  const child = spawn(process.execPath, command, { env: inheritedEnvironment() })
  child.stdin.end(input)
  const [output, errors, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
  expect(code, errors).toBe(0)
  return output
}

test('each date is billed once, through a crash, a deploy, a rollback and a restore', async () => {
  const startedAt = Date.now()
  const dateOf = (day: number): string => new Date(startedAt + day * dayMs).toISOString()
  let today = 0
  const runtime: Runtime = { ...systemRuntime, wallNow: () => systemRuntime.wallNow() + today * dayMs }
  await using original = await startDevBroker({ cluster: new MemoryCluster({ runtime }) })
  await using restored = await startDevBroker({ cluster: new MemoryCluster({ runtime }) })
  for (const { cluster } of [original, restored]) cluster.createTopic('invoices')

  const start = (day: number, VERSION: string, broker = original): Promise<Served<Customer>> => {
    today = day
    return startServing('examples/subscriptions.mjs', broker.bootstrap, { VERSION })
  }
  const stop = async ({ program }: Served<Customer>): Promise<void> => {
    program.signal('SIGTERM')
    expect(await program.ended, program.output).toBe(0)
  }
  const invoices = (broker = original): readonly string[] =>
    broker.cluster
      .committed('invoices')
      .map(({ key, value }) => `${key} ${value}`)
      .toSorted()
  const invoice = (name: string, number: number, day: number): string =>
    `${name} ${JSON.stringify({ number, date: dateOf(day), price: '900 cents, EUR' })}`

  const first = await start(0, '1')
  for (const name of ['ann', 'bob', 'cy']) await first.get(name).subscribe(dateOf(10), { id: 'subscribe' })
  await first.get('bob').subscribe(dateOf(20))
  await first.get('bob').subscribe(dateOf(10), { id: 'subscribe' }) // A late retry must not bring the old date back.
  await first.get('cy').cancel()
  for (const date of ['soon', dateOf(-31), dateOf(31)])
    await expect(first.get('cy').subscribe(date)).rejects.toThrow('within 30 days')
  await first.program.end()

  // The invoice stores Ann in the new shape. Bob is only read, and so keeps the old one.
  const deployed = await start(11, '2')
  await eventually(() => invoices().length >= 1)
  expect(await deployed.get('bob').status()).toEqual({ invoices: 0, next: dateOf(20) })
  await deployed.program.end()

  const rolledBack = await start(41, '1')
  await eventually(() => expect(rolledBack.program.output).toMatch(/ann.*\(shape\) 1.*version 0/))
  await expect(rolledBack.get('ann').status()).rejects.toThrow(/ann.*\(shape\) 1.*version 0/)
  await eventually(() => invoices().length >= 2)
  await stop(rolledBack)
  expect(invoices()).toEqual([invoice('ann', 1, 10), invoice('bob', 1, 20)])

  const deployedAgain = await start(42, '2')
  await eventually(() => invoices().length >= 3)
  await stop(deployedAgain)
  expect(invoices()).toEqual([invoice('ann', 1, 10), invoice('ann', 2, 40), invoice('bob', 1, 20)])

  const backup = await fleetCommand(original, ['export', 'customers'])
  today = 49
  await fleetCommand(restored, ['import', 'customers', '--placement', 'partition', '--state-partitions', '4'], backup)
  const last = await start(51, '2', restored)
  await eventually(() => invoices(restored).length >= 1)
  expect(await Promise.all(['ann', 'bob', 'cy'].map((name) => last.get(name).status()))).toEqual([
    { invoices: 2, next: dateOf(70) },
    { invoices: 2, next: dateOf(80) },
    { invoices: 0, next: null },
  ])
  await stop(last)
  expect(invoices(restored)).toEqual([invoice('bob', 2, 50)])

  const later = await start(71, '2', restored)
  await eventually(() => invoices(restored).length >= 2)
  await stop(later)
  expect(invoices(restored)).toEqual([invoice('ann', 3, 70), invoice('bob', 2, 50)])
})
