/** The leader of `examples/control-plane` on real Kafka, with devices that refuse or are offline, and loops that hang. */
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { eventually } from '../../support/eventually.js'
import { tell } from '../../support/form.js'
import { freePorts } from '../../support/free-ports.js'
import { readByJava } from '../../support/java.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { projectPath } from '../../support/project-root.js'
import {
  createTopicsAt,
  obeyedBy,
  post,
  startDevice,
  startNetwork,
  startReplica,
  useProject,
} from './control-plane-site.js'

const project = useProject()
const oneBroker = { nodes: 1, transactionVersion: 2 } as const

async function send(port: number, id: string, device: string, action: string): Promise<void> {
  await eventually(async () => (await post(port, JSON.stringify({ id, device, action }))).status === 202)
}

async function deliveries(port: number, device: string, outcome: string): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()
  return Number(metrics.match(`deliveries_total{device="${device}",outcome="${outcome}"} (\\d+)`)?.[1] ?? 0)
}

// The example's names are fixed, so each test needs a cluster of its own.
describeWithOwnKafka('a restarted leader', oneBroker, (cluster) => {
  test('leads before its old lease expires, and a refused command stays refused in the repeated batch', async () => {
    const KAFKA_BROKERS = cluster().bootstrap.join()
    await createTopicsAt(project, KAFKA_BROKERS)
    const [[port = 0, pumpPort = 0], network] = await Promise.all([freePorts(2), startNetwork()])
    // The test would time out before this lease does.
    const variables = { KAFKA_BROKERS, LEASE_MS: '600000', DEVICES: `pump=${network.url}/0/${pumpPort}` }

    // The pump is offline while the commands are committed, so the next leader reads them as one batch.
    const taker = await startReplica(project, port, variables)
    const actions = ['lock', 'open', 'unlock', 'close']
    for (const action of actions) await send(port, action, 'pump', action)
    await eventually(async () => (await readByJava(cluster().bootstrap, ['commands'])).length === actions.length)
    taker.process.kill('SIGTERM')
    await taker.ended

    const pump = await startDevice(project, pumpPort)
    let next = network.holdNext()
    const first = await startReplica(project, port, variables)
    for (let held = await next; held.id !== 'close'; held = await next) {
      next = network.holdNext()
      held.release()
    }
    expect(pump.output()).toContain('refuses open: the device is locked')
    for (const killed of [first, pump]) killed.process.kill('SIGKILL')
    await Promise.all([first.ended, pump.ended])

    const restarted = await startDevice(project, pumpPort)
    const second = await startReplica(project, port, variables)
    await eventually(async () =>
      expect(await deliveries(port, 'pump', 'delivered'), second.output()).toBeGreaterThan(2),
    )
    await eventually(() => expect(obeyedBy(restarted)).toEqual(['close']))
    expect(restarted.output()).toContain('has refused open before: the device is locked')
    expect(await deliveries(port, 'pump', 'rejected')).toBe(1)
  })
})

describeWithOwnKafka('two replicas', oneBroker, (cluster) => {
  test('keep the term while a device is offline, and hand over when either kind of loop hangs beside it', async () => {
    const KAFKA_BROKERS = cluster().bootstrap.join()
    await createTopicsAt(project, KAFKA_BROKERS)
    copyFileSync(projectPath('test/project/examples/control-plane-hang.mjs'), join(project, 'hang.mjs'))
    const [a = 0, b = 0, pumpPort = 0, valvePort = 0] = await freePorts(4)
    const pump = await startDevice(project, pumpPort)
    const timeoutMs = 15_000
    const start = (port: number, HANG: string) =>
      startReplica(project, port, {
        KAFKA_BROKERS,
        DEVICES: `pump=http://127.0.0.1:${pumpPort},valve=http://127.0.0.1:${valvePort}`,
        PROGRESS_TIMEOUT_MS: String(timeoutMs),
        NODE_OPTIONS: '--import=./hang.mjs',
        HANG,
      })
    const health = async (port: number) => await (await fetch(`http://127.0.0.1:${port}/health`)).json()
    const untilHealthy = (port: number, activity: string) =>
      eventually(async () => expect(await health(port)).toMatchObject({ isHealthy: true, roles: [{ activity }] }))
    /** The term in which the pump obeys the command. */
    async function termOf(id: string): Promise<number> {
      await send(b, id, 'pump', id)
      await eventually(() => expect(obeyedBy(pump)).toContain(id))
      return Number(pump.output().match(`obeys ${id} in term (\\d+)`)?.[1])
    }

    const first = await start(a, 'dispatch')
    await untilHealthy(a, 'leading')
    const second = await start(b, 'commit')
    await untilHealthy(b, 'standing-by')
    let term = await termOf('before')
    await send(b, 'waiting', 'valve', 'open')
    // A second passes between two attempts, so these last for over two timeouts.
    await eventually(async () => (await deliveries(a, 'valve', 'failed')) > (2 * timeoutMs) / 1_000 + 1)
    expect(await termOf('meanwhile')).toBe(term)

    for (const [loop, hung, from, to] of [
      ['dispatch', first, a, b],
      ['commit', second, b, a],
    ] as const) {
      expect(hung.output()).not.toContain('progressTimeoutMs')
      const at = performance.now()
      const next = await termOf(loop)
      tell(`the command in the hung ${loop} loop was obeyed after ${Math.round(performance.now() - at)} ms`)
      expect(next).toBeGreaterThan(term)
      term = next
      await untilHealthy(to, 'leading')
      await untilHealthy(from, 'standing-by')
      expect(hung.output()).toContain('progressTimeoutMs')
    }

    const valve = await startDevice(project, valvePort)
    await eventually(() => expect(obeyedBy(valve)).toEqual(['waiting']))
    expect(obeyedBy(pump)).toEqual(['before', 'meanwhile', 'dispatch', 'commit'])
  })
})
