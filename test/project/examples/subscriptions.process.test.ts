/** The life of the subscriptions. The test sets the brokers' clock ahead while no process runs. */
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { type Runtime, systemRuntime } from '../../../src/base/runtime.js'
import { type DevBroker, MemoryCluster, startDevBroker } from '../../../src/testing/index.js'
import { inheritedEnvironment } from '../../support/child.js'
import { eventually } from '../../support/eventually.js'
import { freePorts } from '../../support/free-ports.js'
import { ownLoopback } from '../../support/own-loopback.js'
import { Program } from '../../support/program.js'
import { projectPath } from '../../support/project-root.js'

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
  const [host, [port = 0]] = [ownLoopback(), await freePorts(1)]

  const start = (day: number, VERSION: string, broker = original): Program => {
    today = day
    const variables = { POD_NAME: 'a', POD_IP: host, PORT: String(port), VERSION }
    const program = new Program('examples/subscriptions.mjs', broker.bootstrap, [], variables)
    onTestFinished(() => program.end())
    return program
  }
  const stop = async (program: Program): Promise<void> => {
    program.signal('SIGTERM')
    expect(await program.ended, program.output).toBe(0)
  }
  const ask = (method: string, path: string, id: string = randomUUID()): Promise<unknown> =>
    eventually(async () => {
      const response = await fetch(`http://${host}:${port}/${path}`, { method, headers: { 'Idempotency-Key': id } })
      expect([502, 503]).not.toContain(response.status)
      return response.ok ? await response.json() : response.status
    })
  const invoices = (broker = original): readonly string[] =>
    broker.cluster
      .committed('invoices')
      .map(({ key, value }) => `${key} ${value}`)
      .toSorted()
  const invoice = (name: string, number: number, day: number): string =>
    `${name} ${JSON.stringify({ number, date: dateOf(day), price: '900 cents, EUR' })}`

  const first = start(0, '1')
  for (const name of ['ann', 'bob', 'cy']) await ask('PUT', `customers/${name}/next/${dateOf(10)}`, 'subscribe')
  expect(await ask('PUT', `customers/bob/next/${dateOf(20)}`)).toEqual({ invoices: 0, next: dateOf(20) })
  await ask('PUT', `customers/bob/next/${dateOf(10)}`, 'subscribe') // A late retry must not bring the old date back.
  expect(await ask('DELETE', 'customers/cy')).toEqual({ next: null })
  for (const date of ['soon', dateOf(-31), dateOf(31)]) expect(await ask('PUT', `customers/cy/next/${date}`)).toBe(400)
  await first.end()

  // The invoice stores Ann in the new shape. Bob is only read, and so keeps the old one.
  const deployed = start(11, '2')
  await eventually(() => invoices().length >= 1)
  expect(await ask('GET', 'customers/bob')).toEqual({ invoices: 0, next: dateOf(20) })
  await deployed.end()

  const rolledBack = start(41, '1')
  await eventually(async () =>
    expect(await ask('GET', 'health')).toMatchObject({ problem: expect.stringMatching(/ann.*shape 1.*shape 0/) }),
  )
  expect(await ask('GET', 'customers/ann')).toBe(500)
  await eventually(() => invoices().length >= 2)
  await stop(rolledBack)
  expect(invoices()).toEqual([invoice('ann', 1, 10), invoice('bob', 1, 20)])

  const deployedAgain = start(42, '2')
  await eventually(() => invoices().length >= 3)
  await stop(deployedAgain)
  expect(invoices()).toEqual([invoice('ann', 1, 10), invoice('ann', 2, 40), invoice('bob', 1, 20)])

  const backup = await fleetCommand(original, ['export', 'customers'])
  today = 49
  await fleetCommand(restored, ['import', 'customers', '--placement', 'partition', '--state-partitions', '4'], backup)
  const last = start(51, '2', restored)
  await eventually(() => invoices(restored).length >= 1)
  expect(await Promise.all(['ann', 'bob', 'cy'].map((name) => ask('GET', `customers/${name}`)))).toEqual([
    { invoices: 2, next: dateOf(70) },
    { invoices: 2, next: dateOf(80) },
    { next: null },
  ])
  await stop(last)
  expect(invoices(restored)).toEqual([invoice('bob', 2, 50)])
})
