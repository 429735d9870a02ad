/** Release 0.7.0 skips the reason of a failure, and 0.8.0 stores it. The builds go on with each other's attempts. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { encodeLoadRow, type LoadRow } from '../../../src/format/fleet/load.js'
import { CoordinationClient } from '../../../src/index.js'
import { Child, compiledProgram } from '../../support/child.js'
import { eventually } from '../../support/eventually.js'
import { freePorts } from '../../support/free-ports.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { buildOlder, type Release, reasonsRelease, batchesRelease as released } from './older-build.js'
import { type Build, pathIn, prepareServices } from './service.js'

const program = 'test/system/interop/programs/webhooks.js'

test('release 0.7.0 reads a load row with reasons', async () => {
  await buildOlder(released)
  const { decodeLoadRow } = await import(compiledProgram(pathIn(released, 'src/format/fleet/load.js')))
  const stuck = { entity: 'acme', id: '1', attempts: 3, error: 'fetch failed' }
  const counts = { pending: 1, overdueMs: 0, lagMs: 0, stuck: 1, stopped: 0, partitions: 1 }
  const axes = { event_loop: 0, cpu: 0, sends: 0, custom: 0 }
  const messages = { ...counts, stuckMessages: [{ ...stuck, reason: 'read ECONNRESET' }] }
  const row: LoadRow = { session: 1n, bytes: 0, records: 0, axes, hottest: [], messages }
  expect(decodeLoadRow(encodeLoadRow(row)).messages).toEqual({ ...counts, stuckMessages: [stuck] })
})

describeWithKafka('a failing webhook beside earlier releases', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  const newClient = () => new CoordinationClient({ kafka: { brokers: cluster().bootstrap.join() } })

  async function webhooks(client: CoordinationClient, release: Release) {
    await prepareServices(release, program)
    const [brokers, name, [port]] = [cluster().bootstrap.join(), freshName('webhooks'), await freePorts(1)]
    const [error, reason] = ['fetch failed', `connect ECONNREFUSED 127.0.0.1:${port}`]
    const serve = async (build: Build): Promise<Child> => {
      const child = Child.start(pathIn(build, program), { arguments: [brokers, name, `http://127.0.0.1:${port}/`] })
      onTestFinished(async () => void (await child.kill()))
      await child.next('serving')
      return child
    }
    const fleetCommand = async (build: Build, words: string, input = ''): Promise<string> => {
      const main = compiledProgram(pathIn(build, 'src/cli/main.js'))
      const running = promisify(execFile)(process.execPath, [main, 'fleet', ...words.split(' '), '-b', brokers])
      running.child.stdin?.end(input)
      return (await running).stdout
    }
    const failedCall = (build: Build): Promise<string> =>
      fleetCommand(build, `call ${name} carol deliver -o table`).catch(({ stdout }) => stdout)
    const fleet = new Fleet({ client, name })
    const pending = async (of = fleet) => (await of.messages('acme')).messages
    return { name, error, reason, fleet, serve, fleetCommand, failedCall, pending }
  }

  test('keeps the reason that release 0.8.0 has stored', async () => {
    await using client = newClient()
    const { name, error, reason, serve, fleetCommand, failedCall, pending } = await webhooks(client, reasonsRelease)
    const member = await serve(reasonsRelease)
    await fleetCommand('current', `call ${name} carol queue`)
    await eventually(async () => expect(await pending()).toMatchObject([{ attempts: 1, error, reason }]))
    expect(await failedCall('current')).toBe(`TypeError: ${error} (${reason})\n`)
    await member.kill('SIGTERM')

    await serve('current')
    expect(await pending()).toMatchObject([{ attempts: 1, error, reason }])
  })

  test('keeps its attempts and its error through a backup, a rollback to 0.7.0 and a deploy', async () => {
    await using client = newClient()
    const { name, error, reason, fleet, serve, fleetCommand, failedCall, pending } = await webhooks(client, released)

    let member = await serve('current')
    await fleetCommand('current', `call ${name} carol queue`)
    await eventually(async () => expect(await pending()).toMatchObject([{ attempts: 1, error, reason }]))
    expect(await failedCall('current')).toBe(`TypeError: ${error} (${reason})\n`)
    expect(await failedCall(released)).toBe(`TypeError: ${error}\n`)
    expect(await fleetCommand('current', `messages ${name} -o table`)).toContain(`${error} (${reason})`)
    expect(await fleetCommand(released, `messages ${name} -o table`)).toContain(`once: ${error} (not tried`)
    await member.kill('SIGTERM')

    for (const [from, to] of [['current', released] as const, [released, 'current'] as const]) {
      const copy = freshName('copy')
      await fleetCommand(to, `import ${copy}`, await fleetCommand(from, `export ${name}`))
      expect(await pending(new Fleet({ client, name: copy }))).toMatchObject([{ entity: 'acme' }])
    }

    member = await serve(released)
    await fleetCommand('current', `retry ${name} acme`)
    await eventually(async () => expect(await pending()).toMatchObject([{ attempts: 2, error }]))
    expect((await pending())[0]).not.toHaveProperty('reason')
    await member.kill('SIGTERM')

    await serve('current')
    await fleetCommand('current', `retry ${name} acme`)
    await eventually(async () => expect(await pending()).toEqual([]))
    const states = new Map<string, unknown>()
    for await (const one of fleet.stored()) states.set(one.name, one.state)
    expect(states.get('acme')).toEqual({ failed: { method: 'deliver', attempts: 3, error, reason } })
  })
})
